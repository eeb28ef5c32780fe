/* accept.c: builds the row, sends its ACCEPT to every slot whose chunk is whole, and answers; see
 * put.h.
 *
 * With W acks the PUT waits until every other slot has acked, failed or been waited for long enough
 * (lag.c). If a holder is missing then, it confirms the row. Once the row is chosen, it sends
 * COMMIT and answers. With fewer acks, recovery may still find a success, or the
 * outcome is unknown. Nothing has happened for certain only if every drive that was asked has
 * refused. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/digests.h"
#include "storage/object/put/put.h"
#include "storage/protocol/feed/note.h"
#include "storage/protocol/instance.h"

static int put_import_encode(struct object_put *put, uint8_t **ret_bytes, size_t *ret_len) {
  struct row row = *put->args.import;
  if (row.kind != ROW_KILLED) row.profile = put->profile;
  memcpy(row.digests, put->code.digests, sizeof row.digests);
  if (row.kind != ROW_KILLED) row_confirm(&row);
  return row_encode(&row, nullptr, 0, &put->place.bucket, put->args.key, ret_bytes, ret_len);
}

/* Names the slots that are expected to ack, or all that take part if those are too few. One copy
 * is enough to settle a row that needs no second chunk, so that row needs no holders. */
static void put_name_holders(const struct object_put *put, struct row *row) {
  row->rule = RULE_CONFIRMED;
  if (!row_has_data(row) || put->place.d == 1 || MUTANT(NO_HOLDERS)) return;
  uint32_t holders = put->live & key_place_awake(&put->place) & ~put_full_slots(put);
  row->rule = RULE_HOLDERS;
  row->holders = slots_count(holders) >= put->place.w ? holders : put->live;
  slots_foreach(i, row->holders) {
    if (MUTANT(FEW_HOLDERS) && slots_count(row->holders) >= put->place.q)
      row->holders &= ~(1u << i);
  }
}

/* A part's ETag is its MD5, its blob id and the head of its note. Its attribute is the tail. */
static int put_part_encode(const struct object_put *put, struct row row, uint8_t **ret_bytes,
                           size_t *ret_len) {
  struct upload_part part = {.size = row.size,
                             .data_id = instance_blob(&put->place.bucket, &put->data_id)};
  const size_t md5_len = sizeof part.md5 - 1, head_len = put->args.upload.note.len;
  struct attr tail = put->args.upload.note_tail;
  char etag[sizeof put->etag], *head = etag + md5_len + ID128_HEX_LEN;
  memcpy(etag, put->etag, sizeof etag);
  memcpy(part.md5, etag, md5_len);
  memcpy(part.note, head, head_len);
  if (tail.value.len) memcpy(part.note + head_len, tail.value.data, tail.value.len);
  digests_toggle_part(&put->code.key.digests, &part);
  memcpy(etag, part.md5, md5_len);
  memcpy(head, part.note, head_len);
  tail.value = slice_of(part.note + head_len, tail.value.len);
  row.etag = slice_str(etag);
  return row_encode(&row, &tail, tail.value.len > 0, &put->place.bucket, put->args.key, ret_bytes,
                    ret_len);
}

static int put_encrypted_encode(const struct object_put *put, struct row row, uint8_t **ret_bytes,
                                size_t *ret_len) {
  const unsigned count = put->args.attrs ? put->args.attr_count : 0;
  struct attr attrs[ATTR_COUNT_MAX];
  struct digests_text text;
  char etag[sizeof put->etag] = "";
  if (count > ATTR_COUNT_MAX) return ERR_TOO_LARGE;
  if (count) memcpy(attrs, put->args.attrs, count * sizeof *attrs);
  if (row.etag.len) memcpy(etag, row.etag.data, row.etag.len);
  const int err = digests_encrypt(&put->code.key.digests, &put->data_id, etag, attrs, count, &text);
  if (err < 0) return err;
  row.etag = slice_str(text.etag);
  return row_encode(&row, attrs, count, &put->place.bucket, put->args.key, ret_bytes, ret_len);
}

int put_row_encode(struct object_put *put, const struct version *ver, uint8_t **ret_bytes,
                   size_t *ret_len) {
  if (put->args.import) return put_import_encode(put, ret_bytes, ret_len);
  struct row row = {
      .ver = *ver,
      .kind = put->args.kind,
      .keep = put_keeps(put),
      .marker = put->args.kind == ROW_TOMB && put->args.bucket.versioning != VERSIONING_OFF,
      .sealed = put->code.key.sealed && put->code.digested,
      .op_id = put->op_id,
      .data_id = put->data_id,
      .profile = put->profile,
      .size = put->body.size,
      .compressed_len = put->compress.len,
      .mtime_ms = put->accept.mtime_ms,
      .etag = slice_str(put->etag)};
  char longest[2 * MD5_LEN];
  memset(longest, '0', sizeof longest);
  /* This trial finds a row that is too large before the body comes. */
  if (put->state == PUT_START) {
    row.ver.hlc = MAX(row.ver.hlc, 1u);
    row.size = put->body.length; /* An unknown length counts as data here. */
    if (put->body.length == 0) row.data_id = (struct id128){{0}};
    if (!put->args.has_etag) row.etag = slice_of(longest, sizeof longest);
  }
  if (put->in_parts && row.size) {
    row.manifest_len = (uint32_t)row.size;
    row.size = put->args.upload.size;
  }
  if (put->args.kind == ROW_TOMB) row.etag = (struct slice){0};
  if (put->code.digested) memcpy(row.digests, put->code.digests, sizeof row.digests);
  put_name_holders(put, &row);
  row.note = slice_of(put->note.bytes, put->note.len);
  if (put->code.key.digests.id[0]) {
    if (!put->args.upload.is_part) return put_encrypted_encode(put, row, ret_bytes, ret_len);
    if (put->state != PUT_START) return put_part_encode(put, row, ret_bytes, ret_len);
  }
  static const struct attr none;
  return row_encode(&row, put->args.attrs ? put->args.attrs : &none,
                    put->args.attrs ? put->args.attr_count : 0, &put->place.bucket, put->args.key,
                    ret_bytes, ret_len);
}

static void put_accept_changed(void *arg) {
  put_unref_advance(arg);
}

static void put_accept_send(struct object_put *put) {
  struct accept *a = &put->accept.round;
  const struct put_window *w = put_window_of(put, put->body.seq - 1);
  [[maybe_unused]] unsigned sent = 0;
  slots_foreach(i, put->live) {
#ifdef KOFN_TEST_SWITCHES
    if (put->o->test_stop_after_accepts && sent == put->o->test_stop_after_accepts) break;
#endif
    if (put->stage.pending >> i & 1) continue;
    if (put->shape.is_inline && put->body.size > 0)
      accept_send(a, i, w->units[i], w->stripe_count);
    else
      accept_send(a, i, nullptr, 0);
    if (!(a->pending >> i & 1)) continue;
    put_ref(put);
    sent++;
  }
}

void put_accept_late(struct object_put *put, unsigned slot) {
  struct accept *a = &put->accept.round;
  if (put->state == PUT_RECOVER || put->state == PUT_FAIL || put->silent || !a->slots) return;
  if (put->state == PUT_DONE && !accept_chosen(a)) {
    put_stage_drop(put, 1u << slot);
    return;
  }
  accept_send(a, slot, nullptr, 0);
  if (a->pending >> slot & 1) put_ref(put);
}

/* Fails a round that has not sent its first ACCEPT. */
static void put_accept_cannot(struct object_put *put, int err) {
  if (put->accept.maybe)
    put_answer(put, ERR_UNKNOWN_OUTCOME);
  else
    put_fail(put, err);
}

void put_accept_start(struct object_put *put, const struct version *ver) {
  if (!put_follow_allows(put)) return;
  if (put->in_parts && put_upload_name(put, ver)) return;
  slots_foreach(i, put->live) if (!put->place.peers[i]->up) put->live &= ~(1u << i);
  if (slots_count(put->live) < put->place.w) {
    put_accept_cannot(put, put_stage_shortage(put));
    return;
  }
  if (put_quota_ask(put) <= 0) { /* Its claim has run out since the body ended. */
    put_accept_cannot(put, ERR_SLOW_DOWN);
    return;
  }
  if (!put->accept.mtime_ms && !put->foreign.on) put->accept.mtime_ms = env_date_ms(put->env);
  if (put->note.len) feed_note_time(put->note.bytes, env_date_ms(put->env));
  const struct id128 stamp = version_as_id(&put->beneath.promised);
  if (put->note.len && put->beneath.on) feed_note_stamp(put->note.bytes, &stamp);
  /* No drive has seen an earlier op_id. */
  if (!put->accept.maybe && !put->in_parts) put->op_id = version_as_id(ver);
  uint8_t *bytes = nullptr;
  size_t len = 0;
  int err = put_row_encode(put, ver, &bytes, &len);
  if (err == 0) {
    accept_close(&put->accept.round);
    err = accept_open(&put->accept.round, put->o, &put->place, put->args.key, bytes, len,
                      put_accept_changed, put);
  }
  if (err < 0) {
    free(bytes);
    put_accept_cannot(put, err);
    return;
  }
  put->accept.round.upload = put->args.upload.register_key;
  put->accept.round.to_segment = put->shape.appended;
  put->accept.round.ask.below = put->beneath.on;
  put->accept.round.ask.promised = put->beneath.promised;
  put->accept.round.imports = put->args.import != nullptr;
  put->state = PUT_ACCEPT;
  put->accept.waited = false;
  env_timer_stop(put->env, &put->timer);
  put->result.ver = *ver;
  put->accept.rounds++;
  put_wait_begin(put);
  put_accept_send(put);
}

static uint32_t put_accept_missing(const struct object_put *put) {
  return slots_all(put->place.n) & ~put->accept.round.acked;
}

/* Returns the error for a PUT that every asked drive refused, or that a promise round has proven
 * not chosen. */
static int put_accept_refusal(struct object_put *put) {
  const struct accept *a = &put->accept.round;
  slots_foreach(i, a->refused) {
    int err = a->slots[i].err;
    if (err == ERR_BUCKET_DELETING || err == ERR_UPLOAD_OVER) return err;
    if (err == ERR_NO_SPACE) put_no_space(put, i);
  }
  if (a->promised) return put->conditional ? ERR_CONFLICT : ERR_UNAVAILABLE;
  return put_stage_shortage(put);
}

static void put_accept_refused(struct object_put *put) {
  const struct accept *a = &put->accept.round;
  bool by_promise = put->conditional || put->in_parts;
  if (a->promised && put->in_parts && !put->name.again) {
    put_fail(put, ERR_CONFLICT); /* The upload can withdraw this version and name another. */
  } else if (a->promised && by_promise && put->promise.rounds < PUT_PROMISE_ROUNDS) {
    put_promise_begin(put, PUT_PROMISE);
  } else if (a->promised && !by_promise && put->accept.rounds < PUT_ACCEPT_ROUNDS) {
    struct version ver = object_layer_mint(put->o, &a->nack);
    put_accept_start(put, &ver);
  } else {
    put_fail(put, put_accept_refusal(put));
  }
}

/* Handles a round that can no longer be admitted. Returns false while it must wait. */
static bool put_accept_lost(struct object_put *put) {
  const struct accept *a = &put->accept.round;
  if (MUTANT(RETRY_AFTER_NACK) && a->promised && put->accept.rounds < PUT_ACCEPT_ROUNDS) {
    if (!a->pending) put_accept_refused(put);
    return !a->pending;
  }
  if (!put->accept.maybe && !a->acked && !a->failed) {
    if (a->pending) return false; /* whether they all refuse decides */
    put_accept_refused(put);
    return true;
  }
  put->accept.maybe = true;
  /* Recovery goes by what the key holds, which says nothing of a row beneath that. */
  bool may_recover = put->recover.rounds < PUT_RECOVER_ROUNDS && !a->imports && !put->beneath.on;
  if (a->promised && may_recover) {
    put_recover_begin(put, 0);
    return true;
  }
  if (!a->failed && a->pending && !put->accept.waited) {
    if (!put->timer.armed) env_timer_start(put->env, &put->timer, OBJECT_SUSPECT_MS);
    return false;
  }
  int err = put_accept_refusal(put);
  if (!a->failed && !a->pending && err == ERR_NO_SPACE && may_recover)
    put_recover_begin(put, err);
  else if (err == ERR_UPLOAD_OVER && put->args.upload.is_part)
    put_answer(put, err); /* That is final, so the drives that have the part will drop it. */
  else
    put_answer(put, ERR_UNKNOWN_OUTCOME);
  return true;
}

/* Returns whether the answer still waits for drives beyond W. */
static bool put_accept_waits(struct object_put *put) {
  put_wait_w(put);
  return (put_unanswered(put) & key_place_awake(&put->place)) &&
         put_wait_goes_on(put, put_wait_patience(put));
}

/* Confirms the row if it has W acks and the wait for its other holders is over. If those are behind
 * with earlier writes too, that wait is likely in vain, and the confirmation runs beside it. */
static void put_accept_confirm(struct object_put *put) {
  struct accept *a = &put->accept.round;
  bool behind = true;
  slots_foreach(i, put_unanswered(put)) behind = behind && put->place.peers[i]->lag_ops;
  if (put_accept_waits(put) && !(behind && put_has_spare(put)) && !MUTANT(CONFIRM_AT_W)) return;
  slots_foreach(i, a->refused) if (a->slots[i].err == ERR_NO_SPACE) put_no_space(put, i);
  put->refs += accept_confirm(a);
}

/* Returns whether a holder has promised more. A confirmation would most likely meet that promise at
 * some of the others, and leave a row that this holder could no longer disprove. */
static bool put_accept_is_outbid(const struct object_put *put) {
  const struct accept *a = &put->accept.round;
  if (a->confirm.asked || MUTANT(CONFIRM_OUTBID)) return false;
  slots_foreach(i, a->refused & a->row.holders) if (a->slots[i].err == ERR_PROMISED) return true;
  return false;
}

bool put_is_admitted(const struct object_put *put) {
  const struct accept *a = &put->accept.round;
  return accept_chosen(a) && (slots_count(a->acked) >= put->place.w || MUTANT(ADMIT_AT_Q));
}

#ifdef KOFN_TEST_SWITCHES
/* A test switch stops the PUT here as if the process had died, without COMMIT or answer. Cancelling
 * it frees the memory. */
static bool put_accept_stops(struct object_put *put) {
  if (!put->o->test_stop_after_accepts) return false;
  if (put->accept.round.pending) return true;
  put->silent = true;
  put->state = PUT_DONE;
  latch_free(TAKE(put->latch));
  return true;
}
#endif

bool put_accept_step(struct object_put *put) {
  struct accept *a = &put->accept.round;
#ifdef KOFN_TEST_SWITCHES
  if (put_accept_stops(put)) return false;
#endif
  if (MUTANT(EARLY_COMMIT)) accept_commit(a, 0);
  if (put_accept_is_outbid(put)) return put_accept_lost(put);
  if (!accept_chosen(a) && slots_count(a->acked) >= put->place.w) put_accept_confirm(put);
  if (put_is_admitted(put)) {
    if (put->shape.is_inline && put->body.size > 0) put_has_space(put, a->acked);
    if (put_accept_waits(put)) return false;
    if (!put->beneath.on) a->latch = put->latch; /* Such a row is lower than its promise. */
    accept_commit(a, put_accept_missing(put));
    latch_free(TAKE(put->latch));
    if (put_pause_wait(put, put_unanswered(put), true)) return false; /* Readers have the COMMIT. */
    put->result.missing = slots_all(put->place.n) & ~a->acked;
    put_answer(put, 0);
    return true;
  }
  uint32_t coming = put_unanswered(put);
  if (slots_count(a->acked | coming) >= put->place.w && accept_may_be_chosen(a, coming))
    return false;
  return put_accept_lost(put);
}

void put_accept_trail(struct object_put *put) {
  struct accept *a = &put->accept.round;
  if (put->silent) return;
  if (put->answered && put->fail.err < 0 && !put->stage.pending && !put->fail.drops_sent) {
    put->fail.drops_sent = true; /* the answer did not wait for these */
    put_stage_drop(put, put->stage.held);
  }
  if (!a->slots) return;
  accept_commit(a, put_accept_missing(put));
  if (a->pending || put_trailing(put)) return;
  put_stage_drop(put, ~a->acked); /* refused, or not asked any more */
  for (unsigned i = 0; i < PUT_WINDOWS; i++) put_window_release(put, &put->windows[i]);
}
