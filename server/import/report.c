/* report.c: the report of an import, as text or JSON.
 *
 * A bucket may have millions of findings, so each is printed at once and none is kept. */
#include <stdarg.h>
#include <stdlib.h>

#include "server/client/advice.h"
#include "server/import/run.h"

void import_bar_clear(struct import_run *r) {
  if (r->report.bar_is_shown) fputs("\r\033[K", stderr);
  r->report.bar_is_shown = false;
}

static bool is_of_server(const json_t *item) {
  return strcmp(text_of(item, "kind"), "bucket") == 0 && strcmp(text_of(item, "name"), "*") == 0;
}

void import_finding_print(const char *finding, const json_t *item) {
  const char *kind = text_of(item, "kind"), *name = text_of(item, "name");
  printf("%s: ", json_object_get(item, "warning") ? "warning" : finding);
  if (is_of_server(item)) {
    printf("server");
  } else {
    printf("%s ", kind);
    print_text(name);
  }
  if (json_object_get(item, "key")) putchar('/');
  print_text(text_of(item, "key"));
  if (json_object_get(item, "version_id")) printf(", version ");
  print_text(text_of(item, "version_id"));
  printf(": ");
  print_text(text_of(item, "why"));
  putchar('\n');
}

static void item_report(struct import_run *r, const char *finding, json_t *item) {
  import_bar_clear(r);
  if (r->watch) {
    r->watch->finding(r->watch, finding, item);
  } else if (r->a->json) {
    json_object_set_new(item, "finding", json_string(finding));
    fputs(r->report.begun ? ",\n    " : "{\n  \"findings\": [\n    ", stdout);
    if (json_dumpf(item, stdout, JSON_SORT_KEYS) < 0) fputs("null", stdout);
    r->report.begun = true;
  } else {
    import_finding_print(finding, item);
  }
  json_decref(item);
}

void import_report_finding(struct import_run *r, const char *finding, json_t *item) {
  if (strcmp(finding, "note") == 0)
    r->report.notes++;
  else
    r->report.findings++;
  item_report(r, finding, item);
}

/* A start on MinIO's volume asks only if data or a protection might be lost. */
static const char *left_finding(const struct import_run *r, const char *id, const json_t *item) {
  if (!r->watch) return "left";
  const bool is_settled = r->watch->has_served && is_of_server(item);
  return is_settled || json_object_get(r->found.minor, id) ? "note" : "left";
}

void import_report_found(struct import_run *r, json_t *totals) {
  _cleanup_(byte_writer_free) struct byte_writer yaml = {.max = CATALOG_BYTES_MAX};
  const char *id;
  json_t *item;
  r->needs.s3 = r->s3;
  r->needs.of_minio = r->of_minio;
  import_needs_check(&r->found, &r->needs, &yaml);
  json_object_foreach(r->found.warnings, id, item) {
    json_object_set_new(item, "warning", json_true());
    item_report(r, "note", json_incref(item));
  }
  json_object_foreach(r->found.notes, id, item) import_report_finding(r, "note", json_incref(item));
  json_object_foreach(r->found.left, id, item) {
    import_report_finding(r, left_finding(r, id, item), json_incref(item));
  }
  json_object_set_new(totals, "configuration",
                      yaml.len ? json_stringn((const char *)yaml.data, yaml.len) : json_null());
  if (yaml.len && !r->a->json && !r->watch)
    printf(
        "\n# Add this to the configuration of every host, and run `kofn reload`. If the file has\n"
        "# one of these sections already, add the lines at the end of that section.\n"
        "# A host without a file takes MinIO's own variables instead.\n%.*s\n",
        (int)yaml.len, (const char *)yaml.data);
}

void import_report_change(struct import_run *r, const json_t *change, bool made) {
  const json_t *field;
  size_t i;
  json_array_append(r->report.changes, (json_t *)change);
  if (r->a->json) return;
  printf(made ? "%sd %s " : "%s %s ", text_of(change, "action"), text_of(change, "kind"));
  print_text(text_of(change, "name"));
  json_array_foreach(json_object_get(change, "fields"), i, field) {
    if (strcmp(text_of(change, "action"), "change") == 0)
      printf("%s%s", i ? ", " : ": ", text_of(field, "field"));
  }
  putchar('\n');
}

json_t *import_report_counts(const struct copy_progress *p) {
  return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "keys", (json_int_t)p->keys,
                   "versions", (json_int_t)p->versions, "delete_markers", (json_int_t)p->markers,
                   "bytes", (json_int_t)p->bytes, "versions_copied", (json_int_t)p->versions_copied,
                   "bytes_copied", (json_int_t)p->bytes_copied, "versions_amended",
                   (json_int_t)p->amended, "versions_deleted", (json_int_t)p->deleted);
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
  json_object_set_new(r->report.buckets, name, import_report_counts(p));
  import_report_words(&s, mode, p);
  if (r->watch && r->watch->bucket_ended) r->watch->bucket_ended(r->watch, name);
  if (!r->a->json) printf("bucket %s: %s\n", name, s.text);
  fflush(stdout);
}

int import_report_error(struct import_run *r, int status, const char *fmt, ...) {
  struct sentence s = {""};
  va_list args;
  va_start(args, fmt);
  vsnprintf(r->report.error, sizeof r->report.error, fmt, args);
  va_end(args);
  import_bar_clear(r);
  fflush(stdout);
  sentence_add(&s, "%s", r->report.error);
  char advice[64];
  snprintf(advice, sizeof advice, "run `kofn help %s` for usage", r->command);
  if (r->watch)
    fprintf(stderr, "%s\n", s.text);
  else
    advice_print(advice, "kofn %s: %s", r->command, s.text);
  return status;
}

int import_report_end(struct import_run *r, int status, json_t *totals) {
  const char *name;
  json_t *value;
  json_object_set(totals, "buckets", r->report.buckets);
  json_object_set(totals, "changes", r->report.changes);
  json_object_set_new(totals, "differences", json_integer((json_int_t)r->report.findings));
  json_object_set_new(totals, "error",
                      r->report.error[0] ? catalog_words("%s", r->report.error) : json_null());
  json_object_set_new(totals, "exit_status", json_integer(status));
  if (r->a->json) {
    fputs(r->report.begun ? "\n  ]" : "{\n  \"findings\": []", stdout);
    json_object_foreach(totals, name, value) {
      printf(",\n  \"%s\": ", name);
      json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_SORT_KEYS);
    }
    fputs("\n}\n", stdout);
  }
  json_decref(totals);
  return fflush(stdout) < 0 && status == CMD_OK ? CMD_FAILED : status;
}
