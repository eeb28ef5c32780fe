/* base64url.h: base64 with the alphabet for URLs and without padding. Source: RFC 7515, 2. */
#ifndef KOFN_SERVER_IDENTITY_OPENID_BASE64URL_H
#define KOFN_SERVER_IDENTITY_OPENID_BASE64URL_H

#include "config/base/bytes.h"

#define BASE64URL_LEN(bytes) (((size_t)(bytes)*4 + 2) / 3)

/* Writes BASE64URL_LEN(bytes.len) characters and a NUL. */
void base64url_encode(struct slice bytes, char *out);
/* Appends the bytes to `out`. Returns false if they do not fit, or if `text` is not what
 * base64url_encode would write. */
bool base64url_decode(struct slice text, struct byte_writer *out);

#endif
