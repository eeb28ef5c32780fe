/* config_file.c: see config_file.h. */
#include "server/cmd/site/config_file.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/schema.h"
#include "config/util/file.h"
#include "server/client/advice.h"
#include "server/cmd/change.h"

/* The file gets the owner and mode of `like`. One that stayed with the caller could be unreadable
 * for the server at its next start. */
static bool file_write(const char *path, const char *text, struct stat like) {
  const int err = file_replace_like(path, slice_str(text), &like);
  if (err < 0)
    advice_print("see `kofn help site`", "kofn: cannot write %s: %s", path, err_words(err));
  else
    printf("Wrote %s.\n", path);
  return err == 0;
}

bool private_file_write(const char *path, const char *text) {
  return file_write(path, text, (struct stat){.st_uid = geteuid(), .st_mode = 0600});
}

static bool file_load(struct config_file *f, const char *path, struct config_error *e) {
  size_t len = 0;
  _cleanup_free_ char *bytes = nullptr;
  if (!path) path = CMD_CONFIG_PATH;
  const int err = realpath(path, f->path)
                      ? value_read_file(f->path, CONFIG_FILE_BYTES_MAX, &bytes, &len)
                      : -errno;
  if (err < 0) snprintf(e->text, sizeof e->text, "%.400s: %s", path, err_words(err));
  if (err < 0) return false;
  f->text = xmemdup(bytes, len);
  if (f->any_host)
    return config_from_shared_text(f->path, slice_of(bytes, len), &f->config, e) == 0;
  return config_from_text(f->path, slice_of(bytes, len), &f->config, e) == 0;
}

void config_file_try(struct config_file *f) {
  struct config_error e;
  if (!file_load(f, nullptr, &e) && f->text)
    fprintf(stderr, "kofn: warning: the configuration is not used: %s\n", e.text);
}

bool config_file_open(struct config_file *f, const char *path) {
  struct config_error e;
  if (file_load(f, path, &e)) return true;
  cmd_misused("site", "%s; --config names this host's configuration", e.text);
  return false;
}

void config_file_free(struct config_file *f) {
  free(f->text);
  config_free(f->config);
}

static json_t *secret_path(const struct config_file *f, const char *name) {
  return json_sprintf("%.*s/%s.key", (int)(strrchr(f->path, '/') - f->path), f->path, name);
}

bool config_file_provides_key(const struct config_file *f, const char *name) {
  json_auto_t *path = secret_path(f, name);
  return config_self(f->config) == &f->config->hosts[0] ||
         (path && access(json_string_value(path), F_OK) == 0);
}

/* A key that was copied from another host usually belongs to root. */
static bool file_give(const char *path, const struct stat *user) {
  struct stat is;
  if (user->st_uid == 0 || stat(path, &is) < 0 || is.st_uid == user->st_uid ||
      is.st_mode & S_IROTH || (is.st_gid == user->st_gid && is.st_mode & S_IRGRP) ||
      chown(path, user->st_uid, user->st_gid) == 0)
    return true;
  cmd_fail(CAUSE_REFUSED, "kofn site: cannot give %s to the server's user: %s; run this as root",
           path, err_words(-errno));
  return false;
}

json_t *config_file_secret(const struct config_file *f, const char *name, const char *secret,
                           bool replaces) {
  json_auto_t *made = secret_path(f, name);
  const char *path = json_string_value(made);
  char drawn[SECRET_HEX_BYTES];
  uint8_t old[CONFIG_SECRET_BYTES_MAX + 1];
  struct stat owner = {.st_uid = geteuid()};
  const int len = path ? value_read_secret(path, old) : ERR_INVALID;
  /* The server's user owns the state directory, and before its first start the drives. */
  if (stat(f->config->server.state_dir, &owner) < 0 && config_self(f->config)->drive_count)
    (void)stat(config_self(f->config)->drives[0].path, &owner);
  if (len >= 0 && (!secret || slice_eq(slice_of(old, (size_t)len), slice_str(secret))))
    return file_give(path, &owner) ? TAKE(made) : nullptr;
  if (len != -ENOENT && (len < 0 || !replaces)) {
    cmd_fail(
        CAUSE_CONFLICT,
        "kofn site: %s: %s; move that file away, or choose another name (see `kofn help site`)",
        path ? path : f->path, len < 0 ? err_words(len) : "it holds another secret");
    return nullptr;
  }
  secret_draw(drawn);
  owner.st_mode = 0600;
  return file_write(path, secret ? secret : drawn, owner) ? TAKE(made) : nullptr;
}

static const char *line_after(const char *line) {
  line += strcspn(line, "\n");
  return line + (*line == '\n');
}

/* Returns the end of the text if there is no such section. */
static const char *section_find(const char *text, const char *name) {
  while (*text && (strncmp(text, name, strlen(name)) != 0 || text[strlen(name)] != ':'))
    text = line_after(text);
  return text;
}

static int section_indent(const char *line) {
  while (*line && strchr("#\r\n", line[strspn(line, " ")])) line = line_after(line);
  return *line == '-' || *line == ' ' ? (int)strspn(line, " ") : 2;
}

/* A new section goes before `server`, to which the manual has lines appended. */
static char *text_with(const char *old, const char *section, const char *lines) {
  const char *found = section_find(old, section);
  const char *at = *found ? line_after(found) : section_find(old, "server");
  char *text = nullptr;
  size_t len;
  FILE *out = alloc_checked(open_memstream(&text, &len));
  fprintf(out, "%.*s%s", (int)(at - old), old, at > old && at[-1] != '\n' ? "\n" : "");
  if (!*found) fprintf(out, "%s:\n", section);
  for (const char *line = lines; *line; line = line_after(line))
    fprintf(out, "%*s%.*s", section_indent(at), "", (int)(line_after(line) - line), line);
  fputs(at, out);
  fclose(out);
  return alloc_checked(text);
}

/* Replaces the file with `text`, which has `lines` in addition, unless a host would refuse it. */
static bool text_store(const struct config_file *f, const char *text, const char *section,
                       const char *lines) {
  struct config *checked = nullptr;
  struct config_error e = {"it is gone"};
  struct stat was;
  if (stat(f->path, &was) < 0 || config_from_text(f->path, slice_str(text), &checked, &e) < 0) {
    printf("These lines belong under `%s` in %s:\n%s", section, f->path, lines);
    advice_print("add them by hand, and run `kofn config check`",
                 "kofn: the file is unchanged, because it would be refused: %s", e.text);
    return false;
  }
  config_free(checked);
  return file_write(f->path, text, was);
}

bool config_file_add(const struct config_file *f, const char *section, const char *lines) {
  _cleanup_free_ char *text = text_with(f->text, section, lines);
  return text_store(f, text, section, lines);
}

bool config_file_add_to_remote(const struct config_file *f, const char *remote, const char *line) {
  json_auto_t *first = alloc_checked(json_sprintf("- name: \"%s\"\n", remote));
  const char *found = strstr(section_find(f->text, "remotes"), json_string_value(first));
  if (!found) {
    cmd_misused("site", "in %s, add this line to the remote %s by hand: %.*s", f->path, remote,
                (int)strcspn(line, "\n"), line);
    return false;
  }
  int indent = 2;
  while (found[1 - indent] == ' ') indent++;
  const char *at = line_after(found);
  json_auto_t *text = alloc_checked(
      json_sprintf("%.*s%*s%s%s", (int)(at - f->text), f->text, indent, "", line, at));
  return text_store(f, json_string_value(text), "remotes", line);
}
