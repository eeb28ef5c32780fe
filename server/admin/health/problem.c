/* problem.c: finds the most pressing problem of a cluster, and the one thing to do about it.
 *
 * What is down comes first, then lost objects, full drives and missing chunks. The commands `drive
 * destroyed` and `host replace` are named only after an absence of cluster.replace_after. */
#include "config/base/next_step.h"
#include "server/admin/health/reports.h"
#include "server/admin/health/summary.h"
#include "storage/protocol/slots.h"

#define WAIT_WORDS "none is needed; to wait until the cluster is whole, run"
#define LOST_WORDS "bring it back; if it is lost for good, run"
#define NAMED_MAX 2 /* hosts and drives in one sentence */

struct scene {
  const struct worker *worker;
  const struct health *health;
  const struct moves *moves;
  const struct cluster_map *map;
};

/* `action` leads up to the command `next`, which may be NULL. It takes all three. */
static json_t *problem_of(json_t *problem, json_t *action, json_t *next) {
  return json_pack("{s:o, s:o, s:o?}", "problem", problem, "action", action, "next", next);
}

static json_t *plain_problem(json_t *problem, const char *action, const char *next) {
  return problem_of(problem, json_string(action), json_string(next));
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

/* Such a host runs, and needs no bringing back. The words are those of the handshake. */
static bool has_other_secret(const struct worker *w, unsigned host) {
  return host != w->objects.map->self && strstr(host_reason(w, host), "cluster secret differs");
}

json_t *admin_drive_reason(const struct worker *w, const struct health *health, unsigned drive) {
  const struct drive_report *r = &health->reports->drives[drive];
  if (admin_host_is_down(w, health, health->poll->map->drives[drive].host))
    return json_string("its host is down");
  if (r->cause.len) return admin_words("%.*s", (int)r->cause.len, (const char *)r->cause.data);
  if (admin_drive_suspect(w, drive)) return json_string("it does not answer");
  if (r->heard) return json_string("it is coming back into service");
  return json_string("its host does not say why; `kofn status` on that host does");
}

/* A drive that is removed or destroyed is missed only while it has slots. */
static bool is_missed(const struct scene *s, unsigned d) {
  const bool given_up =
      s->map->drives[d].removed || s->moves->p->drives[d].status == PLACED_DESTROYED;
  return !s->health->up[d] && (s->moves->used[d] || !given_up);
}

/* What a person has to do for a drive, the most urgent first. */
enum need {
  NEED_HOST,
  NEED_DISK,
  NEED_CHECK,
  NEED_LOOK,      /* at its host */
  NEED_NEW_DISK,  /* for which the order is given */
  NEED_DIRECTORY, /* with which it joins */
  NEED_MOVES,     /* it is given up, and only its slots have yet to move */
  NEED_PATIENCE,
};

static enum need need_of(const struct scene *s, unsigned d) {
  static const enum need by_fault[FAULTS] = {
      [FAULT_NONE] = NEED_LOOK,       [FAULT_MISSING] = NEED_DISK,
      [FAULT_FAILED] = NEED_CHECK,    [FAULT_HANGS] = NEED_LOOK,
      [FAULT_BUSY] = NEED_PATIENCE,   [FAULT_JOINING] = NEED_DIRECTORY,
      [FAULT_SYNCING] = NEED_PATIENCE};
  const struct drive_report *r = &s->health->reports->drives[d];
  if (s->map->drives[d].removed || s->moves->p->drives[d].status == PLACED_DESTROYED)
    return NEED_MOVES;
  if (admin_host_is_down(s->worker, s->health, s->map->drives[d].host)) return NEED_HOST;
  if (r->heard && r->fault == FAULT_NONE && !admin_drive_suspect(s->worker, d))
    return NEED_PATIENCE; /* It is back, and this host has yet to hear of it. */
  const struct incarnation t = cluster_incarnation(s->worker->host->cluster, d);
  const enum need need = by_fault[r->fault];
  return need <= NEED_CHECK && incarnation_is_ordered(&t) ? NEED_NEW_DISK : need;
}

static json_t *about_drive(const char *verb, const struct map_drive *drive, const char *option) {
  return admin_words("kofn drive %s %s%s", verb, shell_word(drive->name).text, option);
}

/* For a drive that is there, but cannot be filled because too few others are. */
static json_t *step_for_stranded(const struct scene *s, json_t *problem) {
  const struct state_poll *c = s->health->poll;
  bool asks = false;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (!s->moves->used[d] || state_poll_votes(c, d) || state_poll_written_off(c, d)) continue;
    if (state_poll_restored(c, d))
      return problem_of(problem, json_string("if no newer copies are left, run"),
                        about_drive("check", &s->map->drives[d], " --trust"));
    if (!state_of(c, d))
      return plain_problem(problem, "to see what it waits for, run", "kofn cluster status");
    asks = true;
  }
  if (!asks) return plain_problem(problem, WAIT_WORDS, "kofn heal watch");
  return plain_problem(problem, "too few drives are left; to go on with what they have, run",
                       "kofn lost accept");
}

static json_t *step_for_host(const char *host, bool overdue, json_t *problem) {
  if (overdue)
    return problem_of(problem, admin_words("bring %s back; if the machine is lost, run", host),
                      admin_words("kofn host replace %s", host));
  return problem_of(problem,
                    admin_words("bring %s back; on that machine, see why it is away with", host),
                    json_string("systemctl status kofn"));
}

static json_t *step_for_drive(const struct scene *s, unsigned d, json_t *problem) {
  const struct map_drive *drive = &s->map->drives[d];
  const char *host = s->map->hosts[drive->host].id;
  const enum need need = need_of(s, d);
  const bool overdue = s->moves->p->drives[d].status == PLACED_OUT;
  /* The old disk may then have the only copies. */
  const bool stranded = admin_stranded_count(s->health->poll) > 0;
  if (need == NEED_HOST && has_other_secret(s->worker, drive->host))
    return plain_problem(problem, "give every host the same secret, and where it changes run",
                         "systemctl restart kofn");
  if (need <= NEED_LOOK && overdue && s->moves->drives[d].stuck && !s->moves->frozen)
    return problem_of(problem, json_string(LOST_WORDS), about_drive("destroyed", drive, ""));
  switch (need) {
    case NEED_HOST:
      return step_for_host(host, overdue, problem);
    case NEED_DISK:
      return problem_of(
          problem, json_string(stranded ? LOST_WORDS : "put it back, or mount a new disk and run"),
          about_drive("replace", drive, ""));
    case NEED_CHECK:
      return problem_of(problem, json_string("once the cause is mended, run"),
                        about_drive("check", drive, ""));
    case NEED_LOOK:
      return problem_of(problem, admin_words("look for disk errors on %s with", host),
                        json_string("dmesg"));
    case NEED_NEW_DISK:
      if (cluster_incarnation(s->worker->host->cluster, d).obstacle == OBSTACLE_NOT_MOUNTED)
        return problem_of(problem, json_string("mount its new disk, or do without one with"),
                          about_drive("replace", drive, " --force"));
      return problem_of(problem, admin_words("give it an empty directory on %s, and run", host),
                        json_string("kofn heal watch"));
    case NEED_DIRECTORY:
      return problem_of(problem, admin_words("give it an empty directory on %s, and run", host),
                        json_string("kofn cluster status --wait"));
    case NEED_MOVES:
      return plain_problem(problem, "to follow its data to the other drives, run",
                           "kofn cluster status --wait");
    default:
      return stranded ? step_for_stranded(s, problem)
                      : plain_problem(problem, WAIT_WORDS, "kofn heal watch");
  }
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
  json_t *reason = admin_drive_reason(s->worker, s->health, first);
  json_t *words =
      admin_words("drive %s is down: %s", a.name, reason ? json_string_value(reason) : "");
  json_decref(reason);
  return words;
}

static json_t *find_down(const struct scene *s) {
  int first = -1;
  enum need most = NEED_PATIENCE;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (!is_missed(s, d)) continue;
    const enum need need = need_of(s, d);
    if (first >= 0 && need >= most) continue;
    first = (int)d;
    most = need;
  }
  return first < 0 ? NULL : step_for_drive(s, (unsigned)first, down_words(s, (unsigned)first));
}

/* ---- the rest ---- */

static json_t *find_shortage(const struct scene *s) {
  for (unsigned h = 0; h < s->map->host_count; h++) {
    const unsigned long long limit = s->health->reports->hosts[h].exhausted_fd_limit;
    if (!limit) continue;
    return plain_problem(
        admin_words("host %s is short of file descriptors (limit %llu), so requests wait or fail",
                    s->map->hosts[h].id, limit),
        "raise its hard limit of open files, or use fewer connections at a time", NULL);
  }
  return NULL;
}

static json_t *find_unreadable(const struct scene *s) {
  unsigned long long count = 0;
  for (unsigned i = 0; i < s->map->pool_count; i++) count += s->health->pools[i].unreadable;
  if (!count) return NULL;
  return plain_problem(admin_words("%llu %s too few intact chunks", count,
                                   count == 1 ? "object has" : "objects have"),
                       "to see which, run", "kofn lost list");
}

static json_t *find_full(const struct scene *s) {
  const char *name = NULL;
  bool of_index = false;
  unsigned count = 0;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const struct peer_state *state = state_of(s->health->poll, d);
    if (!state || !s->moves->used[d] || !(state->full || state->index_full) || count++) continue;
    name = s->map->drives[d].name;
    of_index = !state->full;
  }
  if (!count) return NULL;
  return plain_problem(
      count > 1 ? admin_words("drive %s and %u more are full", name, count - 1)
                : admin_words("%sdrive %s is full", of_index ? "the index of " : "", name),
      "add drives or delete objects; to see what the buckets hold, run", "kofn quota list");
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
  if (drive < 0) return NULL;
  json_t *problem = admin_words("drive %s lacks some of its data", s->map->drives[drive].name);
  if (s->worker->maintenance && runner_bandwidth(s->worker->maintenance) == 0)
    return plain_problem(problem, "repairs are paused; to go on, run", "kofn heal bandwidth auto");
  if (s->health->aside)
    return plain_problem(problem, "some cannot be rebuilt now; to see why, run", "kofn heal list");
  return plain_problem(problem, WAIT_WORDS, "kofn heal watch");
}

static json_t *find_doubt(const struct scene *s) {
  for (unsigned d = 0; d < s->map->drive_count && !s->moves->running; d++) {
    const struct peer_state *state = state_of(s->health->poll, d);
    if (state && s->moves->used[d] && (state->scrub.flags & SCRUB_OWED))
      return plain_problem(
          admin_words("drive %s may lack data, and is being compared with the others",
                      s->map->drives[d].name),
          WAIT_WORDS, "kofn heal watch");
  }
  return NULL;
}

json_t *admin_problem(const struct worker *w, const struct health *health, const struct moves *m) {
  static json_t *(*const finders[])(const struct scene *) = {
      find_down, find_unreadable, find_full, find_shortage, find_lack, find_doubt};
  const struct scene s = {w, health, m, health->poll->map};
  json_t *found = NULL;
  for (size_t i = 0; !found && i < ARRAY_LEN(finders); i++) found = finders[i](&s);
  return found;
}
