/* finish.c: the mark of a bucket whose import has ended.
 *
 * The operator then empties the bucket at the source, which a later --delete would repeat in kofn.
 * The mark lies in the cluster and names no source, so it holds for every machine and address. */
#include "server/import/run.h"

int import_finished_skip(struct import_run *r, json_t *names) {
  json_auto_t *marks = json_object();
  const char *bucket;
  json_t *mark;
  if (import_marks_read(r, names, false, marks) != CMD_OK) return CMD_FAILED;
  json_object_foreach(marks, bucket, mark) {
    if (r->o->reopen) return import_mark_write(r, bucket, json_null());
    if (r->o->finish) r->mark = json_incref(mark);
    if (r->o->finish || (r->o->buckets && (r->o->verify || r->o->verify_bytes))) continue;
    if (r->o->buckets && !r->o->plan)
      return import_report_error(r, CMD_REFUSED,
                                 "the bucket %s is finished, so no import changes it; --reopen "
                                 "imports it again",
                                 bucket);
    import_report_summary(r, nullptr, "bucket %s: finished, and still at the source", bucket);
    json_object_del(names, bucket);
  }
  return CMD_OK;
}

bool import_is_finished(struct import_run *r, const char *bucket) {
  json_auto_t *names = json_pack("{s:n}", bucket), *marks = json_object();
  return import_marks_read(r, names, true, marks) == CMD_OK && json_object_size(marks);
}

/* The commands remove only the versions up to the newest one that was compared, by the source's own
 * clock. What a forgotten client has written since then stays, and makes `mc rb` fail. */
static void removal_report(struct import_run *r, const char *bucket) {
  const time_t before_s = (time_t)(number_of(r->mark, "before_ms") / 1000);
  char before[32];
  struct tm tm;
  strftime(before, sizeof before, "%FT%T", gmtime_r(&before_s, &tm));
  json_t *commands =
      json_pack("[o, o]",
                json_sprintf("mc rm --recursive --versions --force --rewind %s.%03dZ MINIO/%s",
                             before, (int)(number_of(r->mark, "before_ms") % 1000), bucket),
                json_sprintf("mc rb MINIO/%s", bucket));
  r->result.more = json_pack("{s:b, s:o}", "finished", true, "removal", commands);
  import_report_summary(r, "",
                        "The bucket %s is finished, and later imports leave it alone. Point "
                        "its clients at kofn. Then free its space, with your alias for MINIO:",
                        bucket);
  for (size_t i = 0; i < json_array_size(commands); i++)
    import_report_summary(r, nullptr, "  %s", json_string_value(json_array_get(commands, i)));
  import_report_summary(
      r, "",
      "If the bucket is not empty then, a client has still written to MinIO; copy those "
      "objects with `mc cp`.%s",
      number_of(r->mark, "left") ? " The commands also erase what the import has left behind."
                                 : "");
}

_waits_ int import_finish(struct import_run *r) {
  const struct slice name = import_bucket_name(r->o->buckets[0]);
  _cleanup_free_ char *bucket = xmemdup(name.data, name.len);
  if (!r->mark) {
    if (r->result.faults || !json_object_get(r->ended, bucket))
      return import_report_error(r, CMD_FAILED,
                                 "the bucket %s is not finished; stop the clients "
                                 "that write to it, and run the command again",
                                 bucket);
    if (r->result.findings && !r->o->yes) {
      if (r->o->unattended)
        return import_report_error(r, CMD_FAILED,
                                   "the bucket %s is not finished; --yes accepts "
                                   "the differences, which no copy removes",
                                   bucket);
      puts("No copy removes these differences. The bucket would be finished with them.");
      if (import_confirm(r) != CMD_OK) return CMD_FAILED;
    }
    r->mark = json_pack("{s:I, s:I}", "before_ms", (json_int_t)r->newest_ms + 1, "left",
                        (json_int_t)r->result.findings);
    if (import_mark_write(r, bucket, r->mark) != CMD_OK) return CMD_FAILED;
  }
  removal_report(r, bucket);
  return CMD_OK;
}
