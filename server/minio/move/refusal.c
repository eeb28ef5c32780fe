/* refusal.c: words the question of a refused start, and keeps it in the record. A supervisor
 * restarts a refused host again and again, and each of those starts gets the answer at once. */
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "server/catalog/model.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/move/steps.h"

#define LOOK_MS 2000              /* for files that were changed by hand, on all volumes together */
#define QUICK_COUNT_VERSIONS 1000 /* Counting so few again is better than leaving a file behind. */

static uint64_t text_hash(const struct move_record *r, const char *text, const char *file) {
  struct sentence s;
  struct stat st = {0};
  uint8_t sum[SHA256_LEN];
  if (file) stat(file, &st);
  snprintf(s.text, sizeof s.text, "%lld %lld %s", r->id, time_ns_of(st.st_mtim), text);
  sha256(s.text, strlen(s.text), sum);
  return load_be64(sum);
}

/* Covers the program, its directories and its variables. Those include passwords, so the hash is
 * too short to confirm a guess. */
static json_int_t context_hash(const struct attempt *a) {
  const struct move_record *r = &a->record;
  uint64_t hash = text_hash(r, "", "/proc/self/exe");
  for (unsigned i = 0; i < a->move->volumes->count; i++)
    hash += text_hash(r, a->move->volumes->paths[i], nullptr);
  for (char *const *at = environ; *at; at++) {
    const struct slice variable = slice_str(*at);
    const char *file = strstr(*at, "_FILE=");
    if (slice_starts_with(variable, SLICE_LIT("KOFN_MOVE_"))) continue;
    if (slice_starts_with(variable, SLICE_LIT("KOFN_")) ||
        slice_starts_with(variable, SLICE_LIT("MINIO_")))
      hash += text_hash(r, *at, file ? file + strlen("_FILE=") : nullptr);
  }
  return (json_int_t)(hash & 0xffff);
}

static json_t *refusal_begin(struct attempt *a) {
  json_decref(a->record.refusal);
  a->record.refusal = json_pack("{s:I, s:I}", "context", context_hash(a), "time_ns", a->began_ns);
  return a->record.refusal;
}

static void question_log(const struct attempt *a) {
  const struct move_record *r = &a->record;
  const bool offers_deletion = flag_of(r->refusal, "offers_deletion");
  if (a->move->options.accept[0])
    log_error("move", "the code in " MOVE_ACCEPT " does not match: %s",
              r->concluded && code_permits_copy(r->code, &a->move->options)
                  ? "it does not cover what the copy has found"
                  : "it is mistyped, or was for other items or another state of MinIO's files");
  log_error("move",
            "kofn does not serve, because it %s the items listed above. MinIO's files are "
            "untouched. Remove the cause and start again, or set " MOVE_ACCEPT "=%s to serve %s",
            r->concluded ? "has not migrated" : "would not migrate", r->code,
            r->served ? "with kofn's side of each of them" : "without them");
  if (flag_of(r->refusal, "drops_lock"))
    log_error("move", "with that code kofn serves the listed versions without the listed locks");
  if (offers_deletion)
    log_error("move",
              "with that code kofn keeps the objects, users and access keys that MinIO no longer "
              "has. To delete those permanently in kofn too, but no bucket, set " MOVE_ACCEPT
              "=d%s instead",
              r->code + 1);
}

void refusal_announce(struct attempt *a) {
  const struct move_findings *f = &a->shared->findings;
  json_t *lines = json_array();
  for (size_t at = 0; at < f->list_len; at += strlen(f->list + at) + 1)
    json_array_append_new(lines, catalog_words("%s", f->list + at));
  if (f->count > f->list_count)
    json_array_append_new(lines, json_sprintf("further items, which are not repeated here: %llu",
                                              (unsigned long long)(f->count - f->list_count)));
  json_object_update_new(
      refusal_begin(a),
      json_pack("{s:o, s:b, s:b}", "lines", lines, "drops_lock", f->drops_lock, "offers_deletion",
                !a->record.concluded && findings_offer_deletion(a)));
  question_log(a);
}

void refusal_keep_space(struct attempt *a) {
  const struct copy_progress *to_copy = &a->shared->to_copy;
  if (a->shared->counted.versions < QUICK_COUNT_VERSIONS) return;
  json_object_update_new(refusal_begin(a),
                         json_pack("{s:I, s:I}", "versions", (json_int_t)to_copy->versions, "bytes",
                                   (json_int_t)to_copy->bytes));
  /* After a failure, the next start only has to count again. */
  [[maybe_unused]] const int err = move_record_store(a->move->volumes, &a->record);
}

bool refusal_stands(const struct attempt *a) {
  const struct move_record *r = &a->record;
  const struct dirs *volumes = a->move->volumes;
  if (!r->refusal || !a->facts.has_source || !a->facts.matches_stamps ||
      number_of(r->refusal, "context") != context_hash(a))
    return false;
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_files_touched_since(volumes->paths[i], number_of(r->refusal, "time_ns"),
                                  LOOK_MS / volumes->count))
      return false;
  return true;
}

bool refusal_space_suffices(const struct attempt *a) {
  const json_t *refusal = a->record.refusal;
  return space_suffices(
      a, &(struct copy_progress){.versions = (uint64_t)number_of(refusal, "versions"),
                                 .bytes = (uint64_t)number_of(refusal, "bytes")});
}

void refusal_repeat(const struct attempt *a) {
  const json_t *lines = json_object_get(a->record.refusal, "lines"), *line;
  size_t i;
  json_array_foreach(lines, i, line) log_error("move", "%s", json_string_value(line));
  log_error("move",
            "this is the result of an earlier start. If you have changed MinIO's files by "
            "hand since, start once with " MOVE_AGAIN "=on");
  if (lines) question_log(a);
}
