/* needs.c: see needs.h. */
#include "server/import/needs.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/schema.h"
#include "config/trim.h"
#include "config/url.h"
#include "server/catalog/document.h"
#include "server/http/token.h"

#define NAME_BYTES 256
#define FOLDER "/etc/kofn/"
#define LEAVE(c, ...) import_leave((c)->f, CATALOG_BUCKETS, "*", __VA_ARGS__)
#define NOTE(c, ...) import_note((c)->f, CATALOG_BUCKETS, "*", __VA_ARGS__)
#define TEXT(s) (int)(s).len, (const char *)(s).data

struct check {
  struct import_found *f;
  const struct import_needs *needs;
  struct byte_writer *yaml;
  const char *section; /* the last one that was begun */
};

/* ---- MinIO's configuration ---- */

static void variable_add(struct import_found *f, json_t *variables, const char *name,
                         struct slice value) {
  if (value.len && !text_of(variables, name)[0] &&
      json_object_set_new_nocheck(variables, name, catalog_words("%.*s", TEXT(value))) < 0)
    f->err = -ENOMEM;
}

/* The line is `subsystem[:target] key=value key="two words"`. */
static void subsystem_parse(struct import_found *f, struct slice line, json_t *variables) {
  struct slice target = http_cut(&line, ' ');
  const struct slice subsystem = http_cut(&target, ':');
  while (line.len) {
    const struct slice key = trim(http_cut(&line, '='));
    const bool quoted = slice_starts_with(line, SLICE_LIT("\""));
    char head[NAME_BYTES], name[2 * NAME_BYTES];
    if (quoted) http_cut(&line, '"');
    snprintf(head, sizeof head, "MINIO_%.*s_%.*s", TEXT(subsystem), TEXT(key));
    for (char *c = head; *c; c++) *c = (char)toupper((unsigned char)*c);
    snprintf(name, sizeof name, "%s%s%.*s", head, target.len ? "_" : "", TEXT(target));
    variable_add(f, variables, name, http_cut(&line, quoted ? '"' : ' '));
  }
}

/* A variable stands as a comment before the line whose value it overrides. */
void import_variables_parse(struct import_found *f, struct slice text, json_t *variables) {
  while (text.len) {
    struct slice line = http_cut(&text, '\n');
    char name[NAME_BYTES];
    if (slice_starts_with(line, SLICE_LIT("# "))) http_cut(&line, ' ');
    if (!slice_starts_with(line, SLICE_LIT("MINIO_"))) {
      subsystem_parse(f, line, variables);
      continue;
    }
    const struct slice word = http_cut(&line, '=');
    snprintf(name, sizeof name, "%.*s", TEXT(word));
    variable_add(f, variables, name, line);
  }
}

static const char *variable(const struct check *c, const char *name) {
  return text_of(c->needs->variables, name);
}

/* ---- the snippet ---- */

static _printf_(3, 4) void line_put(struct check *c, const char *section, const char *fmt, ...) {
  char *line = nullptr;
  va_list args;
  if (section && strcmp(section, c->section) != 0) {
    put_bytes(c->yaml, slice_str(section));
    put_bytes(c->yaml, SLICE_LIT(":\n"));
    c->section = section;
  }
  va_start(args, fmt);
  const int len = vasprintf(&line, fmt, args);
  va_end(args);
  if (len < 0) {
    c->f->err = -ENOMEM;
    return;
  }
  put_bytes(c->yaml, slice_str(line));
  put_u8(c->yaml, '\n');
  free(line);
}

/* A string of JSON is one of YAML too. */
static void text_put(struct check *c, const char *section, const char *field, const char *text) {
  json_auto_t *value = json_string(text);
  _cleanup_free_ char *quoted = json_dumps(value, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
  if (quoted)
    line_put(c, section, "%s: %s", field, quoted);
  else
    c->f->err = -ENOMEM;
}

/* ---- encryption ---- */

static void key_put(struct check *c, const char *name, bool first) {
  if (first) line_put(c, "encryption", "  keys:");
  line_put(c, nullptr,
           "    # Create the file once, back it up, and give it to kofn's user on every host:");
  line_put(c, nullptr,
           "    # (umask 077; set -C; head -c 32 /dev/urandom | base64 >" FOLDER "%s.key)", name);
  text_put(c, nullptr, "    - name", name);
  line_put(c, nullptr, "      file: " FOLDER "%s.key", name);
}

static void encryption_check(struct check *c) {
  const json_t *ours = json_object_get(c->needs->s3, "encryption_keys");
  const bool automatic = strcmp(variable(c, "MINIO_KMS_AUTO_ENCRYPTION"), "on") == 0;
  _cleanup_free_ const char **names = catalog_sorted_keys(c->f->kms_keys);
  unsigned added = 0;
  if (!names) c->f->err = -ENOMEM;
  for (const char **name = names; name && *name; name++) {
    if (!**name || import_list_has(ours, slice_str(*name))) continue;
    const bool valid = value_is_name(*name, CONFIG_NAME_BYTES_MAX);
    NOTE(c,
         "encryption.keys %s no key named %s, so its objects get the first key, and requests "
         "that name it fail",
         valid ? "has" : "can have", *name);
    if (valid) key_put(c, *name, added++ == 0);
  }
  if (!added && !json_array_size(ours) && (automatic || json_object_size(c->f->kms_keys))) {
    NOTE(c, "the source encrypts objects, and kofn has no encryption.keys");
    key_put(c, "main", true);
  }
  if (!automatic || json_is_true(json_object_get(c->needs->s3, "encryption_automatic"))) return;
  LEAVE(c,
        "MinIO encrypts every new object (MINIO_KMS_AUTO_ENCRYPTION), and kofn does so only "
        "with a key in encryption.keys");
}

/* ---- webhooks ---- */

static const char *webhook_variable(const struct check *c, const char *webhook, const char *key) {
  const bool unnamed = strcmp(webhook, "_") == 0;
  char name[NAME_BYTES];
  snprintf(name, sizeof name, "MINIO_NOTIFY_WEBHOOK_%s%s%s", key, unnamed ? "" : "_",
           unnamed ? "" : webhook);
  return variable(c, name);
}

static void webhook_put(struct check *c, const char *name) {
  const char *endpoint = webhook_variable(c, name, "ENDPOINT");
  struct url url;
  const bool usable = !strchr(endpoint, '@') && !url_parse(endpoint, &url);
  text_put(c, "webhooks", "  - name", name);
  if (usable)
    text_put(c, nullptr, "    url", endpoint);
  else
    line_put(c, nullptr,
             "    url: https://receiver.invalid/ # Replace this with the receiver's URL.");
  if (c->needs->of_minio) line_put(c, nullptr, "    format: minio");
  if (!webhook_variable(c, name, "AUTH_TOKEN")[0]) return;
  line_put(c, nullptr, "    # Put the auth_token of MinIO's target into this file:");
  line_put(c, nullptr, "    secret_file: " FOLDER "%s.secret", name);
}

/* bucket.c has named the rules whose webhook is missing. */
static void webhooks_check(struct check *c) {
  const json_t *formats = json_object_get(c->needs->s3, "webhook_formats");
  const char *name;
  json_t *unused;
  json_object_foreach(c->f->webhooks, name, unused) {
    if (!value_is_name(name, CONFIG_NAME_BYTES_MAX) && strcmp(name, "_") != 0) continue;
    if (!import_list_has(json_object_get(c->needs->s3, "webhooks"), slice_str(name))) {
      webhook_put(c, name);
    } else if (c->needs->of_minio && strcmp(text_of(formats, name), "minio") != 0) {
      NOTE(c,
           "the webhook %s lacks `format: minio`, so its receiver gets S3's messages in place "
           "of MinIO's",
           name);
      line_put(c, nullptr, "# Add this to the existing webhook %s:\n#   format: minio", name);
    }
  }
}

/* ---- CORS ---- */

static bool origins_have(const char *origins, struct slice origin) {
  for (struct slice rest = slice_str(origins); rest.len;)
    if (slice_eq(trim(http_cut(&rest, ',')), origin)) return true;
  return false;
}

static bool origins_within(const char *some, const char *all) {
  for (struct slice rest = slice_str(some); rest.len;)
    if (!origins_have(all, trim(http_cut(&rest, ',')))) return false;
  return true;
}

static void cors_check(struct check *c) {
  const char *ours = text_of(c->needs->s3, "cors_origins");
  const char *theirs = variable(c, "MINIO_API_CORS_ALLOW_ORIGIN");
  const bool ours_open = !ours[0] || origins_have(ours, SLICE_LIT("*"));
  if (origins_have(theirs, SLICE_LIT("*")) || (!theirs[0] && c->needs->cors_open)) {
    if (!ours_open)
      NOTE(c, "the source allows CORS for every origin, and server.cors_origins only for %s", ours);
  } else if (theirs[0]) {
    if (origins_within(ours, theirs) && origins_within(theirs, ours)) return;
    LEAVE(c, "MinIO allows CORS only for %s, and kofn for %s; set server.cors_origins", theirs,
          ours_open ? "every origin" : ours);
    text_put(c, "server", "  cors_origins", theirs);
  } else if (c->needs->cors_restricted && ours_open) {
    LEAVE(
        c,
        "the source restricts CORS, and kofn allows it for every origin; set server.cors_origins");
    line_put(c, "server",
             "  cors_origins: https://site.invalid # Replace this with the source's origins.");
  } else if (c->needs->cors_restricted) {
    NOTE(c, "the source does not show for which origins it allows CORS; kofn does for %s", ours);
  }
}

/* ---- root's new buckets ---- */

/* An imported access key of root has the dialect minio, but one in the configuration has none. */
static void dialect_check(struct check *c) {
  if (!c->needs->has_root_pair || catalog_dialect(c->needs->s3) == DIALECT_MINIO) return;
  NOTE(c,
       "kofn's configuration has the key pair of MinIO's root. Buckets that it creates will follow "
       "AWS's rules, in which the ACL public-read publishes an object; set server.dialect");
  line_put(c, "server", "  dialect: minio");
}

/* The section `server` comes first, because a file from `kofn init` ends with it. */
void import_needs_check(struct import_found *f, const struct import_needs *needs,
                        struct byte_writer *yaml) {
  struct check c = {f, needs, yaml, ""};
  dialect_check(&c);
  cors_check(&c);
  encryption_check(&c);
  webhooks_check(&c);
  if (strcmp(variable(&c, "MINIO_API_ROOT_ACCESS"), "off") == 0)
    import_note(f, CATALOG_USERS, "root",
                "MinIO has root access disabled, which is not imported; `kofn key list` shows the "
                "access keys of root in kofn");
  if (yaml->failed) f->err = -ENOMEM;
}
