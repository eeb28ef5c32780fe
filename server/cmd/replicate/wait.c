/* wait.c: `kofn replicate wait`.
 *
 *   the targets -> the catalog -> rechecks of late writes -> a recovery point of each backup */
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "config/config.h"
#include "server/client/advice.h"
#include "server/cmd/replicate/shared.h"

#define POINT_WAIT_MS 900000    /* without --timeout; later writes can delay a point for ever */
#define POINT_WAIT_MS_MIN 10000 /* An idle backup must pass `--timeout 1s`, as it did in 0.4.0. */
#define HOPELESS_WAIT_MS 30000  /* for a point, if the command fails anyway */
#define ANSWER_MS_MIN 30000
#define LINE_EVERY_MS 10000
#define RECHECK_GRACE_MS 10000 /* A short --timeout must not fail because of its own rechecks. */

/* How far the copies are that `wait` waits for. */
struct state {
  bool behind, failing, awaits_point;
  const json_t *unconfirmed; /* a recovery point that may lack the writes, or NULL */
  const char *bucket;        /* the first of which something will not arrive, or NULL */
  const char *hopeless;      /* why some will not arrive, or NULL */
  const char *cause;         /* what a target says that refuses many objects, or NULL */
  const char *paused;        /* why this cluster sends nothing to a target, or NULL */
  const json_t *lacking;     /* a target that lacks versions of the last recovery point, or NULL */
};

/* Takes in a target or a catalog. A refusal from before the command may have been fixed since. */
static void standing_add(struct state *s, const json_t *copy, long long began_ms,
                         long long goal_ms) {
  const long long refused_ms = number_of(copy, "refused_ms");
  if (!json_is_object(copy) || strcmp(text_of(copy, "state"), "disabled") == 0) return;
  if (refused_ms >= began_ms)
    s->hopeless = "the remote refuses a bucket";
  else if (refused_ms || (number_of(copy, "through_ms") < goal_ms && !flag_of(copy, "stuck")))
    s->behind = true;
  if (!s->hopeless && number_of(copy, "refused")) s->hopeless = "some objects cannot be replicated";
  if (flag_of(copy, "stuck")) s->cause = text_of(copy, "error");
  if (!s->bucket && text_of(copy, "to")[0] && !flag_of(copy, "pending") &&
      (refused_ms || number_of(copy, "refused")))
    s->bucket = text_of(copy, "bucket");
  if (flag_of(copy, "lacks_versions")) s->lacking = copy;
  s->failing |= text_of(copy, "error")[0] != 0;
  if (flag_of(copy, "paused")) s->paused = text_of(copy, "error");
}

static int standing_tell(const struct state *s) {
  struct sentence next = {""};
  if (s->paused) return advice_print("see `kofn help site`", "kofn: %s", s->paused);
  if (!s->behind && !s->hopeless && s->lacking) {
    const char *bucket = text_of(s->lacking, "bucket");
    sentence_add(&next, "once the cause is fixed, run `kofn replicate resync %s`", bucket);
    return advice_print(next.text, "kofn: a restore of %s would lack versions", bucket);
  }
  if (!s->behind && !s->hopeless) {
    if (s->failing) puts("All earlier writes are replicated. Later changes may still be pending.");
    return CMD_OK;
  }
  if (s->behind)
    sentence_add(&next, "`kofn replicate status` shows the progress");
  else if (s->bucket)
    sentence_add(&next, "once the cause is fixed, `kofn replicate resync %s` tries again at once",
                 s->bucket);
  else
    sentence_add(&next, "once the cause is fixed, run `kofn replicate wait` again");
  const char *cause = s->cause ? s->cause : "";
  int len = (int)strlen(cause);
  if (len && cause[len - 1] == '.') len--; /* The sentence goes on. */
  advice_print(next.text, "kofn: %s%s%.*s",
               s->behind ? "not everything is replicated yet" : s->hopeless, s->cause ? ": " : "",
               len, cause);
  return cmd_cause(s->behind ? CAUSE_TIMEOUT : CAUSE_FAILED);
}

/* Has the keys compared again whose writes may have reached a target late. Returns the exit status,
 * and sets *ret_count, which is -1 if the host is still busy with an earlier request. */
static int rechecks_start(const struct cmd_args *a, long long *ret_count) {
  json_auto_t *doc = nullptr;
  struct path p = {ROUTE "?recheck=true"};
  path_add(&p, "bucket", a->word_count ? a->words[0] : nullptr);
  cmd_set_timeout(CHECK_MS);
  const int result = replicate_ask(a, "GET", &p, &doc);
  *ret_count = number_of(doc, "rechecked");
  return result;
}

/* The request for recovery points. */
struct points {
  json_t *answer; /* It has a ticket for each remote. */
  uint64_t asked_ms;
};

static void points_free(struct points *p) {
  json_decref(TAKE(p->answer));
}

static bool point_is_answered(const struct points *p, size_t remote, const json_t *point) {
  const json_t *asked = json_array_get(json_object_get(p->answer, "remotes"), remote);
  return asked &&
         number_of(point, "answered") >= number_of(json_object_get(asked, "point"), "ticket");
}

static bool point_is_pending(const struct points *p, size_t remote, const json_t *point) {
  return !point_is_answered(p, remote, point) ||
         (!text_of(point, "error")[0] && number_of(point, "buckets_behind") &&
          number_of(point, "outdated_ms") < number_of(p->answer, "asked_ms"));
}

/* A restore goes to the last recovery point, so that must have all that was waited for. The point
 * also proves that the remote still has the backup. If not, the targets fall behind again. */
static int points_follow(const struct cmd_args *a, const json_t *doc, uint64_t ms, struct points *p,
                         struct state *s) {
  struct path path = {ROUTE "?point=true"};
  const json_t *remote;
  size_t i;
  if (s->behind) {
    points_free(p);
    return CMD_OK;
  }
  json_array_foreach(json_object_get(doc, "remotes"), i, remote) {
    const json_t *point = json_object_get(remote, "point");
    if (!point) continue;
    s->awaits_point |=
        s->hopeless ? !point_is_answered(p, i, point) : point_is_pending(p, i, point);
    if (text_of(point, "error")[0] || point_is_pending(p, i, point)) s->unconfirmed = point;
  }
  if (p->answer || !s->awaits_point) return CMD_OK;
  p->asked_ms = ms;
  path_add(&path, "bucket", a->word_count ? a->words[0] : nullptr);
  return replicate_ask(a, "GET", &path, &p->answer);
}

static bool wait_is_over(const struct state *s, const struct points *p, uint64_t ms,
                         uint64_t timeout_ms) {
  if (s->behind) return ms >= timeout_ms;
  if (!s->awaits_point) return true;
  if (s->hopeless) return ms >= MIN(timeout_ms, p->asked_ms + HOPELESS_WAIT_MS);
  if (timeout_ms == UINT64_MAX) return ms >= p->asked_ms + POINT_WAIT_MS;
  return ms >= MAX(timeout_ms, POINT_WAIT_MS_MIN);
}

static int point_tell(const json_t *point) {
  const char *error = text_of(point, "error");
  advice_print("run `kofn replicate wait` again; until it succeeds, a restore needs --latest",
               "kofn: no recovery point at %s confirms the writes%s%s", text_of(point, "remote"),
               error[0] ? ": " : " yet", error);
  return cmd_cause(error[0] ? CAUSE_FAILED : CAUSE_TIMEOUT);
}

/* Each answer reads the state of all buckets, which can take a busy host minutes. */
static void answer_timeout_set(uint64_t ms, uint64_t timeout_ms) {
  const uint64_t left_ms = timeout_ms - MIN(ms, timeout_ms);
  cmd_set_timeout(left_ms > ANSWER_MS_MIN ? MIN(left_ms, CHECK_MS) : ANSWER_MS_MIN);
}

int cmd_replicate_wait(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  const uint64_t began_ns = uv_hrtime();
  uint64_t timeout_ms = UINT64_MAX, line_ms = LINE_EVERY_MS;
  long long rechecks = -1;
  _cleanup_(points_free) struct points points = {0};
  if (a->timeout && config_parse_time(a->timeout, &timeout_ms) < 0)
    return cmd_misused("replicate", "--timeout needs a time such as 90s or 2h, not `%s`",
                       a->timeout);
  for (long long began_ms = 0, catalog_ms = 0, goal_ms = INT64_MAX;; usleep(ANSWER_POLL_US)) {
    answer_timeout_set((uv_hrtime() - began_ns) / 1000000, timeout_ms);
    const int result = replicate_targets_ask(a, catalog_ms, &doc);
    if (result != CMD_OK) return result;
    const uint64_t ms = (uv_hrtime() - began_ns) / 1000000;
    const json_t *targets = json_object_get(doc, "targets"), *item;
    const json_t *remotes = a->word_count ? nullptr : json_object_get(doc, "remotes");
    struct state s = {false};
    size_t i;
    if (!began_ms) began_ms = number_of(doc, "asked_ms");
    /* Each answer covers all that waits, and does so more closely once the queue is short. */
    long long horizon_ms = number_of(doc, "asked_ms");
    json_array_foreach(targets, i, item) {
      horizon_ms = MAX(horizon_ms, number_of(item, "horizon_ms"));
    }
    goal_ms = flag_of(doc, "scans_pending") ? INT64_MAX : MAX(began_ms, MIN(goal_ms, horizon_ms));
    json_array_foreach(targets, i, item) standing_add(&s, item, began_ms, goal_ms);
    /* The catalog says where each bucket's backup is, so it is copied after the buckets. */
    if (!catalog_ms && !(s.behind && json_object_size(json_object_get(doc, "backups"))))
      catalog_ms = MAX(began_ms, number_of(doc, "answered_ms"));
    json_array_foreach(remotes, i, item) {
      const long long since_ms = MAX(began_ms, catalog_ms);
      standing_add(&s, json_object_get(item, "catalog"), since_ms, since_ms);
    }
    if (!s.behind && !s.hopeless && rechecks < 0) {
      const int started = rechecks_start(a, &rechecks);
      if (started != CMD_OK) return started;
      if (rechecks > 0) { /* The wait begins again, and now covers them. */
        began_ms = catalog_ms = 0;
        goal_ms = INT64_MAX;
        timeout_ms = MAX(timeout_ms, ms + RECHECK_GRACE_MS);
        continue;
      }
      s.behind = rechecks < 0;
    }
    answer_timeout_set(ms, timeout_ms);
    if (points_follow(a, doc, ms, &points, &s) != CMD_OK) return CMD_FAILED;
    const bool over = wait_is_over(&s, &points, ms, timeout_ms);
    if (!over && (a->json || ms < line_ms)) continue;
    cmd_report(doc);
    json_array_foreach(targets, i, item) replicate_target_print(item);
    json_array_foreach(remotes, i, item) replicate_remote_print(item, targets);
    print_uncopied(json_object_get(doc, "uncopied"));
    fflush(stdout);
    line_ms = ms + LINE_EVERY_MS;
    if (over) return s.unconfirmed && !s.hopeless ? point_tell(s.unconfirmed) : standing_tell(&s);
  }
}
