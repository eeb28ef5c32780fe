/* list.c: `mc ls`. Scripts search and cut its lines, so they have the columns of MinIO's client. */
#include "config/util/format.h"
#include "server/copy/format/page.h"
#include "server/minio/mc/run.h"

static struct words size_words(uint64_t bytes) {
  static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  struct words out;
  unsigned unit = 0;
  while (bytes >> (10 * unit) >= 1024) unit++;
  const uint64_t twentieths = (uint64_t)((double)bytes * 20 / (double)(1ULL << (10 * unit)));
  const uint64_t tenths = (twentieths + 1) / 2;
  snprintf(out.text, sizeof out.text, "%.*f%s", unit > 0 && tenths < 100, (double)tenths / 10,
           units[unit]);
  return out;
}

/* Prints the columns before the name of a bucket, folder or object. */
static void columns_print(const struct xml_node *entry, const char *time_name) {
  uint64_t time_ms = 0, bytes = 0;
  const struct slice class = xml_child_text(entry, "StorageClass");
  if (xml_timestamp(xml_child_text(entry, time_name), &time_ms) < 0)
    time_ms = env_wall_ms(fiber_env());
  if (xml_number(xml_child_text(entry, "Size"), INT64_MAX, &bytes) < 0) bytes = 0;
  printf("[%s]%7s ", time_words(time_ms, "%Y-%m-%d %H:%M:%S UTC").text, size_words(bytes).text);
  if (class.len) printf("%.*s ", (int)class.len, class.data);
}

static void entries_print(const struct mc *m, const struct xml_node *page, const char *kind,
                          const char *lead) {
  const char *slash = strrchr(m->key, '/');
  const size_t skip = slash ? (size_t)(slash + 1 - m->key) : 0;
  for (const struct xml_node *e = xml_child(page, kind); e; e = xml_next(e, kind)) {
    const struct xml_node *name = xml_child(e, xml_is(e, "Contents") ? "Key" : "Prefix");
    if (!name) continue;
    columns_print(e, "LastModified");
    if (name->text.len > skip)
      mc_say("%s%.*s", lead, (int)(name->text.len - skip), name->text.data + skip);
    else
      mc_say("/");
  }
}

static struct remote_call list_request(const char *prefix) {
  struct remote_call call = {.answer_bytes_max = PAGE_BYTES_MAX};
  remote_call_param(&call, "list-type", SLICE_LIT("2"));
  remote_call_param(&call, "prefix", slice_str(prefix));
  return call;
}

static _waits_ bool objects_list(struct mc *m, struct slice bucket, const char *lead) {
  _cleanup_free_ char *token = nullptr;
  do {
    _cleanup_(xml_doc_free) struct xml_doc page = {nullptr};
    REQUEST call = list_request(m->key);
    call.bucket = bucket;
    if (!m->flags[MC_RECURSIVE]) remote_call_param(&call, "delimiter", SLICE_LIT("/"));
    if (token) remote_call_param(&call, "continuation-token", slice_str(token));
    if (!mc_send(m, REMOTE_GET, &call) || !mc_parse_answer(&call, "ListBucketResult", &page))
      return false;
    entries_print(m, page.root, "Contents", lead);
    entries_print(m, page.root, "CommonPrefixes", lead);
    const struct slice next = xml_child_text(page.root, "NextContinuationToken");
    free(token);
    token = xmemdup(next.data, next.len);
  } while (token[0] && !ferror(stdout));
  return true;
}

static _waits_ bool buckets_list(struct mc *m) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  REQUEST call = {.answer_bytes_max = PAGE_BYTES_MAX};
  if (!mc_send(m, REMOTE_GET, &call) || !mc_parse_answer(&call, "ListAllMyBucketsResult", &doc))
    return false;
  const struct xml_node *buckets = xml_child(doc.root, "Buckets");
  for (const struct xml_node *b = buckets ? buckets->child : nullptr; b; b = b->next) {
    const struct slice name = xml_child_text(b, "Name");
    _cleanup_free_ char *folder = mc_format("%.*s/", (int)name.len, name.data);
    if (!m->flags[MC_RECURSIVE]) {
      columns_print(b, "CreationDate");
      puts(folder);
    } else if (!objects_list(m, name, folder)) {
      return false;
    }
  }
  return true;
}

_waits_ bool mc_resolve_folder(struct mc *m) {
  if (mc_is_folder(m->key)) return true;
  _cleanup_(xml_doc_free) struct xml_doc page = {nullptr};
  _cleanup_free_ char *folder = mc_format("%s/", m->key);
  REQUEST head = {.key = slice_str(m->key)}, call = list_request(folder);
  if (mc_try(m, REMOTE_HEAD, &head)) return true;
  remote_call_param(&call, "max-keys", SLICE_LIT("1"));
  /* A user may be allowed to upload, but not to list. */
  if (!mc_try(m, REMOTE_GET, &call)) return call.status == 403 || mc_fail_call(m, &call);
  if (!mc_parse_answer(&call, "ListBucketResult", &page)) return false;
  if (!xml_child(page.root, "Contents")) return true;
  free(m->key);
  m->key = TAKE(folder);
  return true;
}

_waits_ bool mc_ls(struct mc *m) {
  bool ok = true;
  for (int i = 0; i < m->word_count; i++)
    ok &= mc_open(m, m->words[i]) && mc_resolve_folder(m) &&
          (m->bucket[0] ? objects_list(m, slice_str(m->bucket), "") : buckets_list(m));
  return ok;
}
