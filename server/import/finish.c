/* finish.c: the mark of a bucket whose import has ended.
 *
 * The operator then empties the bucket at the source, which a later --delete would repeat in kofn.
 * The mark lies in the cluster, and holds for every machine and source. */
#include "server/import/run.h"

/* A mark ends with kofn's bucket, which may have been a rehearsal. */
static bool mark_holds(const json_t *mark, uint64_t created_ms) {
  return mark && (!created_ms || (uint64_t)number_of(mark, "created_ms") == created_ms);
}

static int marked_take(struct import_run *r, const char *bucket, json_t *mark, json_t *names) {
  char source[IMPORT_SOURCE_ID_BYTES];
  import_source_id(r, source);
  import_put(&r->found, catalog_entries(r->found.named, CATALOG_BUCKETS), bucket, json_true());
  if (!json_object_get(names, bucket)) return CMD_OK;
  if (r->o->reopen) return import_mark_write(r, bucket, json_null());
  if (r->o->finish && strcmp(text_of(mark, "source"), source) == 0) r->mark = json_incref(mark);
  if (r->mark || (r->o->buckets && (r->o->verify || r->o->verify_bytes))) return CMD_OK;
  if (r->o->buckets && !r->o->plan)
    return import_report_error(r, CMD_REFUSED,
                               "the bucket %s is finished, so no import changes it. --finish "
                               "--reopen copies what the source has gained, and finishes it again",
                               bucket);
  import_report_summary(r, nullptr, "bucket %s: finished, and still at the source", bucket);
  json_object_del(names, bucket);
  return CMD_OK;
}

int import_finished_skip(struct import_run *r, json_t *names) {
  json_auto_t *marks = json_object();
  const char *bucket;
  json_t *mark;
  if (import_marks_read(r, catalog_entries(r->cluster, CATALOG_BUCKETS), false, marks) != CMD_OK)
    return CMD_FAILED;
  json_object_foreach(marks, bucket, mark) {
    if (!mark_holds(mark, import_bucket_created_ms(r, bucket))) continue;
    const int status = marked_take(r, bucket, mark, names);
    if (status != CMD_OK) return status;
  }
  return CMD_OK;
}

bool import_is_finished(struct import_run *r, const char *bucket, uint64_t created_ms) {
  json_auto_t *names = json_pack("{s:n}", bucket), *marks = json_object();
  return import_marks_read(r, names, true, marks) == CMD_OK &&
         mark_holds(json_object_get(marks, bucket), created_ms);
}

/* The commands remove only the versions up to the newest one that was compared. What a forgotten
 * client has uploaded since then stays, and makes `mc rb` fail. */
static json_t *removal_commands(const struct import_run *r, const char *bucket) {
  const struct words before = time_iso_ms((uint64_t)number_of(r->mark, "before_ms"));
  return json_pack(
      "[o*, o*, o, o]",
      r->found.replicates ? json_sprintf("mc replicate rm --all --force MINIO/%s", bucket)
                          : nullptr,
      r->found.notifies ? json_sprintf("mc event rm --force MINIO/%s", bucket) : nullptr,
      json_sprintf("mc rm --recursive --versions --force --rewind %s MINIO/%s", before.text,
                   bucket),
      json_sprintf("mc rb MINIO/%s", bucket));
}

static void removal_report(struct import_run *r, const char *bucket) {
  json_t *commands = removal_commands(r, bucket);
  r->result.more = json_pack("{s:b, s:o}", "finished", true, "removal", commands);
  import_report_summary(
      r, "",
      "The bucket %s is finished, and later imports leave it alone. Point its clients at kofn. "
      "Then free its space, with your alias for MINIO%s:",
      bucket,
      r->found.replicates ? ". Stop if the first command fails, or the replica is erased too" : "");
  for (size_t i = 0; i < json_array_size(commands); i++)
    import_report_summary(r, nullptr, "  %s", json_string_value(json_array_get(commands, i)));
  import_report_summary(r, "",
                        "%sIf %sobjects remain, a client has still written to MinIO; --finish "
                        "--reopen copies them.%s",
                        import_bucket_is_locked(r, bucket) ? "Locked versions stay in MinIO. " : "",
                        import_bucket_is_locked(r, bucket) ? "other " : "",
                        number_of(r->mark, "left")
                            ? " The commands also erase what the import has left behind."
                            : "");
}

/* --yes accepts no difference that a running writer may have caused. */
static _waits_ int differences_confirm(struct import_run *r, const char *bucket) {
  if (!r->result.findings || (r->o->yes && !r->result.faults)) return CMD_OK;
  if (r->o->yes || r->o->unattended)
    return import_report_error(
        r, CMD_FAILED,
        "the bucket %s is not finished; stop the clients that write to the source, and run the "
        "command again. Without --yes and --json, it lets you accept the differences",
        bucket);
  puts(
      "The bucket would be finished with the differences above. Some are expected if clients have\n"
      "written to kofn already. If a client still writes to the source, stop it and try again.");
  return import_confirm(r) == CMD_OK ? CMD_OK : CMD_FAILED;
}

_waits_ int import_finish(struct import_run *r) {
  const struct slice name = import_bucket_name(r->o->buckets[0]);
  _cleanup_free_ char *bucket = xmemdup(name.data, name.len);
  char source[IMPORT_SOURCE_ID_BYTES];
  if (!r->mark) {
    const uint64_t created_ms = import_bucket_created_ms(r, bucket);
    const uint64_t before_ms = MIN(r->newest_ms + 1, env_wall_ms(fiber_env()));
    if (!created_ms || !json_object_get(r->ended, bucket))
      return import_report_error(r, CMD_FAILED, "the bucket %s could not be compared", bucket);
    if (differences_confirm(r, bucket) != CMD_OK) return CMD_FAILED;
    import_source_id(r, source);
    r->mark =
        json_pack("{s:I, s:I, s:s, s:I}", "created_ms", (json_int_t)created_ms, "before_ms",
                  (json_int_t)before_ms, "source", source, "left", (json_int_t)r->result.findings);
    /* The numbers of a record never decrease, so an outdated mark goes first. */
    if (import_mark_write(r, bucket, json_null()) != CMD_OK ||
        import_mark_write(r, bucket, r->mark) != CMD_OK)
      return CMD_FAILED;
  }
  removal_report(r, bucket);
  return CMD_OK;
}
