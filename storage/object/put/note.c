/* note.c: see note.h and put.h. */
#include "storage/object/put/note.h"

#include <errno.h>
#include <stdlib.h>

#include "storage/object/put/put.h"

void object_put_set_renew(struct object_put *put, object_put_renew renew, void *arg) {
  put->note.renew = renew;
  put->note.arg = arg;
}

void object_put_noted(struct object_put *put, int err, struct slice note) {
  assert(put->note.renewing);
  put->note.renewing = false;
  put->note.err = err < 0 ? err : put_note_set(put, note);
  env_timer_start(put->env, &put->kick, 0);
}

int put_note_set(struct object_put *put, struct slice note) {
  uint8_t *bytes = note.len ? malloc(note.len) : nullptr;
  if (note.len && !bytes) return -ENOMEM;
  if (note.len) memcpy(bytes, note.data, note.len);
  free(put->note.bytes);
  put->note.bytes = bytes;
  put->note.len = note.len;
  return 0;
}

int put_note_ask(struct object_put *put) {
  const object_put_renew renew = put->note.renew;
  if (renew) {
    put->note.renew = nullptr;
    put->note.renewing = true;
    if (!renew(put->note.arg, put)) put->note.renewing = false;
  }
  return put->note.err < 0 ? put->note.err : !put->note.renewing;
}

void put_note_free(struct object_put *put) {
  free(put->note.bytes);
  free(put->note.arg);
}
