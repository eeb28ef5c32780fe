/* table_test.c: the table of commands is whole, and the parser takes what the releases took. */
#include "server/cmd/line/table.h"

#include <criterion/criterion.h>
#include <unistd.h>

static char ran[256]; /* what the form was run with, or "" */
static char said[16384];

static int record(const struct cmd_args *a) {
  FILE *f = fmemopen(ran, sizeof ran, "w");
  fprintf(f, "%s(", a->verb);
  for (char **word = a->words; *word; word++) fprintf(f, "%s%s", word > a->words ? " " : "", *word);
  fputc(')', f);
  for (unsigned i = 0; i < a->given_count; i++) fprintf(f, " %s", a->given[i].value);
  if (a->address) fprintf(f, " @%s", a->address);
  fclose(f);
  return CMD_OK;
}

/* Parses a line with the real row, but runs `record` in place of the command. */
static int parse(const char *line) {
  char text[256], *argv[32] = {0}, *rest = text;
  int argc = 0;
  snprintf(text, sizeof text, "%s", line);
  while (rest)
    if (*(argv[argc] = strsep(&rest, " "))) argc++;
  argv[argc] = nullptr;
  struct cmd c = *cmd_find(argv[0]);
  struct cmd_form forms[CMD_FORMS_MAX + 1] = {0};
  for (size_t i = 0; c.forms[i].verb; i++) {
    cr_assert_lt(i, CMD_FORMS_MAX);
    forms[i] = c.forms[i];
    forms[i].run = record;
  }
  c.forms = forms;
  ran[0] = 0;
  FILE *out = tmpfile();
  const int saved[] = {dup(STDOUT_FILENO), dup(STDERR_FILENO)};
  dup2(fileno(out), STDOUT_FILENO);
  dup2(fileno(out), STDERR_FILENO);
  const int status = cmd_run(&c, argc - 1, argv + 1);
  fflush(nullptr);
  for (int i = 0; i < 2; i++) {
    dup2(saved[i], STDOUT_FILENO + i);
    close(saved[i]);
  }
  rewind(out);
  said[fread(said, 1, sizeof said - 1, out)] = 0;
  fclose(out);
  return status;
}

Test(cmd_table, every_form_has_help_that_names_its_options) {
  char line[256];
  for (const struct cmd *c = cmd_next(nullptr); c; c = cmd_next(c)) {
    for (const struct cmd_form *f = c->forms; f->verb; f++) {
      for (int brief = 0; brief < 2; brief++) {
        snprintf(line, sizeof line, "%s %s %s", c->name, f->verb, brief ? "-h" : "--help");
        cr_assert(parse(line) == CMD_OK && !ran[0], "%s", line);
        cr_assert(strncmp(said, "usage: kofn ", 12) == 0 && strstr(said, f->verb), "%s", said);
      }
      for (const size_t *at = f->options; *at; at++)
        cr_assert(strstr(said, cmd_option_of(c, *at)->name), "%s", line);
      for (const struct bench_option *o = f->bench; o && o->name; o++)
        cr_assert(o->help && !o->value == (o->kind == BENCH_FLAG), "%s", o->name);
    }
    snprintf(line, sizeof line, "%s --help", c->name);
    cr_assert_eq(parse(line), CMD_OK);
    for (const struct cmd_option *o = c->options; o && o->name; o++) {
      const struct cmd_form *f = c->forms;
      while (f->verb && !cmd_form_lists(f, o->at)) f++;
      cr_assert(f->verb && strstr(said, o->name), "no form of %s has %s", c->name, o->name);
    }
  }
}

Test(cmd_table, the_help_of_a_verb_leaves_out_the_others) {
  cr_assert_eq(parse("drive replace --help"), CMD_OK);
  cr_assert(strstr(said, "--cancel") && !strstr(said, "--trust") && !strstr(said, "compact"));
}

Test(cmd_table, lines_that_are_taken) {
  static const char *const rows[][2] = {
      {"status", "() @127.0.0.1:9002"},
      {"status --json a:1 --json", "() --json --json @a:1"},
      {"cluster --wait apply - --host=a", "apply(-) a --wait @a"},
      {"cluster plan --own a:1", "plan() --own @a:1"},
      {"group add g u v a:1", "add(g u v) @a:1"},
      {"group add g a:1", "add(g) @a:1"},
      {"policy attach p:q --user u", "attach(p:q) u @127.0.0.1:9002"},
      {"policy explain u s3:GetObject arn:aws:s3:::b/k",
       "explain(u s3:GetObject arn:aws:s3:::b/k) @127.0.0.1:9002"},
      {"policy explain u admin:Heal a:1", "explain(u admin:Heal) @a:1"},
      {"bucket status a:1", "status() @a:1"},
      {"bucket status b", "status(b) @127.0.0.1:9002"},
      {"bucket move p --all", "move(p) --all @127.0.0.1:9002"},
      {"where b --help", "(b --help) @127.0.0.1:9002"},
      {"where b --json=1 a:1", "(b --json=1) @a:1"},
      {"user add u --email a --email -h a:1", "add(u) a -h @a:1"},
      {"rescue d1 --key-file=k1 --to t d2 --key-file k2", "(d1 d2) k1 t k2"},
      {"rescue d --to t --prefix --versions", "(d) t --versions"},
      {"scrub start --drive --wait d", "start() --wait d @127.0.0.1:9002"},
      {"server --config -f", "() -f"},
      {"server d1 d2", "(d1 d2)"},
      {"config check", "check()"},
      {"user create u a:1", "add(u) @a:1"},
      {"key add u a:1", "create(u) @a:1"},
      {"user remove u a:1", "rm(u) @a:1"},
      {"bucket ls a:1", "list() @a:1"},
      {"bucket show ls a:1", "info(ls) @a:1"},
      {"group remove g u a:1", "remove(g u) @a:1"},
      {"group delete g a:1", "rm(g) @a:1"},
      {"replicate remove --all r a:1", "rm(r) --all @a:1"},
      {"server ls", "(ls)"},
      {"config print -f", "print(-f)"},
      {"bench codec -k 2 --json f", "codec(-k 2 --json f)"},
      {"version --x -h", "(--x -h)"},
      {"help user add --help", "(user add --help)"},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    cr_assert_eq(parse(rows[i][0]), CMD_OK, "%s: %s", rows[i][0], said);
    cr_assert_str_eq(ran, rows[i][1]);
  }
}

Test(cmd_table, refusals_say_what_is_wanted_and_name_the_help) {
  static const char *const rows[][2] = {
      {"drive eject d", "needs `check`, `compact`, `replace`, `destroyed` or `list`\n"},
      {"cert", "needs `self-signed`\n"},
      {"server", "needs `--config FILE` or `DIR...`\n"},
      {"server --config f d", "too many arguments for `server --config FILE`"},
      {"bucket move b a:1", "needs `move BUCKET POOL` or `move --all POOL`\n"},
      {"bucket status --quick", "there is no option `--quick`"},
      {"rescue d", "--to DIR is missing"},
      {"bucket set b", "`set` needs an option"},
      {"rescue d --to a --to b", "--to is given twice"},
      {"scrub start --drive", "--drive needs a value"},
      {"cluster status --own", "`status` does not take --own; only `plan` or `apply` does"},
      {"user list --policy p", "there is no option `--policy`"},
      {"key rm k --policy p", "`rm` does not take --policy; only `create` or `set` does"},
      {"host replace h --cancel --wait", "--cancel takes no --wait"},
      {"replicate add b r/b --force", "`add` takes --force only with --all"},
      {"drive check d --trust --rebuild", "needs either --rebuild or --trust, not both"},
      {"quota clear", "needs either --bucket or --user\n"},
      {"status a:1 --host b", "not both"},
      {"where b k nowhere", "`nowhere` is not an admin address"},
      {"group rm staff ben", "`kofn group remove GROUP USER`"},
      {"group rm staff ben eve", "`kofn group remove GROUP USER`"},
      {"group remove staff", "`kofn group rm GROUP`"},
      {"group delete staff ben", "`kofn group remove GROUP USER`"},
      {"user lsit", "Did you mean `kofn user list`?"},
      {"user REMOVE u", "Did you mean `kofn user remove`?"},
      {"user frobnicate", "`rm`\nRun `kofn help user`"},
      {"drive remove d", "Did you mean `kofn cluster apply`?"},
      {"status -json", "Did you mean `--json`?"},
      {"trace --bukcet=b", "Did you mean `--bucket`?"},
      {"catalog export all.yaml", "--output FILE names the file"},
  };
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    cr_assert(parse(rows[i][0]) == CMD_REFUSED && !ran[0], "%s", rows[i][0]);
    cr_assert(strstr(said, rows[i][1]) && strstr(said, "`kofn help "), "%s: %s", rows[i][0], said);
  }
}

Test(cmd_table, a_long_usage_line_is_complete) {
  cr_assert(parse("site --help") == CMD_OK);
  const char *line = strstr(said, "kofn site restore --from");
  cr_assert(line && memmem(line, strcspn(line, "\n"), "[ADMIN]", 7), "%s", said);
}
