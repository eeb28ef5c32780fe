/* text.h: what every reader of YAML needs: bounds for libyaml, and its errors in plain words.
 *
 * The functions that return int give -ENOMEM, or ERR_INVALID with a fault. */
#ifndef KOFN_CONFIG_YAML_TEXT_H
#define KOFN_CONFIG_YAML_TEXT_H

#include <yaml.h>

#include "config/base/base.h"

#define YAML_DEPTH_MAX 16

struct yaml_text_fault {
  int line;
  char words[200];
};

/* Limits nesting and anchors in a first pass, because libyaml 0.2.5 takes quadratic time in both:
 * minutes for a 1 MiB file. Syntax errors are left for the second pass to report. */
_must_check_ int yaml_text_check(struct slice file, unsigned anchors_max,
                                 struct yaml_text_fault *ret_fault);
/* Says why the parser has failed. */
_must_check_ int yaml_text_explain(const yaml_parser_t *parser, struct slice file,
                                   struct yaml_text_fault *ret_fault);
/* Returns whether a text begins like `workers:1`. */
bool yaml_text_lacks_blank(const uint8_t *at, const uint8_t *end);

#endif
