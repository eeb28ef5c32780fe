/* problem.c: finds the most pressing problem of a cluster, and its verdict. advice.c has the steps.
 *
 * A clone comes first, then what is down, lost objects, full drives and missing chunks. The command
 * `drive destroyed` is named only after an absence of cluster.replace_after. */
#include "server/admin/health/advice.h"
#include "server/admin/health/summary.h"
#include "server/admin/health/work.h"
#include "storage/net/runs.h"
#include "storage/protocol/slots.h"

#define NAMED_MAX 2 /* hosts and drives in one sentence */

struct scene {
  const struct worker *worker;
  const struct health *health;
  const struct moves *moves;
  const struct cluster_map *map;
};

static json_t *advice_for(const struct scene *s, enum problem problem, unsigned drive) {
  const bool paused = (admin_paused_host(s->health) && !s->health->aside) ||
                      (s->worker->maintenance && runner_bandwidth(s->worker->maintenance) == 0);
  const bool waits =
      problem == PROBLEM_DRAINING || problem == PROBLEM_HEALING || problem == PROBLEM_HEAL_BLOCKED;
  return advice_json(s->worker, s->health, paused && waits ? PROBLEM_HEAL_PAUSED : problem, drive);
}

/* Takes ownership of `words`. */
static json_t *problem_json(const struct scene *s, enum problem problem, unsigned drive,
                            json_t *words) {
  json_t *out = advice_for(s, problem, drive);
  json_object_set_new(out, "problem", words);
  return out;
}

/* ---- hosts and drives that are down ---- */

bool admin_host_is_down(const struct worker *w, const struct health *health, unsigned host) {
  const struct cluster_map *map = health->poll->map;
  if (host == map->self || health->reports->hosts[host].answers) return false;
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host && health->up[d]) return false;
  return true;
}

static const char *host_reason(const struct worker *w, unsigned host) {
  const char *trouble = peer_host_trouble(w->peer_hosts[host]);
  return trouble[0] ? trouble : "it does not answer";
}

/* Such a host runs, and needs no bringing back. */
static bool has_other_secret(const struct worker *w, unsigned host) {
  return host != w->objects.map->self && peer_host_refusal(w->peer_hosts[host]) == REFUSED_SECRET;
}

json_t *admin_drive_reason(const struct worker *w, const struct health *health, unsigned drive) {
  const struct drive_report *r = &health->reports->drives[drive];
  if (admin_host_is_down(w, health, health->poll->map->drives[drive].host))
    return json_string("its host is down");
  if (r->fault == FAULT_SYNCING && health->stranded && admin_drive_is_stranded(health->poll, drive))
    return json_string("it lacks metadata, and too few drives are in service to copy it from");
  if (r->cause.len) return admin_words("%.*s", (int)r->cause.len, (const char *)r->cause.data);
  if (admin_drive_suspect(w, drive)) return json_string("it does not answer");
  if (r->heard) return json_string("it is coming back into service");
  return json_string("run `kofn status` on its host to see the reason");
}

/* A drive that is removed or destroyed is missed only while it has slots. */
static bool is_missed(const struct scene *s, unsigned d) {
  const bool given_up =
      s->map->drives[d].removed || s->moves->p->drives[d].status == PLACED_DESTROYED;
  return !s->health->up[d] && (s->moves->used[d] || !given_up);
}

/* Returns true if the drive is given up, and other drives will take all its slots. */
static bool is_draining(const struct scene *s, unsigned d) {
  const struct moves *m = s->moves;
  if (m->frozen || (m->drives[d].kept && !m->p->copies)) return false;
  return m->p->drives[d].status == PLACED_DESTROYED ||
         (s->map->drives[d].removed && !m->drives[d].stuck);
}

static enum problem problem_of_disk(const struct scene *s, unsigned d) {
  const struct drive_report *r = &s->health->reports->drives[d];
  const struct incarnation t = cluster_incarnation(s->worker->host->cluster, d);
  const unsigned defect = r->fault == FAULT_FAILED ? r->detail.defect : DEFECT_OTHER;
  if (r->fault == FAULT_JOINING || incarnation_is_ordered(&t))
    return t.obstacle == OBSTACLE_NOT_MOUNTED ? PROBLEM_NEW_DISK_NOT_MOUNTED
                                              : PROBLEM_NEW_DISK_NEEDED;
  if (defect == DEFECT_DENIED) return PROBLEM_ACCESS_DENIED;
  if (defect == DEFECT_LOG_DAMAGED) return PROBLEM_LOG_DAMAGED;
  if (!drive_is_replaceable(s->map, d)) return PROBLEM_NO_REDUNDANCY;
  if (defect == DEFECT_INDEX_OFFLINE) return PROBLEM_INDEX_OFFLINE;
  if (defect == DEFECT_NEEDS_REBUILD) return PROBLEM_REBUILD_NEEDED;
  return r->fault == FAULT_MISSING ? PROBLEM_DISK_MISSING : PROBLEM_DRIVE_FAILED;
}

/* A drive that is there fills by itself, unless too few others are. No loss is accepted while
 * another drive may still bring its data. */
static enum problem problem_of_return(const struct scene *s, unsigned d) {
  const struct state_poll *c = s->health->poll;
  bool restored = false;
  if (!s->health->stranded || state_poll_votes(c, d) || state_poll_written_off(c, d))
    return PROBLEM_HEALING;
  for (unsigned i = 0; i < s->map->drive_count; i++) {
    if (!s->moves->used[i]) continue;
    if (!state_of(c, i) && !state_poll_written_off(c, i)) return PROBLEM_HEALING;
    restored = restored || state_poll_restored(c, i);
  }
  if (state_poll_restored(c, d)) return PROBLEM_ONLY_OLD_COPIES;
  return restored ? PROBLEM_HEALING : PROBLEM_TOO_FEW_DRIVES;
}

static enum problem problem_of_fault(const struct scene *s, unsigned d) {
  const struct drive_report *r = &s->health->reports->drives[d];
  const unsigned host = s->map->drives[d].host;
  if (admin_host_is_down(s->worker, s->health, host))
    return has_other_secret(s->worker, host) ? PROBLEM_SECRET_DIFFERS : PROBLEM_HOST_DOWN;
  switch (r->fault) {
    case FAULT_NONE: /* It may be back before this host has heard of that. */
      return r->heard && !admin_drive_suspect(s->worker, d) ? PROBLEM_HEALING : PROBLEM_DRIVE_HANGS;
    case FAULT_HANGS:
      return PROBLEM_DRIVE_HANGS;
    case FAULT_BUSY:
      return PROBLEM_HEALING;
    case FAULT_SYNCING:
      return problem_of_return(s, d);
    default:
      return problem_of_disk(s, d);
  }
}

static bool keeps_only_copy(const struct scene *s, unsigned d) {
  return s->health->reports->drives[d].detail.defect == DEFECT_ONLY_COPY;
}

/* Only a drive whose data is out of reach is ever called destroyed. */
static enum problem problem_of_drive(const struct scene *s, unsigned d) {
  if (keeps_only_copy(s, d)) return PROBLEM_ONLY_COPY;
  const enum problem problem = problem_of_fault(s, d);
  /* A drive that waits to be trusted drains only afterwards, because no other has its rows. */
  if (is_draining(s, d) && problem != PROBLEM_ONLY_OLD_COPIES) return PROBLEM_DRAINING;
  const bool gone = problem == PROBLEM_HOST_DOWN || problem == PROBLEM_DISK_MISSING ||
                    problem == PROBLEM_DRIVE_HANGS;
  const bool overdue = s->moves->p->drives[d].status == PLACED_OUT || s->map->drives[d].removed;
  return gone && overdue && s->moves->drives[d].stuck && !s->moves->frozen ? PROBLEM_MOVE_BLOCKED
                                                                           : problem;
}

json_t *admin_drive_advice(const struct worker *w, const struct health *health,
                           const struct moves *m, unsigned drive) {
  const struct scene s = {w, health, m, health->poll->map};
  return is_missed(&s, drive) ? advice_for(&s, problem_of_drive(&s, drive), drive) : nullptr;
}

struct subject {
  const char *kind, *name;
};

static struct subject subject_of(const struct scene *s, unsigned d) {
  const unsigned host = s->map->drives[d].host;
  if (admin_host_is_down(s->worker, s->health, host))
    return (struct subject){"host", s->map->hosts[host].id};
  return (struct subject){"drive", s->map->drives[d].name};
}

/* Names the subject of drive `first`, and then the others. A host stands for all its drives. */
static json_t *down_words(const struct scene *s, unsigned first) {
  const struct subject a = subject_of(s, first);
  const unsigned host = s->map->drives[first].host;
  bool named[MAP_HOSTS_MAX] = {0};
  struct subject b = a;
  unsigned count = 1;
  named[host] = admin_host_is_down(s->worker, s->health, host);
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const unsigned of = s->map->drives[d].host;
    if (d == first || named[of] || !is_missed(s, d)) continue;
    named[of] = admin_host_is_down(s->worker, s->health, of);
    if (++count == NAMED_MAX) b = subject_of(s, d);
  }
  const bool refused = named[host] && has_other_secret(s->worker, host);
  const char *colon = refused ? ": " : "", *why = refused ? host_reason(s->worker, host) : "";
  if (count > NAMED_MAX)
    return admin_words("%s %s, %s %s and %u more are down%s%s", a.kind, a.name, b.kind, b.name,
                       count - NAMED_MAX, colon, why);
  if (count > 1)
    return admin_words("%s %s and %s %s are down%s%s", a.kind, a.name, b.kind, b.name, colon, why);
  if (named[host]) return admin_words("host %s is down: %s", a.name, host_reason(s->worker, host));
  json_auto_t *reason = admin_drive_reason(s->worker, s->health, first);
  return admin_words("drive %s is down: %s", a.name, reason ? json_string_value(reason) : "");
}

static json_t *find_down(const struct scene *s) {
  unsigned first = 0;
  enum problem most = PROBLEMS;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const enum problem problem = is_missed(s, d) ? problem_of_drive(s, d) : PROBLEMS;
    if (problem >= most) continue;
    first = d;
    most = problem;
  }
  return most == PROBLEMS ? nullptr : problem_json(s, most, first, down_words(s, first));
}

/* ---- clones ---- */

static bool is_refused_as_clone(const struct scene *s) {
  for (unsigned h = 0; h < s->map->host_count; h++)
    if (h != s->map->self && peer_host_refusal(s->worker->peer_hosts[h]) == REFUSED_CLONE)
      return true;
  return false;
}

/* Returns NULL if the host has no clone. */
static json_t *clone_words(const struct scene *s, unsigned host) {
  const char *id = s->map->hosts[host].id;
  struct clone_sighting clone;
  if (host == s->map->self && is_refused_as_clone(s))
    return admin_words(RUN_CLONE_WORDS " %s, and this one is refused", id);
  if (!cluster_find_clone(s->worker->host->cluster, host, &clone)) return nullptr;
  if (!clone.address[0]) return admin_words(RUN_CLONE_WORDS " %s", id);
  return admin_words(
      RUN_CLONE_WORDS " %s: the one at %s is refused%s", id, clone.address,
      admin_host_is_down(s->worker, s->health, host) ? ", and the other is down" : "");
}

static json_t *find_clone(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    json_t *words = clone_words(s, s->map->drives[d].host);
    if (words) return problem_json(s, PROBLEM_HOST_CLONED, d, words);
  }
  return nullptr;
}

/* ---- the rest ---- */

static json_t *find_shortage(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const unsigned h = s->map->drives[d].host;
    const unsigned long long limit = s->health->reports->hosts[h].exhausted_fd_limit;
    if (!limit) continue;
    return problem_json(
        s, PROBLEM_FEW_DESCRIPTORS, d,
        admin_words("host %s is short of file descriptors (limit %llu), so requests wait or fail",
                    s->map->hosts[h].id, limit));
  }
  return nullptr;
}

static json_t *find_unsaved(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const unsigned h = s->map->drives[d].host;
    if (s->health->reports->hosts[h].state_unsaved)
      return problem_json(s, PROBLEM_STATE_UNSAVED, d,
                          admin_words("host %s cannot save its state", s->map->hosts[h].id));
  }
  return nullptr;
}

static json_t *find_only_copy(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count; d++)
    if (keeps_only_copy(s, d))
      return problem_json(
          s, PROBLEM_ONLY_COPY, d,
          admin_words("drive %s may hold the only copy of some data", s->map->drives[d].name));
  return nullptr;
}

static json_t *find_unreadable(const struct scene *s) {
  unsigned long long count = 0;
  for (unsigned i = 0; i < s->map->pool_count; i++) count += s->health->pools[i].unreadable;
  if (!count) return nullptr;
  return problem_json(s, PROBLEM_OBJECTS_UNREADABLE, 0,
                      admin_words("%llu %s too few intact chunks", count,
                                  count == 1 ? "object has" : "objects have"));
}

static json_t *find_missing_key(const struct scene *s) {
  bool seen[MAP_HOSTS_MAX] = {0};
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const unsigned h = s->map->drives[d].host;
    if (seen[h] || s->map->hosts[h].gone) continue;
    seen[h] = true;
    const struct slice told = s->health->reports->hosts[h].config_summary;
    json_auto_t *summary = json_loadb((const char *)told.data, told.len, 0, nullptr);
    const json_t *words = json_object_get(json_object_get(summary, "keys"), "problem");
    if (json_is_string(words))
      return problem_json(s, PROBLEM_KEY_MISSING, d,
                          admin_words("host %s %s", s->map->hosts[h].id, json_string_value(words)));
  }
  return nullptr;
}

static json_t *find_full(const struct scene *s) {
  const char *name = nullptr;
  bool of_index = false;
  unsigned count = 0, first = 0;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const struct peer_state *state = state_of(s->health->poll, d);
    if (!state || !s->moves->used[d] || !(state->full || state->index_full) || count++) continue;
    name = s->map->drives[d].name;
    first = d;
    of_index = !state->full;
  }
  if (!count) return nullptr;
  return problem_json(
      s, PROBLEM_DRIVE_FULL, first,
      count > 1 ? admin_words("drive %s and %u more are full", name, count - 1)
                : admin_words("%sdrive %s is full", of_index ? "the index of " : "", name));
}

/* Returns a drive that lacks rows or chunks, or -1. What a move has yet to bring does not count,
 * because the former drive still serves it. */
static int drive_that_lacks(const struct scene *s) {
  const struct state_poll *c = s->health->poll;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; state_poll_votes(c, d) && heal_tally_next(&r, &t);) {
      if (t.pool >= s->map->pool_count || t.partition >= partition_count ||
          !placement_is_open(c->placement, t.pool))
        continue;
      uint32_t missing = t.missing & slots_all(c->placement->n[t.pool]);
      if (!t.aside) missing &= ~placement_filling(c->placement, t.pool, t.partition);
      if (missing)
        return placement_slots(c->placement, t.pool, t.partition)[__builtin_ctz(missing)];
    }
  }
  return -1;
}

static json_t *find_lack(const struct scene *s) {
  const int drive = drive_that_lacks(s);
  if (drive < 0) return nullptr;
  json_auto_t *obstacle = admin_heal_obstacle(s->worker, s->health);
  return problem_json(s, s->health->aside || obstacle ? PROBLEM_HEAL_BLOCKED : PROBLEM_HEALING,
                      (unsigned)drive,
                      admin_words("drive %s lacks some of its data", s->map->drives[drive].name));
}

static json_t *find_doubt(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count && !s->moves->running; d++) {
    const struct peer_state *state = state_of(s->health->poll, d);
    if (state && s->moves->used[d] && (state->scrub.flags & SCRUB_OWED))
      return problem_json(
          s, PROBLEM_HEALING, d,
          admin_words("drive %s may lack data, and is being compared with the others",
                      s->map->drives[d].name));
  }
  return nullptr;
}

/* A host that hangs keeps its connections for some seconds, so its drives still count as up. */
static json_t *find_silence(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count; d++)
    if (s->moves->used[d] && !s->health->poll->drives[d].heard)
      return problem_json(s, PROBLEM_DRIVE_HANGS, d,
                          admin_words("drive %s has not answered; it or its host may hang",
                                      s->map->drives[d].name));
  return nullptr;
}

/* Returns the problem and its advice (advice.h), or NULL if nothing is wrong. */
static json_t *problem_find(const struct worker *w, const struct health *health,
                            const struct moves *m) {
  static json_t *(*const finders[])(const struct scene *) = {
      find_clone,    find_down,    find_only_copy, find_unreadable, find_missing_key, find_full,
      find_shortage, find_unsaved, find_lack,      find_doubt,      find_silence};
  const struct scene s = {w, health, m, health->poll->map};
  json_t *found = nullptr;
  for (size_t i = 0; !found && i < ARRAY_LEN(finders); i++) found = finders[i](&s);
  return found;
}

static const char *const verdicts[] = {[STATUS_HEALTHY] = "healthy",
                                       [STATUS_DEGRADED] = "degraded",
                                       [STATUS_READ_ONLY] = "read-only",
                                       [STATUS_UNAVAILABLE] = "data unavailable"};

json_t *admin_summary(const struct worker *w, const struct health *health, const struct moves *m,
                      const struct space *space) {
  const struct survived s = protection_of_cluster(&health->evidence, health->pools);
  json_t *out = problem_find(w, health, m);
  const char *verdict = verdicts[protection_verdict(s, out != nullptr)];
  if (!out)
    out = json_pack("{s:n, s:n, s:n, s:n, s:n, s:[]}", "problem", "code", "risk", "action", "next",
                    "steps");
  json_object_set_new(out, "verdict", json_string(verdict));
  json_object_set_new(out, "hosts_may_fail", json_integer(s.reads.hosts));
  json_object_set_new(out, "drives_may_fail", json_integer(MAX(s.reads.drives, 0)));
  json_object_set_new(out, "hosts_may_fail_writes", json_integer(s.writes.hosts));
  json_object_set_new(out, "drives_may_fail_writes", json_integer(MAX(s.writes.drives, 0)));
  space_describe(health, &space->all, out);
  return out;
}
