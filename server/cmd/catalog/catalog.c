/* catalog.c: `kofn catalog export`, `plan` and `apply`.
 *
 * The command parses the file, because only it can read the files of the secrets, and sends the
 * catalog anew. The host names a problem by its path, and the command finds the line. */
#include <errno.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/catalog/cluster/file.h"
#include "server/catalog/plan.h"
#include "server/catalog/write.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define ADVICE_CATALOG "`kofn help catalog` shows the form of the file"

static bool report_is(const json_t *report, const char *state) {
  return strcmp(text_of(report, "state"), state) == 0;
}

/* ---- export ---- */

int cmd_catalog_export(const struct cmd_args *a) {
  json_auto_t *report =
      cmd_catalog_job(a->address, "GET",
                      a->secrets ? "/admin/v1/catalog?secrets=true" : "/admin/v1/catalog", nullptr);
  const bool to_file = a->output && strcmp(a->output, "-") != 0;
  if (!report) return CMD_FAILED;
  if (!report_is(report, "done"))
    return advice_print(ADVICE_STATUS, "kofn: cannot read the catalog: %s",
                        text_of(report, "error"));
  const char *text = text_of(report, "catalog");
  const int err = to_file                                         ? cmd_file_write(a->output, text)
                  : fputs(text, stdout) < 0 || fflush(stdout) < 0 ? -errno
                                                                  : 0;
  if (err < 0)
    advice_print(ADVICE_CATALOG, "kofn: cannot write %s: %s", to_file ? a->output : "the catalog",
                 err_words(err));
  else if (number_of(report, "damaged"))
    advice_print("`kofn lost list` looks for lost records",
                 "kofn: the catalog is incomplete; its first lines name what cannot be read");
  return err < 0 || number_of(report, "damaged") ? CMD_FAILED : CMD_OK;
}

/* ---- plan and apply ---- */

static void field_print(const json_t *field, const char *side, char sign) {
  if (!json_is_string(json_object_get(field, side))) return;
  printf("    %c %s: ", sign, text_of(field, "field"));
  print_text(text_of(field, side));
  putchar('\n');
}

static void report_print(const json_t *report, bool applied) {
  static const char *const actions[] = {"create", "change", "delete"};
  const json_t *changes = json_object_get(report, "changes"), *item, *field;
  size_t counts[ARRAY_LEN(actions)] = {0}, i, n;
  json_array_foreach(changes, i, item) {
    for (n = 0; n < ARRAY_LEN(actions); n++) counts[n] += catalog_change_is(item, actions[n]);
    printf("%s%s %s ", text_of(item, "action"), applied ? "d" : "", text_of(item, "kind"));
    print_text(text_of(item, "name"));
    putchar('\n');
    if (applied && catalog_change_is(item, "create")) continue;
    json_array_foreach(json_object_get(item, "fields"), n, field) {
      field_print(field, "from", '-');
      field_print(field, "to", '+');
    }
  }
  print_lines("note: ", json_object_get(report, "notes"));
  print_lines("warning: ", json_object_get(report, "warnings"));
  if (json_array_size(changes))
    printf(applied ? "%zu created, %zu changed, %zu deleted.\n"
                   : "%zu to create, %zu to change, %zu to delete.\n",
           counts[0], counts[1], counts[2]);
  else if (report_is(report, "done"))
    printf("Nothing to change.\n");
}

static void problems_print(const json_t *problems, const char *file) {
  const json_t *problem;
  size_t i;
  json_array_foreach(problems, i, problem) {
    json_auto_t *words = catalog_problem_words(problem, file);
    const char *text = words ? json_string_value(words) : file;
    for (size_t at = 0; text[at]; at++)
      fputc(is_control_byte(text, at) ? '?' : text[at], cmd_errors());
    fputc('\n', cmd_errors());
  }
}

static int problems_refuse(const struct cmd_args *a, json_t *problems) {
  const char *file = strcmp(a->words[0], "-") == 0 ? "(standard input)" : a->words[0];
  if (a->json) {
    json_auto_t *report = json_pack("{s:s, s:O}", "state", "refused", "problems", problems);
    print_json(report);
  }
  problems_print(problems, file);
  return advice_fail(
      CAUSE_REFUSED, ADVICE_CATALOG, "kofn: the file is refused%s",
      json_array_size(problems) < CATALOG_PROBLEMS_MAX ? "" : ", and may have more errors");
}

static int catalog_send(const struct cmd_args *a, const struct catalog_parsed *parsed,
                        const char *text) {
  char path[64];
  snprintf(path, sizeof path, "/admin/v1/catalog/%s%s", a->verb, a->prune ? "?prune=true" : "");
  json_auto_t *report = cmd_catalog_job(a->address, "POST", path, text);
  json_t *problems = json_object_get(report, "problems");
  if (!report) return CMD_FAILED;
  if (!a->json) report_print(report, strcmp(a->verb, "apply") == 0);
  fflush(stdout);
  if (problems) {
    catalog_problems_place(problems, parsed->lines);
    return problems_refuse(a, problems);
  }
  if (a->json) print_json(report);
  if (report_is(report, "done")) return CMD_OK;
  return advice_print(
      "`kofn status` shows the cluster's health; repeat the command to apply the rest", "kofn: %s",
      text_of(report, "error"));
}

/* Takes out what would expire, announce or refuse the versions while an import brings them.
 * Suspended versioning is enabled, because `kofn bucket restore` needs that. */
static void catalog_hold_back(json_t *catalog) {
  static const struct {
    enum catalog_section section;
    const char *field;
  } held[] = {{CATALOG_BUCKETS, "lifecycle"},
              {CATALOG_BUCKETS, "transition_minimum"},
              {CATALOG_BUCKETS, "notifications"},
              {CATALOG_BUCKETS, "quota"},
              {CATALOG_USERS, "quota"}};
  const char *name;
  json_t *entry;
  for (size_t i = 0; i < ARRAY_LEN(held); i++)
    json_object_foreach(catalog_entries(catalog, held[i].section), name, entry) {
      json_object_del(entry, held[i].field);
    }
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    if (strcmp(text_of(entry, "versioning"), "suspended") == 0)
      json_object_set_new(entry, "versioning", alloc_checked(json_string("enabled")));
  }
}

int cmd_catalog_change(const struct cmd_args *a) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  int err = catalog_file_read(a->words[0], a->key_file, &parsed);
  if (err == ERR_INVALID) return problems_refuse(a, parsed.problems);
  if (err == 0 && a->before_import) catalog_hold_back(parsed.catalog);
  if (err == 0) err = catalog_write(parsed.catalog, true, &text);
  put_u8(&text, 0);
  if (err < 0 || text.failed)
    return advice_fail(
        CAUSE_REFUSED, ADVICE_CATALOG, "kofn: %s: %s", a->words[0],
        text.failed ? "with its aliases expanded it is larger than 32 MiB" : err_words(err));
  const int status = catalog_send(a, &parsed, (const char *)text.data);
  explicit_bzero(text.data, text.len);
  return status;
}
