/* shell.c: see shell.h. */
#include "config/base/shell.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,=@%"
#define QUOTE "'\"'\"'" /* The log would double the backslash of the shorter form. */

struct shell_text shell_word(const char *word) {
  struct shell_text out = {""};
  const bool quoted = !word[0] || word[strspn(word, PLAIN)];
  char *at = out.text;
  if (quoted) *at++ = '\'';
  for (; *word && at + sizeof QUOTE < out.text + sizeof out.text - 1; word++) {
    if (*word == '\'')
      at = stpcpy(at, QUOTE);
    else
      *at++ = *word;
  }
  if (quoted) *at = '\'';
  return out;
}
