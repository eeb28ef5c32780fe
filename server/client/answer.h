/* answer.h: what the commands share that print the answers of an admin port. */
#ifndef KOFN_SERVER_CLIENT_ANSWER_H
#define KOFN_SERVER_CLIENT_ANSWER_H

#include "config/util/format.h"
#include "server/client/admin_client.h"
#include "server/client/sentence.h"
#include "server/json/member.h"

#define ADMIN_PATH_BYTES_MAX 8192
#define ANSWER_POLL_US 200000

/* Asks for "yes" on standard input. It prints the refusal if it gets anything else. */
bool cmd_confirmed(const char *command);

/* Returns true if the answer says that the host lacks the route, as an older release may. */
bool route_is_unknown(const json_t *answer);

/* Replaces a file in one step, with one that only its owner can read. What is no regular file, such
 * as /dev/stdout, is written to instead. Returns 0 or -errno. */
_must_check_ int cmd_file_write(const char *path, const char *text);

void print_json(json_t *doc);
/* Prints a text so that a shell reads it as one word. */
void print_shell_word(FILE *out, const char *text);
/* Prints a user's text with its control characters escaped. */
void print_text(const char *text);
/* Appends ", about 3 min left", or nothing for 0. */
void add_time_left(struct sentence *s, long long seconds);
/* Returns the name of one of the status' drives that is not up, or NULL. */
const char *drive_down(const json_t *status);
bool repair_is_paused(const json_t *status);
/* Appends the limit of `kofn heal bandwidth`, if there is one. */
void add_limit(struct sentence *s, const json_t *status);
/* These append how much is left to repair or to move, and for how long. */
void add_heal(struct sentence *s, const json_t *status);
void add_moves(struct sentence *s, const json_t *moves);
/* Prints the "risk" and "steps" of the summary or of a drive's "advice". */
void print_advice(const json_t *advice);
/* Names all buckets that have no copy, or prints nothing. */
void print_uncopied(const json_t *names);
struct sentence;
/* Describes the last recovery point of a backup. */
void sentence_add_point(struct sentence *s, const json_t *point, bool is_cached);
/* Prints what `kofn status --verbose` adds to the verdict. */
void print_status_detail(const json_t *status);
/* Returns whether two of the status' hosts were last seen with the same release. */
bool same_release(const json_t *a, const json_t *b);
/* Prints the status' "heal" as one line without its end. */
void print_heal(const json_t *status);
/* Prints the status' "moves", or nothing if there is nothing to say. */
void print_moves(const json_t *moves);
/* Prints the status' "undecided", or nothing if it names no key. */
void print_undecided(const json_t *undecided);
/* Shows the progress until the cluster is whole, and returns the exit status. */
int heal_watch(const char *address, uint64_t timeout_ms);

#endif
