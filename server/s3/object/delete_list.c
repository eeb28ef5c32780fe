/* delete_list.c: see delete_list.h. */
#include "server/s3/object/delete_list.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "server/s3/format/schema.h"
#include "server/s3/request/conditions.h"
#include "server/xml/read.h"

/* U+10FF00 + c stands for the control character c: four bytes, the last 0x80 + c. */
static const uint8_t hidden[3] = {0xf4, 0x8f, 0xbc};
#define HIDDEN_LEN 4

static bool is_hidden(const uint8_t *at, size_t left) {
  return left >= HIDDEN_LEN && memcmp(at, hidden, sizeof hidden) == 0 && at[3] >= 0x80 &&
         at[3] < 0xa0;
}

static bool is_control(unsigned c) {
  return c > 0 && c < 0x20 && c != '\t' && c != '\n' && c != '\r';
}

/* A numeric reference to a control character at `at`: its length, or 0. */
static size_t control_reference(const uint8_t *at, size_t left, unsigned *ret) {
  size_t i = 2;
  unsigned c = 0;
  if (left < 4 || at[0] != '&' || at[1] != '#') return 0;
  bool hex = at[2] == 'x';
  if (hex) i++;
  for (size_t first = i; i < left && i < first + 6; i++) {
    uint8_t d = at[i];
    if (d == ';') break;
    int v = hex_value(d);
    if (v < 0 || v >= (hex ? 16 : 10)) return 0;
    c = c * (hex ? 16 : 10) + (unsigned)v;
  }
  if (i >= left || at[i] != ';' || !is_control(c)) return 0;
  *ret = c;
  return i + 1;
}

/* `out` has room for HIDDEN_LEN times as much. */
static size_t controls_hide(struct slice in, uint8_t *out) {
  size_t len = 0, at = 0;
  while (at < in.len) {
    unsigned c = in.data[at];
    size_t n = is_control(c) ? 1 : control_reference(in.data + at, in.len - at, &c);
    if (n == 0) {
      out[len++] = in.data[at++];
      continue;
    }
    memcpy(out + len, hidden, sizeof hidden);
    out[len + 3] = (uint8_t)(0x80 + c);
    len += HIDDEN_LEN;
    at += n;
  }
  return len;
}

static bool controls_absent(struct slice in) {
  for (size_t i = 0; i < in.len; i++) {
    unsigned c = in.data[i];
    if (is_control(c) || control_reference(in.data + i, in.len - i, &c)) return false;
  }
  return true;
}

/* Copies `s` to `out` and shows what was hidden. */
static struct slice controls_show(struct slice s, bool were_hidden, uint8_t *out) {
  size_t len = 0;
  for (size_t at = 0; at < s.len;) {
    if (were_hidden && is_hidden(s.data + at, s.len - at)) {
      out[len++] = (uint8_t)(s.data[at + 3] - 0x80);
      at += HIDDEN_LEN;
    } else {
      out[len++] = s.data[at++];
    }
  }
  return slice_of(out, len);
}

struct delete_reader {
  struct s3_delete_list *list;
  bool hidden;
  size_t used;
};

static struct slice keep(struct delete_reader *r, struct slice s) {
  struct slice kept = controls_show(s, r->hidden, r->list->bytes + r->used);
  r->used += MAX(s.len, 1u);
  return kept;
}

/* Reads one <Object>. Returns false if it is malformed. */
static bool read_object(struct delete_reader *r, const struct xml_node *node) {
  const struct xml_node *key = xml_child(node, "Key");
  if (!key || key->text.len == 0 || r->list->count == S3_DELETE_KEYS_MAX) return false;
  struct s3_delete_item item = {.key = keep(r, key->text)};
  struct slice version = xml_child_text(node, "VersionId");
  struct slice etag = xml_child_text(node, "ETag");
  struct slice size = xml_child_text(node, "Size");
  struct slice time = xml_child_text(node, "LastModifiedTime");
  struct write_conditions *c = &item.conditions;
  if (item.key.len > OBJECT_KEY_BYTES_MAX) item.refused = S3E_KEY_TOO_LONG;
  if (memchr(item.key.data, 0, item.key.len)) return false;
  if (version.data && version.len > 0) item.version = keep(r, version);
  if (etag.data && etag.len > 0) c->if_match = s3_etag_bare(keep(r, etag));
  c->has_if_size = size.data && size.len > 0;
  c->has_if_mtime = time.data && time.len > 0;
  if (c->has_if_size && xml_number(size, UINT64_MAX, &c->if_size) < 0) return false;
  if (c->has_if_mtime && xml_timestamp(time, &c->if_mtime_ms) < 0 &&
      http_date_parse(time, &c->if_mtime_ms) < 0)
    return false;
  r->list->items[r->list->count++] = item;
  return true;
}

static int read_list(struct delete_reader *r, const struct xml_doc *doc, size_t body_len) {
  struct s3_delete_list *list = r->list;
  const struct xml_node *root = doc->root;
  char words[S3_SCHEMA_WORDS_BYTES];
  if (!xml_is(root, "Delete")) return ERR_INVALID;
  /* With its control characters the body was no XML, so it has not been checked yet. */
  if (r->hidden && s3_schema_check_tree(root, words)) return ERR_INVALID;
  list->items = calloc(S3_DELETE_KEYS_MAX, sizeof *list->items);
  list->bytes = malloc(body_len + 4 * S3_DELETE_KEYS_MAX);
  if (!list->items || !list->bytes) return -ENOMEM;
  for (const struct xml_node *n = xml_child(root, "Object"); n; n = xml_next(n, "Object"))
    if (!read_object(r, n)) return ERR_INVALID;
  struct slice quiet = xml_child_text(root, "Quiet");
  if (quiet.data && quiet.len > 0 && xml_boolean(quiet, &list->quiet) < 0) return ERR_INVALID;
  return list->count > 0 ? 0 : ERR_INVALID;
}

int s3_delete_read(struct slice body, struct s3_delete_list *ret) {
  struct s3_delete_list list = {0};
  struct delete_reader r = {.list = &list};
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  _cleanup_free_ uint8_t *text = nullptr;
  /* A document that has such characters of its own is taken as it is. */
  bool plain = controls_absent(body) || memmem(body.data, body.len, hidden, sizeof hidden);
  if (!plain) {
    text = malloc(body.len * HIDDEN_LEN);
    if (!text) return -ENOMEM;
    body = slice_of(text, controls_hide(body, text));
    r.hidden = true;
  }
  int err = xml_read(body, 6 * S3_DELETE_KEYS_MAX + 16, &doc);
  if (err == 0) err = read_list(&r, &doc, body.len);
  if (err < 0)
    s3_delete_free(&list);
  else
    *ret = list;
  return err;
}

void s3_delete_free(struct s3_delete_list *list) {
  free(list->items);
  free(list->bytes);
  *list = (struct s3_delete_list){0};
}
