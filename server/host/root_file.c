/* root_file.c: see root_file.h. */
#include "server/host/root_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/util/state_file.h"
#include "server/keys/record.h"

#define LINE_BYTES 320

static bool lies_beside_drive(const struct config *s) {
  const struct config_host *self = config_self(s);
  struct stat state, drive;
  if (stat(s->server.state_dir, &state) < 0) return true;
  for (unsigned i = 0; i < self->drive_count; i++)
    if (stat(self->drives[i].path, &drive) == 0 && drive.st_dev == state.st_dev) return true;
  return false;
}

int root_file_read(const struct config *s, struct root_pair *pair) {
  char path[CONFIG_PATH_BYTES_MAX + 16], line[LINE_BYTES];
  int at = 0;
  *pair = (struct root_pair){""};
  snprintf(path, sizeof path, "%s/" ROOT_FILE, s->server.state_dir);
  FILE *f = fopen(path, "re");
  if (!f) return -errno;
  const bool ok = fgets(line, sizeof line, f) &&
                  sscanf(line, "%20s %n%40s", pair->access_key, &at, pair->secret_key) == 2;
  fclose(f);
  if (!ok) return ERR_CORRUPT;
  line[strcspn(line, "\n")] = 0;
  const char *text = line + at;
  /* The fingerprint of a damaged text is public, and must not pass for the secret. */
  if (!secret_is_sealed(text))
    return strspn(text, "0123456789abcdef") == SECRET_FINGERPRINT_LEN &&
                   text[SECRET_FINGERPRINT_LEN] == ' '
               ? ERR_CORRUPT
               : 0;
  snprintf(pair->key_name, sizeof pair->key_name, "%s", secret_key_name(text));
  memcpy(pair->key_fingerprint, text, SECRET_FINGERPRINT_LEN);
  return secret_open(s, pair->access_key, text, pair->secret_key, sizeof pair->secret_key);
}

int root_file_write(const struct config *s, struct root_pair *pair) {
  const struct config_cipher_key *key = secret_key_current(s);
  char line[LINE_BYTES], sealed[SECRET_SEALED_BYTES(sizeof pair->secret_key)];
  if (key && !lies_beside_drive(s)) key = nullptr;
  int err = key ? secret_seal(key, pair->access_key, pair->secret_key, sealed) : 0;
  if (err < 0) return err;
  snprintf(pair->key_name, sizeof pair->key_name, "%s", key ? key->name : "");
  snprintf(line, sizeof line, "%s %s\n", pair->access_key, key ? sealed : pair->secret_key);
  const int dir_fd = open(s->server.state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  err = state_file_replace(dir_fd, ROOT_FILE, slice_str(line));
  close(dir_fd);
  return err;
}

static bool is_in_use(const struct config *s, const struct root_pair *pair) {
  for (unsigned i = 0; i < s->user_count; i++)
    if (slice_eq(slice_str(s->users[i].access_key), slice_str(pair->access_key))) return true;
  return false;
}

/* If the configuration has users, the file may be another one, such as an encryption key. */
static bool is_left_alone(int read_err) {
  return read_err == -ENOENT || read_err == -EACCES || read_err == ERR_CORRUPT ||
         read_err == ERR_UNAVAILABLE;
}

/* A moved key does not help, because a starting host reads the file before the drives. */
int root_file_rekey(const struct config *s, const struct config *next) {
  struct config rekeyed = *s;
  struct root_pair pair;
  rekeyed.encryption = next->encryption;
  int err = root_file_read(s, &pair);
  if (is_left_alone(err)) return 0;
  if (err == 0 && pair.key_fingerprint[0] && !key_configured(next, pair.key_fingerprint))
    err = root_file_write(&rekeyed, &pair);
  explicit_bzero(&pair, sizeof pair);
  return err;
}

int root_file_rewrite(const struct config *s) {
  struct root_pair pair;
  int err = root_file_read(s, &pair);
  if (is_left_alone(err)) return 0;
  if (err == 0 && (pair.key_name[0] || (is_in_use(s, &pair) && lies_beside_drive(s))))
    err = root_file_write(s, &pair);
  explicit_bzero(&pair, sizeof pair);
  return err;
}
