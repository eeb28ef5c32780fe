/* base64.h: both alphabets of RFC 4648. A decoder accepts only what its encoder would write. */
#ifndef KOFN_CONFIG_UTIL_BASE64_H
#define KOFN_CONFIG_UTIL_BASE64_H

#include "config/base/bytes.h"

/* Writes 4 * ceil(len / 3) characters with the padding, and a NUL. */
void base64_encode(const void *data, size_t len, char *out);
/* Writes at most `cap` bytes. Returns their count, or ERR_INVALID. */
_must_check_ int base64_decode(struct slice text, uint8_t *out, size_t cap);

#define BASE64URL_LEN(bytes) (((size_t)(bytes) * 4 + 2) / 3)
/* Writes BASE64URL_LEN(bytes.len) characters without padding, and a NUL. */
void base64url_encode(struct slice bytes, char *out);
/* Appends the bytes to `out`. Returns false if the text is invalid, or they do not fit. */
bool base64url_decode(struct slice text, struct byte_writer *out);

#endif
