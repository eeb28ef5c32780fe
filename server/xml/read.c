/* read.c: see read.h.
 *
 * The document bounds everything: there are at most as many elements as '<' in it, and names and
 * texts together are no longer than it is, so both are allocated once and never move. */
#include "server/xml/read.h"

#include <errno.h>
#include <expat.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/err.h"
#include "config/util/decimal.h"
#include "server/xml/write.h"

struct xml_reader {
  XML_Parser parser;
  struct xml_doc *doc;
  struct xml_node *at; /* the element that is open */
  unsigned depth, max;
  size_t used, cap; /* of doc->text */
  bool refused;
};

static void reader_refuse(struct xml_reader *r) {
  r->refused = true;
  XML_StopParser(r->parser, XML_FALSE);
}

/* Appends text. Returns NULL if it does not fit, which the document's length rules out. */
static uint8_t *reader_copy(struct xml_reader *r, const char *text, size_t len) {
  if (r->used + len > r->cap) return nullptr;
  uint8_t *to = r->doc->text + r->used;
  if (len) memcpy(to, text, len);
  r->used += len;
  return to;
}

static void reader_start(void *arg, const char *name, const char **attributes) {
  struct xml_reader *r = arg;
  const char *colon = strrchr(name, ':');
  const char *local = colon ? colon + 1 : name;
  size_t len = strlen(local);
  if (r->refused) return;
  if (r->doc->count == r->max || r->depth == XML_READ_DEPTH_MAX) {
    reader_refuse(r);
    return;
  }
  struct xml_node *parent = r->at;
  if (parent) parent->text.len = 0;
  uint8_t *copy = reader_copy(r, local, len);
  if (!copy) {
    reader_refuse(r);
    return;
  }
  struct xml_node *node = &r->doc->nodes[r->doc->count++];
  *node = (struct xml_node){.name = slice_of(copy, len), .parent = parent};
  node->text = slice_of(r->doc->text + r->used, 0);
  if (!parent)
    r->doc->root = node;
  else if (parent->last)
    parent->last->next = node;
  else
    parent->child = node;
  if (parent) parent->last = node;
  r->at = node;
  r->depth++;
}

static void reader_end(void *arg, const char *name) {
  struct xml_reader *r = arg;
  if (r->refused) return;
  r->at = r->at->parent;
  r->depth--;
}

/* Where an element has children, the text between them is layout. */
static void reader_text(void *arg, const char *text, int len) {
  struct xml_reader *r = arg;
  if (r->refused || !r->at || r->at->child) return;
  if (!reader_copy(r, text, (size_t)len))
    reader_refuse(r);
  else
    r->at->text.len += (size_t)len;
}

/* Without a DTD there are no entities but XML's own: a small body cannot become a large one. */
static void reader_doctype(void *arg, const char *name, const char *system_id,
                           const char *public_id, int has_internal_subset) {
  reader_refuse(arg);
}

static int reader_parse(struct xml_reader *r, struct slice xml) {
  r->parser = XML_ParserCreate("UTF-8");
  if (!r->parser) return -ENOMEM;
  XML_SetUserData(r->parser, r);
  XML_SetElementHandler(r->parser, reader_start, reader_end);
  XML_SetCharacterDataHandler(r->parser, reader_text);
  XML_SetStartDoctypeDeclHandler(r->parser, reader_doctype);
  enum XML_Status status = XML_Parse(r->parser, (const char *)xml.data, (int)xml.len, XML_TRUE);
  enum XML_Error why = XML_GetErrorCode(r->parser);
  XML_ParserFree(r->parser);
  if (status == XML_STATUS_OK && !r->refused && r->doc->root) return 0;
  return why == XML_ERROR_NO_MEMORY ? -ENOMEM : ERR_INVALID;
}

int xml_read(struct slice xml, unsigned elements_max, struct xml_doc *ret_doc) {
  struct xml_doc doc = {nullptr};
  struct xml_reader r = {.doc = &doc, .cap = xml.len};
  if (xml.len == 0 || xml.len > INT_MAX) return ERR_INVALID;
  for (size_t i = 0; i < xml.len && r.max < elements_max; i++) r.max += xml.data[i] == '<';
  if (r.max == 0) return ERR_INVALID;
  doc.nodes = calloc(r.max, sizeof *doc.nodes);
  doc.text = malloc(xml.len);
  int err = doc.nodes && doc.text ? reader_parse(&r, xml) : -ENOMEM;
  if (err < 0) {
    xml_doc_free(&doc);
    return err;
  }
  *ret_doc = doc;
  return 0;
}

int xml_read_root(struct slice xml, unsigned elements_max, const char *root, struct xml_doc *doc) {
  const int err = xml_read(xml, elements_max, doc);
  return err == 0 && !xml_is(doc->root, root) ? ERR_INVALID : err;
}

void xml_doc_free(struct xml_doc *doc) {
  free(doc->nodes);
  free(doc->text);
  *doc = (struct xml_doc){nullptr};
}

bool xml_is(const struct xml_node *node, const char *name) {
  return slice_eq(node->name, slice_str(name));
}

static const struct xml_node *node_named(const struct xml_node *node, const char *name) {
  while (node && name && !xml_is(node, name)) node = node->next;
  return node;
}

const struct xml_node *xml_child(const struct xml_node *node, const char *name) {
  return node_named(node->child, name);
}

const struct xml_node *xml_next(const struct xml_node *node, const char *name) {
  return node_named(node->next, name);
}

static bool is_space(uint8_t c) {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

struct slice xml_trimmed(const struct xml_node *node) {
  struct slice s = node->text;
  while (s.len > 0 && is_space(s.data[0])) s = slice_of(s.data + 1, s.len - 1);
  while (s.len > 0 && is_space(s.data[s.len - 1])) s.len--;
  return s;
}

struct slice xml_child_text(const struct xml_node *node, const char *name) {
  const struct xml_node *child = xml_child(node, name);
  return child ? xml_trimmed(child) : (struct slice){nullptr, 0};
}

int xml_number(struct slice text, uint64_t max, uint64_t *ret) {
  uint64_t v = 0;
  if (text.len > 20 || !parse_decimal(text, &v) || v > max) return ERR_INVALID;
  *ret = v;
  return 0;
}

int xml_boolean(struct slice text, bool *ret) {
  bool yes = slice_eq(text, SLICE_LIT("true")) || slice_eq(text, SLICE_LIT("TRUE"));
  if (!yes && !slice_eq(text, SLICE_LIT("false")) && !slice_eq(text, SLICE_LIT("FALSE")))
    return ERR_INVALID;
  *ret = yes;
  return 0;
}

#define LAST_SECOND 253402300799 /* 9999-12-31 23:59:59 */

/* `n` digits at the front of `s`; -1 where there are fewer. */
static int digits(struct slice *s, unsigned n) {
  uint64_t v;
  if (s->len < n || !parse_decimal(slice_of(s->data, n), &v)) return -1;
  *s = slice_of(s->data + n, s->len - n);
  return (int)v;
}

static bool skip_char(struct slice *s, char c) {
  if (s->len == 0 || s->data[0] != (uint8_t)c) return false;
  *s = slice_of(s->data + 1, s->len - 1);
  return true;
}

/* "Z", nothing, or how far a clock is from GMT: "+08:00" or "+0800". */
static bool zone(struct slice s, int *ret_east_s) {
  bool east = skip_char(&s, '+');
  *ret_east_s = 0;
  if (!east && !skip_char(&s, '-')) return slice_eq(s, SLICE_LIT("Z")) || s.len == 0;
  int hours = digits(&s, 2);
  (void)skip_char(&s, ':');
  int minutes = digits(&s, 2);
  *ret_east_s = (east ? 60 : -60) * (hours * 60 + minutes);
  return hours >= 0 && hours < 24 && minutes >= 0 && minutes < 60 && s.len == 0;
}

/* "Thh:mm:ss[.fff]" and a zone. */
static bool time_of_day(struct slice s, struct tm *tm, int *ret_east_s) {
  if (!skip_char(&s, 'T')) return false;
  tm->tm_hour = digits(&s, 2);
  if (!skip_char(&s, ':')) return false;
  tm->tm_min = digits(&s, 2);
  if (!skip_char(&s, ':')) return false;
  tm->tm_sec = digits(&s, 2);
  if (skip_char(&s, '.')) {
    if (digits(&s, 1) < 0) return false;
    while (digits(&s, 1) >= 0) continue;
  }
  return zone(s, ret_east_s) && tm->tm_hour >= 0 && tm->tm_hour < 24 && tm->tm_min >= 0 &&
         tm->tm_min < 60 && tm->tm_sec >= 0 && tm->tm_sec < 61;
}

int xml_timestamp(struct slice s, uint64_t *ret_wall_ms) {
  struct tm tm = {0};
  int year = digits(&s, 4);
  if (year < 1970 || !skip_char(&s, '-')) return ERR_INVALID;
  int month = digits(&s, 2);
  if (month < 1 || month > 12 || !skip_char(&s, '-')) return ERR_INVALID;
  tm.tm_mday = digits(&s, 2);
  tm.tm_year = year - 1900;
  tm.tm_mon = month - 1;
  int day = tm.tm_mday, east_s = 0;
  if (day < 1 || day > 31 || (s.len > 0 && !time_of_day(s, &tm, &east_s))) return ERR_INVALID;
  time_t seconds = timegm(&tm);
  if (tm.tm_mday != day) return ERR_INVALID; /* the 30th of February moved */
  seconds -= east_s;
  if (seconds < 0 || seconds > LAST_SECOND) return ERR_INVALID;
  *ret_wall_ms = (uint64_t)seconds * 1000;
  return 0;
}

int xml_timestamp_exact(struct slice text, uint64_t *ret_wall_ms) {
  int err = xml_timestamp(text, ret_wall_ms);
  const uint8_t *point = err == 0 && text.len > 0 ? memchr(text.data, '.', text.len) : nullptr;
  if (!point) return err;
  const uint8_t *digit = point + 1, *end = text.data + text.len;
  for (uint64_t ms = 100; ms > 0 && digit < end && *digit >= '0' && *digit <= '9'; ms /= 10)
    *ret_wall_ms += ms * (uint64_t)(*digit++ - '0');
  return 0;
}

static void tag_write(struct byte_writer *w, const char *begin, const struct xml_node *node,
                      const char *end) {
  put_bytes(w, slice_str(begin));
  put_bytes(w, node->name);
  put_bytes(w, slice_str(end));
}

void xml_write_element(struct byte_writer *w, const struct xml_node *top,
                       void (*content)(struct byte_writer *w, const struct xml_node *node)) {
  for (const struct xml_node *n = top;;) {
    tag_write(w, "<", n, ">");
    content(w, n);
    if (n->child) {
      n = n->child;
      continue;
    }
    for (;; n = n->parent) {
      tag_write(w, "</", n, ">");
      if (n == top) return;
      if (n->next) break;
    }
    n = n->next;
  }
}

static void trimmed_write(struct byte_writer *w, const struct xml_node *node) {
  xml_escaped(w, xml_trimmed(node));
}

void xml_write_tree(struct byte_writer *w, const struct xml_node *root) {
  xml_prolog(w);
  tag_write(w, "<", root, " xmlns=\"" XML_S3_NAMESPACE "\">");
  trimmed_write(w, root);
  for (const struct xml_node *n = root->child; n; n = n->next)
    xml_write_element(w, n, trimmed_write);
  tag_write(w, "</", root, ">");
}
