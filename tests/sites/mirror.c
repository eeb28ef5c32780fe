/* mirror.c: see mirror.h. The check demands what docs/use/replication.md promises in "What
 * arrives". */
#include "tests/sites/mirror.h"

#include "server/copy/format/names.h"
#include "tests/sites/foreign.h"
#include "tests/sites/wire.h"

#define WRITERS 2

static const char *const keys[] = {"a", "a b+c", "x/y", "x/y/z", "x/ü", "%7A", FOLDED_KEY};

static bool keeps_ids(const struct mirror *m) {
  return m->target.site != SITE_OUTSIDE;
}

/* ---- the writers ---- */

/* Most sizes repeat, so that they do not tell versions apart. */
static size_t size_pick(void) {
  static const size_t sizes[] = {8, 8, 8, 8, 700, 700, 700, 0, 40000};
  return chance(0.003) ? (5u << 20) + 9 : chance(0.01) ? 1200000 : PICK(sizes);
}

static bool is_noncurrent(struct bucket *b, const struct write *w) {
  FOR_WRITES(later, b) {
    if (write_precedes(w, later) && later->timing.acked_ms != NEVER) return true;
  }
  return false;
}

_waits_ void mirror_change(struct mirror *m) {
  struct bucket *b = &m->source;
  struct write *w = b->count ? &b->writes[below(b->count)] : nullptr;
  if (b->versioned && w && w->id[0] && !w->is_delete && chance(0.2)) {
    if (is_noncurrent(b, w) && chance(0.4))
      write_erase(b, w);
    else
      write_retag(b, w);
    return;
  }
  const bool source_folds = b->site == SITE_OUTSIDE && foreign_habits[HABIT_FOLDS_SLASHES];
  const unsigned key = below(ARRAY_LEN(keys) - source_folds);
  /* Only a kofn can take the loser of a race beneath the winner. */
  if (!keeps_ids(m) && (m->busy_keys >> key & 1)) return;
  w = write_new(b, keys[key], size_pick());
  w->is_delete = chance(0.2);
  w->in_parts = !w->is_delete && (w->size > 5u << 20 || chance(0.1));
  w->tagged = chance(0.3);
  m->busy_keys |= 1u << key;
  write_send(b, w);
  m->busy_keys &= ~(1u << key);
}

static _waits_ void writer_run(void *mirror) {
  while (world.faulty) {
    mirror_change(mirror);
    fiber_sleep(below(chance(0.6) ? 300 : 20 * SECOND_MS));
  }
}

_waits_ void mirror_writers_start(struct mirror *m, struct fiber_group *writers) {
  for (unsigned i = 0; i < WRITERS; i++) fiber_spawn(writers, FIBERS_MAX, writer_run, m);
}

_waits_ void mirror_make(struct mirror *m) {
  bucket_make(&m->source);
  bucket_make(&m->target);
  if (chance(0.6)) write_send(&m->target, write_new(&m->target, TARGET_OWN_KEY, 20));
  for (unsigned i = below(10); i > 0; i--) mirror_change(m);
  fiber_sleep(2 * SECOND_MS);
}

/* ---- the check ---- */

struct check {
  struct mirror *m;
  const char *claim;
  uint64_t began_ms; /* of the command */
  bool with_deletes;
  struct listing target;
  const struct write *originals[WRITES_MAX]; /* by entry; NULL for a marker */
};

static bool is_selected(const struct mirror *m, const char *key) {
  if (m->folded_key_is_gone && strcmp(key, FOLDED_KEY) == 0) return false;
  return slice_starts_with(slice_str(key), slice_str(m->prefix));
}

[[noreturn]] static void refute(const struct check *c, const struct write *w, const char *fault) {
  run_fail("`%s` succeeds, but %s %s", c->claim, write_name(&c->m->source, w).s, fault);
}

/* Reads a version of the target, which must be a whole copy of a write of its key. Returns NULL if
 * it has gone since the list. */
static _waits_ const struct write *original_find(const struct check *c, const struct entry *e) {
  struct mirror *m = c->m;
  const struct text target = object_target(&m->target, e->key, e->id);
  struct bucket *journal = strcmp(e->key, TARGET_OWN_KEY) == 0 ? &m->target : &m->source;
  ANSWER a = {0};
  if (request_repeat(&(struct request){m->target.site, "GET", target.s}, &a) == 404) return nullptr;
  const unsigned long serial = strtoul(head_find(a.head, "x-amz-meta-serial").s, nullptr, 10);
  const bool tagged = head_find(a.head, "x-amz-tagging-count").s[0] == '1';
  FOR_WRITES(w, journal) {
    if (w->serial != serial || strcmp(w->key, e->key) != 0) continue;
    if (!write_has_bytes(w, a.body)) refute(c, w, "has other bytes at the target");
    if (journal == &m->source && !is_selected(m, w->key)) refute(c, w, "is copied without a rule");
    if (m->passes_erases && w->erase.acked_ms < c->began_ms) refute(c, w, "is not erased");
    if (w->erase.began_ms != NEVER || (!m->target.versioned && is_noncurrent(journal, w))) return w;
    if (tagged == w->tagged ? w->retag.acked_ms < c->began_ms : w->retag.began_ms == NEVER)
      refute(c, w, "has other tags at the target");
    return w;
  }
  run_fail("`%s` succeeds, but %s answers %d with what no client wrote there", c->claim, target.s,
           a.status);
}

static void history_check(const struct check *c, const struct write *w) {
  if (w->erase.began_ms != NEVER || (w->is_delete && !(keeps_ids(c->m) && c->with_deletes))) return;
  for (unsigned i = 0; i < c->target.count; i++) {
    /* The answer to a slow upload begins early, and so names no version id. */
    if (keeps_ids(c->m) && w->id[0] && strcmp(c->target.entries[i].id, w->id) != 0) continue;
    if (w->is_delete ? !c->target.entries[i].marker : c->originals[i] != w) continue;
    COUNT(copies);
    return;
  }
  refute(c, w, "is not at the target");
}

/* The target must show `w`, or a write that does not precede it. */
static void current_check(const struct check *c, const struct write *w) {
  struct mirror *m = c->m;
  const struct write *current = nullptr;
  bool may_be_deleted = false;
  for (unsigned i = 0; i < c->target.count; i++)
    if (c->target.entries[i].latest && strcmp(c->target.entries[i].key, w->key) == 0)
      current = c->originals[i];
  FOR_WRITES(other, &m->source) {
    if (strcmp(other->key, w->key) != 0 || write_precedes(other, w)) continue;
    /* What is overwritten or erased before its turn need not arrive. */
    const bool skips = !m->source.versioned || !m->target.versioned || w->erase.began_ms != NEVER;
    if (skips && other->timing.acked_ms >= c->began_ms) return;
    if (other->is_delete && !c->with_deletes) return;
    may_be_deleted |= other->is_delete;
  }
  if (current && write_precedes(current, w))
    refute(c, w, text("is hidden by the older PUT %u at the target", current->serial).s);
  if (!current && !may_be_deleted) refute(c, w, "cannot be read at the target");
  COUNT(copies);
}

static _waits_ int entry_read(void *arg, size_t i) {
  struct check *c = arg;
  if (name_is_probe(slice_str(c->target.entries[i].key))) return 0;
  if (!c->target.entries[i].marker) c->originals[i] = original_find(c, &c->target.entries[i]);
  return 0;
}

static _waits_ void mirror_check(struct check *c) {
  struct mirror *m = c->m;
  bool has_own = false;
  world.lines[m->target.site].cuts++; /* What is still on its way must not count. */
  listing_read(&m->target, "versions", &c->target);
  fiber_for_each(c->target.count, 8, entry_read, c);
  world.lines[m->target.site].cuts--;
  FOR_WRITES(w, &m->source) {
    if (w->timing.acked_ms >= c->began_ms || !is_selected(m, w->key)) continue;
    if (m->source.versioned && m->target.versioned) history_check(c, w);
    current_check(c, w);
  }
  FOR_ENTRIES(e, &c->target) {
    has_own |= e->latest && !e->marker && strcmp(e->key, TARGET_OWN_KEY) == 0;
  }
  if (m->target.count && !has_own)
    run_fail("what a client wrote at the target of %s is deleted", m->source.name);
}

_waits_ bool mirror_command(struct mirror *m, uint64_t life_ms, const char *line) {
  _cleanup_free_ struct check *c = xcalloc(1, sizeof *c);
  const bool imports = m->target.site == SITE_MAIN, verifies = strstr(line, "verify");
  fiber_sleep(1);
  c->m = m;
  c->claim = line;
  c->began_ms = now_ms();
  /* For `replicate verify`, a key that only the target has is just a note. */
  c->with_deletes = m->passes_deletes && (imports || !verifies || m->source.versioned);
  if (command_run(life_ms, line) != 0) return false;
  mirror_check(c);
  (void)(imports ? COUNT(imports) : verifies ? COUNT(verifies) : COUNT(waits));
  return true;
}

_waits_ void mirror_command_must(struct mirror *m, const char *line) {
  for (uint64_t waited_ms = 0, began_ms = now_ms(); !mirror_command(m, PROGRESS_MS, line);) {
    waited_ms = now_ms() - began_ms;
    retry_pause(&waited_ms, line);
  }
}
