/* rescue.c: see rescue.h. */
#include "server/rescue/rescue.h"

#include <errno.h>
#include <stdlib.h>

#include "server/rescue/records.h"
#include "server/rescue/report.h"
#include "server/rescue/target.h"
#include "server/s3/format/sse_seal.h"
#include "storage/protocol/upload_key.h"
#include "storage/rescue/buckets.h"
#include "storage/rescue/object.h"

#define WANTED_BYTES_MAX \
  (KEY_BYTES_MAX + VERSION_ID_BYTES_MAX + 96) /* with a folder and the bucket */
#define BUCKETS_SHOWN 20

struct rescue {
  struct rescue_options *opt;
  struct config keys; /* has only the encryption keys */
  struct rescue_drives drives;
  struct rescue_buckets buckets, former_buckets;
  struct inventory inventory;
  struct rescue_reader reader;
  struct target target;
  struct report report;
  bool records_lost;  /* and they are all that was asked for */
  const char *bucket; /* that is being walked */
  struct {
    bool has_current; /* a higher version stands for the key */
    bool has_decided; /* a higher version is certain */
  } key;
};

/* Finds the key that opens the row, or returns ERR_UNAVAILABLE with the reader's reason set. */
static int cipher_key_find(struct rescue *r, const struct row *row, struct s3_sse *sse) {
  struct config config = {.encryption = {.keys = r->opt->keys, .key_count = r->opt->key_count}};
  struct slice text = row_attr_find(row, S3_SSE_ATTR);
  struct s3_sse client = {S3_SSE_NONE};
  const char *words = nullptr;
  enum s3_error refused = s3_sse_open(&config, text, &client, sse, &words);
  for (unsigned i = 0; refused && s3_sse_is_client(text) && i < r->opt->key_count; i++) {
    client.kind = S3_SSE_CLIENT;
    memcpy(client.key, r->opt->keys[i].key, sizeof client.key);
    refused = s3_sse_open(&config, text, &client, sse, &words);
  }
  if (!refused) return 0;
  if (refused == S3E_UNAVAILABLE)
    snprintf(r->reader.why, sizeof r->reader.why,
             "it is encrypted with the key `%s`; give that by --config or --key-file", sse->name);
  else
    snprintf(r->reader.why, sizeof r->reader.why, "it is encrypted %s",
             s3_sse_is_client(text) ? "with a client's key; give that by --key-file"
                                    : "in a form that this build does not know");
  return ERR_UNAVAILABLE;
}

/* Rebuilds a version into its file and completes the line. A lost object is not an error. */
static int file_write(struct rescue *r, struct report_line *line) {
  const struct rescue_version *v = line->version;
  char wanted[WANTED_BYTES_MAX];
  struct s3_sse sse;
  struct object_key key;
  if (line->current)
    snprintf(wanted, sizeof wanted, "%s/%.*s", line->bucket, (int)v->key.len, v->key.data);
  else
    snprintf(wanted, sizeof wanted, "%s/%s/%.*s/%s", line->leftover ? "_leftovers" : "_versions",
             line->bucket, (int)v->key.len, v->key.data, line->id);
  int err = cipher_key_find(r, &v->row, &sse);
  if (err == 0 && s3_seal_open(&sse, &v->bucket, v->key, &v->row, &key) < 0)
    err = rescue_lose(&r->reader, "its attributes fail authentication");
  if (err == 0) err = target_begin(&r->target);
  if (err == 0)
    err = rescue_object_read(&r->reader, v, sse.kind == S3_SSE_NONE ? nullptr : &key, target_write,
                             &r->target);
  if (err == 0) err = target_keep(&r->target, wanted, v->row.mtime_ms);
  target_end(&r->target);
  if (err == ERR_UNAVAILABLE) line->why = r->reader.why;
  if (err == -EFBIG) line->why = "it is too large for the target file system";
  if (err == -EEXIST) line->why = "no unused file name was found for it in the target directory";
  if (err < 0) return line->why ? 0 : err;
  line->path = slice_of(r->target.path.data, r->target.path.len);
  line->renamed = r->target.renamed;
  return 0;
}

static int version_found(void *arg, const struct rescue_version *v) {
  struct rescue *r = arg;
  if (v->newest) r->key.has_current = r->key.has_decided = false;
  if (r->key.has_decided && !r->opt->versions) return 0;
  struct report_line line = {.bucket = r->bucket, .version = v, .current = !r->key.has_current};
  row_version_id(&v->row, line.id);
  int err = v->row.kind == ROW_PUT ? file_write(r, &line) : 0;
  if (err < 0) return err;
  /* Older data must not pass for a lost object, unless that may never have been acknowledged. */
  if (line.why && !v->decided) line.current = false;
  if (line.current) r->key.has_current = true;
  if (v->decided) r->key.has_decided = true;
  bool marker_shown = r->opt->versions && (v->row.keep || v->row.marker);
  return v->row.kind == ROW_PUT || !v->decided || marker_shown ? report_add(&r->report, &line) : 0;
}

/* A version that only an index.damaged lists was either lost with that index, or deleted later.
 * The drives cannot tell which, so it becomes a leftover. */
static int former_version_found(void *arg, const struct rescue_version *v) {
  struct rescue *r = arg;
  if (v->newest) r->key.has_decided = false;
  if (r->key.has_decided && !r->opt->versions) return 0;
  r->key.has_decided |= v->decided;
  if (!v->former || v->row.kind != ROW_PUT) return 0;
  struct report_line line = {.bucket = r->bucket, .version = v, .leftover = true};
  id128_hex(&v->row.op_id, line.id);
  const int err = file_write(r, &line);
  return err < 0 ? err : report_add(&r->report, &line);
}

static bool bucket_wanted(const struct rescue *r, const char *name) {
  return !r->opt->bucket || strcmp(r->opt->bucket, name) == 0;
}

static int leftover_write(struct rescue *r, const struct id128 *data_id) {
  struct rescue_chunks chunks = {0};
  struct rescue_leftover left;
  int err = rescue_chunks_open(&chunks, &r->drives, &r->inventory, data_id);
  bool described = err == 0 && rescue_chunks_describe(&chunks, &left);
  rescue_chunks_close(&chunks);
  if (!described) return err;
  if (!space_is_of_bucket(&left.bucket) || space_of(&left.bucket) == SPACE_UPLOADS) return 0;
  struct rescue_version v = {.bucket = space_uuid(&left.bucket, SPACE_OBJECTS),
                             .key = slice_of(left.key, left.key_len),
                             .row = left.row,
                             .decided = true};
  struct rescue_bucket bucket = rescue_bucket_of(&r->buckets, &v.bucket);
  if (!id128_eq(&bucket.uuid, &v.bucket) || !bucket_wanted(r, bucket.name) ||
      !slice_starts_with(v.key, slice_str(r->opt->prefix)))
    return 0;
  if (rescue_blob_recognise(&r->reader, &v.bucket, &v.row)) left.padded = false;
  struct report_line line = {
      .bucket = bucket.name, .version = &v, .leftover = true, .padded = left.padded};
  id128_hex(data_id, line.id);
  err = file_write(r, &line);
  return err < 0 ? err : report_add(&r->report, &line);
}

/* An empty index beside chunks is one that a host has made in the place of a lost one. */
static bool any_index_intact(const struct rescue *r) {
  for (const struct rescue_drive *d = r->drives.all; d < r->drives.all + r->drives.count; d++)
    if (d->index_err == 0 && !d->index.damaged && (d->has_rows || !r->inventory.file_count))
      return true;
  return false;
}

static int rescue_write(struct rescue *r) {
  r->report.digest_keys = s3_digest_keys(&r->keys);
  r->keys = (struct config){.encryption = {.keys = r->opt->keys, .key_count = r->opt->key_count}};
  int err = inventory_build(&r->inventory, &r->drives, r->target.scratch_fd);
  if (err == 0) err = records_rescue(&r->reader, &r->target, &r->keys, r->opt->secrets);
  if (r->opt->catalog_only) r->records_lost = err > 0;
  if (err > 0) err = 0;
  if (r->opt->catalog_only) return err;
  for (size_t i = 0; i < r->buckets.count && err == 0; i++) {
    r->bucket = r->buckets.all[i].name;
    if (bucket_wanted(r, r->bucket))
      err = rescue_versions_walk(&r->drives, &r->buckets.all[i].uuid, slice_str(r->opt->prefix),
                                 version_found, r);
  }
  for (size_t i = 0; i < r->former_buckets.count && err == 0; i++) {
    r->bucket = r->former_buckets.all[i].name;
    if (bucket_wanted(r, r->bucket))
      err = rescue_versions_walk_former(&r->drives, &r->former_buckets.all[i].uuid,
                                        slice_str(r->opt->prefix), former_version_found, r);
  }
  if (!r->opt->leftovers && any_index_intact(r)) return err;
  struct id128 data_id;
  for (uint64_t at = 0; err == 0 && (err = inventory_next_left(&r->inventory, &at, &data_id)) > 0;)
    err = leftover_write(r, &data_id);
  return err;
}

static int rescue_fill(struct rescue *r) {
  r->reader = (struct rescue_reader){.drives = &r->drives, .inventory = &r->inventory};
  r->report.file = r->target.report;
  int err = rescue_write(r), sync_err = target_sync(&r->target);
  rescue_reader_close(&r->reader);
  if (!r->opt->catalog_only) report_summary(&r->report, &r->drives);
  if (!any_index_intact(r))
    printf("No index is intact, so objects may be missing from these counts.\n");
  printf("report: %s/" TARGET_REPORT "\n", r->opt->to);
  if (err == 0) err = sync_err;
  if (err < 0)
    fprintf(stderr, "kofn rescue: stopped before the end, while writing to %s: %s\n", r->opt->to,
            err_words(err));
  return err == 0 && (r->report.lost > 0 || r->report.former > 0 || r->records_lost ||
                      !any_index_intact(r))
             ? ERR_UNAVAILABLE
             : err;
}

static int refuse(const char *what, const char *words) {
  fprintf(stderr, "kofn rescue: %s: %s\n", what, words);
  return ERR_REFUSED;
}

static int bucket_check(const struct rescue *r) {
  if (!r->opt->bucket || r->opt->bucket[0] == '_') return 0; /* only chunk files may know a uuid */
  for (size_t i = 0; i < r->buckets.count; i++)
    if (bucket_wanted(r, r->buckets.all[i].name)) return 0;
  for (size_t i = 0; i < r->former_buckets.count; i++)
    if (bucket_wanted(r, r->former_buckets.all[i].name)) return 0;
  fprintf(stderr, "kofn rescue: these drives know no bucket `%s`; they know:", r->opt->bucket);
  for (size_t i = 0; i < r->buckets.count && i <= BUCKETS_SHOWN; i++)
    fprintf(stderr, " %s", i < BUCKETS_SHOWN ? r->buckets.all[i].name : "...");
  fputs(r->buckets.count ? "\n" : " none\n", stderr);
  return ERR_REFUSED;
}

static int rescue_start(struct rescue *r) {
  struct drive_error error;
  if (rescue_drives_open(&r->drives, r->opt->dirs, r->opt->dir_count, &error) < 0) {
    fprintf(stderr, "kofn rescue: %s\n", error.text);
    return ERR_REFUSED;
  }
  const struct rescue_drive *above = rescue_drive_above(&r->drives, r->opt->to);
  if (above) return refuse(above->path, "--to is inside this drive, which must not be modified");
  int err = rescue_buckets_read(&r->buckets, &r->drives);
  if (err == 0) err = rescue_buckets_read_former(&r->former_buckets, &r->drives);
  if (err < 0) return refuse("listing the buckets", err_words(err));
  if (bucket_check(r) < 0) return ERR_REFUSED;
  err = target_open(&r->target, r->opt->to);
  if (err == -ENOTEMPTY)
    err = refuse(r->opt->to, "not empty; --to takes a new or empty directory");
  else
    err = err < 0 ? refuse(r->opt->to, err_words(err)) : rescue_fill(r);
  target_close(&r->target);
  return err;
}

int rescue_run(struct rescue_options *opt) {
  struct rescue r = {.opt = opt};
  int err = rescue_start(&r);
  opt->rescued = r.report.rescued;
  opt->bytes = r.report.bytes;
  opt->lost = r.report.lost;
  free(r.buckets.all);
  free(r.former_buckets.all);
  rescue_drives_close(&r.drives);
  return err;
}
