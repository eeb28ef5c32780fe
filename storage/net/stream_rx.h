/* stream_rx.h: the private interface between stream.c, stream_rx.c and stream_tls.c. */
#ifndef KOFN_STORAGE_NET_STREAM_RX_H
#define KOFN_STORAGE_NET_STREAM_RX_H

#include "storage/net/stream.h"

/* A stream that has ended discards its input, and closes at the peer's EOF. */
_must_check_ int stream_rx_start(struct stream *s);
/* After HANDSHAKE_AGAIN, the first of these has the stream's timer call the second. */
void stream_retry_later(struct stream *s);
void stream_rx_retry(struct stream *s);

/* Ends the stream and notifies the owner. If the stream has already ended, this only closes it. */
void stream_fail(struct stream *s, enum stream_end end, int err, const char *why);
/* Works like stream_fail, but sends a BYE with the message in s->why. */
void stream_refuse(struct stream *s, enum stream_end end, int err);
/* Empties a list of writes, and calls the `done` of each. */
void stream_txs_done(struct list *txs, int err);
/* Takes `done` bytes off the front of a write's buffers. */
void stream_tx_trim(struct stream_tx *tx, size_t done);

#endif
