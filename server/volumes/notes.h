/* notes.h: what a start has to say before the configuration has told how to log. */
#ifndef KOFN_SERVER_VOLUMES_NOTES_H
#define KOFN_SERVER_VOLUMES_NOTES_H

#include "config/base/config_types.h"
#include "config/base/err.h"
#include "config/util/format.h"

#define START_NOTES_MAX 16
#define START_NOTE_BYTES 1536

struct start_notes {
  unsigned count;
  char lines[START_NOTES_MAX][START_NOTE_BYTES];
};

/* A list with commas for one note. What does not fit is cut off. */
struct start_names {
  char text[START_NOTE_BYTES - 256];
};
void start_names_add(struct start_names *names, const char *name);

/* Keeps a warning, unless there are too many. */
void start_note(struct start_notes *notes, const char *fmt, ...) _printf_(2, 3);
void start_notes_log(const struct start_notes *notes);
/* Writes the reason for a refusal, and returns ERR_CONFIG. */
#define start_refuse(e, ...) reason_write(ERR_CONFIG, (e)->text, sizeof(e)->text, __VA_ARGS__)

#endif
