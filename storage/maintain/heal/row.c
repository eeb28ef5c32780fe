/* row.c: makes one place of one key whole on a drive of this host (docs/repair.md).
 *
 *   LOOK here, for the ticket -> VERIFY the chunk, if there is one -> LOOK at the others
 *     -> rebuild -> REPAIR -> HEALED to all
 *
 * A mend ends at the first step that leaves nothing to do. The scrub uses the first three, and
 * queues what they find. The steps stand here from the last to the first. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/rebuild.h"
#include "storage/maintain/task/task.h"

#define MEND_ROW_COST_BYTES 512 /* what a look counts for in the budget */
#define MEND_TRIES 3
#define MEND_TWIN_MS 200

struct mend {
  struct list link;
  struct walk *walk;
  struct repair *repair;
  struct peer_work entry;
  enum mend_role role;
  unsigned scrub_flags;
  struct key_place place;
  unsigned slot, tries;
  bool fills;                /* the running wave waits for this drive's chunks */
  uint32_t leaving;          /* the slot that a drop takes away, which answers no LOOK */
  uint32_t copied;           /* the slots that had all rows of that drop when the mend began */
  uint32_t formers;          /* the moving slots whose former drives have yet to be asked */
  struct round looks, calls; /* The row borrows from the looks. */
  struct permit_wait permit;
  bool has_permit;
  int result;
  enum heal_reason reason;

  struct peer_look own;
  bool has_row, whole; /* on the own drive */
  bool undecided;      /* the row gets its chunk, but no flag */
  uint64_t unit;       /* the next to verify */
  struct slice bytes;
  struct row row;
  uint32_t healthy, lacking, silent; /* among the others */

  struct rebuild *rebuild;
  bool rebuilt;
  uint32_t avoided, suspected; /* left out of this rebuild, and of any so far */
  struct stripe_reader_inline inline_chunks;
  uint32_t inline_crcs[][PEER_UNITS_MAX];
};

static void mend_look(void *arg);
static void mend_rebuild(struct permit_wait *permit);
static void mend_verify(void *arg);

static void mend_ask(struct mend *m, uint32_t slots, struct peer_request req,
                     void (*done)(void *)) {
  req.ver = m->entry.ver;

  round_ask_slots(&m->calls, &m->place, m->entry.key, slots, req);
  round_wait(&m->calls, done);
}

static struct peer_request mend_healed_request(const struct mend *m, uint32_t slots) {
  return (struct peer_request){.verb = PEER_HEALED,
                               .healed = {.slots = slots, .of_mark = m->entry.type & RECORD_MARK}};
}

static bool mend_is_file(const struct mend *m) {
  struct stripe_geometry g = row_geometry(&m->row);
  return !object_is_inline(m->repair->o, &g);
}

/* Runs `step`, with a permit first if the chunk lies outside the index. */
static void mend_with_permit(struct mend *m, void (*step)(struct permit_wait *)) {
  m->permit.granted = step;
  m->has_permit = mend_is_file(m);
  if (m->has_permit)
    pace_take(m->repair, PERMIT_FILE, &m->permit);
  else
    step(&m->permit);
}

static void mend_give_permit(struct mend *m) {
  if (m->has_permit) pace_give(m->repair, PERMIT_FILE);
  m->has_permit = false;
}

/* ---- the ends ---- */

static void mend_end(void *arg) {
  struct mend *m = arg;
  struct walk *w = m->walk;
  int result = m->result;
  list_remove(&m->link);
  (void)pace_spend(m->repair, MEND_ROW_COST_BYTES);
  round_close(&m->looks);
  round_close(&m->calls);
  free(m);
  walk_entry_done(w, result);
}

/* Tells all holders that this drive needs nothing more of the place. */
static void mend_healed(struct mend *m) {
  m->result = 1;
  mend_ask(m, m->undecided ? 1u << m->slot : UINT32_MAX, mend_healed_request(m, 1u << m->slot),
           mend_end);
}

static void mend_note_aside(struct mend *m, enum heal_reason reason) {
  /* A row that the scrub cannot mend is a finding, and must not hold up the rest. */
  m->result = m->role == MEND_SCRUB && m->own.unreadable ? 1 : ERR_UNAVAILABLE;
  if (m->role == MEND_CHUNK && !m->repair->stopping)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, heal_reason_words(reason), "heal",
                "%s: key %.*s is set aside, because %s; `kofn heal list` names all such keys",
                m->walk->own->name, (int)m->entry.key.len, (const char *)m->entry.key.data,
                heal_reason_words(reason));
  struct peer_request req = {.verb = PEER_REPAIR, .repair = {.op = REPAIR_ASIDE, .reason = reason}};
  mend_ask(m, m->role == MEND_CHUNK ? 1u << m->slot : 0, req, mend_end);
}

static void mend_former_verified(void *arg);

static void mend_verify_former(struct mend *m, uint64_t unit) {
  if (!m->formers) {
    mend_note_aside(m, HEAL_NOT_AT_FORMER);
    return;
  }
  const unsigned slot = slots_first(m->formers);
  struct peer *former = object_layer_other(m->repair->o, &m->place, slot);
  struct peer_request req = {.verb = PEER_VERIFY,
                             .origin = ORIGIN_BACKGROUND,
                             .slot = (uint8_t)slot,
                             .bucket = m->place.bucket,
                             .key = m->entry.key,
                             .row = m->bytes,
                             .verify.unit_first = unit};
  if (!former) {
    mend_note_aside(m, m->reason);
    return;
  }
  round_ask(&m->calls, m->slot, former, &req);
  round_wait(&m->calls, mend_former_verified);
}

static void mend_former_verified(void *arg) {
  struct mend *m = arg;
  const struct peer_reply *reply = round_reply(&m->calls, m->slot);
  /* A damaged chunk may have the very units that a silent drive lacks. */
  bool useless = reply->err == ERR_NOT_FOUND || (reply->err == ERR_CORRUPT && !m->silent);
  if (m->undecided && !m->silent && !object_layer_decodable(m->repair->o, &m->place, m->healthy))
    useless = true; /* Even with that chunk, the row cannot be what a client was promised. */
  (void)pace_spend(m->repair, reply->verify.bytes_read);
  if (reply->err == 0 && reply->verify.more) {
    mend_verify_former(m, reply->verify.unit_next);
  } else if (useless) {
    m->formers &= m->formers - 1;
    mend_verify_former(m, 0);
  } else {
    mend_note_aside(m, m->reason);
  }
}

/* A wave waits for a chunk only while the slot's former drive may have it. */
static void mend_set_aside(struct mend *m, enum heal_reason reason) {
  if (reason == HEAL_UNDECIDED) m->walk->own->heal.met_undecided = true;
  m->reason = reason;
  m->formers = m->place.moving;
  /* An unreadable row may wait for the end of a drop, so the drop must not wait for it. */
  if (m->leaving && m->own.unreadable) reason = HEAL_NOT_AT_FORMER;
  if (m->role == MEND_CHUNK && m->has_row && m->fills && m->formers &&
      (reason == HEAL_FEW_CHUNKS || reason == HEAL_UNDECIDED))
    mend_verify_former(m, 0);
  else
    mend_note_aside(m, reason);
}

/* ---- REPAIR ---- */

static void mend_stored(void *arg) {
  struct mend *m = arg;
  const struct peer_reply *reply = round_reply(&m->calls, m->slot);
  bool needless = reply->repair.needless;
  if (m->rebuilt && (reply->err < 0 || needless)) rebuild_discard(m->rebuild);
  rebuild_close(TAKE(m->rebuild));
  mend_give_permit(m);
  if (MUTANT(HEALED_EARLY) || (reply->err == 0 && (needless || m->whole || m->rebuilt))) {
    mend_healed(m);
  } else if (reply->err == ERR_TICKET && m->tries < MEND_TRIES) {
    mend_look(m);
  } else if (reply->err == ERR_TICKET && m->role == MEND_SCRUB) {
    m->result = ERR_TICKET; /* No queue knows of this row, so the scrub must read its page again. */
    mend_end(m);
  } else if (reply->err < 0) {
    mend_set_aside(m, reply->err == ERR_NO_SPACE ? HEAL_NO_SPACE : HEAL_FAILED);
  } else {
    m->result = 1; /* The drive's own queue has the chunk now. */
    mend_end(m);
  }
}

static void mend_store(struct mend *m) {
  struct peer_request req = {.verb = PEER_REPAIR,
                             .row = m->bytes,
                             .repair = {.op = m->rebuilt ? REPAIR_CHUNK : REPAIR_ROW,
                                        .missing = m->lacking | (m->silent & m->entry.missing),
                                        .ticket = m->own.ticket,
                                        .chunk_only = m->undecided}};
  const struct peer_unit *units =
      m->rebuilt ? rebuild_units(m->rebuild, m->slot, &req.unit_count) : NULL;
  if (units) memcpy(req.units, units, req.unit_count * sizeof *units);
  req.to_segment = units && mend_is_file(m);
  if (!m->whole) req.repair.missing |= 1u << m->slot;
  mend_ask(m, 1u << m->slot, req, mend_stored);
}

/* ---- the rebuild ---- */

/* The row alone is worth storing. The drive's own queue then keeps the chunk and its reason. */
static void mend_without_chunk(struct mend *m, enum heal_reason reason) {
  if (m->role == MEND_CHUNK && m->has_row && (m->own.chosen || m->undecided))
    mend_set_aside(m, reason);
  else
    mend_store(m);
}

/* A source is wrong although its CRCs fit. The next rebuild leaves out the chunks that are known to
 * be damaged, and later ones each other chunk in turn. Returns false when no choice is left. */
static bool mend_suspect_next(struct mend *m) {
  uint32_t own = 1u << m->slot, rest = m->healthy & ~m->suspected;
  if (m->suspected && !rest) return false;
  m->avoided = own | (m->suspected ? rest & -rest : m->lacking);
  m->suspected |= m->suspected ? m->avoided : own;
  return true;
}

static void mend_rebuilt(void *arg, int err, uint32_t ready) {
  struct mend *m = arg;
  m->rebuilt = err == 0;
  bool searches = err == ERR_UNAVAILABLE && (m->suspected || rebuild_mismatched(m->rebuild));
  if (err < 0) rebuild_close(TAKE(m->rebuild));
  if (searches && mend_suspect_next(m)) {
    mend_rebuild(&m->permit);
    return;
  }
  unsigned count;
  uint64_t len = row_blob_len(&m->row);
  bool in_memory = m->rebuilt && rebuild_units(m->rebuild, m->slot, &count);
  if (!m->has_permit || in_memory) (void)pace_spend(m->repair, len);
  /* The permits also limit the memory of the larger chunks that wait for their segment. */
  if (!in_memory || len / m->row.profile.k <= PEER_INLINE_BYTES_MAX) mend_give_permit(m);
  if (err == 0)
    mend_store(m);
  else
    mend_without_chunk(m, err == ERR_NO_SPACE ? HEAL_NO_SPACE : HEAL_FEW_CHUNKS);
}

static uint64_t mend_pause_ms(void *arg, uint64_t bytes) {
  return pace_spend(((struct mend *)arg)->repair, bytes);
}

/* Two places of one version share their chunk, and a drive has one stage for it. */
static bool mend_has_twin(const struct mend *m) {
  list_foreach(it, &m->repair->mends) {
    const struct mend *other = container_of(it, struct mend, link);
    if (other->rebuild && other->slot == m->slot && id128_eq(&other->row.data_id, &m->row.data_id))
      return true;
  }
  return false;
}

static void mend_rebuild(struct permit_wait *permit) {
  struct mend *m = container_of(permit, struct mend, permit);
  struct rebuild_args args = {.place = &m->place,
                              .key = m->entry.key,
                              .row = &m->row,
                              .healthy = m->healthy,
                              .want = 1u << m->slot,
                              .avoid = m->avoided,
                              .inline_chunks = &m->inline_chunks,
                              .pause_ms = mend_pause_ms,
                              .appends = true,
                              .cb = mend_rebuilt,
                              .arg = m};
  if (m->has_permit && mend_has_twin(m) && !MUTANT(TWO_HEALERS)) {
    mend_give_permit(m);
    m->tries--;
    round_sleep(&m->calls, MEND_TWIN_MS, mend_look);
    return;
  }
  if (!m->repair->stopping && rebuild_start(m->repair->o, &args, &m->rebuild) == 0) return;
  mend_give_permit(m);
  mend_set_aside(m, HEAL_FAILED);
}

/* ---- the others ---- */

/* What the other holders have at the place. */
struct others {
  unsigned replies;
  bool ended, ending;
  bool chosen; /* one has the wanted row with its flag */
  bool vacant; /* none can read a row there, long after its write */
};

/* Takes a drive's row if it is the wanted one: a row and its mark share their place. */
static bool mend_take_row(struct mend *m, const struct peer_look *look) {
  struct row row;
  if (!look->bytes.len || row_decode(look->bytes, &m->place.bucket, m->entry.key, &row) < 0)
    return false;
  bool mark = row.kind == ROW_KILLED, wants_mark = m->entry.type & RECORD_MARK;
  if (id128_is_zero(&m->entry.op_id) ? m->bytes.len && !mark : mark != wants_mark) return false;
  m->row = row;
  m->bytes = look->bytes;
  return true;
}

static bool mend_get_look(struct mend *m, unsigned slot, struct peer_look *ret_look) {
  const struct peer_call *call = &m->looks.calls[slot].call;
  if (call->reply.err < 0 || peer_look_get(reply_body(call), ret_look) < 0) return false;
  pace_heard(m->repair, m->place.peers[slot]->drive, ret_look->client_ops);
  return true;
}

static struct others mend_read_others(struct mend *m) {
  const struct object_layer *layer = m->repair->o;
  bool old =
      (m->entry.ver.hlc >> VERSION_HLC_SHIFT) + layer->purge_after_ms < env_wall_ms(layer->env);
  struct others o = {.replies = !m->own.unreadable, .vacant = old && m->place.n > 1};
  unsigned unreadable = 1; /* A version that lives has Q rows, readable or not. */
  bool overwritten = m->own.ending && !MUTANT(ROT_OUTLIVES_PUT);
  uint32_t unheard = m->leaving; /* A drive that has copied its rows speaks for it. */
  m->healthy = m->lacking = m->silent = 0;
  m->inline_chunks = (struct stripe_reader_inline){0};
  slots_foreach(i, slots_all(m->place.n) & ~(1u << m->slot)) {
    struct peer_look look;
    if (!mend_get_look(m, i, &look)) {
      m->silent |= 1u << i;
      o.vacant = o.vacant && m->leaving >> i & 1;
      continue;
    }
    if (m->copied >> i & 1 && !look.unreadable) unheard = 0;
    bool has = mend_take_row(m, &look);
    o.replies += !look.unreadable;
    o.ended = o.ended || look.ended;
    o.ending = o.ending || look.ending;
    o.chosen = o.chosen || (has && (look.chosen || MUTANT(HEAL_UNCHOSEN)));
    o.vacant = o.vacant && !look.bytes.len &&
               (!look.unreadable || overwritten || ++unreadable < m->place.q);
    if (!has || !look.has_chunk || look.queued) m->lacking |= 1u << i;
    if (look.unreadable || (has && look.has_chunk)) m->healthy |= 1u << i;
    if (!has || !row_has_data(&m->row) ||
        look.inline_unit_count != row_geometry(&m->row).stripe_count)
      continue;
    memcpy(m->inline_crcs[i], look.inline_crcs, sizeof look.inline_crcs);
    m->inline_chunks.bytes[i] = look.inline_chunk;
    m->inline_chunks.crcs[i] = m->inline_crcs[i];
  }
  o.vacant = o.vacant && !unheard;
  return o;
}

static void mend_queued(void *arg) {
  struct mend *m = arg;
  if (round_reply(&m->calls, m->slot)->err < 0) m->result = ERR_UNAVAILABLE;
  mend_end(m);
}

/* Queues what the scrub has found. An owed compare must not pass over a silent drive. */
static void mend_compared(struct mend *m, const struct others *o) {
  uint32_t missing = m->lacking | (uint32_t)!m->whole << m->slot;
  if (m->scrub_flags & SCRUB_OWED) missing |= m->silent;
  if (o->ended || !missing) {
    mend_end(m);
    return;
  }
  m->result = (missing & ~m->entry.missing) != 0;
  struct peer_request req = {
      .verb = PEER_COMMIT, .commit = {.missing = missing, .of_mark = m->entry.type & RECORD_MARK}};
  mend_ask(m, UINT32_MAX, req, mend_queued);
}

/* Learns what an unreadable row was, and begins again. If no other drive has it, it was superseded
 * or never chosen. */
static void mend_identify(struct mend *m, const struct others *o) {
  if (m->bytes.len) {
    m->entry.op_id = m->row.op_id;
    m->entry.type = (m->row.keep ? RECORD_KEEP : 0) | (m->row.kind == ROW_KILLED ? RECORD_MARK : 0);
    mend_look(m);
  } else if (m->own.unreadable && (o->vacant || o->ended)) {
    m->result = 1;
    mend_ask(m, 1u << m->slot,
             (struct peer_request){.verb = PEER_REPAIR, .repair.op = REPAIR_FORGET}, mend_end);
  } else {
    mend_set_aside(m, HEAL_FEW_DRIVES);
  }
}

static void mend_heal(struct mend *m) {
  if (row_has_data(&m->row)) {
    struct stripe_geometry g = row_geometry(&m->row);
    m->whole =
        m->whole || (!m->has_row && !m->own.unreadable && stripe_chunk_len(&g, m->slot) == 0);
  }
  m->whole = m->whole || !row_has_data(&m->row);
  if (m->whole || (m->role != MEND_CHUNK && mend_is_file(m)))
    mend_store(m);
  else if (!codec_decodable(m->repair->o->codecs[m->place.pool], m->healthy) && !m->place.moving)
    mend_without_chunk(m, HEAL_FEW_CHUNKS);
  else
    mend_with_permit(m, mend_rebuild);
}

/* A wave must not wait until a row is decided, because that may in turn need the wave's end. */
static void mend_undecided(struct mend *m) {
  m->undecided = m->role == MEND_CHUNK && m->has_row && row_has_data(&m->row) && m->fills;
  if (!m->undecided)
    mend_set_aside(m, HEAL_UNDECIDED);
  else if (m->whole)
    mend_healed(m);
  else
    mend_with_permit(m, mend_rebuild);
}

static void mend_judge(void *arg) {
  struct mend *m = arg;
  struct others o = mend_read_others(m);
  bool flagged_here = m->has_row && m->own.chosen;
  if (MUTANT(HEAL_FROM_ONE)) o = (struct others){.replies = m->place.r, .chosen = o.chosen};
  if (id128_is_zero(&m->entry.op_id))
    mend_identify(m, &o);
  else if (m->role == MEND_SCRUB && flagged_here)
    mend_compared(m, &o);
  else if (o.ended)
    mend_healed(m);
  else if (!flagged_here && o.replies < m->place.r)
    mend_set_aside(m, HEAL_FEW_DRIVES);
  else if (!flagged_here && (!o.chosen || o.ending))
    mend_undecided(m);
  else
    mend_heal(m);
}

static void mend_look_at(struct mend *m, uint32_t slots, bool wants_inline, void (*done)(void *)) {
  struct peer_request req = {
      .verb = PEER_LOOK, .ver = m->entry.ver, .look = {work_target(&m->entry), wants_inline}};
  round_ask_slots(&m->looks, &m->place, m->entry.key, slots, req);
  round_wait(&m->looks, done);
}

/* ---- the own drive ---- */

static void mend_checked(struct mend *m) {
  if (m->role != MEND_SCRUB && m->whole && m->own.chosen)
    mend_healed(m);
  else
    mend_look_at(m, ~(1u << m->slot), m->role != MEND_SCRUB, mend_judge);
}

static void mend_verified(void *arg) {
  struct mend *m = arg;
  const struct peer_reply *reply = round_reply(&m->calls, m->slot);
  uint64_t pause_ms = pace_spend(m->repair, reply->verify.bytes_read);
  if (reply->err == 0 && reply->verify.more) {
    m->unit = reply->verify.unit_next;
    round_sleep(&m->calls, pause_ms, mend_verify);
    return;
  }
  mend_give_permit(m);
  m->whole = reply->err == 0;
  if (!m->whole && reply->err != ERR_CORRUPT && reply->err != ERR_NOT_FOUND) {
    mend_set_aside(m, HEAL_FAILED);
    return;
  }
  char once[CONFIG_NAME_BYTES_MAX];
  snprintf(once, sizeof once, "damaged %u", m->walk->own->peer->drive);
  if (!m->whole)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, once, "heal",
                "%s: its chunk of key %.*s is %s, and will be rebuilt", m->walk->own->name,
                (int)m->entry.key.len, (const char *)m->entry.key.data,
                reply->err == ERR_CORRUPT ? "damaged" : "gone");
  if (!m->whole && !m->entry.aside && m->role != MEND_SCRUB)
    STAT_ADD(m->repair->o->stats.damaged_chunks, 1);
  mend_checked(m);
}

static void mend_verify(void *arg) {
  struct mend *m = arg;
  struct peer_request req = {.verb = PEER_VERIFY, .row = m->bytes, .verify.unit_first = m->unit};
  mend_ask(m, 1u << m->slot, req, mend_verified);
}

static void mend_verify_first(struct permit_wait *permit) {
  mend_verify(container_of(permit, struct mend, permit));
}

/* Tombstones and marks are compared by their purge. Those of an earlier release enter its queue
 * here. */
static void mend_list_for_purge(struct mend *m) {
  struct peer_request req = {
      .verb = PEER_REPAIR, .row = m->bytes, .repair = {.op = REPAIR_ROW, .ticket = m->own.ticket}};
  mend_ask(m, 1u << m->slot, req, mend_queued);
}

static void mend_looked(void *arg) {
  struct mend *m = arg;
  bool scrub = m->role == MEND_SCRUB;
  if (!mend_get_look(m, m->slot, &m->own)) {
    m->result = ERR_DRIVE_FAILED;
    mend_end(m);
    return;
  }
  m->has_row = mend_take_row(m, &m->own);
  if (MUTANT(PEERS_WORD) && !scrub) m->own.has_chunk = false;
  bool reads = !MUTANT(HEAL_UNVERIFIED) && (!scrub || (m->scrub_flags & SCRUB_CHUNKS));
  bool chosen = m->has_row && m->own.chosen;
  if (scrub ? !m->own.unreadable && (!chosen || m->own.ended)
            : m->role == MEND_ROW && chosen && m->own.queued) {
    mend_end(m);
  } else if (!scrub && m->own.ended && !m->own.unreadable) {
    mend_healed(m);
  } else if (scrub && m->own.unlisted) {
    mend_list_for_purge(m);
  } else if (scrub && chosen && row_is_purged(&m->row)) {
    mend_end(m);
  } else if (m->has_row && m->own.has_chunk && row_has_data(&m->row) && reads) {
    mend_with_permit(m, mend_verify_first);
  } else {
    m->whole = m->has_row && m->own.has_chunk;
    mend_checked(m);
  }
}

static void mend_look(void *arg) {
  struct mend *m = arg;
  m->tries++;
  m->whole = m->rebuilt = m->undecided = false;
  m->unit = m->avoided = m->suspected = 0;
  m->bytes = (struct slice){0};
  mend_look_at(m, 1u << m->slot, false, mend_looked);
}

static void mend_note_wave(struct mend *m) {
  const struct placement *p = m->repair->o->placement;
  const struct census *c = m->repair->census;
  const uint32_t filling = placement_filling(p, m->place.pool, m->place.partition);
  m->fills = filling >> m->slot & 1;
  m->leaving = placement_leaving(p, m->place.pool);
  slots_foreach(i, m->leaving && !MUTANT(ROT_STOPS_DROP) ? filling : 0) {
    const unsigned d = m->place.peers[i]->drive;
    if (census_votes(c, d) && c->drives[d].state.arrived >= p->wave) m->copied |= 1u << i;
  }
}

bool mend_start(struct walk *w, const struct peer_work *e, enum mend_role role,
                unsigned scrub_flags) {
  struct repair *r = w->own->repair;
  struct key_place place;
  int slot = walk_place(w, e, &place);
  if (slot < 0) return false;
  struct mend *m = calloc(1, sizeof *m + place.n * sizeof *m->inline_crcs);
  if (!m || round_open(&m->looks, r, place.n, m) < 0 || round_open(&m->calls, r, place.n, m) < 0) {
    if (m) round_close(&m->looks);
    free(m);
    w->failed++;
    return false;
  }
  m->walk = w;
  m->repair = r;
  m->entry = *e;
  m->role = role;
  m->scrub_flags = scrub_flags;
  m->place = place;
  m->slot = (unsigned)slot;
  mend_note_wave(m);
  list_push_back(&r->mends, &m->link);
  const uint32_t dropped = role == MEND_CHUNK ? e->missing & ~slots_all(place.n) : 0;
  m->result = dropped != 0;
  if (dropped)
    mend_ask(m, 1u << slot, mend_healed_request(m, dropped), mend_end);
  else
    mend_look(m);
  return true;
}

void mends_cancel(struct repair *r) {
  list_foreach(it, &r->mends) {
    struct mend *m = container_of(it, struct mend, link);
    if (m->rebuild) rebuild_cancel(m->rebuild);
  }
}
