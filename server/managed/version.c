/* version.c: see version.h. */
#include "server/managed/version.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/util/file.h"
#include "server/json/member.h"

#define VERSION_FILE "version.json"
#define FOLDER_PREFIX MANAGED_CURRENT "."
#define HASH_BYTES 12

json_t *version_new(json_t *fields, uint64_t time_ms) {
  return json_pack("{s:I, s:O}", "time", (json_int_t)time_ms, "fields", fields);
}

struct version_id version_id_of(const json_t *version) {
  _cleanup_free_ char *text = json_dumps(version, JSON_COMPACT | JSON_SORT_KEYS);
  struct version_id id = {""};
  uint8_t sum[SHA256_LEN];
  if (!text) return id;
  sha256(text, strlen(text), sum);
  hex_encode(sum, HASH_BYTES, id.text + snprintf(id.text, 32, "%lld-", number_of(version, "time")));
  return id;
}

uint64_t version_time(const char *id) {
  return strtoull(id, nullptr, 10);
}

struct version_folder version_folder(const char *state_dir, const char *id) {
  struct version_folder folder;
  snprintf(folder.path, sizeof folder.path, "%s/" FOLDER_PREFIX "%.63s", state_dir, id);
  return folder;
}

json_t *version_load(const char *state_dir, const char *id) {
  char path[PATH_MAX], target[sizeof FOLDER_PREFIX + sizeof(struct version_id)] = "";
  snprintf(path, sizeof path, "%s/" MANAGED_CURRENT, state_dir);
  if (!id && readlink(path, target, sizeof target - 1) < 0) return nullptr;
  if (!id) id = target + strlen(FOLDER_PREFIX);
  snprintf(path, sizeof path, "%s/" VERSION_FILE, version_folder(state_dir, id).path);
  json_auto_t *version = json_load_file(path, 0, nullptr);
  return strcmp(version_id_of(version).text, id) == 0 ? TAKE(version) : nullptr;
}

static int write_failed(struct config_error *e, const char *path, int err) {
  return config_refuse(e, "cannot write %.800s: %s", path, err_words(err));
}

static int file_put(const char *folder, const char *name, struct slice content,
                    struct config_error *e) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", folder, name);
  _cleanup_free_ char *old = nullptr;
  size_t len = 0;
  if (value_read_file(path, content.len, &old, &len) == 0 && slice_eq(slice_of(old, len), content))
    return 0;
  const int err = strchr(name, '/') ? -EINVAL : file_replace(path, content, 0600);
  return err < 0 ? write_failed(e, path, err) : 0;
}

int version_unpack(json_t *fields, const char *folder, struct config_error *e) {
  json_auto_t *tree = json_deep_copy(fields);
  tree_foreach(leaf, tree) {
    if (json_is_string(leaf->value)) continue;
    _cleanup_(byte_writer_free) struct byte_writer content = {.max = CONFIG_FILE_BYTES_MAX};
    if (!field_names_file(leaf->field) || !tree_value_bytes(leaf->value, &content))
      return config_refuse(e, "%s: the value is neither a text nor a file", leaf->path);
    if (file_put(folder, leaf->path, slice_of(content.data, content.len), e) < 0) return ERR_CONFIG;
    json_object_set_new(leaf->item, leaf->field->name, json_string(leaf->path));
  }
  _cleanup_free_ char *text = tree_print(tree);
  return file_put(folder, MANAGED_FILE, slice_str(text), e);
}

static int entry_remove(const char *path, const struct stat *st, int kind, struct FTW *walk) {
  remove(path);
  return 0;
}

static void folder_remove(const char *path) {
  nftw(path, entry_remove, 2, FTW_DEPTH | FTW_PHYS);
}

static int rename_durably(const char *from, const char *to, const char *folder,
                          struct config_error *e) {
  const int fd = rename(from, to) < 0 ? -1 : open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int err = fd < 0 ? -errno : file_finish(fd, SLICE_LIT(""));
  return err < 0 ? write_failed(e, to, err) : 0;
}

int version_store(const char *state_dir, json_t *version, struct config_error *e) {
  const struct version_id id = version_id_of(version);
  const struct version_folder folder = version_folder(state_dir, id.text);
  json_auto_t *stored = version_load(state_dir, id.text);
  if (stored) return version_unpack(json_object_get(version, "fields"), folder.path, e);
  _cleanup_free_ char *text = alloc_checked(json_dumps(version, JSON_COMPACT));
  char scratch[PATH_MAX];
  snprintf(scratch, sizeof scratch, "%s.XXXXXX", folder.path);
  if (!mkdtemp(scratch)) return write_failed(e, state_dir, -errno);
  folder_remove(folder.path); /* It is damaged, if it is there. */
  int err = version_unpack(json_object_get(version, "fields"), scratch, e);
  if (err == 0) err = file_put(scratch, VERSION_FILE, slice_str(text), e);
  if (err == 0) err = rename_durably(scratch, folder.path, state_dir, e);
  if (err < 0) folder_remove(scratch);
  return err;
}

void version_repair(const char *config_path) {
  struct config_error e;
  struct stat st;
  const bool is_file =
      stat(config_path, &st) == 0 && S_ISREG(st.st_mode); /* A pipe is read once. */
  json_auto_t *own = is_file ? tree_load(config_path, &e) : nullptr;
  const char *state_dir =
      managed_state_dir(text_or_null(json_object_get(own, "server"), "state_dir"));
  json_auto_t *version = tree_is_managed(own) ? version_load(state_dir, nullptr) : nullptr;
  if (version && version_store(state_dir, version, &e) < 0) log_warn("config", "%s", e.text);
}

/* A later version stays, because it may be a change that is under way. */
static void older_remove(const char *state_dir, const char *id) {
  DIR *dir = opendir(state_dir);
  for (const struct dirent *entry; dir && (entry = readdir(dir));) {
    if (strncmp(entry->d_name, FOLDER_PREFIX, strlen(FOLDER_PREFIX)) != 0) continue;
    const char *other = entry->d_name + strlen(FOLDER_PREFIX);
    if (version_time(other) && version_time(other) < version_time(id))
      folder_remove(version_folder(state_dir, other).path);
  }
  if (dir) closedir(dir);
}

int version_activate(const char *state_dir, const char *id, struct config_error *e) {
  char link[PATH_MAX], scratch[PATH_MAX + 8];
  snprintf(link, sizeof link, "%s/" MANAGED_CURRENT, state_dir);
  snprintf(scratch, sizeof scratch, "%s-next", link);
  unlink(scratch);
  if (symlink(strrchr(version_folder(state_dir, id).path, '/') + 1, scratch) < 0)
    return write_failed(e, scratch, -errno);
  const int err = rename_durably(scratch, link, state_dir, e);
  if (err == 0) older_remove(state_dir, id);
  return err;
}
