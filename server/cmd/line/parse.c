/* parse.c: checks a command line against its row of the table, and runs it.
 *
 *   take the options out -> choose the form -> --help? -> its options -> its words, ADMIN -> run */
#include "config/base/alloc.h"
#include "server/client/advice.h"
#include "server/cmd/line/table.h"

const struct cmd *cmd_find(const char *name) {
  for (const struct cmd *c = cmd_next(nullptr); c; c = cmd_next(c))
    if (strcmp(c->name, name) == 0) return c;
  return nullptr;
}

const struct cmd_option *cmd_option_of(const struct cmd *c, size_t at) {
  for (const struct cmd_option *o = c->options; o && o->name; o++)
    if (o->at == at) return o;
  return nullptr;
}

bool cmd_form_lists(const struct cmd_form *f, size_t at) {
  for (const size_t *listed = f->options; *listed; listed++)
    if (*listed == at) return true;
  return f->either[0] == at || f->either[1] == at;
}

const char **cmd_member_of(struct cmd_args *a, size_t option) {
  return (const char **)(void *)((char *)a + option);
}

/* Finds the option of "--flag", "--name" or "--name=VALUE". */
static const struct cmd_option *option_named(const struct cmd_option *o, const char *arg) {
  for (; o && o->name; o++) {
    const size_t len = o->value ? strcspn(arg, "=") : strlen(arg);
    if (slice_eq(slice_of(arg, len), slice_str(o->name))) return o;
  }
  return nullptr;
}

/* Takes the options of `list` out of the words, or only the option `one` if that is not NULL. */
static int take(const struct cmd_option *list, const struct cmd_option *one, struct cmd_args *a) {
  a->word_count = 0;
  for (char **arg = a->words; *arg; arg++) {
    const struct cmd_option *o = option_named(list, *arg);
    if (!o || (one && o != one)) {
      a->words[a->word_count++] = *arg;
      continue;
    }
    const char *equals = strchr(*arg, '=');
    const char *value = !o->value ? o->name : equals ? equals + 1 : *++arg;
    if (!value) return cmd_misused(a->command, "%s needs a value", o->name);
    if (o->value && !o->repeats && *cmd_member_of(a, o->at))
      return cmd_misused(a->command, "%s is given twice", o->name);
    *cmd_member_of(a, o->at) = value;
    a->given[a->given_count++] = (struct cmd_given){o->at, value};
  }
  a->words[a->word_count] = nullptr;
  return CMD_OK;
}

/* Flags go first, so that an option whose value was forgotten does not get a flag in its place. */
static int take_options(const struct cmd *c, struct cmd_args *a) {
  if (c->minio_options && cmd_minio_options_take(a) != CMD_OK) return CMD_REFUSED;
  if (c->admin && take(cmd_admin_options, nullptr, a) != CMD_OK) return CMD_REFUSED;
  if (c->any_values) return take(c->options, nullptr, a);
  for (int valued = 0; valued < 2; valued++)
    for (const struct cmd_option *o = c->options; o && o->name; o++)
      if ((o->value != nullptr) == valued && take(c->options, o, a) != CMD_OK) return CMD_REFUSED;
  return CMD_OK;
}

static unsigned either_count(const struct cmd_form *f, struct cmd_args *a) {
  unsigned count = 0;
  for (const size_t *at = f->either; *at; at++) count += *cmd_member_of(a, *at) != nullptr;
  return count;
}

static bool same_verb(const struct cmd_form *f, const struct cmd_form *other) {
  return strcmp(f->verb, other->verb) == 0;
}

/* Takes the verb out of the words. Returns NULL if no form has it. */
static const struct cmd_form *choose_form(const struct cmd *c, struct cmd_args *a) {
  const struct cmd_form *chosen = nullptr;
  const char *verb = cmd_verb_find(c, a->words[0]);
  for (const struct cmd_form *f = c->forms; f->verb; f++) {
    if (f->verb[0] && (!verb || strcmp(f->verb, verb) != 0)) continue;
    if (!chosen || (f->needed ? either_count(f, a) : !either_count(chosen, a))) chosen = f;
  }
  if (!chosen) return nullptr;
  a->verb = chosen->verb;
  a->words += a->verb[0] != 0;
  a->word_count -= a->verb[0] != 0;
  return chosen;
}

/* Returns the traits of the word that the form expects at `index`. */
static unsigned traits_at(const struct cmd_form *f, unsigned index) {
  for (const struct cmd_word *w = f->words; w->name; w++)
    if (w->traits & WORD_MANY || w == f->words + index) return w->traits;
  return 0;
}

static bool asks_for_help(const struct cmd_form *f, const struct cmd_args *a) {
  for (unsigned i = 0; i < a->word_count; i++)
    if ((strcmp(a->words[i], "--help") == 0 || strcmp(a->words[i], "-h") == 0) &&
        !(f && traits_at(f, i) & WORD_LITERAL))
      return true;
  return false;
}

/* Prints "`a`, `b` or `c`": the verbs, or only those that list `option` unless that is 0. */
static void print_verbs(const struct cmd *c, size_t option) {
  const struct cmd_form *held = nullptr;
  bool first = true;
  for (const struct cmd_form *f = c->forms; f->verb; f++) {
    if ((option && !cmd_form_lists(f, option)) || (held && same_verb(f, held))) continue;
    if (held) fprintf(cmd_errors(), "%s`%s`", first ? "" : ", ", held->verb);
    first = !held;
    held = f;
  }
  if (held) fprintf(cmd_errors(), "%s`%s`", first ? "" : " or ", held->verb);
}

/* Names the forms of `like`'s verb, or all verbs without one. `unknown_verb` may be NULL. */
static int refuse_form(const struct cmd *c, const struct cmd_form *like, const char *unknown_verb) {
  const char *before = "`";
  fprintf(cmd_errors(), "kofn %s: needs ", c->name);
  if (!like) print_verbs(c, 0);
  for (const struct cmd_form *f = c->forms; like && f->verb; f++) {
    if (!same_verb(f, like)) continue;
    fputs(before, cmd_errors());
    cmd_form_print(cmd_errors(), c, f, false);
    fputc('`', cmd_errors());
    before = " or `";
  }
  fputc('\n', cmd_errors());
  if (like && like->missing) fprintf(cmd_errors(), "%s\n", like->missing);
  if (unknown_verb) cmd_suggest_verb(c, unknown_verb);
  return advice_help(c->name);
}

static int refuse_option(const struct cmd *c, const struct cmd_form *f,
                         const struct cmd_option *o) {
  for (const struct cmd_form *other = c->forms; other->verb; other++) {
    if (!same_verb(other, f) || !cmd_form_lists(other, o->at)) continue;
    if (!f->either[0])
      return cmd_misused(c->name, "`%s` takes %s only with %s", f->verb, o->name,
                         cmd_option_of(c, other->either[0])->name);
    return cmd_misused(c->name, "%s takes no %s", cmd_option_of(c, f->either[0])->name, o->name);
  }
  fprintf(cmd_errors(), "kofn %s: `%s` does not take %s; only ", c->name, f->verb, o->name);
  print_verbs(c, o->at);
  fputs(" does\n", cmd_errors());
  return advice_help(c->name);
}

static int refuse_unknown_option(const struct cmd *c, const struct cmd_form *f, const char *typed) {
  fprintf(cmd_errors(), "kofn %s: there is no option `%s`\n", c->name, typed);
  cmd_suggest_option(c, f, typed);
  return advice_help(c->name);
}

static int check_options(const struct cmd *c, const struct cmd_form *f, struct cmd_args *a) {
  for (const struct cmd_option *o = c->options; o && o->name; o++)
    if (*cmd_member_of(a, o->at) && !cmd_form_lists(f, o->at)) return refuse_option(c, f, o);
  for (unsigned i = 0; i < a->word_count; i++)
    if (a->words[i][0] == '-' && a->words[i][1] &&
        !(traits_at(f, i) & (WORD_DASHED | WORD_LITERAL)))
      return refuse_unknown_option(c, f, a->words[i]);
  const unsigned count = either_count(f, a);
  if (count == 1 || (count == 0 && !f->needed)) return CMD_OK;
  const struct cmd_option *o = cmd_option_of(c, f->either[0]);
  if (f->verb[0] && f[1].verb && same_verb(f, f + 1) && f[1].needed && !count)
    return cmd_misused(c->name, "`%s` needs an option, such as %s", f->verb, o->name);
  if (!f->either[1]) return cmd_misused(c->name, "%s %s is missing", o->name, o->value);
  return cmd_misused(c->name, "needs either %s or %s%s", o->name,
                     cmd_option_of(c, f->either[1])->name, count ? ", not both" : "");
}

static bool is_address(const char *word) {
  return strchr(word, ':') && !strchr(word, '=') && strncmp(word, "arn:", 4) != 0 &&
         strncmp(word, "s3://", 5) != 0;
}

static bool is_host_and_port(const char *word) {
  const char *port = strrchr(word, ':') + 1;
  return !strchr(word, '/') && port[0] && !port[strspn(port, "0123456789")];
}

/* Takes ADMIN out of the words. */
static int check_words(const struct cmd *c, const struct cmd_form *f, struct cmd_args *a) {
  const bool asks = c->admin && !f->is_local;
  unsigned taken = 0;
  if (f->is_local && (a->host || a->cacert))
    return cmd_misused(c->name, "`%s` works on this machine, and asks no host", f->verb);
  for (const struct cmd_word *w = f->words; w->name; w++) {
    const char *word = a->words[taken];
    const bool admin_last =
        asks && a->word_count > taken + 1 && is_address(a->words[a->word_count - 1]);
    if (word && !(w->traits & WORD_NO_COLON && is_address(word)))
      taken = w->traits & WORD_MANY ? a->word_count - admin_last : taken + 1;
    else if (word && !(w->traits & WORD_OPTIONAL) && !is_host_and_port(word))
      return cmd_misused(c->name, "`%s` needs %s, which has no colon, not `%s`", f->verb, w->name,
                         word);
    else if (!(w->traits & WORD_OPTIONAL))
      return refuse_form(c, f, nullptr);
  }
  if (f->surplus && a->words[taken] && !is_address(a->words[taken]))
    return cmd_misused(c->name, "`%s` is one argument too many for `%s`; %s", a->words[taken],
                       f->verb, f->surplus);
  if (a->word_count > taken + asks) {
    fprintf(cmd_errors(), "kofn %s: too many arguments for `%s ", c->name, c->name);
    cmd_form_print(cmd_errors(), c, f, true);
    fputs("`\n", cmd_errors());
    return advice_help(c->name);
  }
  const char *address = TAKE(a->words[taken]);
  a->word_count = taken;
  return asks ? cmd_address_choose(c->name, address, a->cacert, &a->host, &a->address) : CMD_OK;
}

static int check_and_run(const struct cmd *c, struct cmd_args *a, bool *ret_own_status) {
  if (take_options(c, a) != CMD_OK) return CMD_REFUSED;
  const struct cmd_form *f = choose_form(c, a);
  if (asks_for_help(f, a)) {
    cmd_help_print(c, a->verb);
    return CMD_OK;
  }
  if (!f) return refuse_form(c, nullptr, a->words[0]);
  if (check_options(c, f, a) != CMD_OK || check_words(c, f, a) != CMD_OK) return CMD_REFUSED;
  /* The errors of a host belong to its log. */
  if (cmd_outcome_begin(a->json && f->run != cmd_server, f->text_member) != CMD_OK)
    return CMD_FAILED;
  *ret_own_status = f->own_status;
  return f->run(a);
}

/* In a line that cannot be parsed, any word --json counts. */
static int outcome_begin(char **argv) {
  while (*argv && strcmp(*argv, "--json") != 0) argv++;
  return cmd_outcome_begin(*argv != nullptr, nullptr);
}

int cmd_refuse_unknown(char **argv) {
  if (outcome_begin(argv) != CMD_OK) return CMD_FAILED;
  fprintf(cmd_errors(), "kofn: there is no command `%s`\n", argv[0]);
  cmd_suggest_command(argv[0]);
  return cmd_outcome_end(cmd_fail(CAUSE_USAGE, "`kofn help` lists them."), false);
}

int cmd_run(const struct cmd *c, int argc, char **argv) {
  _cleanup_free_ struct cmd_given *given = xcalloc((size_t)argc + 1, sizeof *given);
  struct cmd_args a = {
      .command = c->name, .words = argv, .word_count = (unsigned)argc, .given = given};
  bool own_status = false;
  if (outcome_begin(argv) != CMD_OK) return CMD_FAILED;
  const int status = check_and_run(c, &a, &own_status);
  return cmd_outcome_end(status, own_status);
}
