/* report.c: hands what a run finds to the caller's hooks, and prints what no hook takes. */
#include <stdarg.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "server/client/advice.h"
#include "server/import/run.h"

constexpr uint64_t LINE_EVERY_MS = 60000; /* without a terminal */
constexpr int BAR_COLUMNS = 20;

/* ---- progress ---- */

void import_bar_clear(struct import_run *r) {
  if (r->bar_is_shown) fputs("\r\033[K", stderr);
  r->bar_is_shown = false;
}

void import_progress_words(struct sentence *s, const struct import_progress *p) {
  const long long done = (long long)p->done;
  const int filled = (int)(p->share * BAR_COLUMNS);
  switch (p->phase) {
    case IMPORT_COUNTING:
      sentence_add(s, "counting: ");
      sentence_add_count(s, done, "version");
      sentence_add(s, ", %s", bytes_words((long long)p->bytes).text);
      break;
    case IMPORT_WALKING:
      if (p->share >= 0)
        sentence_add(s, "[%.*s%*s] %d %%, ", filled, "####################", BAR_COLUMNS - filled,
                     "", (int)(p->share * 100));
      sentence_add(s, "%s/s", bytes_words((long long)p->bytes).text);
      add_time_left(s, p->seconds_left);
      sentence_add(s, ", ");
      sentence_add_count(s, done, "version");
      break;
    case IMPORT_REPAIRING:
      sentence_add_count(s, done, "key");
      sentence_add(s, " so far");
      break;
    case IMPORT_SEARCHING:
      sentence_add(s, "searching %s for hidden keys: %lld versions; --listed-only skips this",
                   p->bucket ? p->bucket : "a bucket", done);
      return;
    case IMPORT_PROBING:
      sentence_add(s, "comparing access: %lld of %lld buckets", done, (long long)p->buckets);
      return;
  }
  if (p->bucket) sentence_add(s, ", in %s", p->bucket);
}

void import_report_progress(struct import_run *r, const struct import_progress *p) {
  const uint64_t now_ms = env_now_ms(fiber_env());
  struct sentence s = {""};
  struct winsize size = {0};
  if (r->hooks->progress) {
    r->hooks->progress(r->hooks, p);
    return;
  }
  import_progress_words(&s, p);
  if (!r->line_ms) r->line_ms = now_ms;
  if (isatty(STDERR_FILENO)) {
    ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    sentence_cut(&s, size.ws_col > BAR_COLUMNS ? size.ws_col - 1u : 79);
    fflush(stdout);
    fprintf(stderr, "\r\033[K%s", s.text);
    r->bar_is_shown = true;
  } else if (now_ms - r->line_ms >= LINE_EVERY_MS) {
    fprintf(stderr, "%s\n", s.text);
    r->line_ms = now_ms;
  }
}

/* ---- findings ---- */

const char *import_finding_name(enum import_finding_kind kind) {
  return kind == IMPORT_LEFT ? "left" : copy_finding_name((enum copy_finding_kind)kind);
}

void import_finding_print(const struct import_finding *f) {
  const char *const parts[][2] = {{"/", f->key}, {", version ", f->version_id}, {": ", f->why}};
  printf("%s: ", f->is_warning ? "warning" : import_finding_name(f->kind));
  if (import_finding_is_of_server(f)) {
    printf("server");
  } else {
    printf("%s ", f->noun);
    print_text(f->name);
  }
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
    if (!parts[i][1]) continue;
    fputs(parts[i][0], stdout);
    print_text(parts[i][1]);
  }
  putchar('\n');
}

/* A key on a drive, and a store's own words, may have any bytes. */
void import_report_finding(struct import_run *r, struct import_finding f) {
  const char **texts[] = {&f.why, &f.key, &f.version_id};
  json_t *repaired[ARRAY_LEN(texts)];
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    repaired[i] = *texts[i] ? alloc_checked(catalog_words("%s", *texts[i])) : nullptr;
    *texts[i] = json_string_value(repaired[i]);
  }
  r->result.findings += f.kind != IMPORT_NOTE;
  r->result.faults += !f.access.request && (f.kind == IMPORT_MISSING || f.kind == IMPORT_DIFFERS ||
                                            f.kind == IMPORT_FAILED);
  r->result.notes += f.kind == IMPORT_NOTE && !f.is_warning;
  import_bar_clear(r);
  if (r->hooks->finding)
    r->hooks->finding(r->hooks, &f);
  else
    import_finding_print(&f);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) json_decref(repaired[i]);
}

void import_report_object(struct import_run *r, enum import_finding_kind kind, const char *bucket,
                          struct slice key, struct slice version_id, const char *why) {
  _cleanup_free_ char *name = key.len ? xmemdup(key.data, key.len) : nullptr;
  _cleanup_free_ char *id = version_id.len ? xmemdup(version_id.data, version_id.len) : nullptr;
  import_report_finding(
      r, (struct import_finding){kind, name ? "object" : "bucket", bucket, why, name, id});
}

void import_report_found(struct import_run *r) {
  _cleanup_(byte_writer_free) struct byte_writer yaml = {.max = CATALOG_BYTES_MAX};
  json_t *const sets[] = {r->found.warnings, r->found.notes, r->found.left}, *item;
  const char *id;
  r->needs.s3 = r->s3;
  r->needs.of_minio = r->of_minio;
  import_needs_check(&r->found, &r->needs, &yaml);
  json_object_foreach(r->found.unknown, id, item) {
    import_leave(&r->found, CATALOG_BUCKETS, "*", "kofn does not understand %s, and omits it", id);
  }
  for (size_t i = 0; i < ARRAY_LEN(sets); i++) json_object_foreach(sets[i], id, item) {
      struct import_finding f = {IMPORT_NOTE, text_of(item, "kind"), text_of(item, "name"),
                                 text_of(item, "why"), .is_warning = sets[i] == r->found.warnings};
      if (sets[i] == r->found.left)
        f.kind = import_left_kind(r->o, &f, json_object_get(r->found.minor, id));
      import_report_finding(r, f);
    }
  if (r->hooks->configuration)
    r->hooks->configuration(r->hooks, slice_of(yaml.data, yaml.len));
  else if (yaml.len && !r->o->in_place)
    printf(
        "\n# Add this to the configuration of every host, and run `kofn reload`. If the file has\n"
        "# one of these sections already, add the lines at the end of that section.\n"
        "# A host without a file takes MinIO's own variables instead.\n%.*s\n",
        (int)yaml.len, (const char *)yaml.data);
}

/* ---- what the run has done ---- */

void import_report_change(struct import_run *r, const json_t *change, bool made) {
  const json_t *field;
  size_t i;
  if (r->hooks->change) {
    r->hooks->change(r->hooks, (json_t *)change);
    return;
  }
  printf(made ? "%sd %s " : "%s %s ", text_of(change, "action"), text_of(change, "kind"));
  print_text(text_of(change, "name"));
  json_array_foreach(json_object_get(change, "fields"), i, field) {
    if (strcmp(text_of(change, "action"), "change") == 0)
      printf("%s%s", i ? ", " : ": ", text_of(field, "field"));
  }
  putchar('\n');
}

void import_report_words(struct sentence *s, enum copy_mode mode, const struct copy_progress *p) {
  sentence_add_count(s, (long long)p->versions, "version");
  sentence_add(s, " of ");
  sentence_add_count(s, (long long)p->keys, "key");
  sentence_add(s, ", %s", bytes_words((long long)p->bytes).text);
  if (mode != COPY_WRITE) return;
  sentence_add(s, "; copied %llu with %s", (unsigned long long)p->versions_copied,
               bytes_words((long long)p->bytes_copied).text);
  if (p->amended) sentence_add(s, ", amended %llu", (unsigned long long)p->amended);
  if (p->deleted) sentence_add(s, ", deleted %llu", (unsigned long long)p->deleted);
}

void import_report_bucket(struct import_run *r, const char *name, enum copy_mode mode,
                          const struct copy_progress *p) {
  struct sentence s = {""};
  import_report_words(&s, mode, p);
  if (r->hooks->bucket_ended) r->hooks->bucket_ended(r->hooks, name);
  if (r->hooks->bucket_summed)
    r->hooks->bucket_summed(r->hooks, name, p);
  else
    printf("bucket %s: %s\n", name, s.text);
  fflush(stdout);
}

void import_report_summary(struct import_run *r, const char *lead, const char *fmt, ...) {
  struct sentence s;
  va_list args;
  va_start(args, fmt);
  vsnprintf(s.text, sizeof s.text, fmt, args);
  va_end(args);
  if (r->hooks->summary)
    r->hooks->summary(r->hooks, s.text);
  else if (lead)
    sentence_print(lead, &s);
  else
    puts(s.text);
}

int import_report_error(struct import_run *r, int status, const char *fmt, ...) {
  struct sentence s = {""};
  va_list args;
  va_start(args, fmt);
  vsnprintf(r->result.error, sizeof r->result.error, fmt, args);
  va_end(args);
  import_bar_clear(r);
  fflush(stdout);
  sentence_add(&s, "%s", r->result.error);
  char advice[64];
  snprintf(advice, sizeof advice, "run `kofn help %s` for usage", r->command);
  if (r->o->in_place)
    fprintf(stderr, "%s\n", s.text);
  else
    advice_print(advice, "kofn %s: %s", r->command, s.text);
  return status;
}
