/* page.c: see page.h. */
#include "server/copy/format/page.h"

#include <errno.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/util/site_mutant.h"
#include "server/copy/format/facts.h"
#include "server/http/query.h"
#include "server/xml/read.h"

#define PAGE_ELEMENTS_MAX 400000

/* A store that ignores encoding-type writes control characters that XML forbids. For the parser
 * they become characters of private use, U+10FF00 and up, which begin with these bytes. */
#define STAND_IN "\xf4\x8f\xbc"

struct reader {
  bool encoded, mended;
};

/* Returns the length of a forbidden character or of a reference to one, or 0. */
static size_t forbidden_at(struct slice s, unsigned *ret_value) {
  unsigned value = s.data[0];
  size_t len = 1;
  if (slice_starts_with(s, SLICE_LIT("&#"))) {
    const unsigned base = s.len > 2 && s.data[2] == 'x' ? 16 : 10;
    value = 0;
    for (len = base == 16 ? 3 : 2; len < s.len && value < ' ' && hex_value(s.data[len]) >= 0; len++)
      value = value * base + (unsigned)hex_value(s.data[len]);
    if (len == s.len || s.data[len++] != ';') return 0;
  }
  *ret_value = value;
  return value > 0 && value < ' ' && !strchr("\t\n\r", (int)value) ? len : 0;
}

static int read_mended(struct slice xml, struct xml_doc *ret_doc) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = PAGE_BYTES_MAX};
  for (size_t at = 0; at < xml.len;) {
    unsigned value = 0;
    const size_t len = forbidden_at(slice_of(xml.data + at, xml.len - at), &value);
    if (len) put_bytes(&w, SLICE_LIT(STAND_IN));
    put_u8(&w, len ? (uint8_t)(0x80 | value) : xml.data[at]);
    at += MAX(len, 1);
  }
  return w.failed ? ERR_INVALID : xml_read(written(&w), PAGE_ELEMENTS_MAX, ret_doc);
}

/* Returns the length of the key in `out`, or an error. Blanks at its ends belong to it. */
static int key_decode(const struct reader *r, const struct xml_node *node,
                      uint8_t out[PAGE_TEXT_BYTES_MAX]) {
  if (!node) return 0;
  const struct slice text = node->text;
  int len = 0;
  if (r->encoded) return http_query_decode(text, out, PAGE_TEXT_BYTES_MAX);
  if (text.len > PAGE_TEXT_BYTES_MAX) return ERR_INVALID;
  for (size_t at = 0; at < text.len; at++) {
    const bool stands_in = r->mended && text.len - at > 3 && !memcmp(text.data + at, STAND_IN, 3);
    if (stands_in) at += 3;
    out[len++] = stands_in ? text.data[at] & 0x3f : text.data[at];
  }
  return len;
}

static struct slice keep(uint8_t **at, struct slice text) {
  const struct slice kept = slice_of(*at, text.len);
  if (text.len) memcpy(*at, text.data, text.len);
  *at += text.len;
  return kept;
}

struct copy_version *version_clone(struct copy_version v) {
  struct copy_version *made = malloc(sizeof v + v.key.len + v.id.len + v.stored_id.len +
                                     v.etag.len + v.class.len + v.facts.len);
  if (!made) return nullptr;
  uint8_t *at = (uint8_t *)(made + 1);
  v.key = keep(&at, v.key);
  v.id = keep(&at, v.id);
  v.stored_id = keep(&at, v.stored_id);
  v.etag = keep(&at, v.etag);
  v.class = keep(&at, v.class);
  if (v.facts.data) v.facts = keep(&at, v.facts);
  *made = v;
  return made;
}

static bool says_true(const struct xml_node *node, const char *name) {
  return slice_eq(xml_child_text(node, name), SLICE_LIT("true"));
}

static bool history_parse(const struct xml_node *node, struct copy_version *v) {
  const struct slice arrived = xml_child_text(node, "Arrived");
  if (!arrived.len) return true;
  const struct slice sender = xml_child_text(node, "Sender");
  v->lost = says_true(node, "Lost");
  v->unnamed = says_true(node, "Unnamed");
  return xml_timestamp_exact(arrived, &v->arrived_ms) == 0 &&
         (!sender.len || hex_decode(sender, v->sender.bytes, sizeof v->sender) == 0);
}

static int version_add(const struct reader *r, const struct xml_node *node, struct list *to) {
  uint8_t key[PAGE_TEXT_BYTES_MAX];
  const int key_len = key_decode(r, xml_child(node, "Key"), key);
  struct copy_version v = {.id = xml_child_text(node, "VersionId"),
                           .etag = http_unquote(xml_child_text(node, "ETag")),
                           .class = xml_child_text(node, "StorageClass"),
                           .marker = xml_is(node, "DeleteMarker"),
                           .latest = says_true(node, "IsLatest"),
                           .imported = says_true(node, "Imported"),
                           .replica = says_true(node, "Replica")};
  if (!v.id.len) v.id = SLICE_LIT("null");
  if (v.marker) v.etag.len = 0;
  if (key_len <= 0 || memchr(key, 0, (size_t)key_len) || v.id.len > PAGE_TEXT_BYTES_MAX ||
      v.etag.len > PAGE_TEXT_BYTES_MAX || !history_parse(node, &v) ||
      xml_timestamp_exact(xml_child_text(node, "LastModified"), &v.time_ms) < 0 ||
      (!v.marker && xml_number(xml_child_text(node, "Size"), INT64_MAX, &v.size) < 0))
    return ERR_INVALID;

  _cleanup_(byte_writer_free) struct byte_writer facts = {nullptr};
  const struct xml_node *listed = xml_child(node, "UserMetadata");
  for (const struct xml_node *n = listed ? listed->child : nullptr; n; n = n->next)
    facts_add(&facts, n->name, n->text);
  const bool has_facts =
      listed && facts_add_tags(&facts, xml_child_text(node, "UserTags")) && !facts.failed;
  v.key = slice_of(key, (size_t)key_len);
  if (has_facts) v.facts = facts.len ? written(&facts) : SLICE_LIT("");
  struct copy_version *made = version_clone(v);
  if (made) list_push_back(to, &made->link);
  return made ? 0 : -ENOMEM;
}

static bool comes_before(const struct copy_version *a, const struct copy_version *b) {
  const int by_key = slice_cmp(a->key, b->key);
  if (by_key != 0) return by_key < 0;
  return a->latest != b->latest ? a->latest : a->time_ms > b->time_ms;
}

/* Some stores list all versions of a page and then all its markers, or the other way round. */
static void runs_merge(struct list *versions) {
  struct list *second = nullptr;
  list_foreach(it, versions) {
    if (it == versions->next || version_of(it)->marker == version_of(it->prev)->marker) continue;
    if (second) return;
    second = it;
  }
  for (struct list *first = versions->next; second && second != versions && first != second;) {
    if (!comes_before(version_of(second), version_of(first))) {
      first = first->next;
      continue;
    }
    struct list *moved = second;
    second = second->next;
    list_remove(moved);
    list_push_back(first, moved);
  }
}

static size_t common_len(struct slice a, struct slice b) {
  size_t len = 0;
  while (len < a.len && len < b.len && a.data[len] == b.data[len]) len++;
  return len;
}

/* Ceph 16 encodes the keys but not the marker, and decoding that would skip keys. A marker may also
 * be a later key or an opaque token. It is then raw if it cannot be decoded, or if the page's
 * last key has one of its escapes in the same place. */
static bool marker_is_raw(const struct page *page, struct slice text) {
  uint8_t key[PAGE_TEXT_BYTES_MAX];
  const int len = http_query_decode(text, key, sizeof key);
  if (len < 0 || list_empty(&page->versions)) return len < 0;
  const struct slice last = version_of(page->versions.prev)->key;
  return slice_eq(text, last) ||
         common_len(text, last) >= common_len(slice_of(key, (size_t)len), last) + strlen("%XX");
}

static int next_read(const struct reader *r, const struct xml_node *root, struct page *page) {
  uint8_t key[PAGE_TEXT_BYTES_MAX];
  const struct xml_node *node = xml_child(root, "NextKeyMarker");
  const bool raw =
      node && r->encoded && marker_is_raw(page, node->text) && !SITE_MUTANT(marker_decoded);
  const int len = key_decode(raw ? &(struct reader){0} : r, node, key);
  if (len < 0) return ERR_INVALID;
  struct slice marker = slice_of(key, (size_t)len);
  struct slice id = xml_child_text(root, "NextVersionIdMarker");
  if (page->of_objects) {
    marker = xml_child_text(root, "NextContinuationToken");
  } else if (!marker.len && !list_empty(&page->versions)) {
    marker = version_of(page->versions.prev)->key;
    id = version_of(page->versions.prev)->id;
  }
  if (!marker.len) return ERR_INVALID;
  place_set(&page->next, marker, id);
  return 0;
}

static int page_read(struct reader *r, const struct xml_node *root, bool ordered,
                     struct page *page) {
  page->of_objects = xml_is(root, "ListBucketResult");
  if (!page->of_objects && !xml_is(root, "ListVersionsResult")) return ERR_INVALID;
  r->encoded = slice_eq(xml_child_text(root, "EncodingType"), SLICE_LIT("url"));
  for (const struct xml_node *n = root->child; n; n = n->next) {
    if (!xml_is(n, "Version") && !xml_is(n, "DeleteMarker") && !xml_is(n, "Contents")) continue;
    const int err = version_add(r, n, &page->versions);
    if (err < 0) return err;
  }
  if (!ordered) runs_merge(&page->versions);
  page->truncated = says_true(root, "IsTruncated");
  return page->truncated ? next_read(r, root, page) : 0;
}

int page_parse(struct slice xml, bool ordered, struct page *ret_page) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct reader r = {false, false};
  *ret_page = (struct page){.truncated = false};
  list_init(&ret_page->versions);
  int err = xml_read(xml, PAGE_ELEMENTS_MAX, &doc);
  r.mended = err == ERR_INVALID;
  if (r.mended) err = read_mended(xml, &doc);
  if (err == 0) err = page_read(&r, doc.root, ordered, ret_page);
  if (err < 0) page_free(ret_page);
  return err;
}

void version_drop(struct copy_version *v) {
  list_remove(&v->link);
  free(v->stamp);
  free(v);
}

void versions_free(struct list *versions) {
  for (struct list *link; (link = list_pop_front(versions));) version_drop(version_of(link));
}

void versions_move(struct list *from, const struct list *last, struct list *to) {
  for (struct list *link; to->prev != last && (link = list_pop_front(from));)
    list_push_back(to, link);
}

void page_free(struct page *page) {
  versions_free(&page->versions);
  place_free(&page->next);
}

void place_set(struct place *to, struct slice key, struct slice id) {
  place_free(to);
  if (key.len) to->key = xmemdup(key.data, key.len);
  if (id.len) to->id = xmemdup(id.data, id.len);
}

void place_free(struct place *place) {
  free(TAKE(place->key));
  free(TAKE(place->id));
}
