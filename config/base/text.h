/* text.h: the beginning and the end of a text. */
#ifndef KOFN_CONFIG_BASE_TEXT_H
#define KOFN_CONFIG_BASE_TEXT_H

#include "config/base/base.h"

static inline bool slice_ends_with(struct slice s, struct slice end) {
  return s.len >= end.len &&
         (end.len == 0 || memcmp(s.data + s.len - end.len, end.data, end.len) == 0);
}

static inline bool ends_with(const char *text, const char *end) {
  return slice_ends_with(slice_str(text), slice_str(end));
}

/* Skips the UTF-8 byte order mark that some editors put before a text, and nothing else. */
static inline struct slice text_skip_bom(struct slice text) {
  const struct slice bom = SLICE_LIT("\xef\xbb\xbf");
  return slice_starts_with(text, bom) ? slice_of(text.data + bom.len, text.len - bom.len) : text;
}

#endif
