/* damage.c: see damage.h. The record's own date is that of the damage. */
#include "server/replicate/state/damage.h"

#include "config/base/log.h"
#include "config/config.h"
#include "storage/cluster/trust_mark.h"

#define KEY SLICE_LIT("damage")
#define RETRY_MS 250

static const struct id128 damage_docs = {
    {'k', 'o', 'f', 'n', ' ', 'l', 'a', 's', 't', ' ', 'd', 'a', 'm', 'a', 'g', 'e'}};

struct pending_work {
  const char *state_dir;
  unsigned number;
};

_waits_ int damage_record(struct s3 *s3) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(s3->objects, &damage_docs, KEY, &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  return await_doc_write(s3->objects, &damage_docs, KEY, KEY, doc.etag);
}

/* A state directory that cannot be written must not prevent the recovery. */
static int pending_add(void *arg) {
  const struct pending_work *work = arg;
  struct drive_error e;
  if (pending_damage_add(work->state_dir, &e) < 0) log_error("admin", "%s", e.text);
  return 0;
}

static int pending_clear(void *arg) {
  const struct pending_work *work = arg;
  pending_damage_clear(work->state_dir, work->number);
  return 0;
}

static _waits_ void pending_record(void *arg) {
  struct s3 *s3 = arg;
  struct pending_work work = {s3->config->server.state_dir, pending_damage()};
  if (work.number && damage_record(s3) == 0) await_work(pending_clear, &work, SIZE_MAX);
}

static _waits_ void pending_watch(void *s3) {
  while (fiber_sleep(RETRY_MS) == 0) pending_record(s3);
}

int damage_watch_start(struct s3 *s3) {
  pending_damage_load(s3->config->server.state_dir);
  return fiber_start(s3->objects->env, nullptr, "watch damage", pending_watch, s3);
}

_waits_ int damage_record_soon(struct s3 *s3) {
  struct pending_work work = {s3->config->server.state_dir};
  const int err = await_work(pending_add, &work, SIZE_MAX);
  return err < 0 ? err
                 : fiber_start(s3->objects->env, nullptr, "record damage", pending_record, s3);
}

void damage_hear(const struct config *config) {
  pending_add(&(struct pending_work){config->server.state_dir});
}

_waits_ int damage_since(struct object_layer *o, uint64_t time_ms) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  if (pending_damage()) return 1; /* A scan may get its quorum before the record does. */
  const int err = await_doc_read(o, &damage_docs, KEY, &doc);
  if (err == ERR_NO_SUCH_KEY) return 0;
  if (err == ERR_CORRUPT) return 1;
  return err < 0 ? err : time_ms <= doc.written_ms;
}
