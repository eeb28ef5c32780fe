/* damage.c: see damage.h. The record's own date is that of the damage. */
#include "server/replicate/damage.h"

#include <stdatomic.h>

#define KEY SLICE_LIT("damage")
#define RETRY_MS 250

static const struct id128 damage_docs = {
    {'k', 'o', 'f', 'n', ' ', 'l', 'a', 's', 't', ' ', 'd', 'a', 'm', 'a', 'g', 'e'}};

static atomic_uint unrecorded; /* A scan may get its quorum before the record does. */

_waits_ int damage_record(struct s3 *s3) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(s3->objects, &damage_docs, KEY, &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  return await_doc_write(s3->objects, &damage_docs, KEY, KEY, doc.etag);
}

static _waits_ void record_retry(void *s3) {
  unrecorded++;
  while (damage_record(s3) < 0 && fiber_sleep(RETRY_MS) == 0) continue;
  unrecorded--;
}

int damage_record_soon(struct s3 *s3) {
  return fiber_start(s3->objects->env, NULL, "record damage", record_retry, s3);
}

_waits_ int damage_since(struct object_layer *o, uint64_t time_ms) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  if (unrecorded) return 1;
  const int err = await_doc_read(o, &damage_docs, KEY, &doc);
  if (err == ERR_NO_SUCH_KEY) return 0;
  if (err == ERR_CORRUPT) return 1;
  return err < 0 ? err : time_ms <= doc.written_ms;
}
