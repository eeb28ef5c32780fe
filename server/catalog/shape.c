/* shape.c: the fields of a catalog, and their values as people type them; see shape.h. */
#include "server/catalog/shape.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "config/util/format.h"
#include "server/catalog/retired.h"
#include "server/identity/users_record.h"
#include "server/s3/replication/rules.h"
#include "server/s3/request/params.h"
#include "server/xml/read.h"
#include "storage/object/quota/limits.h"

#define SECRET_BYTES_MIN 8

static bool is_bucket(const char *text) {
  return s3_bucket_name_valid(slice_str(text));
}

static bool is_target(const char *text) {
  struct s3_replication_target target;
  return s3_replication_target_parse(slice_str(text), &target) == 0 && is_bucket(target.bucket);
}

static bool is_access_key(const char *text) {
  return access_key_valid(slice_str(text));
}

static bool is_removed_id(const char *text) {
  return canonical_id_valid(text) || strcmp(text, UNKNOWN_ID) == 0;
}

static bool is_secret(const char *text) {
  return strlen(text) >= SECRET_BYTES_MIN && display_text_valid(text, CONFIG_SECRET_BYTES_MAX);
}

static bool is_display(const char *text) {
  return !text[0] || display_text_valid(text, CONFIG_DISPLAY_BYTES_MAX);
}

static bool is_description(const char *text) {
  return !text[0] || display_text_valid(text, USERS_DESCRIPTION_BYTES_MAX);
}

static bool is_email(const char *text) {
  return !text[0] || display_text_valid(text, CONFIG_EMAIL_BYTES_MAX);
}

static bool is_user_or_id(const char *text) {
  return user_name_valid(text) || canonical_id_valid(text);
}

static bool is_name(const char *text) {
  return display_text_valid(text, CONFIG_NAME_BYTES_MAX);
}

static bool is_key_policy(const char *text) {
  struct key_policy policy;
  return key_policy_parse(text, &policy) == 0;
}

#define FIELDS(...) ((const struct catalog_shape[]){__VA_ARGS__, {0}})
#define RECORD(...) .kind = CATALOG_RECORD, .of = FIELDS(__VA_ARGS__)
#define TABLE(...) \
  .kind = CATALOG_TABLE, .of = (&(const struct catalog_shape){nullptr, __VA_ARGS__})
#define ENTRIES(...) TABLE(RECORD(__VA_ARGS__), .keeps_empty = true)
#define REMOVED_ID .valid = is_removed_id, .wants = "a canonical id or `" UNKNOWN_ID "`"
#define USER_NAME .valid = user_name_valid, .wants = "a name of 1 to 63 of A-Z a-z 0-9 . _ - @ +"
#define POLICY_NAME \
  .valid = link_name_valid, .wants = "a name of 1 to 128 of A-Z a-z 0-9 . _ - @ + = :"
#define USER_OR_ID .valid = is_user_or_id, .wants = "the name or canonical id of a user"
#define BUCKET_NAME .valid = is_bucket, .wants = "a name of " S3_BUCKET_NAME_RULE
#define SHORT_NAME .valid = is_name, .wants = "a name of up to 63 bytes"
#define DISPLAY .usual = "", .valid = is_display, .wants = "up to 128 bytes in one line"
#define ENABLED "enabled", CATALOG_BOOL, .usual = "true"
#define DIALECT "dialect", .choices = "aws minio "
#define POLICIES "policies", .list = true, .sorted = true, POLICY_NAME
#define COUNT(name, path) name, CATALOG_NUMBER, .element = path, .least = 1, .most = INT32_MAX
#define FLAG(name, path) name, CATALOG_BOOL, .element = path, .usual = "false"
#define SWITCH(name, path) FLAG(name, path "/Status"), .choices = "Disabled Enabled "
#define FILTER(name) .spares = true, .element = "Filter/" name "|Filter/And/" name
#define QUOTA                                          \
  "quota", .shorthand = true,                          \
      RECORD({"bytes", CATALOG_SIZE, .usual = "none"}, \
             {"objects", CATALOG_NUMBER, .usual = "none", .most = CATALOG_NUMBER_MAX})

/* clang-format off */
static const struct catalog_shape bucket_fields[] = {
  {"owner", USER_OR_ID},
  {"pool", SHORT_NAME},
  {"location", SHORT_NAME},
  {DIALECT},
  {"versioning", .choices = "enabled suspended off "},
  {"object_lock", CATALOG_BOOL},
  {"retention", .element = "Rule/DefaultRetention",
   RECORD({"mode", .element = "Mode", .choices = "GOVERNANCE COMPLIANCE ", .required = true},
          {COUNT("days", "Days")},
          {COUNT("years", "Years")})},
  {QUOTA},
  {"tags", .element = "TagSet/Tag", TABLE(CATALOG_TEXT)},
  {"encryption", .element = "Rule", .shorthand = true,
   RECORD({"algorithm", .element = "ApplyServerSideEncryptionByDefault/SSEAlgorithm",
           .choices = "AES256 aws:kms "},
          {"key", .element = "ApplyServerSideEncryptionByDefault/KMSMasterKeyID", .usual = "",
           SHORT_NAME},
          {"bucket_key", CATALOG_BOOL, .element = "BucketKeyEnabled"},
          {"blocked_types", .element = "BlockedEncryptionTypes/EncryptionType",
           .choices = "NONE SSE-C "})},
  {"compression", .usual = "on", .choices = "on off all "},
  {"leading_slashes", .choices = "drop keep "},
  {"ownership", .choices = "BucketOwnerEnforced BucketOwnerPreferred ObjectWriter none "},
  {"acl", .usual = "private",
   .choices = "private public-read public-read-write authenticated-read bucket-owner-read "
              "bucket-owner-full-control "},
  {"grants", .list = true, .keeps_empty = true,
   RECORD({"user", USER_OR_ID},
          {"group", .choices = "AllUsers AuthenticatedUsers "},
          {"permission", .choices = "READ WRITE READ_ACP WRITE_ACP FULL_CONTROL ",
           .required = true})},
  {"public_access_block", .element = "", .keeps_empty = true,
   RECORD({FLAG("block_public_acls", "BlockPublicAcls")},
          {FLAG("ignore_public_acls", "IgnorePublicAcls")},
          {FLAG("block_public_policy", "BlockPublicPolicy")},
          {FLAG("restrict_public_buckets", "RestrictPublicBuckets")})},
  {"policy", CATALOG_DOCUMENT},
  {"lifecycle", .element = "Rule", .list = true,
   RECORD({"id", .element = "ID", .usual = ""},
          {ENABLED, .element = "Status", .choices = "Disabled Enabled ", .required = true},
          {"prefix", FILTER("Prefix") "|Prefix", .usual = "", .required = true},
          {"tags", FILTER("Tag"), TABLE(CATALOG_TEXT)},
          {"larger_than", CATALOG_SIZE, FILTER("ObjectSizeGreaterThan")},
          {"smaller_than", CATALOG_SIZE, FILTER("ObjectSizeLessThan")},
          {COUNT("expire_days", "Expiration/Days")},
          {"expire_date", CATALOG_TIME, .element = "Expiration/Date"},
          {"expire_delete_markers", CATALOG_BOOL,
           .element = "Expiration/ExpiredObjectDeleteMarker"},
          {COUNT("noncurrent_days", "NoncurrentVersionExpiration/NoncurrentDays")},
          {COUNT("keep_noncurrent", "NoncurrentVersionExpiration/NewerNoncurrentVersions"),
           .spares = true},
          {COUNT("abort_upload_days", "AbortIncompleteMultipartUpload/DaysAfterInitiation")})},
  {"transition_minimum", .usual = "all_storage_classes_128K",
   .choices = "all_storage_classes_128K varies_by_storage_class "},
  {"cors", .element = "CORSRule", .list = true,
   RECORD({"id", .element = "ID", .usual = ""},
          {"origins", .element = "AllowedOrigin", .list = true, .required = true},
          {"methods", .element = "AllowedMethod", .list = true, .required = true,
           .choices = "GET PUT POST DELETE HEAD "},
          {"headers", .element = "AllowedHeader", .list = true},
          {"expose_headers", .element = "ExposeHeader", .list = true},
          {"max_age_seconds", CATALOG_NUMBER, .element = "MaxAgeSeconds", .most = INT32_MAX})},
  {"notifications", .list = true,
   RECORD({"id", .element = "Id", .usual = ""},
          {"webhook", .required = true},
          {"kind", .usual = "queue", .choices = "queue topic function "},
          {"events", .element = "Event", .list = true, .required = true},
          {"prefix"},
          {"suffix"})},
  {"replication", .list = true,
   RECORD({"id", .element = "ID", .usual = ""},
          {"priority", CATALOG_NUMBER, .element = "Priority", .most = INT32_MAX},
          {ENABLED, .element = "Status", .choices = "Disabled Enabled ", .required = true},
          {"to", .required = true, .valid = is_target, .wants = "REMOTE/BUCKET"},
          {"prefix", .usual = ""},
          {"tags", TABLE(CATALOG_TEXT)},
          {SWITCH("delete_markers", "DeleteMarkerReplication"), .required = true},
          {SWITCH("existing_objects", "ExistingObjectReplication")},
          {"author", .element = "Author"},
          {"author_key", .element = "AuthorKey"})},
  {"logging", .element = "LoggingEnabled", .shorthand = true,
   RECORD({"bucket", .element = "TargetBucket", .required = true, BUCKET_NAME},
          {"prefix", .element = "TargetPrefix", .usual = ""},
          {"partition_by", .choices = "EventTime DeliveryTime ",
           .element = "TargetObjectKeyFormat/PartitionedPrefix/PartitionDateSource"})},
  {0},
};

const struct catalog_shape catalog_shape = {nullptr, RECORD(
  {"policies", POLICY_NAME, TABLE(CATALOG_DOCUMENT)},
  {"groups", POLICY_NAME, ENTRIES({ENABLED}, {POLICIES})},
  {"users", USER_NAME,
   ENTRIES({"canonical_id", .valid = canonical_id_valid, .wants = "64 lower-case hex digits"},
           {"display_name", DISPLAY},
           {"email", .usual = "", .valid = is_email, .wants = "up to 254 bytes in one line"},
           {ENABLED},
           {DIALECT},
           {"create_buckets", CATALOG_BOOL},
           {"groups", .list = true, .sorted = true, POLICY_NAME},
           {POLICIES},
           {QUOTA})},
  {"keys", .valid = is_access_key,
   .wants = "an access key of 3 to 128 printable characters without blank : / , =",
   ENTRIES({"user", .required = true, USER_NAME},
           {"name", DISPLAY},
           {"description", .usual = "", .valid = is_description,
            .wants = "up to 256 bytes in one line"},
           {"secret_key", .secret = true, .valid = is_secret,
            .wants = "8 to 256 printable characters without a line break"},
           {"secret_key_file", .secret = true},
           {ENABLED},
           {"expires", CATALOG_TIME},
           {DIALECT},
           {"policy", CATALOG_DOCUMENT, .usual = "readwrite", .valid = is_key_policy,
            .wants = "readwrite, readonly, up to 16 buckets such as "
                     "photos=readwrite,logs=readonly, or an IAM policy"})},
  {"buckets", BUCKET_NAME, TABLE(CATALOG_RECORD, .of = bucket_fields, .keeps_empty = true)},
  {CATALOG_REMOVED, USER_NAME, TABLE(CATALOG_TEXT, REMOVED_ID)},
  {CATALOG_REVOKED, .valid = catalog_revoked_name_valid, .wants = "ACCESS_KEY/TAG",
   TABLE(CATALOG_TEXT, .valid = catalog_revoked_kind_valid,
         .wants = "`secret`, `id` or `term`")},
  {CATALOG_RETIRED, .valid = catalog_retired_name_valid, .wants = "a user's name or an access key",
   ENTRIES({"id", .required = true, REMOVED_ID},
           {"access_key", .valid = is_access_key, .wants = "an access key"},
           {"predecessor", REMOVED_ID})})};
/* clang-format on */

const struct catalog_shape *catalog_entry_shape(enum catalog_section section) {
  return catalog_shape.of[section].of;
}

const struct catalog_shape *catalog_field(const struct catalog_shape *record, const char *name) {
  for (const struct catalog_shape *f = record->of; f->name; f++)
    if (strcmp(f->name, name) == 0) return f;
  return nullptr;
}

/* ---- values ---- */

/* Returns 1 or 0 for YAML's words of truth, and -1 for any other. */
static int truth_of(const char *text) {
  static const char *const words[] = {"false", "true", "no", "yes", "off", "on"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (strcasecmp(text, words[i]) == 0) return (int)(i % 2);
  return -1;
}

static json_t *choice_of(const char *choices, const char *text, char *wants) {
  /* A tool that reads and writes YAML turns `off` into `false`. */
  if (strstr(choices, " off ") && truth_of(text) >= 0) text = truth_of(text) ? "enabled" : "off";
  size_t used = 0;
  for (const char *at = choices; *at; at += strcspn(at, " ") + 1) {
    const size_t len = strcspn(at, " ");
    if (strlen(text) == len && strncasecmp(text, at, len) == 0) return json_stringn(at, len);
    const char *before = at == choices ? "" : at[len + 1] ? ", " : " or ";
    used +=
        (size_t)snprintf(wants + used, CATALOG_WORDS_BYTES - used, "%s%.*s", before, (int)len, at);
  }
  return nullptr;
}

static json_t *shaped_text(const struct catalog_shape *shape, const char *text, char *wants) {
  if (shape->choices) return choice_of(shape->choices, text, wants);
  snprintf(wants, CATALOG_WORDS_BYTES, "%s",
           shape->wants ? shape->wants : "a text without control characters");
  for (const char *c = text; *c; c++)
    if ((uint8_t)*c < ' ' && !strchr("\t\n\r", *c)) return nullptr; /* XML cannot hold it. */
  const bool usual = shape->usual && strcmp(text, shape->usual) == 0;
  return usual || !shape->valid || shape->valid(text) ? json_string(text) : nullptr;
}

/* `none` gives JSON's null. */
static json_t *shaped_number(const struct catalog_shape *shape, const char *text, char *wants) {
  const bool size = shape->kind == CATALOG_SIZE;
  uint64_t number;
  if (size)
    snprintf(wants, CATALOG_WORDS_BYTES, "a size such as 500GiB or 1.5TB");
  else
    snprintf(wants, CATALOG_WORDS_BYTES, "a whole number from %" PRIu64 " to %" PRIu64,
             shape->least, shape->most);
  if (!quota_limit_parse(text, size, &number)) return nullptr;
  if (number == QUOTA_NONE) return shape->usual ? json_null() : nullptr;
  if (!size && (number < shape->least || number > shape->most)) return nullptr;
  return json_integer((json_int_t)number);
}

json_t *catalog_time_of(uint64_t wall_ms) {
  return json_string(time_iso(wall_ms).text);
}

static json_t *time_of(const char *text, char *wants) {
  char copy[48];
  uint64_t wall_ms;
  snprintf(wants, CATALOG_WORDS_BYTES, "a date such as 2027-01-31 or 2027-01-31T12:00:00Z");
  if (snprintf(copy, sizeof copy, "%s", text) >= (int)sizeof copy) return nullptr;
  char *blank = strchr(copy, ' '); /* YAML allows it in place of the T. */
  if (blank) *blank = 'T';
  return xml_timestamp(slice_str(copy), &wall_ms) < 0 || !wall_ms ? nullptr
                                                                  : catalog_time_of(wall_ms);
}

json_t *catalog_value_of(const struct catalog_shape *shape, const char *text,
                         char wants[CATALOG_WORDS_BYTES]) {
  switch (shape->kind) {
    case CATALOG_BOOL:
      snprintf(wants, CATALOG_WORDS_BYTES, "true or false");
      return truth_of(text) < 0 ? nullptr : json_boolean(truth_of(text));
    case CATALOG_NUMBER:
    case CATALOG_SIZE:
      return shaped_number(shape, text, wants);
    case CATALOG_TIME:
      return time_of(text, wants);
    default:
      return shaped_text(shape, text, wants);
  }
}

bool catalog_value_is_usual(const struct catalog_shape *shape, const json_t *value) {
  if (json_is_array(value)) return !shape->keeps_empty && json_array_size(value) == 0;
  if (json_is_object(value)) return !shape->keeps_empty && json_object_size(value) == 0;
  if (!shape->usual) return false;
  if (json_is_boolean(value)) return json_is_true(value) == truth_of(shape->usual);
  return json_is_null(value) ||
         (json_is_string(value) && strcmp(json_string_value(value), shape->usual) == 0);
}

const char *catalog_size_text(const json_t *bytes, char out[CATALOG_SIZE_BYTES]) {
  static const char letters[] = "KMGTP";
  uint64_t binary = (uint64_t)json_integer_value(bytes), decimal = binary;
  unsigned twos = 0, tens = 0;
  for (; binary && binary % 1024 == 0 && letters[twos]; twos++) binary /= 1024;
  for (; decimal && decimal % 1000 == 0 && letters[tens]; tens++) decimal /= 1000;
  if (tens && decimal < binary)
    snprintf(out, CATALOG_SIZE_BYTES, "%" PRIu64 "%cB", decimal, letters[tens - 1]);
  else if (twos)
    snprintf(out, CATALOG_SIZE_BYTES, "%" PRIu64 "%ciB", binary, letters[twos - 1]);
  else
    snprintf(out, CATALOG_SIZE_BYTES, "%" PRIu64, binary);
  return out;
}
