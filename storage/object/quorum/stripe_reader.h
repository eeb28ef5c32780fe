/* stripe_reader.h: reads stripes of one blob from any k of its chunks: fetch, verify, decode.
 *
 * Used by GET (wants the data chunks) and by rebuild (wants lost chunks). A chunk that is missing,
 * slow, or fails a CRC is replaced by another in mid-stream. One window (up to PEER_UNITS_MAX
 * consecutive stripes) is in a buffer at a time; the caller may hold one window while the next is
 * being read. A reader with a flow also fetches later windows, into buffers that are spare. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_STRIPE_READER_H
#define KOFN_STORAGE_OBJECT_QUORUM_STRIPE_READER_H

#include "storage/object/quorum/flow.h"

/* Bytes of data that a window aims at; fewer where buffers are short. */
#define STRIPE_WINDOW_DATA_BYTES (1u << 20)

/* The units of one chunk follow each other in the buffer, so that one read of a socket fills them.
 * Wanted units are filled and zero-padded to the coded length. */
struct stripe_window {
  struct env_buf buf; /* the receiver's: env_buf_put when done */
  uint64_t first;
  unsigned count;
  unsigned n;
  uint32_t stride; /* bytes from one unit to the next */
};

/* Returns a slot's unit of stripe w->first + at. */
static inline uint8_t *stripe_window_unit(const struct stripe_window *w, size_t at, size_t slot) {
  return w->buf.data + (slot * w->count + at) * w->stride;
}

struct stripe_reader;
/* On success the receiver owns *window. ERR_UNAVAILABLE means that fewer than k chunks are left;
 * the other errors are ERR_SLOW_DOWN and ERR_CANCELLED. */
typedef void (*stripe_reader_cb)(void *arg, int err, struct stripe_window *window);

/* Opening a reader copies what it needs from `row`. `healthy` has the slots believed to hold a
 * whole chunk, and `want` the chunks to produce. `inline_chunks` is NULL or has the chunks and CRCs
 * that a READ already brought; their bytes must live until the close. */
struct stripe_reader_inline {
  struct slice bytes[MAP_SLOTS_MAX];
  const uint32_t *crcs[MAP_SLOTS_MAX]; /* one per stripe */
};
_must_check_ int stripe_reader_open(struct object_layer *o, const struct key_place *place,
                                    const struct row *row, uint32_t healthy, uint32_t want,
                                    const struct stripe_reader_inline *inline_chunks,
                                    stripe_reader_cb cb, void *arg,
                                    struct stripe_reader **ret_reader);
/* Makes the reader open the wanted data units of a sealed blob of `size` plain bytes. A unit that
 * does not open counts as one with a wrong CRC. Call it before the first read. The errors are those
 * of seal_begin. */
_must_check_ int stripe_reader_unseal(struct stripe_reader *r, const uint8_t key[CIPHER_KEY_LEN],
                                      unsigned part, uint64_t size);
/* Makes the reader treat these slots as if they had no chunk. */
void stripe_reader_avoid(struct stripe_reader *r, uint32_t slots);
/* Lets the reader fetch windows beyond the one that is asked for. `flow` must live until the close,
 * and may go on from the reader of one blob to that of the next. */
void stripe_reader_flow(struct stripe_reader *r, struct flow *flow);
/* Begins to fetch the first of these stripes before they are read, as far as the flow allows. */
void stripe_reader_expect(struct stripe_reader *r, uint64_t first, uint64_t count);
/* Returns whether the last stripes of the current read are under way or there. */
bool stripe_reader_has_asked_all(const struct stripe_reader *r);
/* Reads up to `count` stripes from `first` on; the window may hold fewer, at least one. One read at
 * a time. */
void stripe_reader_read(struct stripe_reader *r, uint64_t first, uint64_t count);
/* Works like stripe_reader_read if a buffer is free at once, and returns false otherwise. A reader
 * that holds a window must not wait for another, or readers could wait for each other. */
_must_check_ bool stripe_reader_read_ahead(struct stripe_reader *r, uint64_t first, uint64_t count);
/* A pending read's cb runs with ERR_CANCELLED. */
void stripe_reader_cancel(struct stripe_reader *r);
/* Slots found bad (CRC failure or no chunk) so far: for the heal queue. */
uint32_t stripe_reader_bad(const struct stripe_reader *r);
/* Ends the reader without further callbacks. It absorbs late replies and frees itself when nothing
 * is pending. */
void stripe_reader_close(struct stripe_reader *r);

#endif
