/* gate.c: see gate.h. */
#include "server/replicate/state/gate.h"

#include "config/base/alloc.h"
#include "config/util/site_mutant.h"
#include "server/json/member.h"
#include "server/replicate/state/restore_record.h"

#define CREATED SLICE_LIT("created") /* Any other text is that of a restore. */

struct site_gate site_gate_decode(struct slice bytes) {
  json_auto_t *stored = json_loadb((const char *)bytes.data, bytes.len, 0, nullptr);
  struct site_gate gate = {true, .whole_ms = point_get(stored, "whole_ms")};
  struct generation *g = &gate.generation;
  g->number = point_get(stored, "generation");
  g->origin_point = point_get(stored, "origin_point");
  snprintf(g->origin, sizeof g->origin, "%s", text_of(stored, "origin"));
  error_copy(gate.paused, text_of(stored, "paused"));
  if (!stored) site_gate_pause(&gate, "REMOTE", "its state is damaged");
  return gate;
}

void site_gate_pause(struct site_gate *gate, const char *remote, const char *cause) {
  snprintf(gate->paused, sizeof gate->paused,
           "replication is paused, because %s. To make this cluster the writer, run `kofn site "
           "resume %s`",
           cause, remote);
}

_waits_ int site_gate_read(struct object_layer *o, const char *remote, struct site_gate *ret) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err =
      await_doc_read(o, &record_docs, slice_str(record_key_of(RECORD_GATE, remote).text), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  *ret = err == 0 ? site_gate_decode(doc.text) : (struct site_gate){false};
  memcpy(ret->etag, doc.etag, sizeof ret->etag);
  return 0;
}

_waits_ int site_gate_write(struct object_layer *o, const char *remote, const char *etag,
                            const struct site_gate *gate) {
  const struct generation *g = &gate->generation;
  json_auto_t *stored = json_pack("{s:I, s:s, s:I, s:I, s:s}", "generation", (json_int_t)g->number,
                                  "origin", g->origin, "origin_point", (json_int_t)g->origin_point,
                                  "whole_ms", (json_int_t)gate->whole_ms, "paused", gate->paused);
  _cleanup_free_ char *text = alloc_checked(json_dumps(stored, JSON_COMPACT));
  return await_doc_write(o, &record_docs, slice_str(record_key_of(RECORD_GATE, remote).text),
                         slice_str(text), etag);
}

/* ---- whole buckets ---- */

_waits_ int whole_bucket_add(struct object_layer *o, const struct bucket_info *bucket,
                             const char *target, bool is_restored) {
  const struct s3_target_key key = s3_target_key_of(bucket, target);
  const int err = await_doc_write(o, &site_docs, slice_str(key.text),
                                  is_restored ? SLICE_LIT("restored") : CREATED, nullptr);
  return err == ERR_PRECONDITION ? 0 : err;
}

_waits_ int whole_bucket_find(struct object_layer *o, const struct site_gate *gate,
                              const struct bucket_info *bucket, const char *target) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  if (SITE_MUTANT(void_spared)) return 0;
  const bool had_other_writer = gate->generation.number > 1;
  const int err =
      await_doc_read(o, &site_docs, slice_str(s3_target_key_of(bucket, target).text), &doc);
  if (err == 0) return had_other_writer || !slice_eq(doc.text, CREATED);
  if (err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  return had_other_writer && bucket->created_ms < gate->whole_ms;
}
