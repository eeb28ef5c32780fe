/* shared.h: what the files of `kofn bucket` that manage a bucket share. */
#ifndef KOFN_SERVER_CMD_BUCKET_SHARED_H
#define KOFN_SERVER_CMD_BUCKET_SHARED_H

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

/* Sends a request about the bucket of the command line. `route` follows /admin/v1/buckets, and ends
 * with ? or &. Returns the exit status, and has printed the reason unless that is CMD_OK. Only then
 * does the caller own *ret_doc. */
_must_check_ int bucket_request(const struct cmd_args *a, const char *method, const char *route,
                                json_t **ret_doc);

/* ---- anonymous.c ---- */

/* Adds "anonymous" and "warnings" (docs/use/buckets.md) to each entry of a list of buckets. The
 * scan is bounded without --scan. With it, the result is CMD_FAILED if a check is incomplete. */
int anonymous_check(const struct cmd_args *a, json_t *buckets);

/* These take a checked entry. The words are such as "public (policy, object ACL)". */
struct words anonymous_words(const json_t *bucket);
/* Prints the lines of `kofn bucket info`. */
void anonymous_print(const json_t *bucket);
/* Prints the warnings of a list, and what has not been checked, on standard error. */
void anonymous_print_notes(const json_t *buckets);

/* ---- space.c ---- */

/* Adds `space` to the bucket's entry. Returns the exit status. */
int bucket_space_add(const struct cmd_args *a, json_t *bucket);
void bucket_space_print(const json_t *bucket);
/* Counts and prints all that begins with --prefix, and returns the exit status. */
int bucket_prefix_info(const struct cmd_args *a, json_t *bucket);

#endif
