/* decimal.h: reads an unsigned decimal number. */
#ifndef KOFN_CONFIG_UTIL_DECIMAL_H
#define KOFN_CONFIG_UTIL_DECIMAL_H

#include "config/base/base.h"

/* Returns false unless the text is one or more digits, and its value fits. */
static inline bool parse_decimal(struct slice text, uint64_t *ret_value) {
  uint64_t value = 0;
  if (text.len == 0) return false;
  for (size_t i = 0; i < text.len; i++) {
    if (text.data[i] < '0' || text.data[i] > '9') return false;
    if (ckd_mul(&value, value, 10)) return false;
    if (ckd_add(&value, value, (uint64_t)(text.data[i] - '0'))) return false;
  }
  *ret_value = value;
  return true;
}

#endif
