/* resume.c: `kofn site resume`, which makes this cluster the writer at a remote. */
#include "config/util/clock.h"
#include "server/client/advice.h"
#include "server/client/moment.h"
#include "server/cmd/replicate/shared.h"

static void time_print(const char *lead, long long ms) {
  if (ms)
    printf("%s %s, %s.\n", lead, moment_utc(ms).text, moment_age(ms, (int64_t)realtime_ms()).text);
}

static void plan_print(const json_t *plan) {
  const json_t *partial = json_object_get(plan, "partial"), *name;
  struct sentence s = {""};
  size_t i;
  time_print("The backup's last recovery point arrived at", number_of(plan, "last_point_ms"));
  time_print("This cluster goes on from the recovery point of", number_of(plan, "origin_ms"));
  if (!flag_of(plan, "backup"))
    sentence_add(&s, "Replicas at %s that this cluster lacks may be overwritten or deleted.",
                 text_of(plan, "remote"));
  else if (flag_of(plan, "versioned"))
    sentence_add(&s,
                 "The backup will follow this cluster. Replicas that it lacks are marked as "
                 "deleted. Until they expire, `kofn site restore --at` can fetch them.");
  else
    sentence_add(&s,
                 "The backup will follow this cluster. Replicas that it lacks are overwritten or "
                 "deleted, and a store without versioning cannot bring them back.");
  sentence_print("", &s);
  s = (struct sentence){"These buckets may lack objects, so their replicas are not deleted:"};
  json_array_foreach(partial, i, name) sentence_add(&s, " %s", json_string_value(name));
  if (i) sentence_print("", &s);
}

static int resume_ask(const struct cmd_args *a, bool dry_run, json_t **ret_answer) {
  struct path p = {"/admin/v1/site/resume"};
  path_add(&p, "force", a->force ? "true" : nullptr);
  path_add(&p, "dry_run", dry_run ? "true" : nullptr);
  path_add(&p, "remote", a->words[0]);
  const int result = replicate_ask(a, "POST", &p, ret_answer);
  const json_t *problems = json_object_get(*ret_answer, "problems");
  if (a->json && problems && (result != CMD_OK || !dry_run)) print_json(*ret_answer);
  if (a->json || (result == CMD_OK && !dry_run)) return result;
  print_sentences(result == CMD_OK ? "warning: " : "problem: ", problems);
  fflush(stdout);
  if (problems && result != CMD_OK)
    advice_print("fix that and try again, or accept it with --force", "kofn: nothing was changed");
  return result;
}

int cmd_site_resume(const struct cmd_args *a) {
  json_auto_t *answer = nullptr;
  if (a->json && !a->yes) return cmd_misused("site", "--json needs --yes");
  cmd_set_timeout(CHECK_MS);
  int result = resume_ask(a, true, &answer);
  if (result != CMD_OK) return result;
  if (!a->json && !flag_of(answer, "is_writer")) {
    plan_print(answer);
    if (!a->yes && !cmd_confirmed("site")) return CMD_REFUSED;
  }
  result = resume_ask(a, false, &answer);
  if (result != CMD_OK || a->json) return result;
  printf("This cluster replicates to %s", text_of(answer, "remote"));
  if (flag_of(answer, "backup")) printf(", as generation %lld", number_of(answer, "generation"));
  puts(". `kofn replicate wait` returns when\neverything has arrived.");
  return CMD_OK;
}
