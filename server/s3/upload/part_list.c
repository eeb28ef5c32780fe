/* part_list.c: see part_list.h. */
#include "server/s3/upload/part_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/util/format.h"
#include "server/http/token.h"
#include "server/s3/format/schema.h"
#include "server/s3/request/conditions.h"

#define PART_ELEMENTS_MAX (3 + CHECKSUM_KINDS) /* <Part>, number, ETag, every checksum */
#define PARTS_ELEMENTS_MAX (1 + PART_ELEMENTS_MAX * (PART_NUMBER_MAX + 1))
#define WORDS_BYTES 200
static_assert(PARTS_ELEMENTS_MAX <= S3_SCHEMA_ELEMENTS_MAX, "the longest list is checked");

/* ---- how the parts are checked ---- */

const char *s3_upload_sum_type(const struct s3_upload_sum *sum) {
  return sum->full ? "FULL_OBJECT" : "COMPOSITE";
}

bool s3_part_has_sum(const struct upload_part *part, const struct s3_upload_sum *sum) {
  return strlen(part->note) == checksum_text_len(sum->kind);
}

int s3_upload_sum_parse(struct slice algorithm, struct slice type, struct s3_upload_sum *ret,
                        const char **ret_words) {
  struct s3_upload_sum sum = {.on = algorithm.data != nullptr, .kind = S3_CHECKSUM_DEFAULT};
  *ret_words =
      "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.";
  if (!sum.on && type.data) return ERR_INVALID;
  *ret_words = S3_CHECKSUM_UNKNOWN;
  if (sum.on && checksum_kind_of(algorithm, &sum.kind) < 0) return ERR_INVALID;
  sum.full = type.data ? http_slice_is(type, "full_object") : sum.kind == CHECKSUM_CRC64NVME;
  *ret_words = "Value for x-amz-checksum-type header is invalid.";
  if (type.data && !sum.full && !http_slice_is(type, "composite")) return ERR_INVALID;
  *ret_words = "The FULL_OBJECT checksum type can only be used with the CRC checksum algorithms.";
  if (sum.full && !checksum_combines(sum.kind)) return ERR_INVALID;
  *ret_words = "The COMPOSITE checksum type cannot be used with the crc64nvme checksum algorithm.";
  if (sum.on && !sum.full && sum.kind == CHECKSUM_CRC64NVME) return ERR_INVALID;
  *ret = sum;
  return 0;
}

/* ---- the list ---- */

void s3_parts_free(struct s3_parts *parts) {
  xml_doc_free(&parts->doc);
  free(parts->listed);
  *parts = (struct s3_parts){.count = 0};
}

static enum s3_error list_part(struct s3_parts *p, const struct xml_node *n) {
  uint64_t number;
  if (!xml_is(n, "Part")) return S3E_MALFORMED_XML;
  if (!xml_child(n, "ETag") || xml_number(xml_child_text(n, "PartNumber"), INT32_MAX, &number) < 0)
    return S3E_MALFORMED_XML;
  if (number == 0 || number > PART_NUMBER_MAX) return S3E_INVALID_ARGUMENT;
  if (p->count > 0 && number < p->listed[p->count - 1].number) return S3E_INVALID_PART_ORDER;
  if (p->count > 0 && number == p->listed[p->count - 1].number) p->count--;
  p->listed[p->count++] = (struct s3_part_listed){(unsigned)number, n};
  return S3E_NONE;
}

enum s3_error s3_parts_read(struct slice xml, struct s3_parts *ret_parts) {
  struct s3_parts p = {.count = 0};
  unsigned elements = 0;
  int err = xml_read(xml, PARTS_ELEMENTS_MAX, &p.doc);
  if (err < 0) return err == ERR_INVALID ? S3E_MALFORMED_XML : S3E_SLOW_DOWN;
  for (const struct xml_node *n = xml_child(p.doc.root, nullptr); n; n = xml_next(n, nullptr))
    elements++;
  enum s3_error refused = S3E_NONE;
  if (!xml_is(p.doc.root, "CompleteMultipartUpload") || elements == 0 || elements > PART_NUMBER_MAX)
    refused = S3E_MALFORMED_XML;
  else if (!(p.listed = calloc(elements, sizeof *p.listed)))
    refused = S3E_SLOW_DOWN;
  for (const struct xml_node *n = xml_child(p.doc.root, nullptr); n && !refused;
       n = xml_next(n, nullptr))
    refused = list_part(&p, n);
  if (refused)
    s3_parts_free(&p);
  else
    *ret_parts = p;
  return refused;
}

/* ---- the choice ---- */

/* Whether the list says the same of the part as was uploaded. */
static enum s3_error part_check(const struct s3_part_listed *listed, const struct upload_part *part,
                                const struct s3_upload_sum *sum, char *words) {
  if (!slice_eq(s3_etag_bare(xml_child_text(listed->node, "ETag")), slice_str(part->md5)))
    return reason_write(S3E_INVALID_PART, words, WORDS_BYTES,
                        "The ETag of part %u does not match the part that was uploaded.",
                        listed->number);
  for (unsigned kind = 0; sum->on && kind < CHECKSUM_KINDS; kind++) {
    struct slice said = xml_child_text(listed->node, checksum_element((enum checksum_kind)kind));
    if (!said.data) continue;
    if (kind == sum->kind) {
      if (!s3_part_has_sum(part, sum) || slice_eq(said, slice_str(part->note))) continue;
      return reason_write(S3E_INVALID_PART, words, WORDS_BYTES,
                          "The checksum of part %u does not match the uploaded part.",
                          listed->number);
    }
    return reason_write(S3E_BAD_DIGEST, words, WORDS_BYTES,
                        "Part %u was not uploaded with a %s checksum.", listed->number,
                        checksum_name((enum checksum_kind)kind));
  }
  return S3E_NONE;
}

static enum s3_error parts_pick(const struct s3_parts *list, const struct s3_upload_sum *sum,
                                const struct upload_part *parts, unsigned count, uint32_t *chosen,
                                char *words) {
  unsigned at = 0;
  for (unsigned i = 0; i < list->count; i++) {
    const struct s3_part_listed *listed = &list->listed[i];
    while (at < count && parts[at].number < listed->number) at++;
    if (at == count || parts[at].number != listed->number)
      return reason_write(S3E_INVALID_PART, words, WORDS_BYTES, "Part %u was not uploaded.",
                          listed->number);
    enum s3_error refused = part_check(listed, &parts[at], sum, words);
    if (refused) return refused;
    chosen[i] = at;
  }
  return S3E_NONE;
}

static enum s3_error part_sizes_check(const struct s3_parts *list, const struct upload_part *parts,
                                      const uint32_t *chosen, char *words) {
#ifdef KOFN_TEST_SWITCHES
  if (getenv("KOFN_TEST_SMALL_PARTS")) return S3E_NONE;
#endif
  for (unsigned i = 0; i + 1 < list->count; i++) {
    const struct upload_part *part = &parts[chosen[i]];
    if (part->size >= S3_PART_BYTES_MIN) continue;
    snprintf(words, WORDS_BYTES,
             "Part %u has %llu bytes; every part but the last must have %u or more.", part->number,
             (unsigned long long)part->size, S3_PART_BYTES_MIN);
    return S3E_ENTITY_TOO_SMALL;
  }
  return S3E_NONE;
}

/* Writes the ETag of an object of the listed parts. S3E_INTERNAL: a part's ETag is no MD5. */
static enum s3_error etag_compose(const struct s3_parts *list, char *etag, size_t etag_bytes) {
  struct digest d;
  uint8_t md5[MD5_LEN];
  char hex[2 * MD5_LEN + 1];
  if (digest_begin(&d, DIGEST_MD5) < 0) return S3E_SLOW_DOWN;
  for (unsigned i = 0; i < list->count; i++) {
    const struct slice listed = s3_etag_bare(xml_child_text(list->listed[i].node, "ETag"));
    if (hex_decode(listed, md5, sizeof md5) < 0) {
      digest_abort(&d);
      return S3E_INTERNAL;
    }
    digest_update(&d, md5, sizeof md5);
  }
  digest_end(&d, md5);
  hex_encode(md5, sizeof md5, hex);
  snprintf(etag, etag_bytes, "%s-%u", hex, list->count);
  return S3E_NONE;
}

/* Writes the object's checksum in base64, without a number of parts. Where a part has no stored
 * checksum, the listed one stands in; where it has neither, the result is S3E_INVALID_REQUEST. */
static enum s3_error sum_compose(const struct s3_parts *list, const struct upload_part *parts,
                                 const struct upload_choice *choice,
                                 const struct s3_upload_sum *sum,
                                 char text[CHECKSUM_TEXT_MAX + 1]) {
  uint8_t whole[CHECKSUM_LEN_MAX] = {0}, one[CHECKSUM_LEN_MAX];
  struct checksum c;
  enum s3_error refused = S3E_NONE;
  if (!sum->full && checksum_begin(&c, sum->kind) < 0) return S3E_SLOW_DOWN;
  for (unsigned i = 0; i < choice->count && !refused; i++) {
    const struct upload_part *part = &parts[choice->chosen[i]];
    struct slice note = slice_str(part->note);
    if (!s3_part_has_sum(part, sum))
      note = xml_child_text(list->listed[i].node, checksum_element(sum->kind));
    if (checksum_decode(sum->kind, note, one) < 0)
      refused = S3E_INVALID_REQUEST;
    else if (sum->full)
      checksum_combine(sum->kind, whole, one, part->size);
    else
      checksum_update(&c, one, checksum_len(sum->kind));
  }
  if (!sum->full) checksum_end(&c, whole);
  checksum_encode(sum->kind, whole, text);
  return refused;
}

static void choice_attr(struct upload_choice *choice, const char *name, struct slice value) {
  choice->attrs[choice->attr_count++] = (struct attr){slice_str(name), value};
}

/* The object's checksum, as it is stored: "BASE64", or "BASE64-N" of a composite one. */
static enum s3_error sum_choose(const struct s3_parts *list, const struct upload_part *parts,
                                const struct s3_parts_claim *claim, const struct s3_upload_sum *sum,
                                struct upload_choice *choice, char *words) {
  char text[CHECKSUM_TEXT_MAX + 1];
  bool stored = sum->on || sum->by_default;
  for (unsigned i = 0; i < choice->count && stored; i++)
    stored = s3_part_has_sum(&parts[choice->chosen[i]], sum);
  if (!stored && !claim->value.data) return S3E_NONE;
  enum s3_error refused = sum_compose(list, parts, choice, sum, text);
  if (refused == S3E_INVALID_REQUEST)
    snprintf(words, WORDS_BYTES, "A part has no checksum, so the object's cannot be verified.");
  if (refused) return refused;
  int len = sum->full ? snprintf(choice->room, sizeof choice->room, "%s", text)
                      : snprintf(choice->room, sizeof choice->room, "%s-%u", text, choice->count);
  struct slice value = slice_of(choice->room, (size_t)len);
  if (claim->value.data && !slice_eq(claim->value, value) &&
      !slice_eq(claim->value, slice_str(text)))
    return reason_write(S3E_BAD_DIGEST, words, WORDS_BYTES,
                        "The %s you specified did not match the calculated checksum.",
                        checksum_name(sum->kind));
  if (!stored) return S3E_NONE;
  choice_attr(choice, checksum_header(sum->kind), value);
  choice_attr(choice, S3_CHECKSUM_TYPE, slice_str(s3_upload_sum_type(sum)));
  return S3E_NONE;
}

static enum s3_error sums_listed_check(const struct s3_parts *list, const struct upload_part *parts,
                                       const struct upload_choice *choice,
                                       const struct s3_upload_sum *sum, char *words) {
  for (unsigned i = 0; i < list->count; i++) {
    const struct upload_part *part = &parts[choice->chosen[i]];
    if (!s3_part_has_sum(part, sum) ||
        xml_child_text(list->listed[i].node, checksum_element(sum->kind)).data)
      continue;
    snprintf(
        words, WORDS_BYTES,
        "The upload was begun with a composite %s checksum, but the list has none for part %u.",
        checksum_name(sum->kind), part->number);
    return S3E_INVALID_REQUEST;
  }
  return S3E_NONE;
}

static enum s3_error claim_check(const struct s3_parts_claim *claim,
                                 const struct s3_upload_sum *sum, char *words) {
  if (claim->value.data && sum->kind != claim->kind) {
    snprintf(words, WORDS_BYTES,
             "Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: "
             "%s",
             sum->on ? checksum_name(sum->kind) : "null", checksum_name(claim->kind));
    return sum->on && sum->full ? S3E_BAD_DIGEST : S3E_INVALID_REQUEST;
  }
  if (claim->type.data && sum->on &&
      !http_slice_is(claim->type, sum->full ? "full_object" : "composite"))
    return reason_write(S3E_INVALID_REQUEST, words, WORDS_BYTES,
                        "The upload was begun with the checksum type %s.", s3_upload_sum_type(sum));
  return S3E_NONE;
}

static enum s3_error size_check(const struct upload_part *parts, const struct upload_choice *choice,
                                const struct s3_parts_claim *claim, char *words) {
  uint64_t size = 0, said;
  for (unsigned i = 0; i < choice->count; i++) size += parts[choice->chosen[i]].size;
  if (size > S3_OBJECT_BYTES_MAX)
    return reason_write(S3E_ENTITY_TOO_LARGE, words, WORDS_BYTES,
                        "An object has at most 48.8 TiB.");
  if (!claim->size.data) return S3E_NONE;
  if (xml_number(claim->size, UINT64_MAX, &said) == 0 && said == size) return S3E_NONE;
  return reason_write(
      S3E_INVALID_REQUEST, words, WORDS_BYTES,
      "The provided 'x-amz-mp-object-size' header does not match what was computed: %llu.",
      (unsigned long long)size);
}

enum s3_error s3_parts_match(const struct s3_parts *list, const char *etag) {
  char listed[ETAG_BYTES_MAX + 1];
  const enum s3_error refused = etag_compose(list, listed, sizeof listed);
  if (refused == S3E_SLOW_DOWN) return refused;
  return !refused && strcmp(listed, etag) == 0 ? S3E_NONE : S3E_NO_SUCH_UPLOAD;
}

enum s3_error s3_parts_choose(const struct s3_parts *list, const struct s3_parts_claim *claim,
                              const struct s3_upload_sum *sum, const struct upload_part *parts,
                              unsigned count, struct upload_choice *choice,
                              char words[WORDS_BYTES]) {
  words[0] = 0;
  enum s3_error refused = claim_check(claim, sum, words);
  if (refused) return refused;
  choice->chosen = calloc(list->count, sizeof *choice->chosen);
  if (!choice->chosen) return S3E_SLOW_DOWN;
  choice->count = list->count;
  choice->attr_count = 0;
  refused = parts_pick(list, sum, parts, count, choice->chosen, words);
  if (!refused && !claim->small_parts)
    refused = part_sizes_check(list, parts, choice->chosen, words);
  if (!refused) refused = size_check(parts, choice, claim, words);
  if (!refused) refused = etag_compose(list, choice->etag, sizeof choice->etag);
  if (!refused) refused = sum_choose(list, parts, claim, sum, choice, words);
  if (!refused && sum->demanded) refused = sums_listed_check(list, parts, choice, sum, words);
  if (refused) free(TAKE(choice->chosen));
  return refused;
}
