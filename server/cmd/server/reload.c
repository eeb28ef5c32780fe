/* reload.c: `kofn reload` has a running host read its configuration again, and tells the result. */
#include "server/host/reload.h"

#include "config/schema.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "server/host/fingerprint.h"

#define ATTEMPT_S 5
#define ATTEMPTS 12
#define COUNT_MS (7ull * 24 * 3600 * 1000) /* A drop may count all versions. */

/* A service manager knows the process, but a bad file may hide the admin port. The signal is
 * repeated, because the kernel drops it while another SIGHUP is pending. */
static int reload_by_signal(const char *typed, bool json) {
  uint64_t pid;
  sigset_t set;
  siginfo_t answer;
  if (value_parse_uint(typed, &pid) < 0 || pid == 0 || pid > INT32_MAX)
    return cmd_misused("reload", "--pid is the process id of a host");
  sigemptyset(&set);
  sigaddset(&set, RELOAD_SIGNAL);
  sigprocmask(SIG_BLOCK, &set, nullptr);
  for (unsigned i = 0; i < ATTEMPTS; i++) {
    if (sigqueue((pid_t)pid, SIGHUP, (union sigval){.sival_int = RELOAD_ASKED}) < 0)
      return cmd_fail(CAUSE_UNREACHABLE, "kofn reload: process %s: %s; see `kofn help reload`",
                      typed, err_words(-errno));
    if (sigtimedwait(&set, &answer, &(struct timespec){ATTEMPT_S}) < 0) continue;
    if (answer.si_code != SI_QUEUE) continue;
    if (answer.si_value.sival_int != RELOAD_DONE)
      return cmd_fail(
          CAUSE_FAILED,
          "kofn reload: the old configuration stays, or its catalog has failed; the log says why");
    if (json) puts("{}"); /* The signal carries no report. */
    return CMD_OK;
  }
  return cmd_fail(
      CAUSE_TIMEOUT,
      "kofn reload: no answer yet; a host that is starting reloads as soon as it serves");
}

static bool print_labels(const json_t *doc, const char *member, const char *title) {
  const struct label_list list = labels_join(json_object_get(doc, member));
  if (list.text[0]) printf("%s: %s\n", title, list.text);
  return list.text[0] != 0;
}

int cmd_reload(const struct cmd_args *a) {
  char path[8192];
  snprintf(path, sizeof path, "/admin/v1/reload?%sdrop_keys=", a->force ? "force=true&" : "");
  if (a->force && !a->drop_key) return cmd_misused("reload", "--force needs --drop-key");
  if (a->pid && a->drop_key) return cmd_misused("reload", "--pid cannot be used with --drop-key");
  if (a->pid) return reload_by_signal(a->pid, a->json);
  for (const struct cmd_given *g = a->given; g < a->given + a->given_count; g++)
    if (g->option == CMD_AT(drop_key) &&
        !(cmd_path_append(path, sizeof path, g->value) && cmd_path_append(path, sizeof path, ",")))
      return cmd_misused("reload", "--drop-key is the name of an encryption key");
  if (a->drop_key && !a->force) cmd_set_timeout(COUNT_MS);
  json_auto_t *doc = cmd_ask_ok(a->address, "POST", path);
  if (!doc) return CMD_FAILED;
  const int result = flag_of(doc, "catalog_unapplied") ? CMD_FAILED : CMD_OK;
  if (printed_as_json(doc, a->json)) return result;
  printf("Host %s has reloaded its configuration.\n", text_of(doc, "host"));
  bool any = print_labels(doc, "added", "added");
  any |= print_labels(doc, "changed", "changed");
  any |= print_labels(doc, "removed", "removed");
  if (!any) puts("No remote, webhook, OpenID provider, encryption key or secret has changed.");
  if (!any && flag_of(doc, "managed"))
    puts("The cluster keeps the configuration; `kofn config set` changes it on all hosts.");
  print_labels(doc, "restart", "warning: these changes need a restart");
  print_labels(doc, "certificate_refusals", "warning: the old certificate stays");
  if (flag_of(doc, "topology"))
    puts(
        "warning: a reload does not change hosts and pools; `kofn cluster plan` shows if any "
        "change is pending");
  if (flag_of(doc, "waiting_secret"))
    puts("The old cluster secret stays valid until all hosts have the new one; see `kofn status`.");
  if (text_of(doc, "key_problem")[0])
    printf("warning: this host %s; see `kofn status`\n", text_of(doc, "key_problem"));
  if (text_of(doc, "waiting_key")[0])
    printf("New objects get the key %s once all hosts have it.\n", text_of(doc, "waiting_key"));
  if (result != CMD_OK) puts("server.catalog_file is not applied; the host's log says why.");
  return result;
}
