/* browse.c: see browse.h. */
#include "storage/maintain/operator/browse.h"

#define HEAL_PAGE_ENTRIES 500

_waits_ int heal_page_read(struct object_layer *o, unsigned drive, struct heal_cursor *cursor,
                           void (*each)(void *arg, const struct peer_key_entry *e), void *arg) {
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_HEAL_LIST,
       .epoch = o->placement->epoch,
       .timeout_ms = o->peer_timeout_ms,
       .keys = {.cursor = slice_of(cursor->bytes, cursor->len), .limit = HEAL_PAGE_ENTRIES}}};
  int err = await_peer(o->peers[drive], &call);
  cursor->len = 0;
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(slice_of(call.reply.body, call.reply.body_len));
  for (struct peer_key_entry e; (err = peer_keys_next(&r, &e)) == 1;) each(arg, &e);
  if (err < 0) return err;
  const struct slice next = peer_keys_cursor(&r);
  if (next.len > sizeof cursor->bytes) return ERR_PROTOCOL;
  if (next.len) memcpy(cursor->bytes, next.data, next.len);
  cursor->len = next.len;
  return 0;
}
