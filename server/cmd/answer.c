/* answer.c: see answer.h. */
#include "server/cmd/answer.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "server/cmd/advice.h"

void print_json(json_t *doc) {
  json_dumpf(doc, stdout, JSON_INDENT(2) | JSON_SORT_KEYS);
  putchar('\n');
}

bool cmd_take_flag(int *argc, char **argv, const char *flag) {
  bool found = false;
  int kept = 0;
  for (int i = 0; i < *argc; i++) {
    if (strcmp(argv[i], flag) == 0)
      found = true;
    else
      argv[kept++] = argv[i];
  }
  *argc = kept;
  return found;
}

void print_text(const char *text) {
  for (const uint8_t *c = (const uint8_t *)text; *c; c++)
    printf(*c < ' ' || *c == 0x7f ? "\\x%02x" : "%c", *c);
}
