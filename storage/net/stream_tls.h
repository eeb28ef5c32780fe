/* stream_tls.h: the part of a stream that runs under TLS, for stream.c and stream_rx.c alone.
 *
 *   HELLOs and PROOFs in the clear -> TLS handshake -> open: every frame travels in records
 *
 * The PROOFs cover what both HELLOs say about TLS, so no relay in between can change the decision,
 * and the key is derived from the same bytes. A peer that has proved nothing never reaches OpenSSL.
 * The deadline of the stream's handshake includes that of TLS. */
#ifndef KOFN_STORAGE_NET_STREAM_TLS_H
#define KOFN_STORAGE_NET_STREAM_TLS_H

#include "storage/net/psk_tls.h"
#include "storage/net/stream.h"

/* Returns true if a connection between these two addresses stays inside one machine. */
bool stream_tls_one_machine(const struct sockaddr_storage *ours,
                            const struct sockaddr_storage *theirs);
/* Applies cluster.encrypt to the addresses of a connected stream. */
bool stream_tls_wanted(const struct stream *s);

/* Advances the TLS handshake, which the first call begins. Returns true when it is done, and false
 * if it needs more input or has ended the stream. */
bool stream_tls_shake(struct stream *s);
/* Decrypts into `room`. Returns the length, or 0 if it needs more input or has ended the stream. */
size_t stream_tls_read(struct stream *s, uv_buf_t room);
/* Encrypts and sends the outbox as far as the kernel takes it, and later goes on by itself. It
 * calls the owner's `done`, and may end the stream. */
void stream_tls_flush(struct stream *s);
/* Encrypts and queues the whole outbox of a stream that is ending, without calling the owner. */
void stream_tls_flush_last(struct stream *s);

#endif
