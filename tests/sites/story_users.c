/* story_users.c: a revoked right stays revoked.
 *
 * Each user may write one key, and loses that right in one way. Other operators edit the same
 * records meanwhile through other hosts, and make removed names again. None of that grants the
 * right, so no later request may pass. One user keeps the right, and must never be denied. */
#include "tests/sites/story.h"

#define USERS 5
#define EDITORS 2
#define HURRIERS 2
/* From docs/use/users.md: a change holds at once, but reads without a quorum take a minute. */
#define STALE_READ_MS (62 * SECOND_MS)

/* An admin request. '@' stands for the name of the user, its access key, its group and its policy,
 * and an apostrophe for a quotation mark. */
struct step {
  const char *method, *path, *body;
};

#define POLICY(effect)                                      \
  "{'Version':'2012-10-17','Statement':[{'Effect':'" effect \
  "','Action':'s3:*',"                                      \
  "'Resource':'arn:aws:s3:::guarded/@'}]}"
#define USER "users?name=@"
#define KEY "keys?access_key=@"
#define GROUP "groups?name=@&existing=true"

static const struct way {
  const char *name;
  bool by_group; /* The right comes from a group. */
  struct step revoke, afterwards;
} ways[] = {
    {"user removed", false, {"DELETE", USER}, {"POST", "users", "{'name':'@','policies':['@']}"}},
    {"key disabled", false, {"PUT", KEY, "{'enabled':false}"}},
    {"key removed", false, {"DELETE", KEY}},
    {"key limited", false, {"PUT", KEY, "{'policy':'other=readonly'}"}},
    {"secret replaced", false, {"PUT", KEY, "{'secret_key':'another-secret-key'}"}},
    {"user disabled", false, {"PUT", USER, "{'enabled':false}"}},
    {"policy detached", false, {"PUT", USER, "{'remove_policies':['@']}"}},
    {"policy rewritten", true, {"PUT", "policies?name=@", POLICY("Deny")}},
    {"policy removed",
     false,
     {"DELETE", "policies?name=@&force=true"},
     {"PUT", "policies?name=@", POLICY("Allow")}},
    {"group left", true, {"PUT", USER, "{'remove_groups':['@']}"}},
    {"group disabled", true, {"PUT", GROUP, "{'enabled':false}"}},
    {"group's policy detached", true, {"PUT", GROUP, "{'remove_policies':['@']}"}},
    {"group removed",
     true,
     {"DELETE", "groups?name=@"},
     {"PUT", "groups?name=@", "{'policies':['@']}"}},
};

static const struct step harmless[] = {
    {"PUT", USER, "{'display_name':'Anna'}"},
    {"PUT", USER, "{'add_policies':['diagnostics']}"},
    {"PUT", USER, "{'remove_policies':['diagnostics']}"},
    {"PUT", KEY, "{'name':'laptop'}"},
    {"PUT", KEY, "{'name':'phone'}"},
    {"PUT", GROUP, "{'add_policies':['diagnostics']}"},
    {"PUT", GROUP, "{'remove_policies':['diagnostics']}"},
};

static struct user {
  struct text name;
  const struct way *way;
  struct timing revoked;
} users[USERS];

static struct text filled(const char *pattern, const struct user *u) {
  struct text t = {""};
  for (char *at = t.s; pattern && *pattern; pattern++) {
    if (*pattern == '@')
      at = stpcpy(at, u->name.s);
    else
      *at++ = (char)(*pattern == '\'' ? '"' : *pattern);
  }
  return t;
}

static _waits_ int step_send(const struct user *u, struct step s) {
  const struct text target = text("/admin/v1/%s", filled(s.path, u).s), body = filled(s.body, u);
  return request_once(&(struct request){SITE_MAIN, s.method, target.s, slice_str(body.s)}, nullptr);
}

static _waits_ void step_must(const struct user *u, struct step s) {
  for (uint64_t waited_ms = 0;; retry_pause(&waited_ms, s.path)) {
    const int status = step_send(u, s);
    if (status / 100 == 2 || (status == 404 && !s.body)) return;
  }
}

/* Uses the right once, and returns the status. */
static _waits_ int probe(const struct user *u, bool writes) {
  const uint64_t began_ms = now_ms();
  const uint64_t effect_ms = !writes && world.faulty ? STALE_READ_MS : 0;
  const struct text target = text("/guarded/%s", u->name.s);
  const struct request r = {SITE_MAIN, writes ? "PUT" : "GET", target.s, .access_key = u->name.s};
  const int status = request_once(&r, nullptr);
  if (status == 403 && u->revoked.began_ms == NEVER)
    run_fail("%s is denied a right that was not revoked", u->name.s);
  if (u->revoked.acked_ms > began_ms - effect_ms) return status;
  if (status == 200)
    run_fail("%s may %s %llu ms after the revocation (%s)", u->name.s, r.method,
             (unsigned long long)(began_ms - u->revoked.acked_ms), u->way->name);
  if (status == 403) COUNT(denials);
  return status;
}

static _waits_ void users_prepare(void) {
  request_must(SITE_MAIN, "PUT", "/guarded", nullptr);
  for (struct user *u = users; u < users + USERS; u++) {
    /* Only a rare race leaves a removed user's key behind, so that way gets more turns. */
    const struct way *way = chance(0.4) ? ways : &PICK(ways);
    *u = (struct user){text("user%d", (int)(u - users)), way, NOT_SENT};
    step_must(u, (struct step){"PUT", "policies?name=@", POLICY("Allow")});
    step_must(u, (struct step){"PUT", "groups?name=@", "{'policies':['@']}"});
    step_must(u, (struct step){"POST", "users",
                               u->way->by_group ? "{'name':'@','groups':['@']}"
                                                : "{'name':'@','policies':['@']}"});
    step_must(u, (struct step){"POST", "keys",
                               "{'user':'@','access_key':'@','secret_key':'" SECRET "'}"});
    if (probe(u, true) != 200) run_fail("%s does not get its right", u->name.s);
  }
}

static _waits_ void editor_run(void *user) {
  for (unsigned i = 0; i < 4; i++) step_send(user, PICK(harmless));
}

/* A user that is made again before the removal has reached its key leaves that key behind. */
static _waits_ void remaker_run(void *user) {
  const struct user *u = user;
  for (unsigned i = 0; i < 20 && step_send(u, u->way->afterwards) == 409; i++) continue;
}

static _waits_ void prober_run(void *user) {
  while (world.faulty && fiber_sleep(below(6 * SECOND_MS)) == 0) probe(user, chance(0.7));
}

/* Keeps reads of the user's records in flight at the hosts while the right is revoked. */
static _waits_ void hurrier_run(void *user) {
  const struct user *u = user;
  for (unsigned i = 0, after = 0; i < 40 && after < 3 && fiber_sleep(below(5)) == 0; i++) {
    after += u->revoked.acked_ms != NEVER;
    probe(u, true);
  }
}

static _waits_ int user_play(void *arg, size_t i) {
  struct user *u = &users[i];
  struct fiber_group others = {0};
  fiber_spawn(&others, FIBERS_MAX, prober_run, u);
  fiber_sleep(below(50 * SECOND_MS));
  for (unsigned n = 0; n < EDITORS; n++) fiber_spawn(&others, FIBERS_MAX, editor_run, u);
  if (i > 0) {
    for (unsigned n = 0; n < HURRIERS; n++) fiber_spawn(&others, FIBERS_MAX, hurrier_run, u);
    fiber_sleep(below(20));
    u->revoked.began_ms = now_ms();
    if (u->way->afterwards.method && strcmp(u->way->afterwards.method, "POST") == 0)
      fiber_spawn(&others, FIBERS_MAX, remaker_run, u);
    step_must(u, u->way->revoke);
    u->revoked.acked_ms = now_ms();
    TRACE("%s has lost its right: %s", u->name.s, u->way->name);
    COUNT(revocations);
    probe(u, true);
    if (u->way->afterwards.method) step_send(u, u->way->afterwards);
  }
  fiber_join(&others);
  for (unsigned n = 0; n < 4; n++)
    for (uint64_t waited_ms = 0; probe(u, n % 2) != (i > 0 ? 403 : 200);)
      retry_pause(&waited_ms, "a user's request");
  return 0;
}

static _waits_ void users_play(void *arg) {
  fiber_for_each(USERS, USERS, user_play, nullptr);
}

const struct story story_users = {"users", users_prepare, users_play};
