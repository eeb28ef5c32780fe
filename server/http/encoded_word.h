/* encoded_word.h: RFC 2047 encoded words (=?UTF-8?B?...?=), as clients send metadata that is not
 * ASCII. Pure. */
#ifndef KOFN_SERVER_HTTP_ENCODED_WORD_H
#define KOFN_SERVER_HTTP_ENCODED_WORD_H

#include "config/base/bytes.h"

/* How long `text` is once its encoded words are decoded: what S3 counts. The text itself is stored
 * and returned as it was sent. What is no encoded word counts as it is. */
size_t encoded_text_len(struct slice text);

#endif
