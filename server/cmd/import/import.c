/* import.c: turns the command line into the options of an import, and its report into JSON.
 *
 * The findings come first in that document, because each is printed at once. */
#include "server/cmd/import/import.h"

#include "config/base/alloc.h"
#include "config/base/text.h"
#include "config/config.h"
#include "server/import/rules.h"

/* ---- --json ---- */

static struct cmd_document *document_of(struct import_hooks *h) {
  return container_of(h, struct cmd_document, hooks);
}

static void on_finding(struct import_hooks *h, const struct import_finding *f) {
  json_auto_t *item = json_pack("{s:s, s:s, s:s, s:s, s:s*, s:s*, s:o*, s:o*}", "finding",
                                import_finding_name(f->kind), "kind", f->noun, "name", f->name,
                                "why", f->why, "key", f->key, "version_id", f->version_id,
                                "warning", f->is_warning ? json_true() : nullptr, "unverified",
                                f->is_unverified ? json_true() : nullptr);
  if (f->access.request)
    json_object_update_new(
        item, json_pack("{s:s?, s:s, s:i, s:i}", "access_key", f->access.access_key, "request",
                        f->access.request, "source_status", f->access.source_status, "status",
                        f->access.status));
  struct cmd_document *d = document_of(h);
  fputs(d->has_begun ? ",\n    " : "{\n  \"findings\": [\n    ", d->out);
  if (json_dumpf(item, d->out, JSON_SORT_KEYS) < 0) fputs("null", d->out);
  d->has_begun = true;
}

static json_t *counts_of(const struct copy_progress *p) {
  return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "keys", (json_int_t)p->keys,
                   "versions", (json_int_t)p->versions, "delete_markers", (json_int_t)p->markers,
                   "bytes", (json_int_t)p->bytes, "versions_copied", (json_int_t)p->versions_copied,
                   "bytes_copied", (json_int_t)p->bytes_copied, "versions_amended",
                   (json_int_t)p->amended, "versions_deleted", (json_int_t)p->deleted);
}

static void on_change(struct import_hooks *h, json_t *change) {
  json_array_append(document_of(h)->changes, change);
}

static void on_bucket(struct import_hooks *h, const char *name, const struct copy_progress *sum) {
  json_object_set_new(document_of(h)->buckets, name, counts_of(sum));
}

static void on_configuration(struct import_hooks *h, struct slice yaml) {
  document_of(h)->configuration =
      yaml.len ? json_stringn((const char *)yaml.data, yaml.len) : json_null();
}

static void on_summary(struct import_hooks *h, const char *words) {}

/* Takes `value`, and prints nothing if that is NULL. */
static void member_print(struct cmd_document *d, const char *name, json_t *value) {
  if (!value) return;
  fprintf(d->out, ",\n  \"%s\": ", name);
  json_dumpf(value, d->out, JSON_ENCODE_ANY | JSON_SORT_KEYS);
  json_decref(value);
}

struct cmd_document cmd_document_new(FILE *out) {
  return (struct cmd_document){
      {on_finding, .change = on_change, on_bucket, on_configuration, on_summary},
      out,
      json_object(),
      json_array()};
}

void cmd_document_free(struct cmd_document *d) {
  json_decref(TAKE(d->buckets));
  json_decref(TAKE(d->changes));
  json_decref(TAKE(d->configuration));
}

void cmd_document_end(struct cmd_document *d, const struct import_result *r, json_t *more,
                      int status) {
  const char *name;
  json_t *value;
  fputs(d->has_begun ? "\n  ]" : "{\n  \"findings\": []", d->out);
  if (r->access.is_compared)
    member_print(
        d, "access",
        json_pack("{s:I, s:I, s:I, s:I}", "access_keys", (json_int_t)r->access.access_keys,
                  "buckets", (json_int_t)r->access.buckets, "requests",
                  (json_int_t)r->access.requests, "different", (json_int_t)r->access.different));
  if (r->repair.has_ended)
    member_print(
        d, "repair",
        json_pack("{s:I, s:I, s:I}", "replaced", (json_int_t)r->repair.replaced, "added",
                  (json_int_t)r->repair.added, "not_repaired", (json_int_t)r->repair.not_repaired));
  if (r->has_total) member_print(d, "total", counts_of(&r->total));
  json_object_foreach(more, name, value) member_print(d, name, json_incref(value));
  member_print(d, "configuration", json_incref(d->configuration));
  if (r->has_verdict) member_print(d, "listed_only", json_boolean(r->skips_hidden));
  member_print(d, "buckets", json_incref(d->buckets));
  member_print(d, "changes", json_incref(d->changes));
  member_print(d, "differences", json_integer((json_int_t)r->findings));
  member_print(d, "error", r->error[0] ? catalog_words("%s", r->error) : json_null());
  member_print(d, "exit_status", json_integer(status));
  fputs("\n}\n", d->out);
}

static json_t *space_json(const struct import_space *space) {
  const bool is_known = space->verdict != IMPORT_SPACE_UNKNOWN;
  return json_pack("{s:o, s:o, s:I}", "fits",
                   is_known ? json_boolean(space->verdict == IMPORT_FITS) : json_null(),
                   "free_bytes", is_known ? json_integer(space->free_bytes) : json_null(),
                   "needed_bytes", (json_int_t)space->needed_bytes);
}

/* ---- the command ---- */

int cmd_import_options_read(const struct cmd_args *a, struct import_options *ret_options) {
  struct import_options o = {.address = a->address,
                             .endpoint = a->endpoint,
                             .ca_file = a->cacert,
                             .from = a->from,
                             .profile = a->profile,
                             .from_ca_file = a->from_cacert,
                             .drives = a->words,
                             .drive_count = a->word_count,
                             .plan = a->plan,
                             .verify = a->verify,
                             .verify_bytes = a->verify_bytes,
                             .repair = a->repair,
                             .deletes = a->deletes,
                             .force = a->force,
                             .yes = a->yes,
                             .objects_only = a->objects_only,
                             .listed_only = a->listed_only,
                             .finish = a->finish,
                             .reopen = a->reopen,
                             .unattended = a->json};
  char size[64];
  unsigned named = 0;
  for (unsigned i = 0; i < a->given_count; i++) named += a->given[i].option == CMD_AT(bucket);
  if (import_options_conflict(&o))
    return cmd_misused(a->command, "%s", import_options_conflict(&o));
  if ((o.finish || o.reopen) && named != 1)
    return cmd_misused(a->command, "--%s takes exactly one --bucket",
                       o.finish ? "finish" : "reopen");
  snprintf(size, sizeof size, "%s", a->bandwidth ? a->bandwidth : "");
  if (ends_with(size, "/s")) size[strlen(size) - 2] = 0;
  if (a->bandwidth && (config_parse_size(size, &o.bytes_per_second) != 0 || !o.bytes_per_second))
    return cmd_misused(a->command,
                       "--bandwidth takes bytes per second such as 100MiB, and not `%s`",
                       a->bandwidth);
  if (a->bucket) o.buckets = xcalloc(a->given_count + 1, sizeof *o.buckets);
  for (unsigned i = 0, count = 0; a->bucket && i < a->given_count; i++)
    if (a->given[i].option == CMD_AT(bucket)) o.buckets[count++] = a->given[i].value;
  *ret_options = o;
  return CMD_OK;
}

int cmd_import(const struct cmd_args *a) {
  struct import_options options;
  struct import_result result;
  _cleanup_(cmd_document_free) struct cmd_document d = {0};
  if (cmd_import_options_read(a, &options) != CMD_OK) return CMD_REFUSED;
  if (a->json) d = cmd_document_new(stdout);
  const int status = import_perform(&options, &d.hooks, &result);
  json_auto_t *more = result.more ?: json_object();
  if (options.plan && result.has_total) json_object_update_new(more, space_json(&result.space));
  if (a->json && result.has_begun) cmd_document_end(&d, &result, more, status);
  free(options.buckets);
  return fflush(stdout) < 0 && status == CMD_OK ? CMD_FAILED : status;
}
