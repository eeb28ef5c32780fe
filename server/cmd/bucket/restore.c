/* restore.c: `kofn bucket restore` asks for page after page, and prints what each has done. */
#include <stdio.h>

#include "config/util/clock.h"
#include "server/client/moment.h"
#include "server/cmd/bucket/shared.h"
#include "storage/protocol/row.h"

struct restore {
  const struct cmd_args *a;
  FILE *notes;                 /* With --json, standard output has the keys alone. */
  const char *option, *filter; /* "key" or "prefix", and its value, which may be empty */
  int64_t at_ms, began_ms, undo_ms;
  long long restored, deleted, unchanged, raced, failed, bytes;
};

static void print_key(struct restore *r, const json_t *key) {
  const char *outcome = text_of(key, "outcome");
  const bool restored = strcmp(outcome, "restored") == 0, deleted = strcmp(outcome, "deleted") == 0;
  const bool raced = strcmp(outcome, "raced") == 0;
  ++*(restored ? &r->restored : deleted ? &r->deleted : raced ? &r->raced : &r->failed);
  if (restored) r->bytes += number_of(key, "bytes");
  if (r->a->json) {
    json_dumpf(key, stdout, JSON_COMPACT | JSON_SORT_KEYS);
  } else {
    printf("%-8s ", restored ? "restore" : deleted ? "delete" : raced ? "SKIPPED" : "FAILED");
    print_text(text_of(key, "key"));
    if (raced) printf(": a client has written it meanwhile, and that write stays");
    if (text_of(key, "why")[0] && text_of(key, "version")[0])
      printf(" (version %s)", text_of(key, "version"));
    if (text_of(key, "why")[0]) printf(": %s", text_of(key, "why"));
  }
  putchar('\n');
}

static int restore_pages(struct restore *r) {
  const struct cmd_args *a = r->a;
  json_t *page = nullptr, *key;
  size_t i;
  do {
    char route[ADMIN_PATH_BYTES_MAX];
    int len = snprintf(route, sizeof route, "/restore%s?at=%lld&dry_run=%s&", a->key ? "/key" : "",
                       (long long)r->at_ms, a->dry_run ? "true" : "false");
    if (page)
      len += snprintf(route + len, sizeof route - (size_t)len, "began=%lld&from=%.*s&",
                      (long long)r->began_ms, 2 * OBJECT_KEY_BYTES_MAX, text_of(page, "next"));
    json_decref(TAKE(page));
    snprintf(route + len, sizeof route - (size_t)len, "%s=", r->option);
    if (!cmd_path_append(route, sizeof route - 1, r->filter)) return CMD_FAILED;
    memcpy(route + strlen(route), "&", sizeof "&");
    const int result = bucket_request(a, "POST", route, &page);
    if (result != CMD_OK) return result;
    r->began_ms = number_of(page, "began");
    if (!r->undo_ms) r->undo_ms = MAX(r->began_ms, number_of(page, "undo"));
    r->unchanged += number_of(page, "unchanged");
    json_array_foreach(json_object_get(page, "keys"), i, key) print_key(r, key);
    fflush(stdout);
  } while (text_of(page, "next")[0]);
  json_decref(page);
  return CMD_OK;
}

static void print_undo(const struct restore *r) {
  fprintf(r->notes, "To undo it: kofn bucket restore %s --at %s", r->a->words[0],
          moment_utc(r->undo_ms).text);
  if (r->filter[0]) fprintf(r->notes, " --%s ", r->option);
  if (r->filter[0]) print_shell_word(r->notes, r->filter);
  if (strcmp(r->a->address, CMD_ADMIN_LOCAL) != 0) {
    fputs(r->a->host ? " --host " : " ", r->notes);
    print_shell_word(r->notes, r->a->address);
  }
  if (r->a->cacert) fputs(" --cacert ", r->notes);
  if (r->a->cacert) print_shell_word(r->notes, r->a->cacert);
  fputc('\n', r->notes);
}

/* Returns the exit status of a restore whose pages have ended with `result`. */
static int print_summary(const struct restore *r, int result) {
  const struct cmd_args *a = r->a;
  const long long changed = r->restored + r->deleted, left = r->raced + r->failed;
  if (result == CMD_OK || r->began_ms)
    fprintf(r->notes, "%s%lld %srestored (%s), %lld %sdeleted, %lld unchanged.\n",
            a->dry_run ? "A dry run, which changes nothing: " : "", r->restored,
            a->dry_run ? "to be " : "", bytes_words(r->bytes).text, r->deleted,
            a->dry_run ? "to be " : "", r->unchanged);
  if (changed && !a->dry_run) print_undo(r);
  fflush(stdout);
  if (result == CMD_FAILED || (result != CMD_OK && r->began_ms)) {
    if (result == CMD_REFUSED) cmd_cause(CAUSE_FAILED);
    fprintf(cmd_errors(), "kofn: the restore has not finished; run it again with --at %s\n",
            moment_utc(r->at_ms).text);
    return CMD_FAILED;
  }
  if (result != CMD_OK) return result;
  if (left)
    return cmd_fail(CAUSE_FAILED, "kofn: %lld key%s %s restored; the lines above name %s", left,
                    left == 1 ? "" : "s",
                    a->dry_run  ? "cannot be"
                    : left == 1 ? "was not"
                                : "were not",
                    left == 1 ? "it" : "them");
  if (!r->filter[0] || changed || r->unchanged) return CMD_OK;
  return cmd_fail(
      CAUSE_NOT_FOUND, "kofn: %s%s",
      a->key ? "the bucket has no version of that key" : "no key begins with that --prefix",
      r->filter[0] == '/' ? "; try it without the first slash" : "");
}

int cmd_bucket_restore(const struct cmd_args *a) {
  const char *filter = a->key ? a->key : a->prefix;
  struct restore r = {a, a->json ? stderr : stdout, a->key ? "key" : "prefix", filter ?: ""};
  const int64_t now_ms = (int64_t)realtime_ms();
  if (a->word_count > 1 || moment_is_split(a->address))
    return cmd_misused("bucket",
                       "too many arguments; a TIME with spaces needs quotes: --at \"2h ago\"");
  if (strchr(a->words[0], '/'))
    return cmd_misused("bucket",
                       "takes only the bucket's name; the rest goes after --prefix or --key");
  const char *fault = moment_parse(a->at, now_ms, &r.at_ms);
  if (fault) return cmd_misused("bucket", "--at `%s` %s", a->at, fault);
  if (a->key && a->prefix) return cmd_misused("bucket", "takes --key or --prefix, but not both");
  if (a->key && !a->key[0]) return cmd_misused("bucket", "--key is empty");
  if (strlen(r.filter) > OBJECT_KEY_BYTES_MAX)
    return cmd_misused("bucket", "--%s is longer than any key", r.option);
  fprintf(r.notes, "Restoring to %s, which is %s, %s.\n", moment_local(r.at_ms).text,
          moment_utc(r.at_ms).text, moment_age(r.at_ms, now_ms).text);
  fflush(stdout);
  return print_summary(&r, restore_pages(&r));
}
