/* old_files.h: files in ${aws:username} folders from before the upgrade to LEVEL_SECRETS.
 *
 * Earlier releases did not record removals, so such files may be a removed user's, or may have been
 * prepared for the first user of the name. Who wrote a file does not tell for whom, so a later user
 * gets them only if root agrees. The search runs when the user is created or gets a named policy.
 *
 * If the upgrade finds a policy with folders, it stores its time in retired/RETIRED_ANY_NAME. A
 * catalog takes that name along, and no cluster without it searches.
 *
 * A later user has the time in its record until it adopts the files. While it is removed, and in a
 * catalog, the retired name UNADOPTED_PREFIX NAME stands for that. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_OLD_FILES_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_OLD_FILES_H

#include "server/identity/directory/txn.h"

/* The first stored time stays. The read leaves `ret_ms` as it is if there is none. */
_waits_ int old_files_time_write(struct object_layer *o, uint64_t upgrade_ms);
_waits_ int old_files_time_read(struct object_layer *o, uint64_t *ret_ms);

/* The last two are refused. */
enum { OLD_FILES_NONE, OLD_FILES_DECLARED, OLD_FILES_UNSEARCHED, OLD_FILES_FOUND };

struct old_files {
  struct users *users;
  const char *name;
  uint64_t before_ms;
  unsigned *steps;        /* counts the work of all searches of a request */
  const json_t *declared; /* buckets that a catalog hands over; may be NULL */
  bool all_declared;      /* A catalog attaches the named policy. */
  char folder[128];       /* receives the pattern or bucket that the result is about */
};
/* Searches the folders of a named policy, or with NULL those of the buckets' own policies. Returns
 * one of OLD_FILES_*, or an error. */
_waits_ int old_files_search(struct old_files *s, const struct policy *named);
/* Returns the words of a refusal between the folder and "files". */
const char *old_files_words(int found);
/* Searches for a stored user, and refuses the request or adds a warning to `answer`. */
_waits_ void old_files_check(struct txn *t, const struct user_record *u, const struct policy *named,
                             json_t *answer);

#endif
