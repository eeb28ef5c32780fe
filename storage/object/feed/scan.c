/* scan.c: see scan.h, and docs/internals/feed.md for the rules of the verdict. */
#include "storage/object/feed/scan.h"

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "storage/object/feed/call.h"
#include "storage/protocol/slots.h"

#define SCAN_PATIENCE_MS 250
#define GENTLE_PAGE_LEN 12u
#define GENTLE_PAUSE_MS 3
#define GENTLE_MS_MAX 100 /* Far or slow drives then get whole pages. */

struct feed_scan_drive {
  struct feed_call *call;
  struct feed_scan *scan;
  bool answers;
  struct feed_page page;
  struct byte_reader gaps, rest;
  bool has_next;
  struct feed_listed next;
};

/* What the slots of a partition say about one change. */
struct votes {
  unsigned n, q, r;
  uint32_t have;
  uint32_t confirmed, holders;
  uint32_t doubted;  /* Its entry, or its lack of one, says nothing about its vote. */
  uint32_t silent;   /* of those: it has not answered for this slot */
  uint32_t unfenced; /* Its floor does not keep it from voting later. */
  bool flagged, undecided, mixed;
};

/* ---- the verdict ---- */

static void votes_add(struct votes *v, uint32_t bit, const struct feed_listed *listed,
                      const struct version *highest) {
  struct feed_entry e;
  v->have |= bit;
  if (feed_entry_decode(listed->entry, &e) < 0) {
    v->doubted |= bit;
    return;
  }
  v->holders |= e.holders;
  v->flagged = v->flagged || listed->state == FEED_ROW_FLAGGED;
  v->undecided = v->undecided || listed->state == FEED_ROW_UNDECIDED;
  v->mixed = v->mixed || e.again || e.copied || version_cmp(&e.ver, highest) != 0;
  if (e.copied) v->doubted |= bit;
  if (e.confirmed && !e.copied) v->confirmed |= bit;
}

static struct votes votes_count(const struct feed_scan *s, const struct feed_found *f) {
  const unsigned pool = f->entry.pool, partition = f->entry.partition;
  const struct map_pool *p = &s->map->pools[pool];
  const uint16_t *slots = placement_slots(s->placement, pool, partition);
  const uint32_t arriving = placement_arriving(s->placement, pool, partition);
  const struct version fence = MUTANT(BENEATH_FENCED) ? f->ver : feed_found_fence(f);
  struct votes v = {.n = s->placement->n[pool], .q = p->q, .r = p->r};
  for (unsigned i = 0; i < v.n; i++) {
    const struct feed_scan_drive *d = &s->drives[slots[i]];
    const uint32_t bit = 1u << i;
    if (!d->answers || (arriving & bit)) {
      v.silent |= bit;
      if (!MUTANT(FEED_SILENCE_DISPROVES)) v.doubted |= bit;
      continue;
    }
    if (version_cmp(&d->page.floor, &fence) < 0) v.unfenced |= bit;
    if (f->drives[slots[i]])
      votes_add(&v, bit, &d->next, &f->ver);
    else if (d->page.has_gaps)
      v.doubted |= bit;
  }
  return v;
}

/* Returns whether the change is chosen if the slots in `unknown` have voted and confirmed. Each
 * proposal has its own holders, so of several it can only say that one may be. */
static bool votes_suffice(const struct votes *v, uint32_t unknown) {
  if (v->mixed) return slots_count(v->have | unknown) >= v->q;
  if (slots_count(v->confirmed | unknown) >= v->q) return true;
  return v->holders && !(v->holders & ~((v->have & ~v->doubted) | unknown));
}

static bool scan_saw_flagged(const struct feed_scan *s, const struct id128 *id) {
  for (size_t at = 0; s->repeats && at < s->flagged.len; at += sizeof *id)
    if (memcmp(s->flagged.data + at, id->bytes, sizeof *id) == 0) return true;
  return false;
}

static enum feed_verdict scan_judge(struct feed_scan *s, const struct feed_found *f, bool mark) {
  const struct votes v = votes_count(s, f);
  if (v.n - slots_count(v.silent) < v.r) return FEED_WAITS;
  if (MUTANT(FEED_UNCOUNTED) || (!v.mixed && votes_suffice(&v, 0))) return FEED_CHOSEN;
  /* A mark always rolls forward, and those who pass it on make no entries. */
  if (mark) return v.undecided && !v.flagged ? FEED_WAITS : FEED_CHOSEN;
  if (v.flagged && slots_count(v.have | v.doubted) >= v.q) return FEED_CHOSEN;
  if (votes_suffice(&v, v.doubted)) return v.undecided ? FEED_WAITS : FEED_CHOSEN;
  /* A chosen change has lost entries only if they were acknowledged. But it must have been chosen
   * before the drives were asked, so the page is read once more. */
  if (scan_saw_flagged(s, &f->id)) return FEED_SPENT;
  if (v.flagged && !s->repeats) put_id(&s->flagged, &f->id);
  if (MUTANT(FEED_DROP_UNFENCED)) return FEED_SPENT;
  return v.undecided || votes_suffice(&v, v.doubted | v.unfenced) ? FEED_UNCHOSEN : FEED_SPENT;
}

/* ---- the merge ---- */

static void drive_advance(struct feed_scan_drive *d) {
  d->has_next = d->answers && byte_reader_left(&d->rest) > 0;
  if (d->has_next) d->next = feed_listed_get(&d->rest);
}

/* Checks the whole page, and returns its last id. */
static int drive_open_page(struct feed_scan_drive *d, struct id128 *ret_last) {
  const struct feed_scan *s = d->scan;
  const struct peer_reply *reply = &d->call->call.reply;
  struct byte_reader r = byte_reader_of(slice_of(reply->body, reply->body_len));
  d->page = feed_page_get(&r);
  d->gaps = r;
  for (unsigned i = 0; i < d->page.gap_count; i++) (void)feed_gap_get(&r);
  d->rest = r;
  if (d->page.more && byte_reader_left(&r) == 0) return ERR_PROTOCOL;
  struct id128 last = s->cursor;
  while (!r.failed && byte_reader_left(&r) > 0) {
    const struct id128 id = feed_listed_get(&r).id;
    if (id128_order(&id, &last) <= 0) return ERR_PROTOCOL;
    last = id;
  }
  *ret_last = last;
  return r.failed ? ERR_PROTOCOL : 0;
}

static bool scan_takes(const struct feed_scan *s, const struct feed_entry *e) {
  return e->pool < s->placement->pool_count && placement_is_open(s->placement, e->pool) &&
         e->partition < s->placement->partitions;
}

/* Fills in the change from the drives at which it is next. */
static void scan_gather(struct feed_scan *s, struct feed_found *f, bool drives[MAP_DRIVES_MAX]) {
  struct row_peek peek = {0};
  bool placed = false, readable = false, all = true;
  for (unsigned i = 0; i < s->drive_count; i++) {
    const struct feed_scan_drive *d = &s->drives[i];
    struct feed_entry e;
    all = all && (d->answers || !s->o->used[i]);
    drives[i] = d->has_next && id128_order(&d->next.id, &f->id) == 0;
    if (!drives[i] || feed_entry_decode(d->next.entry, &e) < 0) continue;
    version_raise(&f->ver, &e.ver);
    if (readable) continue;
    f->entry = e;
    placed = scan_takes(s, &e);
    readable = placed && row_peek_sound(e.row, &e.bucket, e.key, &peek) == 0;
  }
  f->drives = drives;
  if (readable)
    f->verdict = scan_judge(s, f, peek.kind == ROW_KILLED);
  else
    f->verdict = all ? FEED_SPENT : FEED_UNCHOSEN;
  /* The layout may be about to open its pool. */
  if (!placed && f->entry.key.len && !placement_is_removed(s->placement, f->entry.pool))
    f->verdict = FEED_UNCHOSEN;
}

/* Reports the changes up to `horizon`, or all if that is NULL. Returns false to end the scan. */
static bool scan_merge(struct feed_scan *s, const struct id128 *horizon) {
  bool drives[MAP_DRIVES_MAX];
  for (unsigned i = 0; i < s->drive_count; i++) drive_advance(&s->drives[i]);
  for (;;) {
    const struct id128 *least = nullptr;
    for (const struct feed_scan_drive *d = s->drives; d < s->drives + s->drive_count; d++)
      if (d->has_next && (!least || id128_order(&d->next.id, least) < 0)) least = &d->next.id;
    if (!least || (horizon && id128_order(least, horizon) > 0)) return true;
    struct feed_found found = {.id = *least};
    scan_gather(s, &found, drives);
    /* A second reading is only for what the first could not judge. */
    if ((!s->repeats || found.verdict == FEED_SPENT) && !s->found(s, &found)) return false;
    for (unsigned i = 0; i < s->drive_count; i++)
      if (drives[i]) drive_advance(&s->drives[i]);
  }
}

/* ---- the pages ---- */

static void scan_end(struct feed_scan *s, int err) {
  for (unsigned i = 0; i < s->drive_count; i++) feed_call_close(s->drives[i].call);
  free(TAKE(s->drives));
  placement_free(TAKE(s->placement));
  byte_writer_free(&s->flagged);
  s->running = false;
  s->done(s, err);
}

static bool scan_covers(const struct feed_scan *s, unsigned pool, bool counts_pending) {
  bool have[MAP_DRIVES_MAX] = {0};
  bool all = !s->placement->moves[pool] && !s->placement->resize;
  for (unsigned i = 0; i < s->drive_count; i++) {
    have[i] = s->drives[i].answers && (counts_pending || !feed_call_is_pending(s->drives[i].call));
    all = all && (have[i] || !s->o->used[i]);
  }
  return all || placement_covered(s->placement, pool, have, s->map->pools[pool].r);
}

static bool scan_covers_all(const struct feed_scan *s, bool counts_pending) {
  for (unsigned pool = 0; pool < s->placement->pool_count; pool++)
    if (placement_is_open(s->placement, pool) && !scan_covers(s, pool, counts_pending))
      return false;
  return true;
}

static void scan_first_page(struct feed_scan *s) {
  for (unsigned i = 0; i < s->drive_count; i++) {
    struct feed_scan_drive *d = &s->drives[i];
    if (!d->answers) continue;
    s->entries += d->page.count;
    for (unsigned j = 0; j < d->page.gap_count; j++) {
      const struct feed_gap gap = feed_gap_get(&d->gaps);
      s->gap(s, i, &gap);
    }
  }
}

static bool scan_is_gentle(const struct feed_scan *s) {
  for (unsigned i = 0; i < s->drive_count; i++)
    if (s->drives[i].page.count >= FEED_SCAN_PAGE_LEN) return false;
  return env_now_ms(s->o->env) < s->gentle_until_ms;
}

/* A serial only rises during a boot, and each boot has a random nonce, so a sum is enough. */
static uint64_t scan_generation(const struct feed_scan *s) {
  uint64_t sum = 0;
  for (unsigned i = 0; i < s->drive_count; i++) {
    if (!s->o->used[i]) continue;
    if (!s->drives[i].answers) return 0;
    const struct drive_serial serial = s->drives[i].call->call.reply.serial;
    if (!serial.number) return 0;
    sum += serial.number + serial.boot_nonce;
  }
  return sum;
}

static void scan_ask(struct feed_scan *s);

static void scan_paged(struct feed_scan *s) {
  struct id128 horizon = {{0}}, last;
  bool more = false;
  env_timer_stop(s->o->env, &s->patience);
  for (struct feed_scan_drive *d = s->drives; d < s->drives + s->drive_count; d++) {
    d->answers = d->answers && drive_open_page(d, &last) == 0;
    if (!d->answers || !d->page.more || (more && id128_order(&last, &horizon) >= 0)) continue;
    horizon = last;
    more = true;
  }
  /* Any key may have an earlier change in the register of a version. */
  if (s->placement != s->o->placement || !scan_covers(s, MAP_POOL_SYSTEM, true)) {
    scan_end(s, ERR_UNAVAILABLE);
    return;
  }
  s->covered = scan_covers_all(s, true);
  s->generation = scan_generation(s);
  if (!s->has_cursor && !s->repeats) scan_first_page(s);
  if (!s->repeats) {
    s->stopped = !scan_merge(s, more ? &horizon : nullptr);
    s->ended = !s->stopped && !more;
    s->horizon = horizon;
  } else {
    (void)scan_merge(s, more ? &horizon : nullptr);
    s->flagged.len = 0;
  }
  s->repeats = s->flagged.len > 0 && !s->repeats;
  if (!s->repeats && (s->stopped || s->ended)) {
    scan_end(s, 0);
    return;
  }
  if (!s->repeats) {
    s->cursor = s->horizon;
    s->has_cursor = true;
  }
  if (!s->repeats && scan_is_gentle(s))
    env_timer_start(s->o->env, &s->pause, GENTLE_PAUSE_MS);
  else
    scan_ask(s);
}

static void scan_resume(struct env_timer *t) {
  struct feed_scan *s = container_of(t, struct feed_scan, pause);
  if (s->placement == s->o->placement)
    scan_ask(s);
  else
    scan_end(s, ERR_UNAVAILABLE);
}

static void drive_answered(void *arg) {
  struct feed_scan_drive *d = arg;
  if (d->call->call.reply.err < 0) d->answers = false;
  if (--d->scan->pending == 0) scan_paged(d->scan);
}

static bool scan_needs_pending(const struct feed_scan *s) {
  if (!scan_covers(s, MAP_POOL_SYSTEM, false)) return scan_covers(s, MAP_POOL_SYSTEM, true);
  return !scan_covers_all(s, false) && scan_covers_all(s, true);
}

/* Gives up the drives that are still silent, unless a partition needs them. */
static void scan_impatient(struct env_timer *t) {
  struct feed_scan *s = container_of(t, struct feed_scan, patience);
  if (env_now_ms(s->o->env) < s->asked_ms + s->o->peer_timeout_ms && scan_needs_pending(s)) {
    env_timer_start(s->o->env, t, SCAN_PATIENCE_MS);
    return;
  }
  for (struct feed_scan_drive *d = s->drives; d < s->drives + s->drive_count; d++) {
    if (!feed_call_is_pending(d->call)) continue;
    feed_call_close(TAKE(d->call));
    d->answers = false;
  }
  s->pending = 0;
  scan_paged(s);
}

static void scan_ask(struct feed_scan *s) {
  const struct peer_request req = {
      .verb = PEER_FEED_LIST,
      .key = slice_str(s->consumer),
      .keys = {.cursor = slice_of(&s->cursor, s->has_cursor ? sizeof s->cursor : 0),
               .limit = scan_is_gentle(s) ? MIN(s->page_len, GENTLE_PAGE_LEN) : s->page_len}};
  for (unsigned i = 0; i < s->drive_count; i++) {
    struct feed_scan_drive *d = &s->drives[i];
    feed_call_close(TAKE(d->call));
    if (d->answers) d->call = feed_call_start(s->o, i, &req, drive_answered, d);
    s->pending += d->answers;
  }
  s->asked_ms = env_now_ms(s->o->env);
  env_timer_start(s->o->env, &s->patience, s->pending ? SCAN_PATIENCE_MS : 0);
}

void feed_scan_start(struct feed_scan *s) {
  struct object_layer *o = s->o;
  s->drives = xcalloc(o->map->drive_count, sizeof *s->drives);
  s->drive_count = o->map->drive_count;
  s->map = o->map;
  s->placement = placement_hold(o->placement);
  s->running = true;
  s->ended = s->covered = s->has_cursor = s->repeats = s->stopped = false;
  s->entries = s->generation = 0;
  s->cursor = (struct id128){{0}};
  s->flagged = (struct byte_writer){.max = PEER_BODY_BYTES_MAX};
  s->patience.fire = scan_impatient;
  s->pause.fire = scan_resume;
  s->gentle_until_ms = s->gentle ? env_now_ms(o->env) + GENTLE_MS_MAX : 0;
  for (unsigned i = 0; i < s->drive_count; i++) {
    s->drives[i].scan = s;
    s->drives[i].answers = o->used[i] && o->peers[i]->up && !o->peers[i]->suspect;
  }
  /* A drive that is only slow is asked too if the scan would fail without it. */
  if (!scan_covers(s, MAP_POOL_SYSTEM, true))
    for (unsigned i = 0; i < s->drive_count; i++)
      s->drives[i].answers = o->used[i] && o->peers[i]->up;
  scan_ask(s);
}
