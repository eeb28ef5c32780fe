/* answer.h: what the commands share that print the answers of an admin port. */
#ifndef KOFN_SERVER_CLIENT_ANSWER_H
#define KOFN_SERVER_CLIENT_ANSWER_H

#include "config/util/format.h"
#include "server/client/admin_client.h"
#include "server/client/sentence.h"
#include "server/json/member.h"

#define ADMIN_PATH_BYTES_MAX 8192
#define ANSWER_POLL_US 200000

/* Like cmd_ask for a GET of `path` with `name` encoded behind it. Returns -1 without a message if
 * that is too long. */
int cmd_ask_about(const char *address, const char *path, const char *name, json_t **ret_doc);

/* Asks for "yes" on standard input. It prints the refusal if it gets anything else. */
bool cmd_confirmed(const char *command);

/* Replaces a file in one step, with one that only its owner can read. What is no regular file, such
 * as /dev/stdout, is written to instead. Returns 0 or -errno. */
_must_check_ int cmd_file_write(const char *path, const char *text);

void print_json(json_t *doc);
/* Prints `doc` if `json` is set. Otherwise it returns false, and the caller prints its text. */
bool printed_as_json(json_t *doc, bool json);
/* Prints an answer as JSON or with `print`. Returns CMD_OK, or CMD_FAILED if `doc` is NULL. */
int print_answer(json_t *doc, bool json, void (*print)(const json_t *doc));
/* These print a text, or each text of a list, as sentence_print does, unless it is empty. */
void print_sentence(const char *lead, const char *text);
void print_sentences(const char *lead, const json_t *texts);
/* Prints each text of a list on one line behind `lead`, as print_text does. */
void print_lines(const char *lead, const json_t *texts);
/* Prints a text so that a shell reads it as one word. */
void print_shell_word(FILE *out, const char *text);
/* Prints a user's text with its control characters escaped. */
void print_text(const char *text);
/* Appends ", about 3 min left", or nothing for 0. */
void add_time_left(struct sentence *s, long long seconds);

#endif
