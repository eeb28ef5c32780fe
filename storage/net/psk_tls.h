/* psk_tls.h: one end of a TLS 1.3 session under a pre-shared key. Its functions do no I/O.
 *
 *   socket -> psk_tls_input_room, psk_tls_input_add -> psk_tls_shake, then psk_tls_read
 *   psk_tls_shake, then psk_tls_write -> psk_tls_output_take -> socket
 *
 * The handshake includes an X25519 exchange, so a key that leaks later opens no recorded traffic.
 * There are no certificates, tickets or early data. An idle session holds no input or output
 * buffer. After an error other than -EAGAIN, every later call fails too. */
#ifndef KOFN_STORAGE_NET_PSK_TLS_H
#define KOFN_STORAGE_NET_PSK_TLS_H

#include "storage/net/hello.h"

#define PSK_TLS_FIRST_BYTE 22 /* of the connector's first record */
#define PSK_TLS_RECORD_BYTES (16u << 10)
#define PSK_TLS_INPUT_BYTES (272u << 10)
/* The sender changes its key after so many records. AES-GCM is safe for 2^24 (RFC 8446, 5.5). */
#define PSK_TLS_KEY_RECORDS_MAX (1u << 16)

struct psk_tls;

/* Copies the key. The connector is TLS's client. */
_must_check_ int psk_tls_new(enum hello_role role, const uint8_t key[SHA256_LEN],
                             struct psk_tls **ret_tls);
void psk_tls_free(struct psk_tls *t);
/* Describes the session's error. */
const char *psk_tls_why(const struct psk_tls *t);

/* Returns room for PSK_TLS_INPUT_BYTES from the wire, or NULL if memory is short. Earlier input
 * must be used up, which it is when psk_tls_shake or psk_tls_read has returned -EAGAIN. */
uint8_t *psk_tls_input_room(struct psk_tls *t);
/* Reports how much of the room was filled, which may be nothing. */
void psk_tls_input_add(struct psk_tls *t, size_t len);

/* Advances the handshake. Returns 0 when the other end has proved the key, -EAGAIN if more input
 * is needed, or ERR_PROTOCOL. */
_must_check_ int psk_tls_shake(struct psk_tls *t);
/* Decrypts 1 to `cap` authenticated bytes. Returns 0, -EAGAIN or ERR_PROTOCOL. */
_must_check_ int psk_tls_read(struct psk_tls *t, void *out, size_t cap, size_t *ret_len);
/* Encrypts 1 to PSK_TLS_RECORD_BYTES as one record. Returns 0 or ERR_PROTOCOL. */
_must_check_ int psk_tls_write(struct psk_tls *t, struct slice plain);
/* Derives a value that only the two ends of this session share. Returns 0 or ERR_PROTOCOL. */
_must_check_ int psk_tls_binding(struct psk_tls *t, uint8_t ret_binding[SHA256_LEN]);

/* Announces about how much will be written next, so that the output is allocated once. */
void psk_tls_output_expect(struct psk_tls *t, size_t plain_bytes);
/* Returns the bytes that wait for the wire, or NULL if there are none. The caller frees them. */
uint8_t *psk_tls_output_take(struct psk_tls *t, size_t *ret_len);

#endif
