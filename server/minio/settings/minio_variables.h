/* minio_variables.h: the table of MinIO's and Bitnami's variables, each in one of three classes.
 *
 *   obeyed      minio_env.h turns it into a field
 *   protective  it stops the start if its value asks for a protection that the host would lack
 *   harmless    it has no effect, and the log names it */
#ifndef KOFN_SERVER_MINIO_SETTINGS_MINIO_VARIABLES_H
#define KOFN_SERVER_MINIO_SETTINGS_MINIO_VARIABLES_H

#include "server/volumes/notes.h"

enum minio_effect {
  HARMLESS,
  OBEY_TEXT,
  OBEY_PORT,
  OBEY_DOMAIN,
  OBEY_BROWSER,
  OBEY_BUCKETS,
  OBEY_SESSION,
  OBEY_METRICS,
  OBEY_TOGETHER, /* It is read with others, as part of a key or a webhook. */
  STOP_IF_SET,   /* This and the following effects are protective. */
  STOP_UNLESS_OFF,
  STOP_UNLESS_ON,
  STOP_IF_URL,
  STOP_IF_MORE_PARITY,
  STOP_IF_NO_TLS,
  STOP_IF_OVER_A_DAY,
  MINIO_EFFECTS,
};

struct minio_variable {
  const char *name; /* A * at its end stands for any text, such as the name of a target. */
  enum minio_effect effect;
  const char *words;  /* obeyed: the field; protective: the cause and what to do */
  const char *enable; /* a switch that can turn it off, followed by the same target; or NULL */
};

/* The first row that matches counts. Of two rows for one field, the later overrides the earlier.
 * The last row has no name. */
extern const struct minio_variable minio_variables[];

/* Returns whether a variable that kofn obeys is set. */
bool minio_variables_given(void);
/* Names the MINIO_* variables that have no effect. With a reason `why_all`, that is all of them. */
void minio_variables_note(const char *why_all, struct start_notes *notes);
/* Refuses the first variable that asks for a protection which a host with `s` lacks. */
_must_check_ int minio_variables_check(const struct config *s, struct config_error *ret_error);

#endif
