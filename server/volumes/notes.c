/* notes.c: see notes.h. */
#include "server/volumes/notes.h"

#include <stdarg.h>
#include <stdio.h>

#include "config/base/log.h"

void start_names_add(struct start_names *names, const char *name) {
  const size_t len = strlen(names->text);
  snprintf(names->text + len, sizeof names->text - len, "%s%s", len ? ", " : "", name);
}

void start_note(struct start_notes *notes, const char *fmt, ...) {
  if (notes->count == START_NOTES_MAX) return;
  va_list args;
  va_start(args, fmt);
  vsnprintf(notes->lines[notes->count++], START_NOTE_BYTES, fmt, args);
  va_end(args);
}

void start_notes_log(const struct start_notes *notes) {
  for (unsigned i = 0; i < notes->count; i++) log_warn("server", "%s", notes->lines[i]);
}
