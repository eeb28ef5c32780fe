/* anonymous.h: checks which buckets anonymous callers can reach, and prints the result.
 *
 * A bucket is "private" only if its settings and the ACLs of all its versions have been checked. */
#ifndef KOFN_SERVER_CMD_BUCKET_ANONYMOUS_H
#define KOFN_SERVER_CMD_BUCKET_ANONYMOUS_H

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

/* Adds "anonymous" and "warnings" (docs/use/buckets.md) to each entry of a list of buckets. The
 * scan is bounded without --scan. With it, the result is CMD_FAILED if a check is incomplete. */
int anonymous_check(const struct cmd_args *a, json_t *buckets);

/* These take a checked entry. The words are such as "public (policy, object ACL)". */
struct words anonymous_words(const json_t *bucket);
/* Prints the lines of `kofn bucket info`. */
void anonymous_print(const json_t *bucket);
/* Prints the warnings of a list, and what has not been checked, on standard error. */
void anonymous_print_notes(const json_t *buckets);

#endif
