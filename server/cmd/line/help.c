/* help.c: `kofn help` and `kofn version`. The help of a command is first made as a JSON document,
 * so that the text, the man pages and the completion cannot differ. */

#include "config/base/alloc.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/line/table.h"

#define HELP_COLUMNS 100
#define HELP_TERM_COLUMNS_MAX 24 /* A longer term gets a line of its own. */

/* ---- usage ---- */

static void print_option(FILE *out, const char *before, const struct cmd_option *o) {
  fprintf(out, "%s%s%s%s", before, o->name, o->value ? " " : "", o->value ? o->value : "");
}

static void print_either(FILE *out, const char *before, const struct cmd *c,
                         const struct cmd_form *f) {
  for (const size_t *at = f->either; *at; at++)
    print_option(out, at == f->either ? before : "|", cmd_option_of(c, *at));
}

void cmd_form_print(FILE *out, const struct cmd *c, const struct cmd_form *f, bool whole) {
  const char *gap = f->verb[0] ? " " : "";
  fputs(f->verb, out);
  if (f->needed) print_either(out, gap, c, f);
  if (f->needed) gap = " ";
  for (const struct cmd_word *w = f->words; w->name && w->name[0]; w++, gap = " ")
    fprintf(out, w->traits & WORD_OPTIONAL ? "%s[%s%s]" : "%s%s%s", gap, w->name,
            w->traits & WORD_MANY ? "..." : "");
  if (!whole) return;
  if (!f->needed && f->either[0]) {
    print_either(out, " [", c, f);
    fputc(']', out);
  }
  for (const size_t *at = f->options; *at; at++, gap = " ") {
    fputs(gap, out);
    print_option(out, "[", cmd_option_of(c, *at));
    fputc(']', out);
  }
  if (c->admin && !f->is_local) fprintf(out, "%s[ADMIN]", gap);
}

/* ---- the document ---- */

static void add_usage(json_t *doc, const struct cmd *c, const struct cmd_form *f) {
  _cleanup_free_ char *rest = nullptr;
  size_t len;
  FILE *out = alloc_checked(open_memstream(&rest, &len));
  cmd_form_print(out, c, f, true);
  if (fclose(out) != 0 || !rest) return;
  json_array_append_new(json_object_get(doc, "usage"),
                        json_sprintf("kofn %s%s%s", c->name, rest[0] ? " " : "", rest));
}

static void add_once(json_t *doc, const char *list, json_t *text) {
  size_t i;
  json_t *known;
  bool found = false;
  json_array_foreach(json_object_get(doc, list), i, known) found |= json_equal(known, text);
  if (!found) json_array_append(json_object_get(doc, list), text);
  json_decref(text);
}

/* Takes `term`. A thing without help gets no item. */
static void add_item(json_t *doc, json_t *term, const char *help) {
  if (help) add_once(doc, "items", json_pack("{s:O, s:s}", "term", term, "text", help));
  json_decref(term);
}

static void add_option(json_t *doc, const struct cmd_option *o) {
  add_once(doc, "options", json_string(o->name));
  add_item(doc, o->value ? json_sprintf("%s %s", o->name, o->value) : json_string(o->name),
           o->help);
}

static void add_bench_option(json_t *doc, const struct bench_option *o) {
  const char *gap = o->value ? " " : "", *value = o->value ? o->value : "";
  add_once(doc, "options", json_sprintf("--%s", o->name));
  json_t *term = !o->letter    ? json_sprintf("  --%s%s%s", o->name, gap, value)
                 : !o->name[1] ? json_sprintf("  -%c%s%s", o->letter, gap, value)
                               : json_sprintf("  -%c, --%s%s%s", o->letter, o->name, gap, value);
  json_array_append_new(json_object_get(doc, "items"),
                        json_pack("{s:o, s:s}", "term", term, "text", o->help));
}

static bool is_listed(const struct cmd *c, size_t option) {
  for (const struct cmd_form *f = c->forms; f->verb; f++)
    if (cmd_form_lists(f, option)) return true;
  return false;
}

static json_t *describe(const struct cmd *c) {
  json_t *doc = json_pack("{s:s, s:s, s:s*, s:s*, s:[], s:[], s:[s], s:[], s:[]}", "name", c->name,
                          "summary", c->summary, "about", c->about, "example", c->example, "usage",
                          "verbs", "options", "--help", "items", "notes");
  for (const struct cmd_form *f = c->forms; f->verb; f++) {
    add_usage(doc, c, f);
    if (f->verb[0]) add_once(doc, "verbs", json_string(f->verb));
    add_item(doc, json_string(f->verb), f->help);
    for (const struct bench_option *o = f->bench; o && o->name; o++) add_bench_option(doc, o);
  }
  for (const struct cmd_form *f = c->forms; f->verb; f++)
    for (const struct cmd_word *w = f->words; w->name; w++)
      add_item(doc, json_string(w->name), w->help);
  for (const struct cmd_option *o = c->options; o && o->name; o++)
    if (is_listed(c, o->at)) add_option(doc, o);
  for (const char *const *note = c->notes; *note; note++)
    add_once(doc, "notes", json_string(*note));
  if (!c->admin) return doc;
  json_auto_t *whose =
      json_sprintf("the admin address of %s (%s unless given)", c->admin, CMD_ADMIN_LOCAL);
  add_item(doc, json_string("ADMIN"), json_string_value(whose));
  for (const struct cmd_option *o = cmd_admin_options; o->name; o++) add_option(doc, o);
  /* The command's last note introduces its example, so nothing may come between them. */
  json_t *notes = json_object_get(doc, "notes");
  json_array_insert_new(notes, c->example ? 0 : json_array_size(notes),
                        json_string(cmd_admin_note));
  return doc;
}

/* ---- the text ---- */

/* Prints a paragraph whose lines begin at `indent`, where the cursor is already. */
static void print_wrapped(const char *text, int indent) {
  for (int column = indent; *text; text += strspn(text, " ")) {
    const int len = (int)strcspn(text, " ");
    if (column > indent && column + 1 + len > HELP_COLUMNS)
      column = printf("\n%*s", indent, "") - 1;
    column += printf("%s%.*s", column > indent ? " " : "", len, text);
    text += len;
  }
  putchar('\n');
}

static void print_items(const json_t *items) {
  size_t i;
  json_t *item;
  int width = 0;
  json_array_foreach(items, i, item) {
    const int len = (int)strlen(text_of(item, "term"));
    if (len <= HELP_TERM_COLUMNS_MAX) width = MAX(width, len);
  }
  json_array_foreach(items, i, item) {
    if (printf("%s%-*s", i ? "" : "\n", width, text_of(item, "term")) > width + !i)
      printf("\n%*s", width, "");
    printf("  ");
    print_wrapped(text_of(item, "text"), width + 2);
  }
}

static void print_help(const struct cmd *c) {
  size_t i;
  json_t *doc = describe(c), *text;
  json_array_foreach(json_object_get(doc, "usage"), i, text) {
    printf("%-7s%s\n", i ? "" : "usage:", json_string_value(text));
  }
  if (c->about) putchar('\n');
  if (c->about) print_wrapped(c->about, 0);
  print_items(json_object_get(doc, "items"));
  json_array_foreach(json_object_get(doc, "notes"), i, text) {
    putchar('\n');
    print_wrapped(json_string_value(text), 0);
  }
  if (c->example) fputs(c->example, stdout);
  json_decref(doc);
}

void cmd_help_print(const struct cmd *c, const char *verb) {
  struct cmd_form forms[CMD_FORMS_MAX + 1] = {0};
  struct cmd part = *c;
  size_t count = 0;
  for (const struct cmd_form *f = c->forms; verb && f->verb && count < CMD_FORMS_MAX; f++)
    if (strcmp(f->verb, verb) == 0) forms[count++] = *f;
  if (count == 0 || !c->forms[count].verb) {
    print_help(c);
    return;
  }
  part.forms = forms;
  part.about = nullptr; /* It is often about other verbs. */
  print_help(&part);
  printf("\n`kofn help %s` has the overview and the other verbs.\n", c->name);
}

int cmd_help(const struct cmd_args *a) {
  if (a->word_count > 0) {
    const struct cmd *c = cmd_find(a->words[0]);
    if (!c) {
      fprintf(cmd_errors(), "kofn help: there is no command `%s`\n", a->words[0]);
      cmd_suggest_command(a->words[0]);
      return advice_help("help");
    }
    json_auto_t *doc = a->json ? describe(c) : nullptr;
    if (doc) print_json(doc);
    if (!doc) cmd_help_print(c, cmd_verb_find(c, a->words[1]));
  } else if (a->json) {
    json_auto_t *all = json_array();
    for (const struct cmd *c = cmd_next(nullptr); c; c = cmd_next(c))
      json_array_append_new(all, describe(c));
    print_json(all);
  } else {
    printf("kofn " KOFN_VERSION ": an erasure-coded S3 object store\n\n");
    printf("usage: kofn COMMAND [ARGUMENT...]\n\n");
    for (const struct cmd *c = cmd_next(nullptr); c; c = cmd_next(c))
      printf("  %-10s %s\n", c->name, c->summary);
    printf("\nRun `kofn help COMMAND` for details.\n");
  }
  return CMD_OK;
}

int cmd_version(const struct cmd_args *a) {
  printf("kofn %s\n", KOFN_VERSION);
  cmd_report_new(json_pack("{s:s}", "version", KOFN_VERSION));
  return CMD_OK;
}
