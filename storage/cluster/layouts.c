/* layouts.c: receives, stores and hands on the newest layout (docs/internals/members.md).
 *
 *   the register, or a peer -> newest -> peers that have an older one
 *                                     -> the state directory -> members_adopt -> the loops
 *                                     -> a copy in each drive's directory
 *
 * The register lies in a pool that layouts move, so hosts that forgot a layout might not find it
 * again. The copies have a thread of their own, because a drive may hang. */
#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/cluster_members.h"
#include "config/config.h"
#include "config/util/state_file.h"
#include "storage/cluster/impl.h"

#define SPARE_BYTES (256u << 10) /* for the layout that adds drives to a full cluster */
#define RETRY_NS 1000000000

static struct layout_file *layouts_newest(struct cluster *c) {
  uv_mutex_lock(&c->layouts.mutex);
  struct layout_file *f = layout_file_hold(c->layouts.newest);
  uv_mutex_unlock(&c->layouts.mutex);
  return f;
}

bool layouts_offer(struct cluster *c, struct layout_file *f) {
  struct layouts *l = &c->layouts;
  bool ours = id128_is_zero(&c->id) || id128_eq(&c->id, &f->cluster_id);
  uv_mutex_lock(&l->mutex);
  bool newer = ours && f->layout->number > hello_layout_number(&c->policy);
  layout_file_free(newer ? l->newest : f);
  if (newer) {
    l->newest = f;
    __atomic_store_n(&c->policy.layout_number, f->layout->number, __ATOMIC_RELAXED);
    uv_cond_broadcast(&l->wake);
  }
  uv_mutex_unlock(&l->mutex);
  return newer;
}

static bool layout_unusable(int err) {
  log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "cluster",
              "a new layout cannot be used: %s", err_words(err));
  return false;
}

bool cluster_offer_layout(struct cluster *c, struct slice layout) {
  struct layout_file *f = nullptr;
  int err = layout_file_make(&c->id, c->canonical, layout, &f);
  return err < 0 ? layout_unusable(err) : layouts_offer(c, f);
}

/* ---- between hosts ---- */

void layouts_put(struct cluster *c, uint32_t their_number, struct byte_writer *w) {
  struct layout_file *f = layouts_newest(c);
  put_u32(w, f ? f->layout->number : 0);
  if (f && f->layout->number > their_number) put_bytes(w, slice_of(f->bytes, f->len));
  layout_file_free(f);
}

uint32_t layouts_take(struct cluster *c, struct byte_reader *r) {
  struct layout_file *f = nullptr;
  uint32_t number = get_u32(r);
  if (number <= hello_layout_number(&c->policy) || !byte_reader_left(r)) return number;
  int err = layout_file_get(get_bytes(r, byte_reader_left(r)), &f);
  if (err < 0)
    layout_unusable(err);
  else
    layouts_offer(c, f);
  return number;
}

/* ---- storing ---- */

static int store_in(const struct layout_file *f, const char *dir, const char *beside) {
  int err = layout_file_write(f, dir, beside);
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "cluster",
                "cannot write %s/" LAYOUT_FILE ": %s", dir, err_words(err));
  return err;
}

static void spares_add(const struct cluster *c, size_t layout_bytes) {
  const size_t bytes = (2 * layout_bytes / SPARE_BYTES + 1) * SPARE_BYTES;
  state_file_add_spares(c->config->server.state_dir, LAYOUT_FILE,
                        MIN(bytes, (size_t)PLACEMENT_BYTES_MAX + MEMBERS_BYTES_MAX));
}

int layouts_store(struct cluster *c, const struct layout_file *f) {
  if (!f || f->layout->number <= c->layouts.stored) return 0;
  int err = store_in(f, c->config->server.state_dir, nullptr);
  if (err == 0) c->layouts.stored = f->layout->number;
  if (err == 0) spares_add(c, f->len);
  return err;
}

/* A full state directory does not hold a host back once a drive has the layout. */
static void step_adopt(struct cluster *c, const struct layout_file *f) {
  struct layouts *l = &c->layouts;
  if (layouts_store(c, f) < 0 && l->copied < f->layout->number) return;
  if (f->layout->number <= c->placement->number) return;
  int err = members_adopt(c, f->layout);
  if (err < 0) layout_unusable(err);
  hello_stir(&c->policy);
  keeper_wake(c);
}

static void step_copy(struct cluster *c, const struct layout_file *f) {
  for (struct own_drive *o = c->own; o < c->own + c->own_count; o++) {
    struct drive_lanes *lanes = o->lanes;
    if (!lanes || drive_failed(lanes_drive(lanes))) continue;
    if (o->copy.lanes == lanes && o->copy.number == f->layout->number) continue;
    /* A file in a bare mount point would keep a new disk from being formatted there. */
    if (store_in(f, own_path(o), "drive.id") < 0) continue;
    o->copy.lanes = lanes;
    c->layouts.copied = o->copy.number = f->layout->number;
  }
}

/* Runs `step` for each new layout, every second, and once more at the end. */
static void follow(struct cluster *c,
                   void (*step)(struct cluster *c, const struct layout_file *f)) {
  struct layouts *l = &c->layouts;
  uv_mutex_lock(&l->mutex);
  for (bool last = false; !last;) {
    struct layout_file *f = layout_file_hold(l->newest);
    last = l->stop;
    uv_mutex_unlock(&l->mutex);
    if (f && id128_eq(&f->cluster_id, &c->id)) step(c, f);
    uv_mutex_lock(&l->mutex);
    if (f == l->newest && !l->stop) (void)uv_cond_timedwait(&l->wake, &l->mutex, RETRY_NS);
    layout_file_free(f);
  }
  uv_mutex_unlock(&l->mutex);
}

static void *adopter_main(void *arg) {
  follow(arg, step_adopt);
  return nullptr;
}

static void *copier_main(void *arg) {
  follow(arg, step_copy);
  return nullptr;
}

int layouts_start(struct cluster *c) {
  void *(*const mains[])(void *) = {adopter_main, copier_main};
  struct layout_file *f = layouts_newest(c);
  spares_add(c, f ? f->len : 0);
  layout_file_free(f);
  for (struct layouts *l = &c->layouts; l->thread_count < ARRAY_LEN(mains); l->thread_count++) {
    int err = cluster_thread_start(&l->threads[l->thread_count], mains[l->thread_count], c);
    if (err < 0) return err;
  }
  return 0;
}

void layouts_stop(struct cluster *c) {
  struct layouts *l = &c->layouts;
  uv_mutex_lock(&l->mutex);
  l->stop = true;
  uv_cond_broadcast(&l->wake);
  uv_mutex_unlock(&l->mutex);
  for (unsigned i = 0; i < l->thread_count; i++) pthread_join(l->threads[i], nullptr);
}

void layouts_close(struct cluster *c) {
  struct layouts *l = &c->layouts;
  layout_file_free(l->newest);
  uv_cond_destroy(&l->wake);
  uv_mutex_destroy(&l->mutex);
}

void cluster_watch(struct cluster *c, void (*adopted)(void *arg), void *arg) {
  uv_mutex_lock(&c->layouts.mutex);
  c->layouts.adopted = adopted;
  c->layouts.adopted_arg = arg;
  if (adopted) adopted(arg);
  uv_mutex_unlock(&c->layouts.mutex);
}

uint32_t cluster_layout_in_use(const struct cluster *c) {
  return c->layouts.in_use;
}

void cluster_set_layout_in_use(struct cluster *c, uint32_t number) {
  c->layouts.in_use = number;
}

struct slice cluster_layout_in_use_request(void) {
  static const uint8_t op = CONTROL_IN_USE;
  return slice_of(&op, sizeof op);
}
