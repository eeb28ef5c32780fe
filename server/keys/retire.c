/* retire.c: see retire.h. */
#include "server/keys/retire.h"

#include "config/config.h"

#define RACES_MAX 8
#define COUNT_MS 20000 /* A short count comes first, because it finds most needs. */
#define STOP_COUNT_MS 2000
#define WRITES_LOOKS 5
#define WRITES_LOOK_MS 600 /* Hosts renew their summaries sooner. */

#define REFUSE(why, ...) (snprintf((why)->text, sizeof(why)->text, __VA_ARGS__), ERR_REFUSED)

static bool name_is_moved(const struct known_keys *r, const struct config *s, const char *name) {
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++)
    if (strcmp(e->name, name) == 0 && e->wrapper.hex[0] &&
        known_keys_opens(r, s, e->fingerprint.hex))
      return true;
  return false;
}

static const char *new_key_advice(const struct config *s) {
  return s->cluster.managed
             ? "first add a new key with `kofn config set encryption.keys.NAME.file=FILE`"
             : "put a new key before it, and run `kofn reload`";
}

static int move_apply(struct known_keys *r, const struct config *s, const char *name,
                      struct key_message *why) {
  const struct config_cipher_key *old = key_named(s, name), *current = s->encryption.keys;
  struct id128 salt;
  if (!old && name_is_moved(r, s, name)) return 0;
  if (!old)
    return REFUSE(why, "this host has no encryption key %s; see `kofn encryption list`", name);
  if (old == current) return REFUSE(why, "%s is the current key; %s", name, new_key_advice(s));
  const struct key_entry *target =
      known_keys_find(r, key_fingerprint_of(current->key).hex, nullptr);
  const bool old_accepted = known_keys_judge(r, s, old) == KEY_ACCEPTED;
  if (!old_accepted || !target || known_keys_judge(r, s, current) != KEY_ACCEPTED)
    return REFUSE(why, "the cluster has not accepted this host's key %s; see `kofn status`",
                  old_accepted ? current->name : name);
  if (target->wrapper.hex[0])
    return REFUSE(why, "the current key %s has been moved itself; %s", current->name,
                  new_key_advice(s));
  /* An offline host may depend on the wrapper that the key has already. */
  const struct key_entry *source = known_keys_find(r, key_fingerprint_of(old->key).hex, nullptr);
  if (source && known_keys_outermost(r, source) == target) return 0;
  env_random(fiber_env(), &salt, sizeof salt);
  return known_keys_move(r, old->key, current->key, &salt);
}

_waits_ int key_move(struct key_keeper *k, const char *name, struct key_message *why) {
  struct object_layer *o = k->s3->objects;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  int err = ERR_CONFLICT;
  for (unsigned i = 0; i < RACES_MAX && err == ERR_CONFLICT; i++) {
    err = known_keys_read(o, &doc, r);
    if (err == 0) err = move_apply(r, k->s3->config, name, why);
    if (err == 0) err = known_keys_write(o, &doc, r);
  }
  if (err < 0 && err != ERR_REFUSED)
    snprintf(why->text, sizeof why->text, "the move is not confirmed: %s; see `kofn status`",
             err_words(err));
  cipher_keys_request_check();
  return err;
}

/* It reads the record anew, because another host may just have moved the key. */
_waits_ bool key_is_moved(const struct key_keeper *k, const struct config *next,
                          const struct config_cipher_key *key) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_free_ struct known_keys *known = xcalloc(1, sizeof *known);
  return known_keys_read(k->s3->objects, &doc, known) == 0 &&
         known_keys_opens(known, next, key_fingerprint_of(key->key).hex);
}

static bool name_is_lost(const struct known_keys *r, const struct config *next, const char *name) {
  return !key_named(next, name) && !name_is_moved(r, next, name);
}

/* Sums up what needs `key`, or a key that has been moved to it, and would fail with `next`. */
static struct key_use loss_sum(const struct known_keys *r, const struct key_count *c,
                               struct config_cipher_key *key, const struct config *next) {
  const struct config alone = {.encryption = {.keys = key, .key_count = 1}};
  struct key_use sum = {0};
  const json_t *number;
  const char *name;
  for (const struct key_use *use = c->uses; use < c->uses + c->use_count; use++)
    if (known_keys_opens(r, &alone, use->fingerprint.hex) &&
        !known_keys_opens(r, next, use->fingerprint.hex))
      key_count_add(c, use->fingerprint.hex, nullptr, &sum);
  json_object_foreach(c->defaults, name, number) {
    if (name[0] ? !name_is_lost(r, &alone, name) && name_is_lost(r, next, name)
                : next->encryption.key_count == 0)
      sum.defaults += (uint64_t)json_integer_value(number);
  }
  return sum;
}

/* Bars the keys that `next` loses, and waits briefly for the writes that use them on any host. A
 * count that follows then finds all that this host ever writes with them. */
static _waits_ int writes_drain(struct key_keeper *k, const struct known_keys *r,
                                const struct config *next, struct key_message *why) {
  json_t *lost = alloc_checked(json_object()), *name;
  const char *fingerprint;
  for (const struct key_entry *e = k->record.entries; e < k->record.entries + k->record.count; e++)
    if (known_keys_opens(r, k->s3->config, e->fingerprint.hex) &&
        !known_keys_opens(r, next, e->fingerprint.hex))
      json_object_set_new(lost, e->fingerprint.hex, alloc_checked(json_string(e->name)));
  cipher_keys_bar(lost);
  const char *busy = nullptr;
  for (unsigned i = 0; i == 0 || (busy && i < WRITES_LOOKS); i++) {
    fiber_sleep(WRITES_LOOK_MS);
    json_auto_t *used = cipher_keys_in_writes();
    k->ask_hosts(k, "writing", used);
    busy = nullptr;
    json_object_foreach(lost, fingerprint, name) {
      if (json_object_get(used, fingerprint)) busy = json_string_value(name);
    }
  }
  if (!busy) return 0;
  return REFUSE(
      why, "the key %s is used by a write that has not ended; first run `kofn encryption move`",
      busy);
}

/* `c` has the limits of the count. Returns ERR_TIMEOUT if they have left the question open, as a
 * sample does that finds no need. */
static _waits_ int removal_count(struct key_keeper *k, const struct config *next,
                                 struct key_count *c, struct key_message *why) {
  bool counted = false;
  const struct config *s = k->s3->config;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  const int err = known_keys_read(k->s3->objects, &doc, r);
  if (err < 0) return REFUSE(why, "the record of the keys cannot be read: %s", err_words(err));
  known_keys_load_moved(r, s); /* No read may fall between the reload and the next check. */
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    struct config_cipher_key *key = &s->encryption.keys[i];
    const bool stays = known_keys_opens(r, next, key_fingerprint_of(key->key).hex);
    if (key_was_never_used(k, key) || (stays && !name_is_lost(r, next, key->name))) continue;
    if (!counted && !c->sample && writes_drain(k, r, next, why) < 0) return ERR_REFUSED;
    if (!counted) key_count_run(k->s3, c);
    counted = true;
    const struct key_use loss = loss_sum(r, c, key, next);
    const struct key_use_words words = key_use_words(&loss);
    if (words.text[0])
      return REFUSE(why, "the key %s is needed by %s%s; first run `kofn encryption move %s`",
                    key->name, c->complete ? "" : "at least ", words.text, key->name);
    if (c->err < 0)
      return REFUSE(why,
                    "the key %s may be needed, because the count is incomplete (%s); first "
                    "run `kofn encryption move %s`",
                    key->name, err_words(c->err), key->name);
  }
  return counted && (c->sample || !c->complete) ? ERR_TIMEOUT : 0;
}

_waits_ int key_removal_check(struct key_keeper *k, const struct config *next,
                              struct key_message *why) {
  for (unsigned pass = 0; pass < 2; pass++) {
    _cleanup_(key_count_free) struct key_count *c = xcalloc(1, sizeof *c);
    c->sample = pass == 0;
    c->deadline_ms = c->sample ? env_now_ms(fiber_env()) + COUNT_MS : 0;
    c->stop = c->sample ? nullptr : &k->reload_waits;
    const int err = removal_count(k, next, c, why);
    if (err != ERR_TIMEOUT) return err;
  }
  return REFUSE(why,
                "the count of what needs the key was interrupted; after "
                "`kofn encryption move`, none is needed");
}

/* Returns whether `held` has this key, or one to which it has been moved. */
static bool is_held(const struct known_keys *r, const json_t *held, const char *fingerprint) {
  for (unsigned depth = 0; depth <= r->count; depth++) {
    if (json_object_get(held, fingerprint)) return true;
    const struct key_entry *e = known_keys_find(r, fingerprint, nullptr);
    if (!e) break;
    fingerprint = e->wrapper.hex;
  }
  return false;
}

_waits_ int key_stop_check(struct s3 *s3, const json_t *held, struct key_message *why) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_(key_count_free) struct key_count *c = nullptr;
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  const int err = known_keys_read(s3->objects, &doc, r);
  if (err < 0) return REFUSE(why, "the record of the keys cannot be read: %s", err_words(err));
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++) {
    const char *fingerprint = e->fingerprint.hex;
    if (!known_keys_opens(r, s3->config, fingerprint) || is_held(r, held, fingerprint)) continue;
    if (!c) {
      c = xcalloc(1, sizeof *c);
      c->sample = true;
      c->deadline_ms = env_now_ms(fiber_env()) + STOP_COUNT_MS;
      key_count_run(s3, c);
    }
    struct key_use use = {0};
    key_count_add(c, fingerprint, e->name, &use);
    if (json_object_size(held) == 0) key_count_add(c, nullptr, "", &use);
    const struct key_use_words words = key_use_words(&use);
    if (words.text[0] || !c->complete)
      return REFUSE(why,
                    "no other online host has the encryption key %s, which %s%s; add it there, and "
                    "run `kofn reload`",
                    known_keys_outermost(r, e)->name,
                    words.text[0] ? "is needed by at least " : "may be needed", words.text);
  }
  return 0;
}
