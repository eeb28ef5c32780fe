/* facts.c: see facts.h. */
#include "server/copy/format/facts.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/util/format.h"
#include "server/http/query.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define TAGS_MAX 64
#define TAG_BYTES_MAX 2048
#define LINE_BYTES_MAX (64u << 10)
#define DOCUMENT_ELEMENTS_MAX 1024
#define GROUP_URI "http://acs.amazonaws.com/groups/global/"
#define HEX_DIGITS "0123456789abcdef"
#define LINEAGE_DIRECTIVE "kofn-replaces=\""
#define LINEAGE_BYTES_MAX 216

/* A name that ends in a dash stands for all that begin with it. */
static const struct {
  const char *name;
  enum facts_group group;
} known[] = {
    {FACT_STAMP, FACTS_OTHER},
    {FACT_ORIGINAL_SSE, FACTS_OTHER},
    {"x-amz-meta-", FACTS_HEADERS},
    {"content-type", FACTS_HEADERS},
    {"content-encoding", FACTS_HEADERS},
    {"content-disposition", FACTS_HEADERS},
    {"content-language", FACTS_HEADERS},
    {FACT_CACHE, FACTS_HEADERS},
    {"expires", FACTS_HEADERS},
    {FACT_TAGS, FACTS_TAGS},
    {FACT_LOCK_MODE, FACTS_RETENTION},
    {FACT_LOCK_UNTIL, FACTS_RETENTION},
    {FACT_HOLD, FACTS_HOLD},
    {FACT_RIGHTS, FACTS_RIGHTS},
    {"x-amz-acl", FACTS_ACL},
    {"x-amz-grant-", FACTS_ACL},
    {"x-amz-checksum-type", FACTS_OTHER},
    {CHECKSUM_PREFIX, FACTS_CHECKSUM},
    {"x-amz-storage-class", FACTS_CLASS},
    {FACT_SSE, FACTS_OTHER},
    {FACT_KMS_KEY, FACTS_OTHER},
    {FACT_SSE_C, FACTS_OTHER},
    {FACT_SSE_BY_DEFAULT, FACTS_OTHER},
    {FACT_REDIRECT, FACTS_OTHER},
    {FACT_REPLICATION, FACTS_OTHER},
    {"x-amz-restore", FACTS_OTHER},
    {"etag", FACTS_OTHER},
    {"content-length", FACTS_OTHER},
};

static unsigned group_of(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(known); i++) {
    const size_t len = strlen(known[i].name);
    const bool family = known[i].name[len - 1] == '-' && name.len > len;
    if (http_slice_is(slice_of(name.data, family ? len : name.len), known[i].name))
      return known[i].group;
  }
  return 0;
}

/* Leaves out aws-chunked, which some stores keep although it describes only the request. */
static void encoding_add(struct byte_writer *facts, struct slice name, struct slice value) {
  _cleanup_(byte_writer_free) struct byte_writer kept = {.max = LINE_BYTES_MAX};
  for (struct slice left = value; left.len > 0;) {
    const struct slice one = http_trim(http_cut(&left, ','));
    if (!one.len || http_slice_is(one, "aws-chunked")) continue;
    if (kept.len) put_u8(&kept, ',');
    put_bytes(&kept, one);
  }
  if (kept.len) remote_headers_add(facts, name, slice_of(kept.data, kept.len));
  if (kept.failed) facts->failed = true;
}

/* Release 0.5.0 has added a lineage to some replicas: the text "WRITER/TIME/ID,ID", which names
 * clusters. It stands in the metadata, or else in a last directive of Cache-Control. Any text of
 * another form is the user's own. */
static bool lineage_is_text(struct slice text) {
  char copy[LINEAGE_BYTES_MAX], *end;
  const char *time = copy + ID128_HEX_LEN + 1;
  if (text.len <= ID128_HEX_LEN || text.len >= sizeof copy) return false;
  memcpy(copy, text.data, text.len);
  copy[text.len] = 0;
  if (strspn(copy, HEX_DIGITS) != ID128_HEX_LEN || copy[ID128_HEX_LEN] != '/') return false;
  (void)strtoll(time, &end, 10);
  return end > time && *end == '/' && !end[1 + strspn(end + 1, HEX_DIGITS ",")];
}

/* Returns the text in a value of Cache-Control, and cuts it off. If that leaves no header at all,
 * `data` is NULL. Without such a text, the result is empty. */
static struct slice lineage_take(struct slice *cache_control) {
  const struct slice all = *cache_control, none = SLICE_LIT("");
  const size_t name = strlen(LINEAGE_DIRECTIVE);
  if (all.len <= name || all.data[all.len - 1] != '"') return none;
  size_t at = all.len - 1;
  while (at > name && all.data[at - 1] != '"') at--;
  const struct slice text = slice_of(all.data + at, all.len - 1 - at);
  size_t before = at - name;
  if (memcmp(all.data + before, LINEAGE_DIRECTIVE, name) != 0 || !lineage_is_text(text))
    return none;
  while (before && isblank(all.data[before - 1])) before--;
  if (before && all.data[before - 1] != ',') return none;
  *cache_control = before ? slice_of(all.data, before - 1) : (struct slice){0};
  return text;
}

/* A lineage is about one replica, and is never passed on. Returns false if nothing else is left. */
static bool lineage_strip(struct slice name, struct slice *value) {
  if (http_slice_is(name, FACT_LINEAGE)) return !lineage_is_text(*value);
  while (http_slice_is(name, FACT_CACHE) && lineage_take(value).len) {
    if (!value->data) return false;
    *value = http_trim(*value);
  }
  return true;
}

void facts_add(struct byte_writer *facts, struct slice name, struct slice value) {
  struct words until;
  uint64_t ms = 0;
  const unsigned group = group_of(name);
  value = http_trim(value);
  if (!group || (!value.len && group != FACTS_HEADERS) || !lineage_strip(name, &value)) return;
  if (http_slice_is(name, "content-encoding") && memmem(value.data, value.len, "aws-chunked", 11)) {
    encoding_add(facts, name, value);
    return;
  }
  if (group == FACTS_CLASS && (!class_is_known(value) || http_slice_is(value, "standard"))) return;
  if (group == FACTS_CLASS &&
      (http_slice_is(value, "glacier") || http_slice_is(value, "deep_archive")))
    value = SLICE_LIT("GLACIER_IR"); /* The copy can be read at once. */
  if (http_slice_is(name, FACT_LOCK_UNTIL) && xml_timestamp_exact(value, &ms) == 0) {
    until = time_iso_ms(ms);
    value = slice_str(until.text);
  }
  if (http_slice_is(name, "etag")) value = http_unquote(value);
  if (http_slice_is(name, FACT_STAMP) && stamp_bare(value).len < value.len) {
    const size_t len = stamp_bare(value).len;
    remote_headers_add(facts, SLICE_LIT(FACT_ORIGINAL_SSE),
                       slice_of(value.data + len + 1, value.len - len - 1));
    value.len = len;
  }
  remote_headers_add(facts, name, value);
}

/* ---- tags ---- */

static int tag_cmp(const void *a, const void *b) {
  return slice_cmp(((const struct fact_tag *)a)->name, ((const struct fact_tag *)b)->name);
}

bool facts_add_tag_set(struct byte_writer *facts, struct fact_tag *tags, size_t count) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = LINE_BYTES_MAX};
  if (count == 0) return true;
  qsort(tags, count, sizeof *tags, tag_cmp);
  for (size_t i = 0; i < count; i++) {
    if (i > 0) put_u8(&text, '&');
    put_url(&text, tags[i].name, false);
    put_u8(&text, '=');
    put_url(&text, tags[i].value, false);
  }
  remote_headers_add(facts, SLICE_LIT(FACT_TAGS), slice_of(text.data, text.len));
  return !text.failed;
}

bool facts_add_tags(struct byte_writer *facts, struct slice query) {
  struct fact_tag tags[TAGS_MAX];
  size_t count = 0, used = 0;
  if (query.len == 0) return true;
  const size_t cap = query.len;
  _cleanup_free_ uint8_t *plain = malloc(cap);
  if (!plain) return false;
  for (struct slice name, value; http_query_next(&query, &name, &value);) {
    const int name_len = http_query_decode(name, plain + used, cap - used);
    const size_t at = used + (size_t)MAX(name_len, 0);
    const int value_len = http_query_decode(value, plain + at, cap - at);
    if (name_len < 0 || value_len < 0 || count == TAGS_MAX) return false;
    tags[count++] = (struct fact_tag){slice_of(plain + used, at - used),
                                      slice_of(plain + at, (size_t)value_len)};
    used = at + (size_t)value_len;
  }
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
  return facts_add_tag_set(facts, tags, count);
}

bool facts_add_tags_xml(struct byte_writer *facts, struct slice xml) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct fact_tag tags[TAGS_MAX];
  size_t count = 0;
  bool good = xml_read(xml, DOCUMENT_ELEMENTS_MAX, &doc) == 0 && xml_is(doc.root, "Tagging");
  const struct xml_node *set = good ? xml_child(doc.root, "TagSet") : nullptr;
  for (const struct xml_node *n = set ? xml_child(set, "Tag") : nullptr; good && n;
       n = xml_next(n, "Tag")) {
    const struct xml_node *name = xml_child(n, "Key"), *value = xml_child(n, "Value");
    good = name && count < TAGS_MAX;
    if (good) tags[count++] = (struct fact_tag){name->text, value ? value->text : SLICE_LIT("")};
  }
  return good && facts_add_tag_set(facts, tags, count);
}

static void put_decoded(struct byte_writer *w, const char *element, struct slice raw) {
  uint8_t plain[TAG_BYTES_MAX];
  const int len = http_query_decode(raw, plain, sizeof plain);
  if (len < 0) w->failed = true;
  xml_text(w, element, slice_of(plain, (size_t)MAX(len, 0)));
}

void facts_tags_xml(struct slice facts, struct byte_writer *w) {
  struct slice query = remote_headers_find(facts, FACT_TAGS);
  xml_open(w, "Tagging", XML_S3_NAMESPACE);
  xml_open(w, "TagSet", nullptr);
  for (struct slice name, value; query.len && http_query_next(&query, &name, &value);) {
    xml_open(w, "Tag", nullptr);
    put_decoded(w, "Key", name);
    put_decoded(w, "Value", value);
    xml_close(w, "Tag");
  }
  xml_close(w, "TagSet");
  xml_close(w, "Tagging");
}

/* ---- ACLs ---- */

static const struct {
  const char *permission, *header;
} permissions[] = {{"READ", "x-amz-grant-read"},
                   {"WRITE", "x-amz-grant-write"},
                   {"READ_ACP", "x-amz-grant-read-acp"},
                   {"WRITE_ACP", "x-amz-grant-write-acp"},
                   {"FULL_CONTROL", "x-amz-grant-full-control"}};

/* The owner's grants are left out, since the copy has another owner. */
static void grantees_put(struct byte_writer *w, const struct xml_node *list, struct slice owner,
                         const char *permission) {
  for (const struct xml_node *n = xml_child(list, "Grant"); n; n = xml_next(n, "Grant")) {
    const struct xml_node *grantee = xml_child(n, "Grantee");
    if (!grantee || !slice_eq(xml_child_text(n, "Permission"), slice_str(permission))) continue;
    const struct slice uri = xml_child_text(grantee, "URI"), id = xml_child_text(grantee, "ID");
    if (!uri.len && (!id.len || slice_eq(id, owner))) continue;
    if (w->len) put_u8(w, ',');
    put_bytes(w, slice_str(uri.len ? "uri=\"" : "id=\""));
    put_bytes(w, uri.len ? uri : id);
    put_u8(w, '"');
  }
}

bool facts_add_acl_xml(struct byte_writer *facts, struct slice xml) {
  static const struct {
    const char *name, *grants;
  } canned[] = {
      {"public-read", "x-amz-grant-read:uri=\"" GROUP_URI "AllUsers\"\n"},
      {"public-read-write", "x-amz-grant-read:uri=\"" GROUP_URI "AllUsers\"\n"
                            "x-amz-grant-write:uri=\"" GROUP_URI "AllUsers\"\n"},
      {"authenticated-read", "x-amz-grant-read:uri=\"" GROUP_URI "AuthenticatedUsers\"\n"}};
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  _cleanup_(byte_writer_free) struct byte_writer grants = {nullptr};
  bool good = xml_read(xml, DOCUMENT_ELEMENTS_MAX, &doc) == 0;
  const struct xml_node *list = good ? xml_child(doc.root, "AccessControlList") : nullptr;
  const struct xml_node *owner = good ? xml_child(doc.root, "Owner") : nullptr;
  for (size_t i = 0; list && i < ARRAY_LEN(permissions); i++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = LINE_BYTES_MAX};
    grantees_put(&w, list, owner ? xml_child_text(owner, "ID") : SLICE_LIT(""),
                 permissions[i].permission);
    if (w.len) remote_headers_add(&grants, slice_str(permissions[i].header), written(&w));
    good = good && !w.failed;
  }
  struct slice lines = slice_of(grants.data, grants.len);
  for (size_t i = 0; i < ARRAY_LEN(canned); i++) {
    if (!slice_eq(lines, slice_str(canned[i].grants))) continue;
    remote_headers_add(facts, SLICE_LIT("x-amz-acl"), slice_str(canned[i].name));
    lines.len = 0;
  }
  facts_put(lines, FACTS_ACL, facts);
  return good && list && !grants.failed;
}

/* ---- using them ---- */

void facts_put(struct slice facts, unsigned groups, struct byte_writer *headers) {
  for (struct slice name, value; remote_headers_next(&facts, &name, &value);)
    if (group_of(name) & groups) remote_headers_add(headers, name, value);
}

static bool facts_have(struct slice facts, struct slice name, struct slice value) {
  for (struct slice n, v; remote_headers_next(&facts, &n, &v);)
    if (slice_eq(n, name) && slice_eq(v, value)) return true;
  return false;
}

static bool fact_is_lacked(struct slice facts, struct slice name, struct slice value) {
  if (group_of(name) == FACTS_HOLD && http_slice_is(value, "off")) return false;
  if (slice_eq(name, SLICE_LIT("content-type")) && http_slice_is(value, "binary/octet-stream"))
    return false; /* It is what a store says of an object without a type. */
  return !facts_have(facts, name, value);
}

static unsigned facts_lack(struct slice facts, struct slice of, unsigned groups) {
  unsigned lacking = 0;
  for (struct slice name, value; remote_headers_next(&of, &name, &value);) {
    const unsigned group = group_of(name) & groups;
    if (group && fact_is_lacked(facts, name, value)) lacking |= group;
  }
  return lacking;
}

static bool header_is_lacked(struct slice facts, struct slice of, struct slice header) {
  for (struct slice name, value; remote_headers_next(&of, &name, &value);)
    if (slice_eq(name, header) && fact_is_lacked(facts, name, value)) return true;
  return false;
}

void facts_differing_headers(struct slice a, struct slice b, char *out, size_t cap) {
  out[0] = 0;
  for (unsigned of_b = 0; of_b < 2; of_b++)
    for (struct slice lines = of_b ? b : a, name, value;
         remote_headers_next(&lines, &name, &value);) {
      const size_t len = strlen(out);
      if (group_of(name) == FACTS_HEADERS && fact_is_lacked(of_b ? a : b, name, value) &&
          !(of_b && header_is_lacked(b, a, name)))
        snprintf(out + len, cap - len, "%s%.*s", len ? ", " : "", (int)name.len, name.data);
    }
}

/* A store may add a checksum of its own, and may or may not show the count of parts. */
static bool checksum_is_kept(struct slice a, struct slice b) {
  const struct stated_checksum x = facts_checksum(a), y = facts_checksum(b);
  return !x.value.data || (x.kind == y.kind && slice_eq(x.value, y.value));
}

unsigned facts_differ(struct slice a, struct slice b, unsigned groups) {
  const unsigned plain = groups & ~(unsigned)FACTS_CHECKSUM;
  return facts_lack(a, b, plain) | facts_lack(b, a, plain) |
         (checksum_is_kept(a, b) ? 0 : groups & FACTS_CHECKSUM);
}

size_t facts_metadata_bytes(struct slice facts) {
  size_t bytes = 0;
  for (struct slice name, value; remote_headers_next(&facts, &name, &value);)
    if (slice_starts_with(name, SLICE_LIT("x-amz-meta-"))) bytes += name.len + value.len;
  return bytes;
}

bool facts_have_metadata(struct slice facts) {
  return facts_metadata_bytes(facts) > 0;
}

const char *facts_group_words(unsigned groups) {
  static const char *const words[] = {
      "the metadata", "the tags",     "the retention",     "the legal hold",
      "the ACL",      "the checksum", "the storage class", "the ACL or the owner"};
  assert(groups & (FACTS_OTHER - 1));
  return words[__builtin_ctz(groups)];
}

uint64_t facts_retained_until_ms(struct slice facts) {
  uint64_t ms = 0;
  return xml_timestamp_exact(remote_headers_find(facts, FACT_LOCK_UNTIL), &ms) == 0 ? ms : 0;
}

struct stated_checksum facts_checksum(struct slice facts) {
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct slice value = remote_headers_find(facts, checksum_header(kind));
    if (value.len < checksum_text_len(kind)) continue;
    const bool composite =
        value.len > checksum_text_len(kind) ||
        (slice_eq(remote_headers_find(facts, "x-amz-checksum-type"), SLICE_LIT("COMPOSITE")));
    value.len = checksum_text_len(kind);
    return (struct stated_checksum){kind, value, composite};
  }
  return (struct stated_checksum){.composite = false};
}

struct slice stamp_bare(struct slice header) {
  return header.len ? http_cut(&header, ' ') : header;
}

unsigned etag_parts(struct slice etag) {
  const uint8_t *dash = etag.len ? memrchr(etag.data, '-', etag.len) : nullptr;
  uint64_t count = 0;
  if (!dash) return 0;
  const struct slice digits = slice_of(dash + 1, etag.len - (size_t)(dash + 1 - etag.data));
  return xml_number(digits, 10000, &count) == 0 ? (unsigned)count : 0;
}

bool etag_digest(struct slice etag, uint8_t ret_md5[MD5_LEN]) {
  static const uint8_t none[MD5_LEN];
  const size_t digits = (size_t)2 * MD5_LEN;
  if (etag.len > digits && etag.data[digits] == '-' && etag_parts(etag)) etag.len = digits;
  return hex_decode(etag, ret_md5, MD5_LEN) == 0 && memcmp(ret_md5, none, MD5_LEN) != 0;
}

bool class_is_known(struct slice class) {
  static const char *const classes[] = {"STANDARD",   "REDUCED_REDUNDANCY", "STANDARD_IA",
                                        "ONEZONE_IA", "GLACIER_IR",         "INTELLIGENT_TIERING",
                                        "GLACIER",    "DEEP_ARCHIVE"};
  for (size_t i = 0; i < ARRAY_LEN(classes); i++)
    if (slice_eq(class, slice_str(classes[i]))) return true;
  return class.len == 0;
}
