/* encoded_word.h: RFC 2047 encoded words (=?UTF-8?B?...?=), as clients send metadata that is not
 * ASCII. Pure. */
#ifndef KOFN_SERVER_HTTP_ENCODED_WORD_H
#define KOFN_SERVER_HTTP_ENCODED_WORD_H

#include "config/base/bytes.h"

/* Returns the length of `text` with its encoded words decoded, which is what S3 counts. The text
 * itself is stored and returned as it was sent. */
size_t encoded_text_len(struct slice text);

#endif
