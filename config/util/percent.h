/* percent.h: percent-encodes a part of a URL. Source: RFC 3986, 2. */
#ifndef KOFN_CONFIG_UTIL_PERCENT_H
#define KOFN_CONFIG_UTIL_PERCENT_H

#include "config/base/bytes.h"

/* Encodes all bytes but letters, digits and "-._~", with capital hex digits, as SigV4 requires. */
void put_url(struct byte_writer *w, struct slice text, bool bare_slash);

#endif
