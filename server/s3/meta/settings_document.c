/* settings_document.c: see settings_document.h. */
#include "server/s3/meta/settings_document.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "server/identity/policy/policy_flaw.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/request/answer.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/bucket_cache.h"

/* ---- documents ---- */

static int settings_load(struct s3_settings *c, unsigned section, json_t *value) {
  size_t len = json_string_length(value);
  uint8_t *copy = malloc(len + 1);
  if (!copy) return -ENOMEM;
  memcpy(copy, json_string_value(value), len);
  c->text[section] = slice_of(copy, len);
  const struct s3_setting *setting = &s3_settings_table[section];
  int err = setting->load ? setting->load(c, c->text[section]) : 0;
  return err < 0 && err != -ENOMEM ? ERR_CORRUPT : err;
}

int s3_settings_parse(struct slice text, enum dialect dialect, struct s3_settings **ret_settings) {
  _cleanup_(s3_settings_unrefp) struct s3_settings *c = calloc(1, sizeof *c);
  if (!c) return -ENOMEM;
  c->refs = 1;
  c->policy_dialect = dialect;
  json_auto_t *json =
      json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not see _cleanup_. */
  if (!json_is_object(json)) return ERR_CORRUPT;
  for (unsigned i = 0; i < s3_settings_table_count; i++) {
    const char *name = s3_settings_table[i].section;
    json_t *value = name ? json_object_get(json, name) : nullptr;
    if (!value) continue;
    int err = json_is_string(value) ? settings_load(c, i, value) : ERR_CORRUPT;
    if (err < 0) return err;
  }
  *ret_settings = TAKE(c);
  return 0;
}

int s3_settings_edit(struct slice text, enum s3_section section, struct slice value,
                     struct byte_writer *ret) {
  json_auto_t *json =
      text.len ? json_loadb((const char *)text.data, text.len, 0, nullptr) : json_object();
  if (!json_is_object(json)) return ERR_CORRUPT;
  if (!value.data) {
    json_object_del(json, s3_settings_table[section].section);
  } else {
    json_t *string = json_stringn((const char *)value.data, value.len);
    if (!string || json_object_set_new(json, s3_settings_table[section].section, string) < 0)
      return ERR_INVALID; /* no UTF-8 */
  }
  if (json_object_size(json) == 0) return 0;
  char *dump = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
  if (!dump) return -ENOMEM;
  put_bytes(ret, slice_str(dump));
  free(dump);
  return 0;
}

/* ---- for a request ---- */

struct settings_get {
  struct s3 *s3;
  struct bucket_info bucket;
  s3_settings_cb cb;
  void *arg;
};

static void settings_get_report(struct settings_get *g, int err, struct s3_settings *settings) {
  g->cb(g->arg, err, settings);
  free(g);
}

static void settings_get_look(struct settings_get *g);

static void settings_found_bucket(void *arg, int err, const struct bucket_info *info) {
  struct settings_get *g = arg;
  /* The caller would combine the old dialect with a policy that is read in the new one. */
  if (err == 0 && info->dialect != g->bucket.dialect) err = ERR_SLOW_DOWN;
  if (err == 0 && id128_eq(&info->settings, &g->bucket.settings)) err = ERR_UNAVAILABLE;
  if (err < 0) {
    settings_get_report(g, err, nullptr);
    return;
  }
  g->bucket = *info;
  settings_get_look(g);
}

static void settings_was_read(void *arg, int err, struct slice document) {
  struct settings_get *g = arg;
  struct s3_settings *settings = nullptr;
  if (err == ERR_NO_SUCH_KEY) { /* replaced since the bucket was looked up */
    cache_drop(g->s3->objects->buckets, slice_str(g->bucket.name));
    bucket_lookup(g->s3->objects, slice_str(g->bucket.name), true, settings_found_bucket, g);
    return;
  }
  if (err == 0) err = s3_settings_parse(document, g->bucket.dialect, &settings);
  if (err == 0) {
    settings->id = g->bucket.settings;
    policy_flaw_warn(settings->policy, "bucket", g->bucket.name);
    s3_settings_cache_keep(&g->s3->settings_cache, settings);
  }
  settings_get_report(g, err, settings);
}

/* The document, where it is at hand. */
static struct s3_settings *settings_at_hand(struct s3 *s3, const struct bucket_info *bucket) {
  struct s3_settings *none = &s3->settings_cache.none;
  if (!id128_is_zero(&bucket->settings))
    return s3_settings_cache_find(&s3->settings_cache, &bucket->settings);
  none->refs += none->refs ? 1 : 2; /* one is the loop's own: it is never freed */
  return none;
}

static void settings_get_look(struct settings_get *g) {
  struct s3_settings *settings = settings_at_hand(g->s3, &g->bucket);
  if (settings)
    settings_get_report(g, 0, settings);
  else
    bucket_settings_read(g->s3->objects, &g->bucket.settings, settings_was_read, g);
}

void s3_settings_get(struct s3 *s3, const struct bucket_info *bucket, s3_settings_cb cb,
                     void *arg) {
  struct s3_settings *settings = settings_at_hand(s3, bucket);
  if (settings) {
    cb(arg, 0, settings);
    return;
  }
  struct settings_get *g = calloc(1, sizeof *g);
  if (!g) {
    cb(arg, -ENOMEM, nullptr);
    return;
  }
  *g = (struct settings_get){.s3 = s3, .bucket = *bucket, .cb = cb, .arg = arg};
  settings_get_look(g);
}

static void settings_needed(void *arg, int err, struct s3_settings *settings) {
  struct s3_op *op = arg;
  op->settings = settings;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  /* Without the settings we do not know what the owner forbids. */
  if (!s3_answer_failed(op, err, true)) op->after_settings(op);
}

void s3_settings_need(struct s3_op *op, void (*next)(struct s3_op *op)) {
  op->after_settings = next;
  s3_settings_get(op->s3, &op->bucket, settings_needed, op);
}

static void settings_awaited(void *wait, int err, struct s3_settings *settings) {
  struct s3_settings **ret_settings = ((struct fiber_wait *)wait)->result;
  if (err == 0) *ret_settings = settings;
  fiber_done(wait, err);
}

_waits_ int await_settings(struct s3 *s3, const struct bucket_info *bucket,
                           struct s3_settings **ret_settings) {
  struct fiber_wait wait = FIBER_WAIT(ret_settings);
  s3_settings_get(s3, bucket, settings_awaited, &wait);
  return fiber_await(&wait, 0);
}
