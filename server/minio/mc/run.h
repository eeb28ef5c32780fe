/* run.h: one run of mc, and what its commands share.
 *
 * Unless its comment says otherwise, a function that returns false has printed why. */
#ifndef KOFN_SERVER_MINIO_MC_RUN_H
#define KOFN_SERVER_MINIO_MC_RUN_H

#include <jansson.h>

#include "server/copy/store/request.h"
#include "server/xml/read.h"

enum mc_flag {
  MC_QUIET,
  MC_NO_COLOR,
  MC_NO_PAGER,
  MC_INSECURE,
  MC_CONFIG_DIR,
  MC_HELP, /* Every command takes the flags up to this one. */
  MC_VERSION,
  MC_API,
  MC_PATH,
  MC_CLUSTER_READ,
  MC_IGNORE_EXISTING,
  MC_WITH_LOCK,
  MC_WITH_VERSIONING,
  MC_REGION,
  MC_RECURSIVE,
  MC_ATTR,
  MC_USER,
  MC_GROUP,
  MC_FLAGS
};

struct mc {
  const char *flags[MC_FLAGS]; /* NULL: not given, or turned off */
  const char **words;          /* the command's arguments, followed by NULL */
  int word_count;

  /* mc_open sets these. */
  json_t *alias; /* as in MinIO's config.json */
  struct remote_writable *store;
  const char *target; /* ALIAS/BUCKET/KEY */
  char *bucket, *key; /* Either may be empty. */
};

typedef _waits_ bool mc_command(struct mc *m);

/* alias.c */
mc_command mc_alias_set, mc_ready;
/* Closes the previous target. The second function requires a bucket. */
bool mc_open(struct mc *m, const char *target);
bool mc_open_bucket(struct mc *m, const char *target);
void mc_close(struct mc *m);

/* bucket.c, anonymous.c, list.c, upload.c and admin.c */
mc_command mc_mb, mc_version_enable, mc_version_suspend, mc_cors_set;
mc_command mc_anonymous_set, mc_anonymous_set_named, mc_anonymous_set_json, mc_anonymous_get;
mc_command mc_ls, mc_cp;
mc_command mc_user_add, mc_policy_create, mc_policy_attach, mc_policy_set;
/* Appends a slash to the target's key if there are objects below it. */
_waits_ bool mc_resolve_folder(struct mc *m);

/* run.c */
bool mc_fail(const char *fmt, ...) _printf_(1, 2);
/* Prints a line, and returns true. */
bool mc_say(const char *fmt, ...) _printf_(1, 2);
/* The caller frees the text. */
char *mc_format(const char *fmt, ...) _printf_(1, 2);
/* Reads a small file, or for "-" the standard input. The caller frees the text. */
bool mc_read_document(const char *path, char **ret_text);
/* Returns the next line of the standard input, or an empty text. The caller frees it. */
char *mc_read_line(void);
/* Sends a request to the target's bucket. The first function prints nothing. */
_waits_ bool mc_try(struct mc *m, enum remote_method method, struct remote_call *call);
_waits_ bool mc_send(struct mc *m, enum remote_method method, struct remote_call *call);
bool mc_fail_call(const struct mc *m, const struct remote_call *call);
bool mc_parse_answer(const struct remote_call *call, const char *root, struct xml_doc *ret_doc);
/* Stores a setting of the target's bucket, or deletes it if `document` is NULL. */
_waits_ bool mc_put_setting(struct mc *m, const char *name, const char *document);

static inline bool mc_is_folder(const char *path) {
  return !path[0] || path[strlen(path) - 1] == '/';
}

#endif
