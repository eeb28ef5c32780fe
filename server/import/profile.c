/* profile.c: finds the source's address and key pair: in variables, in the files of the aws cli, or
 * in those of mc. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "config/trim.h"
#include "server/http/token.h"
#include "server/import/run.h"

/* An empty value sets nothing, and the first one prevails. */
static void profile_set(json_t *profile, const char *member, struct slice value) {
  if (value.len && !json_object_get(profile, member))
    json_object_set_new(profile, member, json_stringn((const char *)value.data, value.len));
}

static const char *path_of(const char *variable, const char *in_home, char out[PATH_MAX]) {
  if (variable && cmd_env(variable)) return cmd_env(variable);
  snprintf(out, PATH_MAX, "%s/%s", cmd_env("HOME") ? cmd_env("HOME") : "", in_home);
  return out;
}

/* ---- the aws cli ---- */

/* ~/.aws/config says [profile NAME], and ~/.aws/credentials [NAME]. */
static bool section_is(struct slice line, const char *name) {
  const uint8_t *end = memchr(line.data, ']', line.len);
  if (!end) return false;
  struct slice named = trim(slice_of(line.data + 1, (size_t)(end - line.data - 1)));
  const struct slice word = SLICE_LIT("profile ");
  if (slice_starts_with(named, word))
    named = trim(slice_of(named.data + word.len, named.len - word.len));
  return slice_eq(named, slice_str(name));
}

static void aws_file_read(const char *path, const char *name, json_t *profile) {
  static const char *const members[][2] = {{"aws_access_key_id", "access_key"},
                                           {"aws_secret_access_key", "secret_key"},
                                           {"aws_session_token", "token"},
                                           {"region", "region"},
                                           {"ca_bundle", "ca_file"}};
  FILE *file = fopen(path, "re");
  char *text = nullptr;
  size_t cap = 0;
  bool inside = false;
  while (file && getline(&text, &cap, file) > 0) {
    const struct slice line = trim(slice_str(text));
    const char *equals = strchr(text, '=');
    if (line.len && line.data[0] == '[') inside = section_is(line, name);
    if (!inside || !equals) continue;
    const struct slice key = trim(slice_of(text, (size_t)(equals - text)));
    for (size_t i = 0; i < ARRAY_LEN(members); i++)
      if (http_slice_is(key, members[i][0]))
        profile_set(profile, members[i][1], trim(slice_str(equals + 1)));
  }
  if (text) explicit_bzero(text, cap);
  free(text);
  if (file) fclose(file);
}

static bool aws_read(const char *name, json_t *profile) {
  char path[PATH_MAX];
  aws_file_read(path_of("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials", path), name, profile);
  aws_file_read(path_of("AWS_CONFIG_FILE", ".aws/config", path), name, profile);
  return json_object_get(profile, "access_key");
}

/* ---- mc ---- */

static bool mc_read(const char *name, json_t *profile) {
  static const char *const members[][2] = {{"url", "url"},
                                           {"accessKey", "access_key"},
                                           {"secretKey", "secret_key"},
                                           {"sessionToken", "token"}};
  char dir[PATH_MAX], path[PATH_MAX + 16];
  snprintf(path, sizeof path, "%s/config.json", path_of("MC_CONFIG_DIR", ".mc", dir));
  json_auto_t *config = json_load_file(path, 0, nullptr);
  const json_t *aliases = json_object_get(config, "aliases");
  const json_t *alias = json_object_getn(aliases, name, strcspn(name, "/"));
  for (size_t i = 0; i < ARRAY_LEN(members); i++)
    profile_set(profile, members[i][1], slice_str(text_of(alias, members[i][0])));
  return alias;
}

/* ---- the choice ---- */

static void variables_read(json_t *profile) {
  profile_set(profile, "access_key", trim(slice_str(getenv("KOFN_IMPORT_ACCESS_KEY"))));
  profile_set(profile, "secret_key", trim_line_end(slice_str(getenv("KOFN_IMPORT_SECRET_KEY"))));
  profile_set(profile, "token", trim(slice_str(getenv("KOFN_IMPORT_SESSION_TOKEN"))));
}

static void configured_read(const struct config_remote *remote, json_t *profile) {
  profile_set(profile, "ca_file", slice_str(remote->ca_file));
  profile_set(profile, "region", slice_str(remote->region));
  if (json_object_get(profile, "access_key") || json_object_get(profile, "secret_key")) return;
  profile_set(profile, "access_key", slice_str(remote->access_key));
  profile_set(profile, "secret_key", slice_str(remote->secret_key));
}

int import_profile_read(struct import_run *r) {
  const struct import_options *o = r->o;
  const bool is_url = strstr(o->from, "://");
  json_t *p = r->profile = json_object();
  if (strchr(o->from, '@'))
    return cmd_misused(
        r->command, "--from takes no key; set KOFN_IMPORT_ACCESS_KEY and KOFN_IMPORT_SECRET_KEY");
  const char *slash = strchr(is_url ? strstr(o->from, "://") + 3 : o->from, '/');
  if (slash && slash[1])
    return cmd_misused(r->command,
                       "--from takes the store's URL without a path; --bucket chooses a bucket");
  if (is_url) profile_set(p, "url", slice_str(o->from));
  profile_set(p, "ca_file", slice_str(o->from_ca_file));
  if (o->profile && !aws_read(o->profile, p) && !(is_url && mc_read(o->profile, p)))
    return cmd_misused(r->command, "neither ~/.aws nor ~/.mc has a key pair under the name `%s`",
                       o->profile);
  if (!is_url && !mc_read(o->from, p))
    return cmd_misused(
        r->command, "`%s` is neither a URL such as http://minio:9000 nor an alias of mc", o->from);
  if (!json_object_get(p, "access_key")) variables_read(p);
  if (r->configured) configured_read(r->configured, p);
  profile_set(p, "ca_file", slice_str(getenv("AWS_CA_BUNDLE")));
  if (json_object_get(p, "access_key") && json_object_get(p, "secret_key")) return CMD_OK;
  return cmd_misused(r->command,
                     "needs the source's key pair: set KOFN_IMPORT_ACCESS_KEY and "
                     "KOFN_IMPORT_SECRET_KEY, or give --profile");
}
