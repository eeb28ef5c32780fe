/* keyring.c: see keyring.h.
 *
 *   read ─ absent ─> write, unless another host was first ─> read again */
#include "server/identity/sts/keyring.h"

#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/users_record.h"
#include "storage/object/doc/doc.h"

#define KEYRING_DOCUMENT "sts/key"

static void keyring_read(struct keyring *k);

static void keyring_end(struct keyring *k, int err) {
  struct list ended; /* A callback may begin the next attempt. */
  list_init(&ended);
  list_foreach_safe(it, &k->waits) {
    list_remove(it);
    list_push_back(&ended, it);
  }
  list_foreach_safe(it, &ended) {
    struct keyring_wait *w = container_of(it, struct keyring_wait, link);
    list_remove(it);
    w->ready(w, err);
  }
}

static void keyring_written(void *arg, int err) {
  keyring_read(arg); /* Only a read tells whose bytes are there. */
}

static void keyring_write(struct keyring *k) {
  uint8_t bytes[SHA256_LEN];
  char text[2 * SHA256_LEN + 1];
  env_random(k->o->env, bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, text);
  k->written = true;
  if (doc_write_start(k->o, &users_set, SLICE_LIT(KEYRING_DOCUMENT), slice_str(text), NULL,
                      keyring_written, k) < 0)
    keyring_end(k, ERR_SLOW_DOWN);
}

static void keyring_was_read(void *arg, int err, struct slice text, const char *etag) {
  struct keyring *k = arg;
  uint8_t bytes[SHA256_LEN];
  if (err == ERR_NO_SUCH_KEY && !k->written) {
    keyring_write(k);
    return;
  }
  if (err < 0 || hex_decode(text, bytes, sizeof bytes) < 0) {
    keyring_end(k,
                err == ERR_SLOW_DOWN || err == ERR_NO_SUCH_KEY ? ERR_SLOW_DOWN : ERR_UNAVAILABLE);
    return;
  }
  const struct slice stored = slice_of(bytes, sizeof bytes);
  const char *second = k->config->cluster.second_secret;
  hmac_sha256(stored, slice_of(k->config->cluster.secret, k->config->cluster.secret_len),
              k->keys[k->count++]);
  if (second) hmac_sha256(stored, slice_str(second), k->keys[k->count++]);
  explicit_bzero(bytes, sizeof bytes);
  keyring_end(k, 0);
}

static void keyring_read(struct keyring *k) {
  if (doc_read_start(k->o, &users_set, SLICE_LIT(KEYRING_DOCUMENT), keyring_was_read, k) < 0)
    keyring_end(k, ERR_SLOW_DOWN);
}

void keyring_init(struct keyring *k, struct object_layer *o, const struct config *config) {
  *k = (struct keyring){.o = o, .config = config};
  list_init(&k->waits);
}

void keyring_wait(struct keyring *k, struct keyring_wait *w) {
  if (k->count > 0) {
    w->ready(w, 0);
    return;
  }
  const bool first = list_empty(&k->waits);
  list_push_back(&k->waits, &w->link);
  if (!first) return;
  k->written = false;
  keyring_read(k);
}
