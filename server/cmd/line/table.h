/* table.h: the table of commands, with their forms, words and options.
 *
 *   rows_*.c -> parse.c: checks a command line, and says what is wrong with it
 *            -> help.c: `kofn help`, and its JSON, of which config/package/pages.py makes the man
 *               pages and the completion
 *
 * A form is one line of usage: kofn COMMAND [VERB] WORD... OPTION... [ADMIN]. Options may stand
 * anywhere after the command. Forms and options refer to an option by CMD_AT of its member. Every
 * list ends with a row of zeros. */
#ifndef KOFN_SERVER_CMD_LINE_TABLE_H
#define KOFN_SERVER_CMD_LINE_TABLE_H

#include <stdio.h>

#include "server/bench/bench.h"
#include "server/cmd/cmd.h"

#define CMD_FORMS_MAX 15
#define CMD_FORM_WORDS_MAX 3
#define CMD_FORM_OPTIONS_MAX 20
#define CMD_NOTES_MAX 3

struct cmd_option {
  size_t at;
  const char *name;
  const char *value; /* what the usage calls it; NULL for a flag */
  const char *help;
  bool repeats; /* Its member then has the last value. A flag may always be repeated. */
};

enum {
  WORD_OPTIONAL = 1,
  WORD_MANY = 2,
  WORD_NO_COLON = 4, /* An argument with a colon, unless it is an ARN, is ADMIN instead. */
  WORD_DASHED = 8,   /* It may begin with a dash. */
  WORD_LITERAL = 16, /* It may even be --help or -h. */
};

struct cmd_word {
  const char *name; /* "" is left out of the usage */
  unsigned traits;
  const char *help;
};

struct cmd_form {
  const char *verb; /* "" in a command without verbs */
  cmd_fn *run;
  struct cmd_word words[CMD_FORM_WORDS_MAX + 1];
  size_t options[CMD_FORM_OPTIONS_MAX + 1];
  const char *help;
  /* It takes one option of `either` at most, or with `needed` exactly one. That option then tells
   * it from the other forms of its verb. */
  size_t either[3];
  bool needed;
  bool is_local; /* It asks no admin port, although other forms of its command do. */
  const struct bench_option *bench; /* A benchmark reads its words as options of this table. */
  const char *surplus;              /* is the advice for a word too many */
  const char *missing;              /* is the advice for a word too few */
  /* The form prints only text. With --json, that becomes this member beside those of cmd_report. */
  const char *text_member;
  bool own_status; /* Its help defines its exit statuses, so no cause changes them. */
};

struct cmd {
  const char *name, *summary;
  const struct cmd_form *forms;
  const struct cmd_option *options;     /* may be NULL */
  const char *about;                    /* before the verbs and options in the help */
  const char *notes[CMD_NOTES_MAX + 1]; /* paragraphs after them */
  const char *example;                  /* lines after those, printed as they are */
  const char *admin;  /* whose address ADMIN is; NULL if the command asks no admin port */
  bool any_values;    /* The value of an option may be the name of another, as in --prefix --to. */
  bool minio_options; /* It also takes the options of `minio server`. */
};

/* Walks the commands in the order of `kofn help`. NULL precedes the first and follows the last. */
const struct cmd *cmd_next(const struct cmd *after);
/* A command that asks an admin port also has these. */
extern const struct cmd_option cmd_admin_options[];
extern const char cmd_admin_note[];

/* These return NULL if there is none. */
const struct cmd *cmd_find(const char *name);
const struct cmd_option *cmd_option_of(const struct cmd *c, size_t at);

bool cmd_form_lists(const struct cmd_form *f, size_t at);
/* Prints what must follow the command in this form, such as "move --all POOL". With `whole` it adds
 * what may follow. */
void cmd_form_print(FILE *out, const struct cmd *c, const struct cmd_form *f, bool whole);
/* Prints the help of one verb, or of the whole command if `verb` is NULL or empty. */
void cmd_help_print(const struct cmd *c, const char *verb);

/* Returns the command's verb that `typed` is or stands for, or NULL. `typed` may be NULL. */
const char *cmd_verb_find(const struct cmd *c, const char *typed);
/* These print "Did you mean ...?" to standard error if a known word is close to `typed`. */
void cmd_suggest_command(const char *typed);
void cmd_suggest_verb(const struct cmd *c, const char *typed);
void cmd_suggest_option(const struct cmd *c, const struct cmd_form *f, const char *typed);

const char **cmd_member_of(struct cmd_args *a, size_t option);
/* Takes the options of `minio server` out of the words. Returns the exit status. */
int cmd_minio_options_take(struct cmd_args *a);

/* Checks the arguments after the command's name, which it reorders, and runs the form that they
 * select. argv[argc] is NULL. Returns the exit status. */
int cmd_run(const struct cmd *c, int argc, char **argv);
/* Says that argv[0] is no command, and returns the exit status. */
int cmd_refuse_unknown(char **argv);

#endif
