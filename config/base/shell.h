/* shell.h: puts names and paths into the commands that messages tell a person to type. */
#ifndef KOFN_CONFIG_BASE_SHELL_H
#define KOFN_CONFIG_BASE_SHELL_H

#include "config/base/base.h"

struct shell_text {
  char text[1280];
};

/* Returns `word` so that a shell reads it as one word. It gets quotes only if it needs them, and is
 * cut where it is too long. */
struct shell_text shell_word(const char *word);

#endif
