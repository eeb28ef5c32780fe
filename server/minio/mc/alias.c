/* alias.c: where aliases are stored, how a target is opened, `mc alias set` and `mc ready`.
 *
 * An alias comes from MC_HOST_NAME, or from a config.json that MinIO's client can share. */
#include <ctype.h>
#include <fcntl.h>
#include <glob.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "config/base/text.h"
#include "config/util/state_file.h"
#include "server/client/answer.h"
#include "server/minio/mc/run.h"
#include "server/minio/settings/minio_value.h"

#define PATIENCE_MS 15000
#define PROBE_PATIENCE_MS 2000
#define READY_TIMEOUT_MS 5000
#define READY_PAUSE_MS 1000

/* ---- config.json ---- */

static char *config_dir(const struct mc *m) {
  const char *given = m->flags[MC_CONFIG_DIR], *home = getenv("HOME");
  return given ? mc_format("%s", given) : mc_format("%s/.mc", home ? home : "/root");
}

static bool dir_make_writable(char *dir) {
  for (char *slash = dir; (slash = strchr(slash + 1, '/'));) {
    *slash = 0;
    (void)mkdir(dir, 0700);
    *slash = '/';
  }
  (void)mkdir(dir, 0700);
  return access(dir, W_OK | X_OK) == 0;
}

/* Jobs often run as a user without a home, or on a read-only file system. */
static char *config_dir_writable(const struct mc *m) {
  const char *const shared[] = {minio_env_text("TMPDIR"), "/tmp", "/dev/shm"};
  _cleanup_free_ char *usual = config_dir(m);
  if (dir_make_writable(usual) || m->flags[MC_CONFIG_DIR]) return TAKE(usual);
  for (size_t i = 0; i < ARRAY_LEN(shared); i++) {
    if (!shared[i]) continue;
    struct stat st;
    _cleanup_free_ char *dir = mc_format("%s/.mc-%u", shared[i], geteuid());
    if (dir_make_writable(dir) && lstat(dir, &st) == 0 && S_ISDIR(st.st_mode) &&
        st.st_uid == geteuid() && !(st.st_mode & 077))
      return TAKE(dir);
  }
  return TAKE(usual);
}

/* Returns NULL after a message. A missing file has no aliases. */
static json_t *config_read(const char *dir) {
  _cleanup_free_ char *path = mc_format("%s/config.json", dir);
  if (access(path, F_OK) < 0) return json_pack("{s:s, s:{}}", "version", "10", "aliases");
  json_auto_t *config = json_load_file(path, 0, nullptr);
  if (json_is_object(json_object_get(config, "aliases"))) return TAKE(config);
  mc_fail("cannot read the aliases of %s", path);
  return nullptr;
}

static bool config_update(const char *dir, int dir_fd, const char *name, json_t *alias) {
  json_auto_t *config = config_read(dir);
  json_t *aliases = json_object_get(config, "aliases");
  if (!config) return false;
  if (json_equal(json_object_get(aliases, name), alias)) return true;
  json_object_set(aliases, name, alias);
  _cleanup_free_ char *text = alloc_checked(json_dumps(config, JSON_INDENT(2)));
  const int err = state_file_replace(dir_fd, "config.json", slice_str(text));
  return err == 0 || mc_fail("cannot write to %s: %s; set MC_CONFIG_DIR", dir, err_words(err));
}

static bool alias_save(const struct mc *m, const char *name) {
  _cleanup_free_ char *dir = config_dir_writable(m);
  const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return mc_fail("cannot create %s; set MC_CONFIG_DIR", dir);
  (void)flock(fd, LOCK_EX); /* A health check may be setting another alias. */
  const bool saved = config_update(dir, fd, name, m->alias);
  close(fd);
  return saved;
}

/* ---- opening a target ---- */

/* Parses SCHEME://[KEY:SECRET[:TOKEN]@]HOST. MinIO's client does not percent-decode it either. */
static json_t *alias_from_url(const char *url) {
  _cleanup_free_ char *copy = mc_format("%s", url);
  char *rest = strstr(copy, "://"), *at = rest ? strrchr(rest, '@') : nullptr;
  if (!at) return json_pack("{s:s}", "url", url);
  *rest = *at = 0;
  rest += strlen("://");
  const char *key = strsep(&rest, ":"), *secret = strsep(&rest, ":");
  return json_pack("{s:s++, s:s, s:s*, s:s*}", "url", copy, "://", at + 1, "accessKey", key,
                   "secretKey", secret, "sessionToken", rest);
}

static bool alias_name_check(const char *name) {
  size_t len = 0;
  while (isalnum((uint8_t)name[len]) || name[len] == '_' || name[len] == '-') len++;
  return (len && !name[len]) || mc_fail("an alias consists of letters, digits, _ and -");
}

static bool alias_find(struct mc *m, const char *name) {
  _cleanup_free_ char *variable = mc_format("MC_HOST_%s", name);
  const char *url = minio_env_text(variable);
  if (url) {
    m->alias = alias_from_url(url);
    return m->alias || mc_fail("%s is not UTF-8", variable);
  }
  for (int i = 0; i < 2 && !m->alias; i++) {
    _cleanup_free_ char *dir = i == 0 ? config_dir_writable(m) : config_dir(m);
    json_auto_t *config = config_read(dir);
    if (!config) return false;
    m->alias = json_incref(json_object_get(json_object_get(config, "aliases"), name));
  }
  if (!m->alias && strcmp(name, "local") == 0)
    m->alias = json_pack("{s:s, s:b}", "url", "http://localhost:9000", "default", true);
  return m->alias || mc_fail(
                         "there is no such alias; run `mc alias set` first. The mc of kofn's "
                         "image takes no local path as a target; download with curl or rclone");
}

/* Returns a file with the certificates of certs/CAs and of the system, or -1 if CAs has none. */
static int authorities_open(const struct mc *m) {
  _cleanup_free_ char *dir = config_dir(m), *pattern = mc_format("%s/certs/CAs/*", dir);
  _cleanup_(globfree) glob_t found = {0};
  if (glob(pattern, GLOB_MARK, nullptr, &found) != 0) return -1;
  const char *system = minio_env_text("SSL_CERT_FILE");
  (void)glob(system ? system : "/etc/ssl/certs/ca-certificates.crt", GLOB_APPEND, nullptr, &found);
  const int fd = memfd_create("authorities", MFD_CLOEXEC);
  for (size_t i = 0; fd >= 0 && i < found.gl_pathc; i++) {
    _cleanup_free_ char *pem = nullptr;
    if (!mc_is_folder(found.gl_pathv[i]) && mc_read_document(found.gl_pathv[i], &pem))
      dprintf(fd, "%s\n", (const char *)text_skip_bom(slice_str(pem)).data);
  }
  return fd;
}

static bool store_open(struct mc *m, uint64_t patience_ms) {
  char words[REMOTE_WORDS_BYTES];
  const char *url = text_of(m->alias, "url");
  const int fd = strncasecmp(url, "https:", 6) == 0 ? authorities_open(m) : -1;
  _cleanup_free_ char *ca_file = fd < 0 ? nullptr : mc_format("/proc/self/fd/%d", fd);
  const struct remote_config config = {.url = url,
                                       .region = m->flags[MC_REGION],
                                       .access_key = text_of(m->alias, "accessKey"),
                                       .secret_key = text_of(m->alias, "secretKey"),
                                       .session_token = text_of(m->alias, "sessionToken"),
                                       .ca_file = ca_file,
                                       .insecure = m->flags[MC_INSECURE] != nullptr,
                                       .patience_ms = patience_ms};
  const int err = remote_open_writable(fiber_env(), &config, words, &m->store);
  if (fd >= 0) close(fd);
  return err == 0 || mc_fail("%s", words);
}

/* Returns the next part of a path, and skips the slashes behind it. */
static char *path_take(const char **path) {
  const size_t len = strcspn(*path, "/");
  char *part = xmemdup(*path, len);
  *path += len + strspn(*path + len, "/");
  return part;
}

static bool target_parse(struct mc *m, const char *target) {
  mc_close(m);
  m->target = target;
  _cleanup_free_ char *name = path_take(&target);
  m->bucket = path_take(&target);
  char *to = m->key = xcalloc(strlen(target) + 1, 1);
  while (*target) {
    _cleanup_free_ char *part = path_take(&target);
    if (strcmp(part, "..") == 0) return mc_fail("a target cannot contain `..`");
    if (strcmp(part, ".") == 0) continue;
    to = mempcpy(to, part, strlen(part));
    if (target[-1] == '/') *to++ = '/';
  }
  return alias_find(m, name);
}

bool mc_open(struct mc *m, const char *target) {
  return target_parse(m, target) && store_open(m, PATIENCE_MS);
}

bool mc_open_bucket(struct mc *m, const char *target) {
  return mc_open(m, target) && (m->bucket[0] || mc_fail("`%s` names no bucket", target));
}

void mc_close(struct mc *m) {
  remote_close(remote_of(TAKE(m->store)));
  json_decref(TAKE(m->alias));
  free(TAKE(m->bucket));
  free(TAKE(m->key));
}

/* ---- the commands ---- */

/* The admin port answers for this container's host, whatever port and certificate S3 has. */
static bool own_host_is_ready(const struct mc *m) {
  const char *argv[] = {"kofn", "ready", m->flags[MC_CLUSTER_READ] ? "read" : "write", nullptr};
  pid_t pid = 0;
  int status = 0;
  const int error = posix_spawnp(&pid, argv[0], nullptr, nullptr, (char **)argv, environ);
  if (error) return mc_fail("cannot run `kofn ready`: %s", strerror(error));
  return waitpid(pid, &status, 0) == pid && status == 0;
}

static bool is_own_alias(const struct mc *m, const char *name) {
  const char *url = text_of(m->alias, "url");
  return strcmp(name, "local") == 0 &&
         (strstr(url, "://localhost:") || strstr(url, "://127.0.0.1:"));
}

/* Scripts repeat `alias set` until the store is up. A valid key may lack every permission. */
static _waits_ bool alias_probe(struct mc *m) {
  REQUEST call = {.bucket = SLICE_LIT("probe-of-mc-alias-set")};
  remote_call_param(&call, "location", SLICE_LIT(""));
  return mc_try(m, REMOTE_GET, &call) || code_is(&call, "NoSuchBucket") ||
         code_is(&call, "AccessDenied") || mc_fail_call(m, &call);
}

static bool is_one_of(const char *word, const char *const *list) {
  while (*list && strcasecmp(word, *list) != 0) list++;
  return *list != nullptr;
}

_waits_ bool mc_alias_set(struct mc *m) {
  const char *rest = m->target = m->words[0];
  const char *api = m->word_count > 4 ? m->words[4] : m->flags[MC_API];
  const char *path = m->flags[MC_PATH] ? m->flags[MC_PATH] : "auto";
  _cleanup_free_ char *name = path_take(&rest);
  if (!alias_name_check(*rest ? m->target : name)) return false;
  if (api && !is_one_of(api, (const char *[]){"s3v4", "s3v2", nullptr}))
    return mc_fail("--api is S3v4 or S3v2");
  if (!is_one_of(path, (const char *[]){"auto", "on", "off", "dns", "path", nullptr}))
    return mc_fail("--path is auto, on or off");
  _cleanup_free_ char *key = m->word_count > 2 ? mc_format("%s", m->words[2]) : mc_read_line();
  _cleanup_free_ char *secret = m->word_count > 3 ? mc_format("%s", m->words[3]) : mc_read_line();
  if (!key[0] != !secret[0]) return mc_fail("give both the access key and its secret, or neither");
  m->alias = json_pack("{s:s, s:s, s:s, s:s, s:s}", "url", m->words[1], "accessKey", key,
                       "secretKey", secret, "api", api ? api : "s3v4", "path", path);
  if (!m->alias) return mc_fail("the URL and the key pair must be UTF-8");
  return store_open(m, PROBE_PATIENCE_MS) && (api || alias_probe(m)) && alias_save(m, name) &&
         mc_say("Added `%s` successfully.", name);
}

/* Returns the status of the answer, or 0. */
static _waits_ int health_ask(struct mc *m, const char *check) {
  REQUEST call = {.bucket = SLICE_LIT("minio"),
                  .key = slice_str(check),
                  .caller = &(struct remote_caller){nullptr},
                  .timeout_ms = READY_TIMEOUT_MS};
  if (!mc_try(m, REMOTE_GET, &call)) fprintf(stderr, "mc: /minio/%s: %s\n", check, call.words);
  return call.err < 0 ? 0 : call.status;
}

static _waits_ bool store_is_ready(struct mc *m, const char *name) {
  if (!m->store || json_object_get(m->alias, "default")) return own_host_is_ready(m);
  const int status =
      health_ask(m, m->flags[MC_CLUSTER_READ] ? "health/cluster/read" : "health/cluster");
  return status == 200 || (status < 500 && is_own_alias(m, name) && own_host_is_ready(m));
}

_waits_ bool mc_ready(struct mc *m) {
  const char *rest = m->words[0];
  _cleanup_free_ char *name = path_take(&rest);
  if (!target_parse(m, m->words[0]) || !store_open(m, 1)) {
    if (strcmp(name, "local") != 0) return false;
    fputs("mc: asking this container's server instead\n", stderr);
  }
  while (!store_is_ready(m, name)) fiber_sleep(READY_PAUSE_MS);
  return mc_say("The cluster '%s' is ready", name);
}
