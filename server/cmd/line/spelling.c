/* spelling.c: the synonyms of verbs, and suggestions for a mistyped word. See table.h. */
#include <ctype.h>

#include "server/cmd/line/table.h"

#define WORD_BYTES_MAX 32
#define PREFIX_BYTES_MIN 3

/* A command gets the first verb of the row that it has, so `group delete` is `group rm`. */
static const char *const synonyms[][4] = {
    {"create", "add"}, {"list", "ls"}, {"rm", "remove", "delete"}, {"show", "info"}};

/* What people type for work that another command does. */
static const struct {
  const char *command, *word, *meant;
} elsewhere[] = {{"", "ls", "bucket list"},
                 {"", "mb", "bucket create"},
                 {"", "rb", "bucket rm"},
                 {"", "info", "status"},
                 {"", "replication", "replicate"},
                 {"", "policies", "policy"},
                 {"", "disk", "drive"},
                 {"", "node", "host"},
                 {"drive", "add", "cluster apply"},
                 {"drive", "rm", "cluster apply"},
                 {"host", "add", "cluster apply"},
                 {"host", "rm", "cluster apply"},
                 {"host", "ls", "drive list"},
                 {"replicate", "ls", "replicate status"}};

/* Returns the row that has `word`, or NULL. */
static const char *const *synonyms_of(const char *word) {
  for (size_t i = 0; i < ARRAY_LEN(synonyms); i++)
    for (const char *const *one = synonyms[i]; *one; one++)
      if (strcmp(*one, word) == 0) return synonyms[i];
  return nullptr;
}

static bool has_verb(const struct cmd *c, const char *verb) {
  for (const struct cmd_form *f = c->forms; f->verb; f++)
    if (strcmp(f->verb, verb) == 0) return true;
  return false;
}

const char *cmd_verb_find(const struct cmd *c, const char *typed) {
  if (!typed || has_verb(c, typed)) return typed;
  for (const char *const *one = synonyms_of(typed); one && *one; one++)
    if (has_verb(c, *one)) return *one;
  return nullptr;
}

/* ---- suggestions ---- */

struct nearest {
  struct slice typed;
  const char *word; /* NULL while none is near enough */
  size_t distance;
};

/* Counts the letters to insert, delete, replace or swap with their neighbour. */
static size_t edit_distance(struct slice a, struct slice b) {
  size_t d[WORD_BYTES_MAX + 1][WORD_BYTES_MAX + 1] = {0};
  if (a.len > WORD_BYTES_MAX || b.len > WORD_BYTES_MAX) return SIZE_MAX;
  for (size_t i = 0; i <= WORD_BYTES_MAX; i++) d[i][0] = d[0][i] = i;
  for (size_t i = 1; i <= a.len; i++) {
    for (size_t j = 1; j <= b.len; j++) {
      const size_t gap = MIN(d[i - 1][j], d[i][j - 1]) + 1;
      d[i][j] = MIN(gap, d[i - 1][j - 1] + (tolower(a.data[i - 1]) != b.data[j - 1]));
      if (i > 1 && j > 1 && a.data[i - 1] == b.data[j - 2] && a.data[i - 2] == b.data[j - 1])
        d[i][j] = MIN(d[i][j], d[i - 2][j - 2] + 1);
    }
  }
  return d[a.len][b.len];
}

static struct slice without_dashes(const char *word) {
  word += strspn(word, "-");
  return slice_of(word, strcspn(word, "="));
}

static void consider(struct nearest *n, const char *word) {
  const struct slice letters = without_dashes(word);
  const size_t distance = edit_distance(n->typed, letters);
  const bool near = distance <= n->typed.len / 3 ||
                    (n->typed.len >= PREFIX_BYTES_MIN && slice_starts_with(letters, n->typed));
  if (!near || (n->word && distance >= n->distance)) return;
  n->word = word;
  n->distance = distance;
}

static bool suggest_elsewhere(const char *command, const char *typed) {
  for (size_t i = 0; i < ARRAY_LEN(elsewhere); i++) {
    const bool same = strcmp(typed, elsewhere[i].word) == 0 ||
                      (synonyms_of(typed) && synonyms_of(typed) == synonyms_of(elsewhere[i].word));
    if (!same || strcmp(command, elsewhere[i].command) != 0) continue;
    fprintf(cmd_errors(), "Did you mean `kofn %s`?\n", elsewhere[i].meant);
    return true;
  }
  return false;
}

void cmd_suggest_command(const char *typed) {
  struct nearest n = {without_dashes(typed)};
  if (suggest_elsewhere("", typed)) return;
  for (const struct cmd *c = cmd_next(nullptr); c; c = cmd_next(c)) consider(&n, c->name);
  if (n.word) fprintf(cmd_errors(), "Did you mean `kofn %s`?\n", n.word);
}

void cmd_suggest_verb(const struct cmd *c, const char *typed) {
  struct nearest n = {without_dashes(typed)};
  if (suggest_elsewhere(c->name, typed)) return;
  for (const struct cmd_form *f = c->forms; f->verb; f++) {
    consider(&n, f->verb);
    for (const char *const *one = synonyms_of(f->verb); one && *one; one++) consider(&n, *one);
  }
  if (n.word) fprintf(cmd_errors(), "Did you mean `kofn %s %s`?\n", c->name, n.word);
}

void cmd_suggest_option(const struct cmd *c, const struct cmd_form *f, const char *typed) {
  struct nearest n = {without_dashes(typed)};
  for (const struct cmd_option *o = c->options; o && o->name; o++)
    if (cmd_form_lists(f, o->at)) consider(&n, o->name);
  for (const struct cmd_option *o = cmd_admin_options; c->admin && o->name; o++)
    consider(&n, o->name);
  consider(&n, "--help");
  if (n.word) fprintf(cmd_errors(), "Did you mean `%s`?\n", n.word);
}
