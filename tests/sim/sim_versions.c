/* sim_versions.c: a bucket with versioning: lists of versions, reads and deletes by id, and what
 * they may say. See sim.h.
 *
 * Of every version that was acknowledged the stamps of its PUT are known, and of its kill. A list
 * or read that begins after the acknowledgement and ends before any kill begins must show it; one
 * that begins after the kill was acknowledged, or after a client was told that it is gone, must
 * not. A version that no client was told of may be there or not, but what was refused may not.
 * Newer ones come first, where one PUT ended before the other began.
 *
 * What is written while versioning is suspended is the "null" version: there is one at most, and
 * whatever is done to it later takes it away. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_feed.h"

#define VERSIONS_PAGES_MAX 400

struct sim_version *version_by_id(struct sim *s, unsigned key, const struct id128 *id) {
  for (unsigned i = 0; i < s->version_count; i++)
    if (s->versions[i].key == key && id128_eq(&s->versions[i].id, id)) return &s->versions[i];
  return nullptr;
}

/* A PUT or DELETE was answered. */
void version_written(struct sim_op *op, const struct object_put_result *r) {
  struct sim *s = op->sim;
  if (!s->versioned || s->version_count == SIM_OPS_MAX) return;
  if (r->err != 0 && r->err != ERR_UNKNOWN_OUTCOME) return;
  struct sim_version *v = version_by_id(s, op->key, &r->op_id);
  if (!v) v = &s->versions[s->version_count++];
  *v = (struct sim_version){.key = op->key,
                            .value = op->kind == OP_PUT ? op->value : 0,
                            .id = r->op_id,
                            .inv = op->inv,
                            .ret = r->err == 0 ? op->hist->ret : 0,
                            .null = !r->keep,
                            .foreign = op->foreign,
                            .twinned = op->twinned,
                            .upper = op->upper};
}

/* Whether the operation writes or deletes the "null" version of the key; when it was over (0: it
 * may still take effect), and whether it took effect for sure. */
static bool null_touched(const struct sim_op *w, unsigned key, uint64_t *ret_end, bool *ret_sure) {
  if (!w->null || w->key != key || !w->inv) return false;
  if (w->kind == OP_KILL) {
    *ret_end = w->null_ret;
    *ret_sure = w->err == 0 || w->err == ERR_NO_SUCH_VERSION;
    return true;
  }
  if (!w->hist || (w->kind != OP_PUT && w->kind != OP_DELETE)) return false;
  *ret_end = w->hist->ret;
  *ret_sure = w->hist->out == OUT_OK;
  return *ret_sure || w->hist->out == OUT_MAYBE;
}

/* Whether the "null" version may be replaced or deleted by `now`; but for what `op` does. */
static bool null_may_be_gone(const struct sim_op *op, const struct sim_version *v, uint64_t now) {
  for (unsigned i = 0; i < op->sim->op_count && v->null; i++) {
    const struct sim_op *w = op->sim->ops[i];
    uint64_t end;
    bool sure;
    if (w == op || w->inv == v->inv || !null_touched(w, v->key, &end, &sure)) continue;
    if (w->inv < now && (!end || end > v->inv)) return true;
  }
  return false;
}

/* Whether it was replaced or deleted for sure before `inv`. */
static bool null_is_gone(const struct sim *s, const struct sim_version *v, uint64_t inv) {
  for (unsigned i = 0; i < s->op_count && v->null && v->ret; i++) {
    const struct sim_op *w = s->ops[i];
    uint64_t end;
    bool sure;
    if (!null_touched(w, v->key, &end, &sure) || !sure) continue;
    if (w->inv > v->ret && end && end < inv) return true;
  }
  return false;
}

/* Surely there from the operation's begin to `ret`. */
static bool version_lives(const struct sim_op *op, const struct sim_version *v, uint64_t ret) {
  return v->ret && v->ret < op->inv && (!v->kill_inv || v->kill_inv > ret) &&
         !null_may_be_gone(op, v, ret);
}
static bool version_is_gone(const struct sim *s, const struct sim_version *v, uint64_t inv) {
  return (v->gone && v->gone < inv) || null_is_gone(s, v, inv);
}

/* A request that began at `inv` was told now that it is not there. */
static void version_absent(struct sim_op *op, struct sim_version *v) {
  uint64_t now = ++op->sim->stamp;
  if (version_lives(op, v, now))
    sim_fail(op->sim, "op%u %s: an acknowledged version of %s (v%u) is not there", op->id,
             op_name(op->kind), op->sim->keys[op->key], v->value);
  /* It was acknowledged, and missing it means that a kill has taken effect. */
  if (v->ret && v->ret < op->inv && !v->gone) v->gone = now;
}

static void version_present(struct sim_op *op, const struct sim_version *v) {
  if (version_is_gone(op->sim, v, op->inv))
    sim_fail(op->sim, "op%u %s: a version of %s (v%u) that was gone is back", op->id,
             op_name(op->kind), op->sim->keys[v->key], v->value);
}

/* ---- lists ---- */

static bool wrote(const struct sim *s, unsigned key, unsigned value, bool null) {
  for (unsigned i = 0; i < s->op_count; i++) {
    const struct sim_op *op = s->ops[i];
    if (op->key != key || !op->hist || op->null != null) continue;
    if (op->hist->out == OUT_FALSE || op->hist->out == OUT_MISSING) continue;
    if (op->hist->out == OUT_NOTHING) continue;
    if (value ? op->kind == OP_PUT && op->value == value : op->kind == OP_DELETE) return true;
  }
  return false;
}

static void versions_page(struct sim_op *op, const struct object_versions_result *r) {
  struct sim *s = op->sim;
  unsigned nulls = 0;
  op->null_paged = op->null_paged || r->marker_unknown; /* The key may have begun again. */
  for (unsigned i = 0; i < r->count && !s->failed; i++) {
    const struct object_version_item *item = &r->items[i];
    unsigned value = item->marker ? 0 : client_value_of_etag(s, item->etag);
    nulls += !item->keep;
    if (!slice_eq(item->key, slice_str(s->keys[op->key])) || nulls > 1)
      sim_fail(s, "op%u LISTV: an item of another kind, or two \"null\" versions", op->id);
    else if (!wrote(s, op->key, value, !item->keep) || (!item->marker && !value))
      sim_fail(s, "op%u LISTV: v%u that no client wrote, or that was refused", op->id, value);
    op->foreign = foreign_listed(op, item);
    op->latest_count += item->latest;
    /* A page behind the "null" version begins behind the one that is there by then. */
    for (unsigned j = 0; j < op->seen_count && !op->null_paged; j++)
      if (id128_eq(&op->seen[j], &item->op_id)) sim_fail(s, "op%u LISTV: v%u twice", op->id, value);
    if (op->seen_count < SIM_OPS_MAX) op->seen[op->seen_count++] = item->op_id;
  }
}

static unsigned seen_at(const struct sim_op *op, const struct id128 *id) {
  unsigned i = 0;
  while (i < op->seen_count && !id128_eq(&op->seen[i], id)) i++;
  return i;
}

/* A version stands between the one that it has named and all that stood below that before. */
static void versions_judge_beneath(struct sim_op *op, const struct sim_version *v, unsigned at) {
  struct sim *s = op->sim;
  const unsigned upper = seen_at(op, &v->upper->id);
  if (upper == op->seen_count) return;
  if (upper > at)
    sim_fail(s, "op%u LISTV: id-%u stands above the one it named", op->id, v->foreign);
  for (unsigned i = upper + 1; i < at; i++) {
    const struct sim_version *other = version_by_id(s, op->key, &op->seen[i]);
    if (other && other->ret && other->ret < v->inv)
      sim_fail(s, "op%u LISTV: id-%u is not directly beneath the one it named", op->id, v->foreign);
  }
}

/* Returns whether `later` must stand above `v`. */
static bool version_follows(const struct sim_version *later, const struct sim_version *v) {
  const struct sim_version *rank = foreign_rank(v);
  return v->ret && (v->upper == later || foreign_rank(later)->inv > rank->ret);
}

static void versions_judge(struct sim_op *op) {
  struct sim *s = op->sim;
  if (op->pages == 0 && op->latest_count != (op->seen_count > 0))
    sim_fail(s, "op%u LISTV: %u of %u items are the latest", op->id, op->latest_count,
             op->seen_count);
  for (unsigned i = 0; i < s->version_count && !s->failed; i++) {
    struct sim_version *v = &s->versions[i];
    if (v->key != op->key) continue;
    unsigned at = seen_at(op, &v->id);
    if (at == op->seen_count) {
      version_absent(op, v);
      continue;
    }
    version_present(op, v);
    if (v->upper && !op->null_paged) versions_judge_beneath(op, v, at);
    for (unsigned j = 0; j < s->version_count && !op->null_paged; j++) {
      const struct sim_version *later = &s->versions[j];
      if (later->key != op->key || !later->ret || !version_follows(later, v)) continue;
      unsigned where = seen_at(op, &later->id);
      if (where < op->seen_count && where > at)
        sim_fail(s, "op%u LISTV: v%u stands above v%u, which came later", op->id, v->value,
                 later->value);
    }
  }
  s->read_ok++;
}

static void versions_done(void *arg, const struct object_versions_result *r) {
  struct sim_op *op = arg;
  op->versions = nullptr;
  if (r->err == 0) versions_page(op, r);
  if (r->err == 0 && r->truncated && r->count > 0 && !op->dead && !op->sim->failed &&
      ++op->pages < VERSIONS_PAGES_MAX) {
    op->marker = r->items[r->count - 1].op_id;
    op->null = !r->items[r->count - 1].keep;
    op->null_paged = op->null_paged || op->null;
    sim_after(op->sim, &op->page_event, nullptr, 1, versions_start);
    return;
  }
  if (r->err == 0 && !op->dead && !op->sim->failed) versions_judge(op);
  client_end(op, r->err);
}

void versions_start(struct sim_event *e) {
  struct sim_op *op = container_of(e, struct sim_op, page_event);
  struct slice key = slice_str(op->sim->keys[op->key]);
  struct object_versions_args args = {
      .bucket = client_bucket(op->sim),
      .prefix = key,
      .key_marker = op->pages ? key : (struct slice){0},
      .has_id_marker = op->pages > 0 && !op->null,
      .null_marker = op->pages > 0 && op->null,
      .id_marker = op->foreign ? foreign_name(op->foreign) : op->marker,
      .marker_by_name = op->foreign != 0,
      .limit = op->list_limit};
  SIM_CHECK(object_versions_start(&op->gw->o, &args, versions_done, op, &op->versions) == 0);
}

/* ---- one version ---- */

/* Of the key, known by now; NULL: none. */
static struct sim_version *version_pick(struct sim_op *op) {
  struct sim *s = op->sim;
  unsigned count = 0;
  struct sim_version *picked = nullptr;
  for (unsigned i = 0; i < s->version_count; i++)
    if (s->versions[i].key == op->key && sim_below(s, ++count) == 0) picked = &s->versions[i];
  return picked;
}

/* The "null" version holds `value`, which is a marker where it is 0, or is not there. */
static void null_read(struct sim_op *op, bool there, unsigned value) {
  struct sim *s = op->sim;
  bool known = !there || value == 0;
  for (unsigned i = 0; i < s->version_count && !s->failed; i++) {
    struct sim_version *v = &s->versions[i];
    if (v->key != op->key || !v->null) continue;
    known = known || v->value == value;
    if (there && v->value == value && value)
      version_present(op, v);
    else if (!there || v->value)
      version_absent(op, v);
  }
  if (!known && !wrote(s, op->key, value, true))
    sim_fail(s, "op%u GETV: v%u is no \"null\" version", op->id, value);
}

/* GETV was answered; `row` NULL: it is not there, or a marker. */
void version_read(struct sim_op *op, int err, const struct row *row) {
  struct sim *s = op->sim;
  struct sim_version *v = version_by_id(s, op->key, &op->marker);
  SIM_CHECK(v);
  if (op->dead) return;
  if (op->null) {
    if (err == 0 || err == ERR_DELETE_MARKER || err == ERR_NO_SUCH_VERSION)
      null_read(op, err != ERR_NO_SUCH_VERSION, row ? client_value_of_etag(s, row->etag) : 0);
    s->read_ok += err != ERR_UNAVAILABLE;
    return;
  }
  if (err == ERR_NO_SUCH_VERSION) {
    version_absent(op, v);
  } else if (err == ERR_DELETE_MARKER || err == 0) {
    version_present(op, v);
    unsigned value = row && row->kind == ROW_PUT ? client_value_of_etag(s, row->etag) : 0;
    if (value != v->value) sim_fail(s, "op%u GETV: v%u instead of v%u", op->id, value, v->value);
  }
  s->read_ok += err != ERR_UNAVAILABLE;
}

static void null_killed(struct sim_op *op, int err) {
  struct sim *s = op->sim;
  for (unsigned i = 0; i < s->version_count && !op->dead && err == ERR_NO_SUCH_VERSION; i++)
    if (s->versions[i].key == op->key && s->versions[i].null) version_absent(op, &s->versions[i]);
  if (!op->dead) op->null_ret = ++s->stamp;
  if (!op->dead && err == 0) s->acked++;
}

static void version_killed(void *arg, const struct object_kill_result *r) {
  struct sim_op *op = arg;
  struct sim *s = op->sim;
  if (!op->dead && (r->err == 0 || r->err == ERR_NO_SUCH_VERSION)) consumers_owe(op, true);
  if (op->null) {
    null_killed(op, r->err);
    client_end(op, r->err);
    return;
  }
  struct sim_version *v = version_by_id(s, op->key, &op->marker);
  SIM_CHECK(v);
  if (!op->dead && r->err == ERR_NO_SUCH_VERSION && v->ret && v->ret < op->inv && !v->others)
    sim_fail(s, "op%u KILL: an acknowledged version is not there", op->id);
  if (!op->dead && r->err == 0 && r->marker != (v->value == 0))
    sim_fail(s, "op%u KILL: whether it was a marker", op->id);
  if (!op->dead && r->err == 0) s->acked++;
  if (!op->dead && (r->err == 0 || (r->err == ERR_NO_SUCH_VERSION && v->ret && v->ret < op->inv)) &&
      !v->gone)
    v->gone = ++s->stamp;
  client_end(op, r->err);
}

/* A LISTV, GETV or KILL begins. */
void version_op_start(struct sim_op *op, const struct object_get_ops *get_ops) {
  struct sim *s = op->sim;
  struct slice key = slice_str(s->keys[op->key]);
  if (op->kind == OP_LISTV) {
    versions_start(&op->page_event);
    return;
  }
  struct sim_version *v = op->final ? version_by_id(s, op->key, &op->marker) : version_pick(op);
  if (!v || (v->twinned && op->kind == OP_KILL)) {
    client_end(op, 0);
    return;
  }
  op->marker = v->id;
  if (op->kind == OP_AMEND) {
    if (v->value)
      amend_start(op, v);
    else
      client_end(op, 0);
    return;
  }
  op->null = v->null;
  struct object_version version = {.is_null = v->null}; /* whichever it is by now */
  if (!v->null) version.op_id = v->id;
  version.by_name = !v->null && !v->twinned && (v->foreign || op->id % 2);
  if (version.by_name && v->foreign) version.op_id = foreign_name(v->foreign);
  if (op->kind == OP_KILL && !op->null) {
    v->others = v->kill_inv != 0;
    if (!v->kill_inv) v->kill_inv = op->inv;
  }
  if (op->kind == OP_KILL) {
    const struct object_kill_note note = {consumers_note(op), .absent_counts = true};
    SIM_CHECK(object_kill_noted_start(&op->gw->o, client_bucket(s), key, &version, note,
                                      version_killed, op) == 0);
    return;
  }
  SIM_CHECK(object_get_version_start(&op->gw->o, client_bucket(s), key, &version, true, get_ops, op,
                                     &op->get) == 0);
}

/* ---- what the key holds ---- */

/* A GET or HEAD found the value, or nothing (0). A version that surely lives hides all older ones.
 */
void version_current(struct sim_op *op, unsigned value) {
  struct sim *s = op->sim;
  uint64_t now = s->stamp;
  struct sim_version *got = nullptr;
  if (!s->versioned || op->dead) return;
  for (unsigned i = 0; i < s->version_count; i++)
    if (s->versions[i].key == op->key && value && s->versions[i].value == value)
      got = &s->versions[i];
  if (got) version_present(op, got);
  for (unsigned i = 0; i < s->version_count; i++) {
    const struct sim_version *v = &s->versions[i];
    if (v->key != op->key || !version_lives(op, v, now)) continue;
    if (got && version_follows(v, got))
      sim_fail(s, "op%u %s: v%u although v%u came later and lives", op->id, op_name(op->kind),
               value, v->value);
    if (value || v->value == 0) continue;
    bool hidden = false; /* by a marker that may have come later */
    for (unsigned j = 0; j < s->op_count; j++) {
      const struct sim_op *d = s->ops[j];
      hidden = hidden || (d->kind == OP_DELETE && d->key == op->key && d->hist &&
                          d->hist->out != OUT_NOTHING &&
                          (!d->hist->ret || d->hist->ret > foreign_rank(v)->inv));
    }
    if (!hidden)
      sim_fail(s, "op%u %s: nothing although v%u lives", op->id, op_name(op->kind), v->value);
  }
}

/* A kill changes what a key holds in a way that the register's histories do not know. */
bool versions_killed(const struct sim *s, unsigned key) {
  for (unsigned i = 0; i < s->version_count; i++)
    if (s->versions[i].key == key && s->versions[i].kill_inv) return true;
  for (unsigned i = 0; i < s->op_count; i++)
    if (s->ops[i]->kind == OP_KILL && s->ops[i]->null && s->ops[i]->key == key) return true;
  return false;
}
