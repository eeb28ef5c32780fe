/* users_root.c: see users_root.h. */
#include "server/identity/users_root.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "server/identity/identity.h"
#include "storage/object/doc/doc.h"

#define ROOT_RETRY_MS 1000
#define ACCESS_KEY_LEN 20
#define SECRET_KEY_LEN 40

struct users_root {
  struct object_layer *o;
  struct env_timer soon;
  struct object_list *list;
  struct user_record user;
  struct key_record key;
  bool stopping;
};

/* No letter is likelier than another. */
static void random_text(struct env *env, const char *alphabet, char *out, size_t len) {
  unsigned letters = (unsigned)strlen(alphabet);
  for (size_t i = 0; i < len; i++) {
    uint8_t byte;
    do env_random(env, &byte, 1);
    while (byte >= 256 - 256 % letters);
    out[i] = alphabet[byte % letters];
  }
  out[len] = 0;
}

void key_record_random(struct env *env, struct key_record *r) {
  static const char upper[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  static const char any[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  random_text(env, upper, r->access_key, ACCESS_KEY_LEN);
  random_text(env, any, r->secret_key, SECRET_KEY_LEN);
}

static void root_again(struct users_root *r, int err) {
  if (r->stopping) return;
  log_info("server", "no users yet, and the first one cannot be made: %s; trying again",
           err_words(err));
  env_timer_start(r->o->env, &r->soon, ROOT_RETRY_MS);
}

static void root_key_name(const struct users_root *r, char out[USERS_KEY_BYTES_MAX]) {
  users_key(ACCESS_KEY_PREFIX, r->key.access_key, out);
}

static void root_removed(void *arg, int err) {
  struct users_root *r = arg;
  if (err < 0) log_info("server", "a key without a user is left behind: %s", r->key.access_key);
  explicit_bzero(r->key.secret_key, sizeof r->key.secret_key);
}

/* Another host was first. */
static void root_give_way(struct users_root *r) {
  char name[USERS_KEY_BYTES_MAX];
  struct slice none = {NULL, 0};
  root_key_name(r, name);
  if (r->stopping) return;
  int err = doc_write_start(r->o, &users_set, slice_str(name), none, "*", root_removed, r);
  if (err < 0) root_removed(r, err);
}

static void root_print(struct users_root *r) {
  printf("access key: %s\nsecret key: %s\n(root of the cluster; shown this once)\n",
         r->key.access_key, r->key.secret_key);
  fflush(stdout);
  log_info("server", "made the user root with the access key %s", r->key.access_key);
  explicit_bzero(r->key.secret_key, sizeof r->key.secret_key);
}

/* The stored document decides, also if the answer to our own write was lost. */
static void root_claim_read(void *arg, int err, struct slice text, const char *etag) {
  struct users_root *r = arg;
  struct user_record found;
  (void)etag;
  if (err == 0) err = user_record_parse(text, &found);
  if (err < 0)
    root_again(r, err);
  else if (strcmp(found.canonical_id, r->user.canonical_id) == 0)
    root_print(r);
  else
    root_give_way(r);
}

static void root_claimed(void *arg, int err) {
  struct users_root *r = arg;
  if (err == 0) {
    root_print(r);
    return;
  }
  if (r->stopping) return;
  err =
      doc_read_start(r->o, &users_set, SLICE_LIT(USER_KEY_PREFIX S3_ROOT_NAME), root_claim_read, r);
  if (err < 0) root_again(r, err);
}

static void root_key_stored(void *arg, int err) {
  struct users_root *r = arg;
  struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  if (err == 0 && r->stopping) return;
  if (err == 0) {
    user_record_write(&r->user, &w);
    err = w.failed ? -ENOMEM : 0;
  }
  if (err == 0)
    err = doc_write_start(r->o, &users_set, SLICE_LIT(USER_KEY_PREFIX S3_ROOT_NAME),
                          slice_of(w.data, w.len), NULL, root_claimed, r);
  byte_writer_free(&w);
  if (err < 0) root_again(r, err);
}

static void root_make(struct users_root *r) {
  struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  char name[USERS_KEY_BYTES_MAX];
  uint8_t id[SHA256_LEN];
  env_random(r->o->env, id, sizeof id);
  r->user = (struct user_record){.name = S3_ROOT_NAME,
                                 .display_name = S3_ROOT_NAME,
                                 .enabled = true,
                                 .created_ms = env_wall_ms(r->o->env)};
  hex_encode(id, sizeof id, r->user.canonical_id);
  r->key = (struct key_record){.user = S3_ROOT_NAME,
                               .policy = "readwrite",
                               .enabled = true,
                               .created_ms = r->user.created_ms};
  memcpy(r->key.canonical_id, r->user.canonical_id, sizeof r->key.canonical_id);
  key_record_random(r->o->env, &r->key);
  key_record_write(&r->key, &w);
  root_key_name(r, name);
  int err = w.failed ? -ENOMEM : 0;
  if (err == 0)
    err = doc_write_start(r->o, &users_set, slice_str(name), slice_of(w.data, w.len), NULL,
                          root_key_stored, r);
  if (w.data) explicit_bzero(w.data, w.len);
  byte_writer_free(&w);
  if (err < 0) root_again(r, err);
}

static void root_listed(void *arg, const struct object_list_result *result) {
  struct users_root *r = arg;
  r->list = NULL;
  if (r->stopping) return;
  if (result->err < 0)
    root_again(r, result->err);
  else if (result->count == 0)
    root_make(r);
}

static void root_soon(struct env_timer *t) {
  struct users_root *r = container_of(t, struct users_root, soon);
  struct slice none = {NULL, 0};
  int err = doc_list_start(r->o, &users_set, SLICE_LIT(USER_KEY_PREFIX), none, 1, root_listed, r,
                           &r->list);
  if (err < 0) root_again(r, err);
}

int users_root_start(struct object_layer *o, struct users_root **ret_root) {
  struct users_root *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  r->o = o;
  r->soon.fire = root_soon;
  env_timer_start(o->env, &r->soon, 0);
  *ret_root = r;
  return 0;
}

void users_root_stop(struct users_root *r) {
  if (!r) return;
  r->stopping = true;
  env_timer_stop(r->o->env, &r->soon);
  if (r->list) object_list_cancel(r->list);
}

void users_root_free(struct users_root *r) {
  if (!r) return;
  explicit_bzero(r, sizeof *r);
  free(r);
}
