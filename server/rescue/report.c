/* report.c: see report.h. */
#include "server/rescue/report.h"

#include <errno.h>
#include <inttypes.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/s3/format/long_name.h"
#include "server/xml/write.h"
#include "storage/object/digests.h"
#include "storage/rescue/index_link.h"

/* Prints a JSON string that is safe on a terminal. A byte that is not UTF-8 counts as Latin-1. */
static void text_print(FILE *f, struct slice text) {
  fputc('"', f);
  for (size_t i = 0; i < text.len;) {
    uint8_t c = text.data[i];
    unsigned len = utf8_sequence(slice_of(text.data + i, text.len - i));
    if (len == 2 && c == 0xc2 && text.data[i + 1] < 0xa0) /* the controls U+0080 to U+009F */
      fprintf(f, "\\u%04x", text.data[i + 1]);
    else if (len == 0 || c < ' ' || c == 0x7f)
      fprintf(f, "\\u%04x", c);
    else
      fprintf(f, "%s%.*s", c == '"' || c == '\\' ? "\\" : "", (int)len,
              (const char *)text.data + i);
    i += MAX(len, 1u);
  }
  fputc('"', f);
}

static void member_print(FILE *f, const char *name, struct slice text) {
  if (text.len == 0) return;
  fprintf(f, ", \"%s\": ", name);
  text_print(f, text);
}

static void row_print(FILE *f, const struct row *row) {
  struct attr attr;
  const char *comma = "";
  member_print(f, "etag", row->etag);
  fprintf(f, ", \"modified_ms\": %" PRIu64 ", \"headers\": {", row->mtime_ms);
  for (size_t at = 0; row_attr(row, &at, &attr);) {
    attr = s3_long_name_unfold(attr);
    if (attr.name.data[0] == ':') continue; /* kofn's own */
    fputs(comma, f);
    text_print(f, attr.name);
    fputs(": ", f);
    text_print(f, attr.value);
    comma = ", ";
  }
  fputc('}', f);
}

static void row_print_decrypted(FILE *f, const struct digest_keys *keys, struct row row) {
  _cleanup_free_ void *etag = xmemdup(row.etag.data, row.etag.len);
  _cleanup_free_ void *attrs = xmemdup(row.attrs_raw.data, row.attrs_raw.len);
  row.etag.data = etag;
  row.attrs_raw.data = attrs;
  digests_open_row(keys, &row);
  row_print(f, &row);
}

static void report_count(struct report *r, const struct report_line *line) {
  const struct rescue_version *v = line->version;
  r->undecided += !v->decided;
  r->former += v->former;
  r->renamed += line->renamed;
  if (line->leftover) {
    r->leftovers += !line->why;
    r->lost_leftovers += !!line->why;
  } else if (!line->why) {
    r->rescued += v->row.kind == ROW_PUT;
    r->bytes += v->row.size;
  } else if (r->lost++ < REPORT_LOSSES_SHOWN) {
    printf("lost: %s ", line->bucket);
    text_print(stdout, v->key);
    printf("%s: %s\n", v->decided ? "" : " (undecided)", line->why);
  }
}

int report_add(struct report *r, const struct report_line *line) {
  const struct rescue_version *v = line->version;
  const char *state = v->row.kind == ROW_PUT ? "rescued" : "deleted";
  FILE *f = r->file;
  report_count(r, line);
  fprintf(f, "{\"state\": \"%s\"", line->why ? "lost" : state);
  member_print(f, "bucket", slice_str(line->bucket));
  member_print(f, "key", v->key);
  member_print(f, line->leftover ? "leftover" : "version", slice_str(line->id));
  member_print(f, "path", line->path);
  member_print(f, "why", slice_str(line->why));
  fprintf(f, ", \"size\": %" PRIu64, v->row.size);
  if (line->current) fputs(", \"current\": true", f);
  if (line->renamed) fputs(", \"renamed\": true", f);
  if (line->padded) fputs(", \"padded\": true", f);
  if (!v->decided) fputs(", \"undecided\": true", f);
  if (!line->leftover || v->former) row_print_decrypted(f, &r->digest_keys, v->row);
  fputs("}\n", f);
  if (fflush(f) != 0) return -errno; /* an interrupted rescue still tells what its files are */
  return ferror(f) ? -EIO : 0;
}

static void count_print(const char *what, uint64_t count) {
  if (count) printf("%s: %" PRIu64 "\n", what, count);
}

void report_summary(const struct report *r, const struct rescue_drives *drives) {
  for (const struct rescue_drive *d = drives->all; d < drives->all + drives->count; d++) {
    char target[PATH_MAX];
    if (index_link_is_broken(d->path, target))
      printf("%s: its index in %s is not there; mount that disk if it is not lost\n", d->path,
             target);
    if (d->index_err < 0)
      printf("%s: no usable index (%s); --leftovers finds objects that no other index has\n",
             d->path, d->index_err == ERR_CORRUPT ? "damaged" : err_words(d->index_err));
    else if (d->reads_former_index)
      printf("%s: the index is empty; the intact entries of index.damaged were read\n", d->path);
    else if (d->index.damaged)
      printf("%s: the index is damaged; its intact entries were read\n", d->path);
    else if (d->has_files && !d->has_rows)
      printf("%s: the index is empty; --leftovers finds objects that no other index has\n",
             d->path);
    if (d->former.fd >= 0)
      printf("%s: objects that only index.damaged names count as leftovers\n", d->path);
    if (d->unlisted_dirs)
      printf("%s: unreadable directories in data/: %u\n", d->path, d->unlisted_dirs);
    if (d->denied) printf("%s: permission denied for some chunks; run as root\n", d->path);
    if (d->damaged_chunks) printf("%s: damaged chunks: %" PRIu64 "\n", d->path, d->damaged_chunks);
  }
  printf("objects rescued: %" PRIu64 " (%" PRIu64 " bytes)\n", r->rescued, r->bytes);
  printf("objects lost: %" PRIu64 "\n", r->lost);
  count_print("files whose path is not their key", r->renamed);
  count_print("undecided writes", r->undecided);
  count_print("lost or deleted objects that only index.damaged lists", r->former);
  count_print("leftovers rebuilt", r->leftovers);
  count_print(
      r->former ? "leftovers not rebuilt (the report says why)" : "leftovers with too few chunks",
      r->lost_leftovers);
  if (r->leftovers)
    printf(
        "Leftovers are in _leftovers/BUCKET/KEY/. They may be deleted objects, parts of "
        "uploads\nor still encrypted. Small objects are stored only in the indexes, and are lost "
        "with them.\n");
}
