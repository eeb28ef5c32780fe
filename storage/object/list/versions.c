/* versions.c: makes one page of a list of versions (docs/internals/protocol.md 6, 12).
 *
 *   streams of all drives -> smallest key, newest row -> CLASSIFY there -> version | none | read it
 *
 * The rows of a key come from the newest down. Each version is listed at the place that its op_id
 * names, where its mark also stands once it is killed, so nothing moves while a client pages. A
 * version that was proposed again also has a higher row. There the list reads the version by
 * itself, to learn of its mark, and holds it back until its own place comes, whether or not a row
 * is left at that place.
 *
 * A page that begins inside a key first reads what the key holds. It also reads the "null" version,
 * of which a drive may have no row below the last proposal. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/list/page.h"

/* Versions are held back only after writers raced and their gateways died, so there are few. */
#define VERSIONS_HELD_MAX 8

/* A version that was met above its place. */
struct versions_held {
  struct row row;
  uint8_t etag[ETAG_BYTES_MAX], attrs[ROW_LISTED_BYTES_MAX];
};

enum versions_wait {
  VERSIONS_NOTHING,
  VERSIONS_MARKER,
  VERSIONS_NAME,
  VERSIONS_NEWEST,
  VERSIONS_NULL,
  VERSIONS_ONE
};

struct object_versions {
  struct list_page page;
  object_versions_cb cb;
  void *arg;
  enum versions_wait wait; /* what page.read asks for */
  bool shows_undecided;
  struct id128 marker_name; /* This and the next two are as in the arguments and the result. */
  bool marker_is_place, marker_unknown;
  /* the key that is being listed */
  uint8_t key_bytes[KEY_BYTES_MAX];
  struct slice key;
  bool inside; /* the page began in it, below: */
  struct version below;
  bool has_newest;     /* what it holds is known: */
  struct id128 newest; /* the version that is the latest; zero: none */
  bool null_known;     /* inside: it was read */
  bool null_gone;      /* the "null" version was passed */
  bool null_unsure;    /* or may have been: a version was killed while it was looked at */
  struct versions_held held[VERSIONS_HELD_MAX];
  unsigned held_count;
  struct version at;     /* the place that is looked at */
  struct id128 at_op_id; /* and the version there */
};
static_assert(offsetof(struct object_versions, page) == 0, "the page frees its owner");

static void versions_report(struct list_page *page, const struct object_versions_result *result) {
  struct object_versions *l = container_of(page, struct object_versions, page);
  struct object_versions_result told = *result;
  told.marker_unknown = l->marker_unknown;
  l->cb(l->arg, &told);
}

/* ---- the place that is looked at ---- */

/* Finds the key's first row at or after the merge's place, or zero. */
static void versions_find(struct object_versions *l, struct slice key) {
  l->at = (struct version){0};
  for (unsigned i = 0; i < l->page.merge.stream_count; i++) {
    const struct list_stream *s = &l->page.merge.streams[i];
    if (!list_is_at_key(s, key) || s->row >= s->entry.row_count) continue;
    const struct peer_list_row *row = &s->entry.rows[s->row];
    if (version_cmp(&row->ver, &l->at) <= 0) continue;
    l->at = row->ver;
    l->at_op_id = row->op_id;
  }
}

/* Chooses the next place to look at, in the smallest key, which may be a new one. */
static void versions_place(struct object_versions *l) {
  struct slice key = l->page.merge.key;
  if (!slice_eq(key, l->key)) {
    l->key = slice_copy(l->key_bytes, key);
    l->inside = false;
    l->has_newest = l->null_gone = l->null_unsure = false;
  }
  versions_find(l, key);
}

static bool versions_is_at(const struct object_versions *l, const struct list_stream *s) {
  return list_is_at_key(s, l->page.merge.key) && s->row < s->entry.row_count &&
         version_cmp(&s->entry.rows[s->row].ver, &l->at) == 0;
}

/* Only the row at the current place counts. */
static void versions_reply(struct list_page *page, const struct list_stream *s,
                           struct peer_rows *rows) {
  struct object_versions *l = container_of(page, struct object_versions, page);
  if (versions_is_at(l, s)) list_reply_row(&s->entry.rows[s->row], rows);
}

static void versions_emit(struct object_versions *l, struct slice key, const struct row *row) {
  struct object_version_item *item = list_page_add(&l->page, key, row);
  item->latest = row && l->has_newest && id128_eq(&l->newest, &row->op_id);
}

/* ---- versions above their places ---- */

static void versions_hold(struct object_versions *l, const struct row *row) {
  struct versions_held *h = &l->held[l->held_count++];
  h->row = *row;
  const struct slice listed[] = {row_listed_attrs(row), row_listed_sum(row),
                                 row_listed_foreign(row)};
  h->row.attrs_raw = slice_of(h->attrs, 0);
  if (row->etag.len) memcpy(h->etag, row->etag.data, row->etag.len);
  for (size_t i = 0; i < ARRAY_LEN(listed); i++) {
    if (listed[i].len) memcpy(h->attrs + h->row.attrs_raw.len, listed[i].data, listed[i].len);
    h->row.attrs_raw.len += listed[i].len;
  }
}

static bool versions_holds(const struct object_versions *l, const struct id128 *op_id) {
  for (unsigned i = 0; i < l->held_count; i++)
    if (id128_eq(&l->held[i].row.op_id, op_id)) return true;
  return false;
}

/* Lists the held version whose place comes first. Returns false if the page is full. */
static bool versions_let_go(struct object_versions *l) {
  if (list_page_overflows(&l->page)) return false;
  unsigned first = 0;
  for (unsigned i = 1; i < l->held_count; i++) {
    struct version a = version_of_id(&l->held[i].row.op_id);
    struct version b = version_of_id(&l->held[first].row.op_id);
    if (version_cmp(&a, &b) > 0) first = i;
  }
  struct row *row = &l->held[first].row;
  row->etag.data = l->held[first].etag; /* they may have moved */
  row->attrs_raw.data = l->held[first].attrs;
  versions_emit(l, l->key, row);
  l->held[first] = l->held[--l->held_count];
  return true;
}

/* Returns whether the walk has passed the place of a held version, which then has no row there. */
static bool versions_is_due(struct object_versions *l, bool more) {
  if (l->held_count == 0) return false;
  if (!more || !slice_eq(l->page.merge.key, l->key)) return true;
  versions_find(l, l->key);
  for (unsigned i = 0; i < l->held_count; i++) {
    struct version named = version_of_id(&l->held[i].row.op_id);
    if (version_cmp(&l->at, &named) < 0) return true;
  }
  return false;
}

/* Records what stands at this place: a version, a tombstone that lists do not show, or nothing
 * (NULL). */
static void versions_settle(struct object_versions *l, const struct row *row) {
  struct slice key = l->page.merge.key;
  struct slice common =
      key_common_prefix(key, l->page.merge.query.prefix, l->page.merge.query.delimiter);
  if (row && !row->keep && l->null_gone) row = nullptr;
  bool listed = row && (row->kind == ROW_PUT || row->marker);
  if (row && !l->has_newest) {
    l->has_newest = true;
    l->newest = row->op_id;
  }
  struct version named = row ? version_of_id(&row->op_id) : l->at;
  bool above = listed && !common.len && version_cmp(&named, &l->at) < 0;
  if (above && l->held_count == VERSIONS_HELD_MAX && !versions_let_go(l)) return;
  if (listed && !above && list_page_overflows(&l->page)) return;
  if (row && !row->keep) l->null_gone = true;
  if (above) versions_hold(l, row);
  listed = listed && !above;
  if (listed) versions_emit(l, common.len ? common : key, common.len ? nullptr : row);
  for (unsigned i = 0; i < l->page.merge.stream_count; i++) {
    struct list_stream *s = &l->page.merge.streams[i];
    if (listed && common.len)
      list_stream_skip(s, common);
    else if (versions_is_at(l, s) && s->entry.skipped)
      list_stream_rewind(s);
    else if (versions_is_at(l, s))
      list_stream_next_row(s);
  }
}

/* Skips a key that some drive cannot read and of which no other drive has a row here. */
static void versions_pass_unreadable(struct object_versions *l) {
  for (unsigned i = 0; i < l->page.merge.stream_count; i++) {
    struct list_stream *s = &l->page.merge.streams[i];
    if (!list_is_at_key(s, l->page.merge.key) || s->row < s->entry.row_count) continue;
    list_stream_next(s);
  }
}

/* ---- reading by itself ---- */

/* The page begins in the middle of a key, below a version. */
static void versions_begin_below(struct object_versions *l, struct slice key,
                                 const struct id128 *op_id) {
  struct version ver = version_of_id(op_id);
  l->key = slice_copy(l->key_bytes, key);
  l->inside = true;
  l->below = ver;
  for (unsigned i = 0; i < l->page.merge.stream_count; i++) {
    struct list_stream *s = &l->page.merge.streams[i];
    if (slice_eq(s->from, key)) s->from_ver = ver;
  }
}

/* If a "null" version was replaced during the list, its successor is listed where the order allows.
 * Otherwise a key that existed all the time would seem to be gone. */
static bool versions_replaces(const struct object_versions *l, const struct row *row) {
  struct version named = version_of_id(&row->op_id);
  if (row->keep || version_cmp(&named, &l->at) < 0) return false;
  const struct object_version_item *last = list_page_last_of(&l->page, l->key);
  if (!last) return true;
  struct version above = version_of_id(&last->op_id);
  return version_cmp(&named, &above) < 0;
}

/* Goes past a version that cannot be decided, if a later write has replaced it. */
static bool versions_pass_undecided(struct object_versions *l, enum versions_wait wait) {
  if (!l->shows_undecided || !key_read_is_undecided(l->page.read) || !l->has_newest) return false;
  if (wait == VERSIONS_NULL) {
    l->null_known = true; /* The list meets it in its place. */
    return true;
  }
  if (wait != VERSIONS_ONE) return false;
  struct classification c;
  list_page_classify(&l->page, &c);
  bool is_row = c.verdict == VERDICT_CHOSEN || c.verdict == VERDICT_UNDETERMINED;
  versions_settle(l, is_row && c.row.kind != ROW_KILLED ? &c.row : nullptr);
  return true;
}

/* No drive knows the marker any more. If it looks like a place, it is one, unless the key has
 * foreign ids: those of another kofn look the same. */
static void versions_begin_unnamed(struct object_versions *l, const struct row *newest) {
  struct foreign foreign;
  if (!newest || !row_foreign(newest, &foreign) || !foreign.id.len)
    versions_begin_below(l, l->key, &l->marker_name);
}

static void versions_read_done(void *arg, int err, const struct row *row) {
  struct object_versions *l = arg;
  enum versions_wait wait = l->wait;
  l->wait = VERSIONS_NOTHING;
  bool none = err == ERR_NO_SUCH_VERSION || err == ERR_NO_SUCH_KEY;
  if (err < 0 && !none) {
    if (!versions_pass_undecided(l, wait)) {
      list_page_read_failed(&l->page, l->key);
      return;
    }
  } else if (wait == VERSIONS_NAME) {
    if (!none) versions_begin_below(l, l->key, &row->op_id);
    l->marker_unknown = none;
    l->marker_is_place = l->marker_is_place && none;
  } else if (wait == VERSIONS_NEWEST) {
    if (l->marker_is_place) versions_begin_unnamed(l, none ? nullptr : row);
    l->marker_is_place = false;
    l->has_newest = true;
    l->newest = none ? (struct id128){{0}} : row->op_id;
  } else if (wait == VERSIONS_MARKER) {
    /* If that version is gone meanwhile, the key is listed again from its front. */
    if (!none) versions_begin_below(l, l->key, &row->op_id);
    l->null_known = l->null_gone = !none;
  } else if (wait == VERSIONS_NULL) {
    struct version named = none ? l->below : version_of_id(&row->op_id);
    bool shown = !none && (row->kind == ROW_PUT || row->marker);
    if (shown && version_cmp(&named, &l->below) < 0) versions_hold(l, row);
    l->null_known = l->null_gone = true;
  } else {
    bool same = !none && id128_eq(&row->op_id, &l->at_op_id);
    l->null_unsure = l->null_unsure || !same;
    versions_settle(l, same || (!none && versions_replaces(l, row)) ? row : nullptr);
  }
  l->page.read = nullptr;
  list_page_advance(&l->page);
}

static int versions_read(struct object_versions *l, enum versions_wait wait, struct slice key,
                         const struct object_version *version) {
  const struct list_merge *m = &l->page.merge;
  l->wait = wait;
  if (!version)
    return key_read_newest_start(l->page.o, m->pool, &m->query.bucket, key, versions_read_done, l,
                                 &l->page.read);
  return key_read_version_start(l->page.o, m->pool, &m->query.bucket, key, version,
                                versions_read_done, l, &l->page.read);
}

/* An older "null" version does not take the place of a killed one. */
static void versions_note_killed(struct object_versions *l) {
  const struct key_replies *replies = l->page.merge.replies;
  for (unsigned s = 0; s < l->page.merge.map->pools[l->page.merge.pool].n; s++)
    if (replies->replied[s] && replies->rows[s].killed_count &&
        !peer_killed_at(&replies->rows[s], 0).keep)
      l->null_gone = true;
}

/* Decides the place now, or starts the read that will decide it. */
static int versions_decide(struct object_versions *l) {
  struct classification c;
  struct slice key = l->page.merge.key;
  versions_place(l);
  struct version named = version_of_id(&l->at_op_id);
  bool moved = version_cmp(&named, &l->at) != 0;
  if (versions_holds(l, &l->at_op_id)) {
    if (moved || versions_let_go(l)) versions_settle(l, nullptr);
    return 0;
  }
  list_page_classify(&l->page, &c);
  /* Too many drives cannot read this key, and a version may stand on them alone. */
  if (c.replies < l->page.merge.r) return ERR_UNAVAILABLE;
  if (version_is_zero(&l->at)) {
    if (c.verdict != VERDICT_ABSENT) return ERR_UNAVAILABLE;
    versions_pass_unreadable(l);
    return 0;
  }
  if (c.buried) versions_note_killed(l);
  bool is_row = c.verdict == VERDICT_CHOSEN ||
                (c.verdict == VERDICT_UNDETERMINED && c.row.kind != ROW_KILLED);
  bool chosen = c.verdict == VERDICT_CHOSEN;
  bool passed_null = is_row && !c.row.keep && l->null_gone;
  bool null = (chosen || c.verdict == VERDICT_UNDETERMINED) && !c.row.keep;
  bool passed = c.verdict == VERDICT_ABSENT && (!l->inside || c.dead_count == 0);
  bool unsure = null && l->page.maybe_buried;
  bool clear =
      chosen && !unsure && !(null && l->null_unsure) && (!moved || l->page.merge.is_frozen);
  if (passed || passed_null || clear) {
    versions_settle(l, chosen && !passed_null ? &c.row : nullptr);
    return 0;
  }
  if (l->page.merge.is_frozen && !unsure)
    return ERR_UNAVAILABLE; /* others would have to be asked */
  /* Asked for by its op_id, a "null" version would still show on a drive that missed its
   * replacement. */
  struct object_version one = {.is_null = null, .op_id = l->at_op_id};
  return versions_read(l, VERSIONS_ONE, key, &one);
}

/* Reads what stands above the marker, for a page that begins inside a key. */
static int versions_look_above(struct object_versions *l) {
  static const struct object_version null = {.is_null = true};
  if (!l->has_newest) return versions_read(l, VERSIONS_NEWEST, l->key, nullptr);
  return versions_read(l, VERSIONS_NULL, l->key, &null);
}

static int versions_step(struct list_page *page) {
  struct object_versions *l = container_of(page, struct object_versions, page);
  if (l->marker_is_place || (l->inside && !(l->has_newest && l->null_known))) {
    int err = versions_look_above(l);
    return err < 0 ? err : LIST_STEP_WAIT;
  }
  if (list_merge_waits(&page->merge)) return LIST_STEP_WAIT;
  bool more = list_merge_smallest(&page->merge);
  if (versions_is_due(l, more)) {
    versions_let_go(l);
    return LIST_STEP_AGAIN;
  }
  if (!more) return LIST_STEP_END;
  int err = versions_decide(l);
  return err < 0 ? err : LIST_STEP_AGAIN;
}

/* Finds where the list continues. */
static int versions_begin(struct object_versions *l, const struct object_versions_args *args) {
  struct object_version null = {.is_null = true};
  const struct list_merge *m = &l->page.merge;
  if (!args->null_marker && !(args->has_id_marker && args->marker_by_name)) {
    if (args->has_id_marker) versions_begin_below(l, args->key_marker, &args->id_marker);
    return 0;
  }
  l->key = slice_copy(l->key_bytes, args->key_marker);
  if (args->null_marker) return versions_read(l, VERSIONS_MARKER, args->key_marker, &null);
  l->wait = VERSIONS_NAME;
  l->marker_name = args->id_marker;
  l->marker_is_place = args->marker_is_place;
  return key_read_place_start(l->page.o, m->pool, &m->query.bucket, args->key_marker,
                              &args->id_marker, versions_read_done, l, &l->page.read);
}

static const struct list_page_ops versions_ops = {versions_step, versions_reply, versions_report};

int object_versions_start(struct object_layer *o, const struct object_versions_args *args,
                          object_versions_cb cb, void *arg, struct object_versions **ret_list) {
  bool inside = args->has_id_marker || args->null_marker;
  if (inside && args->key_marker.len == 0) return ERR_INVALID;
  struct object_versions *l = calloc(1, sizeof *l);
  if (!l) return -ENOMEM;
  struct list_merge_args merge = {.bucket = args->bucket,
                                  .prefix = args->prefix,
                                  .delimiter = args->delimiter,
                                  .from = args->key_marker,
                                  .at_from = inside,
                                  .limit = args->limit,
                                  .versions = true,
                                  .frozen = args->frozen};
  l->cb = cb;
  l->arg = arg;
  l->shows_undecided = args->shows_undecided;
  int err = list_page_open(&l->page, o, &merge, &versions_ops);
  if (err == 0) err = versions_begin(l, args);
  if (err < 0) {
    list_page_free(&l->page);
    return err;
  }
  list_page_start(&l->page);
  if (ret_list) *ret_list = l;
  return 0;
}

void object_versions_cancel(struct object_versions *list) {
  list_page_cancel(&list->page);
}
