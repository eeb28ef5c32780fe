/* note.c: finds the line that a change adds to the bucket's manifest; see journal.h.
 *
 * A change only names the slot. Its write may have lost a race, or may never have been chosen, so
 * the line says what the bucket has there now. If that is a later state, the change that has
 * brought it counts as ahead at the next cut (cut.h). */
#include "server/replicate/task.h"

constexpr unsigned READ_TRIES = 3;

static void line_take_row(struct manifest_line *line, const struct row *row) {
  struct foreign foreign;
  const bool is_foreign = row_foreign(row, &foreign);
  line->foreign_id = is_foreign && row->keep ? foreign.id : SLICE_LIT("");
  line->op_id = row->op_id;
  line->state = row->marker || row->kind == ROW_TOMB ? LINE_MARKER : LINE_OBJECT;
  line->replica = is_foreign && foreign.replica;
  line->time_ms = row->mtime_ms;
  line->size = line->state == LINE_OBJECT ? row->size : 0;
  line->etag_hash = line->state == LINE_OBJECT ? line_etag_hash(row->etag) : 0;
}

_waits_ bool change_note(struct target *t, const struct feed_change *c, bool has_sent_row) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  _cleanup_(object_head_free) struct object_head head = {};
  struct manifest_line line = {c->key, .op_id = c->version.op_id, LINE_GONE, c->version.is_null};
  uint64_t position;
  if (!t->copy.backup || !change_has_slot(c)) return true;
  if (has_sent_row) {
    line_take_row(&line, c->row);
  } else {
    const struct bucket_info bucket = t->bucket;
    const int err = await_head(t->site->o, &bucket, c->key, &c->version, &head);
    cut_note_read(t->site, &bucket, c->key);
    if (err == 0 || (err == ERR_DELETE_MARKER && head.found)) {
      line_take_row(&line, &head.row);
    } else if (err != ERR_NO_SUCH_KEY && err != ERR_NO_SUCH_VERSION) {
      /* A key that cannot be read must not stay in the feed for ever. */
      if (fiber_cancelled() || c->failures < READ_TRIES) return false;
      line.state = LINE_UNSURE;
    }
  }
  journal_line_put(&w, &c->bucket, &line);
  return !w.failed && journal_store(t->site, written(&w), &position) == 0;
}
