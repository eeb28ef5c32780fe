/* share.c: see share.h. */
#include "storage/maintain/task/task.h"
#include "storage/protocol/slots.h"

#define WINDOW_MS 500
#define BUSY_LOAD 0.5
#define STILL_BUSY_LOAD 0.35
/* Chunks for each request of a client. A job spends only a part of its time at any one drive. */
#define JOBS_URGENT 0.6
#define JOBS_OTHER 0.15
#define FAR_MS 4 /* Such a round trip takes longer than the read of a chunk. */
#define ROWS_PER_CHUNK 4
/* Each host may always run so many. Most of a row's time is spent waiting for commits. */
#define CHUNK_JOBS_MIN 0.25
#define ROW_JOBS_MIN 3.0
#define SCAN_BYTES_PER_S 100e6 /* what a scan's time is worth under a fixed bandwidth */
#define REST_MS_MAX 2000.0
#define CROWD_JOBS 8
#define PROBE_MS_MAX 3000
#define CALM_TIMES 4
#define STILL_BUSY_MS 2000

static struct share_class *class_at(struct runner *r, const struct share_ticket *t, unsigned i) {
  return &r->share.drives[t->drives[i]].classes[t->kind][t->urgent];
}

bool share_is_busy(const struct runner *r, unsigned drive) {
  return r->pace.rate == BANDWIDTH_AUTO && r->share.drives[drive].load > 0;
}

/* Returns how many such jobs the ticket's drive `i` allows on average, or 0 for any number. */
static double jobs_allowed(const struct runner *r, const struct share_ticket *t, unsigned i) {
  if (!share_is_busy(r, t->drives[i])) return 0;
  /* A batch of writes counts as one request, however many clients share it. */
  const double load = r->share.drives[t->drives[i]].load;
  const double chunks =
      (t->urgent ? MAX(load * JOBS_URGENT, t->far ? 2 : 1) : load * JOBS_OTHER) / MAX(t->hosts, 1u);
  return t->kind == PERMIT_ROW ? MAX(chunks * ROWS_PER_CHUNK, ROW_JOBS_MIN)
                               : MAX(chunks, CHUNK_JOBS_MIN);
}

/* Returns the rest after which the job's last step has kept to the share of its drive `i`. */
static uint64_t rest_ms(struct runner *r, const struct share_ticket *t, unsigned i) {
  const uint64_t now = env_now_ms(r->o->env);
  const double allowed = jobs_allowed(r, t, i), jobs = class_at(r, t, i)->jobs;
  if (allowed <= 0 || jobs <= allowed || now <= t->resumed_ms) return 0;
  return (uint64_t)MIN((double)(now - t->resumed_ms) * (jobs / allowed - 1), REST_MS_MAX);
}

static bool drive_is_crowded(const struct shared_drive *d) {
  unsigned jobs = 0;
  for (enum permit kind = 0; kind < PERMITS; kind++)
    jobs += d->classes[kind][0].jobs + d->classes[kind][1].jobs;
  return jobs >= CROWD_JOBS;
}

/* A job that is refused keeps later ones from its busy drives, so that it cannot starve. Lowers
 * `retry_ms` to the end of a rest that the job waits for. */
static bool ticket_admit(struct runner *r, struct share_ticket *t, uint64_t *retry_ms) {
  const uint64_t now = env_now_ms(r->o->env);
  t->admitted = true;
  t->resumed_ms = now;
  for (unsigned i = 0; i < t->drive_count; i++) {
    const struct share_class *c = class_at(r, t, i);
    const double allowed = jobs_allowed(r, t, i);
    if (allowed <= 0) continue;
    if (now < c->resume_ms) *retry_ms = MIN(*retry_ms, c->resume_ms - now);
    if (now < c->resume_ms || c->refused_pass == r->share.pass || c->jobs >= MAX(allowed - 0.5, 1))
      t->admitted = false;
  }
  for (unsigned i = 0; i < t->drive_count; i++) {
    struct shared_drive *d = &r->share.drives[t->drives[i]];
    class_at(r, t, i)->jobs += t->admitted;
    if (d->load <= 0 && drive_is_crowded(d)) d->crowded = true;
    if (!t->admitted) class_at(r, t, i)->refused_pass = r->share.pass;
  }
  return t->admitted;
}

static void share_grant(struct env_timer *timer) {
  struct runner *r = container_of(timer, struct runner, share.timer);
  uint64_t retry_ms = WINDOW_MS;
  r->share.pass++;
  list_foreach(it, &r->share.waiting) {
    struct share_ticket *t = container_of(it, struct share_ticket, link);
    if (!t->admitted && ticket_admit(r, t, &retry_ms)) fiber_cond_broadcast(&t->wakeup);
  }
  if (!list_empty(&r->share.waiting)) env_timer_start(r->o->env, timer, retry_ms);
}

static void share_arm(struct runner *r) {
  if (!list_empty(&r->share.waiting)) env_timer_start(r->o->env, &r->share.timer, 0);
}

void share_open(struct runner *r) {
  list_init(&r->share.waiting);
  r->share.timer.fire = share_grant;
  r->share.pass = 1;
}

/* A few clients that queue behind a wide repair look like many. If their load vanishes as soon as
 * repair gives way, it is not believed again for several times as long as that took. Any other load
 * lingers, or clients that pause for a moment would return to a queue full of repair. */
static void drive_judge(struct shared_drive *d, double load, uint64_t now) {
  if (load < (d->load > 0 ? STILL_BUSY_LOAD : BUSY_LOAD) || now < d->calm_until_ms) {
    const bool probed = d->load > 0 && d->crowded && now - d->busy_since_ms <= PROBE_MS_MAX;
    if (probed) d->calm_until_ms = now + (now - d->busy_since_ms) * CALM_TIMES;
    d->load = MIN(d->load, 1);
    if (!probed && d->load > 0 && now < d->busy_until_ms) return;
    d->load = 0;
    d->crowded = drive_is_crowded(d);
    return;
  }
  if (d->load <= 0) d->busy_since_ms = now;
  d->busy_until_ms = now + STILL_BUSY_MS;
  /* A job obeys the strictest of its drives, so noise would lower its share. */
  d->load = d->load > 0 ? (d->load + load) / 2 : load;
}

void share_heard(struct runner *r, unsigned drive, uint64_t client_ms) {
  struct shared_drive *d = &r->share.drives[drive];
  const uint64_t now = env_now_ms(r->o->env);
  if (d->heard && now - d->heard_ms < WINDOW_MS) return;
  /* A drive that starts again counts from zero. */
  if (d->heard && client_ms >= d->client_ms)
    drive_judge(d, (double)(client_ms - d->client_ms) / (double)(now - d->heard_ms), now);
  d->heard = true;
  d->heard_ms = now;
  d->client_ms = client_ms;
  share_arm(r);
}

void share_add_drives(struct share_ticket *t, const struct key_place *place, uint32_t slots) {
  slots_foreach(slot, slots & key_place_awake(place)) {
    t->far |= place->peers[slot]->round_trip_ms >= FAR_MS;
    unsigned i = 0;
    while (i < t->drive_count && t->drives[i] != place->peers[slot]->drive) i++;
    if (i == t->drive_count) t->drives[t->drive_count++] = place->peers[slot]->drive;
  }
}

bool share_try(struct runner *r, struct share_ticket *t) {
  return ticket_admit(r, t, &(uint64_t){0});
}

_waits_ void share_enter(struct runner *r, struct share_ticket *t) {
  if (share_try(r, t)) return;
  t->wakeup = (struct fiber_cond){0};
  list_push_back(&r->share.waiting, &t->link);
  share_arm(r);
  fiber_cond_wait(&t->wakeup, FIBER_FOREVER);
  list_remove(&t->link);
}

uint64_t share_pause_ms(struct runner *r, struct share_ticket *t) {
  uint64_t pause_ms = 0;
  for (unsigned i = 0; t->admitted && i < t->drive_count; i++)
    pause_ms = MAX(pause_ms, rest_ms(r, t, i));
  t->resumed_ms = env_now_ms(r->o->env) + pause_ms;
  return pause_ms;
}

uint64_t share_scan_rest_ms(const struct runner *r, unsigned drive, uint64_t took_ms) {
  const struct share_ticket t = {PERMIT_FILE, .drive_count = 1, .drives = {(uint16_t)drive}};
  const double allowed = share_is_busy(r, drive)
                             ? jobs_allowed(r, &t, 0)
                             : MAX((double)r->pace.rate / SCAN_BYTES_PER_S, CHUNK_JOBS_MIN);
  return allowed < 1 ? (uint64_t)MIN((double)took_ms * (1 / allowed - 1), REST_MS_MAX) : 0;
}

void share_leave(struct runner *r, struct share_ticket *t) {
  if (!t->admitted) return;
  const uint64_t now = env_now_ms(r->o->env);
  for (unsigned i = 0; i < t->drive_count; i++) {
    struct share_class *c = class_at(r, t, i);
    /* The job may have skipped its last pause. */
    if (c->jobs == 1) c->resume_ms = MAX(now + rest_ms(r, t, i), t->resumed_ms);
    c->jobs--;
  }
  t->admitted = false;
  share_arm(r);
}
