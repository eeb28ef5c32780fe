/* put.c: PUT and DELETE of one key: start, cancel, the one function that decides, the end.
 * put.h has the map of its parts. */
#include "storage/object/put/put.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/rebuild.h"
#include "storage/protocol/feed/note.h"

static void put_free(struct object_put *put) {
  struct object_layer *o = put->o;
  put_quota_end(put);
  key_read_close(put->look);
  gather_close(put->beneath.gather);
  gather_close(put->query.gather);
  promise_close(&put->promise.round);
  env_timer_stop(put->env, &put->timer);
  env_timer_stop(put->env, &put->kick);
  for (unsigned i = 0; i < PUT_WINDOWS; i++) put_window_release(put, &put->windows[i]);
  put_code_abort(put);
  accept_close(&put->accept.round);
  put_stage_free(put);
  put_note_free(put);
  free(put->follow.found);
  explicit_bzero(&put->code.key, sizeof put->code.key);
  if (put->body.seq >= PUT_WINDOWS) o->long_puts--;
  free(put);
  o->running--;
}

static void put_count(struct object_put *put, int err) {
  struct object_layer_stats *stats = &put->o->stats;
  STAT_ADD(stats->bytes_in, put->body.size);
  if (err == ERR_UNAVAILABLE || err == ERR_UNKNOWN_OUTCOME) STAT_ADD(stats->unavailable, 1);
  if (err == 0) {
    if (put->args.kind == ROW_TOMB)
      STAT_ADD(stats->deletes, 1);
    else
      STAT_ADD(stats->puts, 1);
    if (put->result.missing) STAT_ADD(stats->degraded_writes, 1);
  }
}

void put_answer(struct object_put *put, int err) {
  if (MUTANT(UNKNOWN_IS_NOTHING) && err == ERR_UNKNOWN_OUTCOME) err = ERR_UNAVAILABLE;
  put->state = PUT_DONE;
  put->answered = true;
  env_timer_stop(put->env, &put->timer);
  latch_free(TAKE(put->latch));
  if (err != ERR_UNKNOWN_OUTCOME) put_quota_end(put); /* else an ACCEPT may be on its way */
  put_deliver(put, err);
}

void put_report(struct object_put *put, int err) {
  struct object_put_result *r = &put->result;
  r->err = err;
  r->op_id = r->unmet == CONDITION_FOREIGN_THERE ? put->foreign.there : put->op_id;
  r->keep = put_keeps(put);
  r->size = put->in_parts ? put->args.upload.size : put->body.size;
  r->mtime_ms = put->accept.mtime_ms;
  memcpy(r->etag, put->etag, sizeof r->etag);
  /* Only the list of parts needs the rest. */
  if (put->args.upload.is_part) r->etag[2 * MD5_LEN] = 0;
  if (!put->args.import) put_count(put, err);
  put->args.body = nullptr; /* the caller's again, like the attributes */
  put->args.attrs = nullptr;
  put->args.cb(put->args.arg, r);
}

static void put_timer(struct env_timer *t) {
  struct object_put *put = container_of(t, struct object_put, timer);
  switch (put->state) {
    case PUT_ACCEPT:
      put->accept.waited = true;
      break;
    case PUT_RECOVER:
      put->recover.waits++;
      break;
    case PUT_FAIL:
      put->fail.waited = true;
      break;
    default:
      break;
  }
  put_advance(put);
}

static void put_kicked(struct env_timer *t) {
  put_advance(container_of(t, struct object_put, kick));
}

void put_ref(struct object_put *put) {
  put->refs++;
}

void put_unref_advance(struct object_put *put) {
  put->refs--;
  put_advance(put);
}

void put_fail(struct object_put *put, int err) {
  if (put->state >= PUT_FAIL) return;
  put->state = PUT_FAIL;
  put->fail.err = err;
  latch_free(TAKE(put->latch));
  key_read_close(TAKE(put->look));
  gather_close(TAKE(put->beneath.gather));
  gather_close(TAKE(put->query.gather));
  promise_close(&put->promise.round);
  put_body_stop(put);
  put_follow_stop(put);
  put_stage_stop(put);
  /* Waits this long for the drives to say that they have dropped their stages. */
  env_timer_start(put->env, &put->timer, OBJECT_SUSPECT_MS);
}

/* A failed PUT answers once its staged chunks are dropped and it no longer reads the body. */
static bool put_fail_step(struct object_put *put) {
  if (put->stage.pending == 0 && !put->fail.drops_sent) {
    put->fail.drops_sent = true;
    put_stage_drop(put, put->stage.held);
  }
  if (put->body.reading || put->code.working || put->body.buf_waiting || put->note.renewing)
    return false;
  for (unsigned i = 0; i < PUT_WINDOWS; i++) put_window_release(put, &put->windows[i]);
  if (!put->fail.waited && (put->stage.pending || put->stage.dropping)) return false;
  put_answer(put, put->fail.err);
  return true;
}

/* Runs the checks that need no body. */
static int put_check_args(struct object_put *put) {
  unsigned up = 0;
  uint8_t *bytes;
  size_t len;
  if (put->body.length != BODY_LENGTH_UNKNOWN && put->body.length > OBJECT_BYTES_MAX &&
      !put->args.import)
    return ERR_BODY_LONG;
  int err = put_row_encode(put, &put->query.seen, &bytes, &len);
  if (err < 0) return err;
  free(bytes);
  if (len + sizeof put->compress.len > ROW_BYTES_MAX) put->compress.allowed = false;
  if (put->args.body && put->body.length > 0 && put_room_is_gone(put)) return ERR_NO_SPACE;
  for (unsigned i = 0; i < put->place.n; i++) up += put->place.peers[i]->up;
  if (up < put->place.w) return ERR_UNAVAILABLE;
  if (up == put->place.n || !put_needs_all(put)) return 0;
  /* The drive may stay away for long, so the sender is not asked to try again at once. */
  put->result.unmet = CONDITION_FOREIGN_NO_PLACE;
  return ERR_PRECONDITION;
}

static void put_body_begin(struct object_put *put) {
  put->state = PUT_BODY;
  int err = put_code_begin(put);
  if (err < 0) {
    put_fail(put, err);
    return;
  }
  put_body_shape(put);
  if (put->shape.decided) put_lag_leave_out(put);
  if (put->args.body && put->args.want_body) put->args.want_body(put->args.arg);
}

static bool put_start_step(struct object_put *put) {
  int err = put_check_args(put);
  if (err == 0) err = put_quota_ask(put);
  if (err == 0) return false;
  if (err < 0) {
    put_fail(put, err);
    return true;
  }
  put_latch_begin(put);
  put->query.done = put->args.import || put->foreign.on;
  if (!put->query.done) put_query_start(put);
  if (put->conditional)
    put->state = PUT_CHECK;
  else
    put_body_begin(put);
  return true;
}

static bool put_check_step(struct object_put *put) {
  if (!put->query.done) return false;
  if (put->query.err < 0)
    put_fail(put, put->query.err);
  else
    put_body_begin(put);
  return true;
}

/* Test builds can break conditional writes to check-then-put, so that the race tests are seen to
 * fail. */
static bool put_takes_promise(const struct object_put *put) {
#ifdef KOFN_TEST_SWITCHES
  if (put->o->test_skip_promise) return false;
#endif
  return put->conditional && !MUTANT(CHECK_THEN_PUT);
}

static bool put_body_then(struct object_put *put) {
  if (put->query.done && put->query.err < 0) {
    put_fail(put, put->query.err);
    return true;
  }
  bool whole = put_body_step(put);
  if (put->state != PUT_BODY) return true;
  int allowed = put_quota_ask(put);
  if (allowed < 0) {
    put_fail(put, allowed);
    return true;
  }
  if (!allowed) latch_set_tentative(put->latch, true); /* The waiters may have the quota. */
  /* A latch that has lapsed is asked for again while the last window is staged. */
  if (!put->body.ended || !allowed || !put_latch_step(put)) return false;
  if (!whole || !put->query.done) return false;
  env_timer_stop(put->env, &put->timer);
  int err = put_code_end(put);
  if (err < 0)
    put_fail(put, err);
  else
    put->state = PUT_FOLLOW;
  return true;
}

static bool put_follow_then(struct object_put *put) {
  if (!put_follow_step(put) || !put_latch_step(put)) return false;
  int allowed = put_quota_ask(put); /* A copy may outlast the claim. */
  if (allowed > 0) allowed = put_note_ask(put);
  if (allowed == 0) return false;
  if (allowed < 0) {
    put_fail(put, allowed);
  } else if (put->args.import) {
    put_accept_start(put, &put->args.import->ver);
  } else if (put_takes_promise(put)) {
    put_promise_begin(put, PUT_PROMISE);
  } else {
    struct version ver = object_layer_mint(put->o, &put->query.seen);
    put_accept_start(put, &ver);
  }
  return true;
}

static void put_give_up(struct object_put *put) {
  if (put->silent) {
    put_answer(put, ERR_CANCELLED);
  } else if (put->state == PUT_ACCEPT || put->state == PUT_RECOVER) {
    /* Rows may stand on drives already: it cannot be taken back. It goes on behind the answer. */
    put_answer(put, put_is_admitted(put) ? 0 : ERR_UNKNOWN_OUTCOME);
  } else if (put->state < PUT_FAIL) {
    put_fail(put, ERR_CANCELLED);
  }
}

/* Does what the state allows; true when the state changed and there may be more to do. */
static bool put_step(struct object_put *put) {
  if (put->cancelled && !put->answered && put->state != PUT_FAIL) {
    put_give_up(put);
    return true;
  }
  switch (put->state) {
    case PUT_START:
      return put_start_step(put);
    case PUT_CHECK:
      return put_check_step(put);
    case PUT_BODY:
      return put_body_then(put);
    case PUT_FOLLOW:
      return put_follow_then(put);
    case PUT_PROMISE:
      return !put->look && put_latch_step(put) && put_promise_step(put);
    case PUT_SETTLE:
      return put_settle_step(put);
    case PUT_PLACE:
      return !put->look && put_latch_step(put) && put_beneath_step(put);
    case PUT_LOOK:
      return false;
    case PUT_NAME:
      return put_name_step(put);
    case PUT_ACCEPT:
      return put_accept_step(put);
    case PUT_RECOVER:
      return put_recover_step(put);
    case PUT_FAIL:
      return put_fail_step(put);
    case PUT_DONE:
      put_accept_trail(put);
      return false;
  }
  return false;
}

void put_advance(struct object_put *put) {
  put->refs++;
  while (put_step(put)) continue;
  if (put->state > PUT_BODY) latch_set_tentative(put->latch, put->look || put->follow.copy);
  put_lag_update(put);
  if (--put->refs == 0 && put->answered) put_free(put);
}

static int put_fill(struct object_put *put, const struct object_put_args *args) {
  if (args->key.len == 0 || args->key.len > KEY_BYTES_MAX) return ERR_INVALID;
  if (args->etag.len > ETAG_BYTES_MAX) return ERR_INVALID;
  if (args->kind != ROW_PUT && args->kind != ROW_TOMB) return ERR_INVALID;
  put->args.key = slice_copy(put->key_bytes, args->key);
  put->args.bucket = *args->bucket;
  put->place =
      object_layer_place(put->o, put->args.bucket.pool, &put->args.bucket.uuid, put->args.key);
  put->args.kind = args->kind;
  put->args.body = args->body;
  put->args.attrs = args->attrs;
  put->args.attr_count = args->attr_count;
  put->args.conditions = args->conditions;
  put->conditional = write_conditions_any(&args->conditions);
  put->args.want_body = args->want_body;
  put->code.sum_kinds = args->sums;
  put->args.body_ended = args->body_ended;
  if (args->cipher_key) {
    put->code.key = *args->cipher_key;
    put->code.proof = args->proof;
    put->code.ciphered = true;
  }
  put->compress.allowed = args->cipher_key
                              ? args->compression == COMPRESSION_ALL && args->cipher_key->sealed
                              : args->compression != COMPRESSION_OFF;
  if (args->content_md5) {
    memcpy(put->args.md5_wanted, args->content_md5, MD5_LEN);
    put->args.has_md5_wanted = true;
  }
  if (args->etag.data) {
    memcpy(put->etag, args->etag.data, args->etag.len);
    put->args.has_etag = true;
  }
  put->body.length = args->body ? args->body->length : 0;
  put->beneath.on = args->foreign && args->beneath;
  if (put->beneath.on) put->beneath.name = *args->beneath;
  int err = args->foreign ? put_foreign_begin(put) : 0;
  return err < 0 ? err : put_note_set(put, args->note);
}

static bool put_is_small(const struct object_put *put) {
  if (put->body.length == 0 || put->body.length > OBJECT_BYTES_MAX) return false;
  struct stripe_geometry g = stripe_geometry_of(&put->profile, put->body.length);
  return (g.stripe_count == 1 && object_is_appended(put->o, &g)) || object_is_inline(put->o, &g);
}

/* Drives sort their chunks by this id. If it begins with the time, the chunks of a batch share
 * their index pages, and 88 random bits still tell the blobs of a millisecond apart. The first byte
 * chooses a file's directory, so there it changes every 8 s: the parts of an upload lie together on
 * the disk, and all directories fill. A cipher's key needs all the random bits. */
static void put_name_blob(struct object_put *put) {
  env_random(put->env, put->data_id.bytes, sizeof put->data_id.bytes);
  if (put->code.key.sealed) stripe_shape_note(&put->data_id, &put->profile);
  if (put->code.ciphered) return;
  uint64_t now_ms = env_wall_ms(put->env);
  put->data_id.bytes[0] = (uint8_t)(now_ms >> (put_is_small(put) ? 32 : 13));
  store_be32(put->data_id.bytes + 1, (uint32_t)now_ms);
}

int object_put_start(struct object_layer *o, const struct object_put_args *args, object_put_cb cb,
                     void *arg, struct object_put **ret_put) {
  unsigned n = o->map->pools[args->bucket->pool].n;
  struct slice reg = args->upload ? args->upload->register_key : (struct slice){0};
  struct object_put *put = calloc(1, sizeof *put + args->key.len + reg.len);
  if (!put) return -ENOMEM;
  put->o = o;
  put->env = o->env;
  int err = put_fill(put, args);
  if (err < 0) {
    free(put);
    return err;
  }
  put->args.cb = cb;
  put->args.arg = arg;
  put->profile = o->map->pools[put->place.pool].profile;
  put->code.codec = o->codecs[put->place.pool];
  put->live = slots_all(n);
  list_init(&put->stage.sends);
  env_random(o->env, put->op_id.bytes, sizeof put->op_id.bytes);
  put_name_blob(put);
  if (args->import) {
    put->args.import = args->import;
    put->data_id = args->import->data_id;
    put->place.background = true;
  }
  if (args->upload) {
    put->args.upload = *args->upload;
    if (reg.len) put->args.upload.register_key = slice_copy(put->key_bytes + args->key.len, reg);
    put_upload_begin(put);
  }
  put->timer.fire = put_timer;
  put->kick.fire = put_kicked;
  o->running++;
  env_timer_start(o->env, &put->kick, 0);
  if (ret_put) *ret_put = put;
  return 0;
}

void object_put_cancel(struct object_put *put) {
  if (put->cancelled || (put->answered && !put->follow.delivery)) return;
  put->cancelled = true;
  env_timer_start(put->env, &put->kick, 0);
}
