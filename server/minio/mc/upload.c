/* upload.c: `mc cp` of local files and directories to a bucket.
 *
 * One part of one file is in memory at a time, so that every request has an MD5 and can be retried.
 * Parts are as long as those of MinIO's client, which gives an object the same ETag. */
#include <errno.h>
#include <fts.h>
#include <sys/stat.h>

#include "server/minio/mc/run.h"
#include "server/s3/dialect/media_type.h"
#include "server/xml/write.h"

#define PART_BYTES (16u << 20)
#define PARTS_MAX 10000

struct upload {
  const char *path, *key;
  FILE *file;
  uint8_t *part;
  size_t part_len;
  bool is_last;
};

static bool attr_is_header(const char *name) {
  static const char *const names[] = {"cache-control",    "content-disposition", "content-encoding",
                                      "content-language", "content-type",        "expires"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (strcasecmp(name, names[i]) == 0) return true;
  return strncasecmp(name, "x-amz-", 6) == 0;
}

static bool headers_add(const struct mc *m, const struct upload *u, struct remote_call *call) {
  _cleanup_free_ char *attrs = mc_format("%s", m->flags[MC_ATTR] ? m->flags[MC_ATTR] : "");
  const char *type = s3_media_type_of(slice_str(u->path));
  for (char *left = attrs; left && *left;) {
    char *value = strsep(&left, ";");
    const bool quoted = strpbrk(value, "\"'") != nullptr;
    const char *name = strsep(&value, "=");
    if (quoted || !value || !name[0]) return mc_fail("--attr takes NAME=VALUE;... without quotes");
    _cleanup_free_ char *header =
        mc_format("%s%s", attr_is_header(name) ? "" : "x-amz-meta-", name);
    if (strcasecmp(name, "content-type") == 0)
      type = value;
    else
      remote_call_header(call, header, slice_str(value));
  }
  remote_call_header(call, "content-type", slice_str(type));
  return true;
}

static bool fail_to_read(const char *path, int error) {
  return mc_fail("cannot read `%s`: %s", path, strerror(error));
}

static bool part_read(struct upload *u) {
  u->part_len = fread(u->part, 1, PART_BYTES, u->file);
  u->is_last = u->part_len < PART_BYTES || ungetc(getc(u->file), u->file) == EOF;
  return !ferror(u->file) || fail_to_read(u->path, errno);
}

static struct remote_call upload_request(const struct upload *u, struct slice id) {
  struct remote_call call = {.key = slice_str(u->key)};
  remote_call_param(&call, "uploadId", id);
  return call;
}

static _waits_ bool parts_send(struct mc *m, struct upload *u, struct slice id) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = (size_t)PARTS_MAX * 256};
  xml_open(&xml, "CompleteMultipartUpload", nullptr);
  for (unsigned number = 1; !u->is_last; number++) {
    if (number > 1 && !part_read(u)) return false;
    REQUEST call = upload_request(u, id);
    request_add_number(&call, "partNumber", number);
    request_set_body(&call, slice_of(u->part, u->part_len));
    if (!mc_send(m, REMOTE_PUT, &call)) return false;
    xml_open(&xml, "Part", nullptr);
    xml_u64(&xml, "PartNumber", number);
    xml_text(&xml, "ETag", remote_call_answer(&call, "etag"));
    xml_close(&xml, "Part");
  }
  xml_close(&xml, "CompleteMultipartUpload");
  REQUEST call = upload_request(u, id);
  request_set_body(&call, slice_of(xml.data, xml.len));
  return mc_send(m, REMOTE_POST, &call);
}

static _waits_ bool upload_send(struct mc *m, struct upload *u) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  REQUEST call = {.key = slice_str(u->key)};
  if (!headers_add(m, u, &call) || !part_read(u)) return false;
  if (u->is_last) {
    request_set_body(&call, slice_of(u->part, u->part_len));
    return mc_send(m, REMOTE_PUT, &call);
  }
  remote_call_param(&call, "uploads", SLICE_LIT(""));
  if (!mc_send(m, REMOTE_POST, &call) ||
      !mc_parse_answer(&call, "InitiateMultipartUploadResult", &doc))
    return false;
  const struct slice id = xml_child_text(doc.root, "UploadId");
  if (!id.len) return mc_fail("the answer has no UploadId");
  if (parts_send(m, u, id)) return true;
  REQUEST abort_call = upload_request(u, id);
  mc_try(m, REMOTE_DELETE, &abort_call);
  return false;
}

/* Stores the file as `name` below the target, or as the target itself if `name` is empty. */
static _waits_ bool file_copy(struct mc *m, const char *path, const char *name) {
  const char *slash = name[0] && !mc_is_folder(m->key) ? "/" : "";
  _cleanup_free_ char *key = mc_format("%s%s%s", m->key, slash, name);
  _cleanup_free_ uint8_t *part = alloc_checked(malloc(PART_BYTES));
  struct upload u = {.path = path, .key = key, .file = fopen(path, "re"), .part = part};
  if (!u.file) return fail_to_read(path, errno);
  const bool sent = upload_send(m, &u);
  fclose(u.file);
  return sent && mc_say("`%s` -> `%.*s/%s/%s`", path, (int)strcspn(m->target, "/"), m->target,
                        m->bucket, key);
}

static bool is_below(const char *root, const char *path) {
  _cleanup_free_ char *real = realpath(path, nullptr);
  const size_t len = strlen(root);
  return real && strncmp(real, root, len) == 0 && (len == 1 || real[len] == '/');
}

/* `dir/` copies the contents, and `dir` the directory with its name. A link to a directory must
 * stay inside it. A Kubernetes volume's link `..data` only repeats the other entries. */
static _waits_ bool tree_copy(struct mc *m, const char *source) {
  _cleanup_free_ char *root = realpath(source, nullptr);
  const int options = FTS_LOGICAL | FTS_NOCHDIR;
  FTS *tree = root ? fts_open((char *[]){root, nullptr}, options, nullptr) : nullptr;
  if (!tree) return fail_to_read(source, errno);
  const char *top = basename(source);
  if (strcmp(top, ".") == 0 || strcmp(top, "..") == 0) top = basename(root);
  bool ok = true, found = false;
  while (ok) {
    errno = 0;
    FTSENT *e = fts_read(tree);
    if (!e) {
      ok = errno == 0 || fail_to_read(source, errno);
      break;
    }
    if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS) {
      ok = fail_to_read(e->fts_path, e->fts_errno);
    } else if (e->fts_info == FTS_DC ||
               (e->fts_info == FTS_D && e->fts_level && !is_below(root, e->fts_path))) {
      ok = mc_fail("the link `%s` forms a loop or leaves `%s`", e->fts_path, source);
    } else if (e->fts_info == FTS_D && strcmp(e->fts_name, "..data") == 0 &&
               readlink(e->fts_path, &(char){0}, 1) > 0) {
      fts_set(tree, e, FTS_SKIP);
    } else if (e->fts_info == FTS_F) {
      _cleanup_free_ char *name = mc_format("%s%s", top, e->fts_path + strlen(root));
      found = true;
      ok = file_copy(m, e->fts_path, name + (name[0] == '/'));
    } else if (e->fts_info != FTS_D && e->fts_info != FTS_DP) {
      fprintf(stderr, "mc: skipping `%s`, which is not a regular file\n", e->fts_path);
    }
  }
  fts_close(tree);
  return ok && (found || mc_fail("the directory `%s` has no files", source));
}

static _waits_ bool source_copy(struct mc *m, const char *source) {
  struct stat st;
  const bool recursive = m->flags[MC_RECURSIVE] != nullptr;
  if (stat(source, &st) < 0)
    return mc_fail(
        "cannot read `%s`: %s. The mc of kofn's image copies only local files; copy "
        "objects with rclone or aws",
        source, strerror(errno));
  if (!S_ISDIR(st.st_mode))
    return file_copy(m, source, recursive || mc_is_folder(m->key) ? basename(source) : "");
  return recursive ? tree_copy(m, source) : mc_fail("the directory `%s` needs --recursive", source);
}

_waits_ bool mc_cp(struct mc *m) {
  const int sources = m->word_count - 1;
  if (!mc_open_bucket(m, m->words[sources]) || !mc_resolve_folder(m)) return false;
  if (sources > 1 && !mc_is_folder(m->key))
    return mc_fail("the target of several sources must end in a slash");
  bool ok = true;
  for (int i = 0; i < sources; i++) ok &= source_copy(m, m->words[i]);
  return ok;
}
