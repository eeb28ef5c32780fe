/* get.h: the state of a GET, which get.c and range.c share. Internal. */
#ifndef KOFN_STORAGE_OBJECT_GET_GET_H
#define KOFN_STORAGE_OBJECT_GET_GET_H

#include "storage/object/digests.h"
#include "storage/object/get/parts.h"
#include "storage/object/manifest_cache.h"
#include "storage/object/object.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/quorum/reread.h"

enum get_state {
  GET_READING,
  GET_PAUSING, /* before reading again */
  GET_SETTLING,
  GET_RESOLVING,
  GET_FOUND,   /* `found` was called; read or close comes */
  GET_LISTING, /* The caller asked for the parts. GET_FOUND follows again. */
  GET_STREAMING,
  GET_ENDING, /* end_err is delivered by the timer */
  GET_ENDED,
};

/* The search for the version: GET_READING to GET_RESOLVING. */
struct get_search {
  bool by_op;         /* the caller wants one version */
  struct id128 op_id; /* that version; zero: the "null" version */
  bool by_name;       /* op_id is still its name */
  struct id128 doubt; /* the version that could not be decided */
  bool spread;        /* some chunks may lie below where the replies ended, so READ asks by op_id */
  bool undecided;     /* The last verdict was UNDETERMINED, or a reply was cut. */
  struct version thin;       /* the last chosen version of which too few chunks were in sight */
  struct id128 settled_mark; /* as in struct key_replies */
  struct reread reread;
  unsigned rounds, relooks;
  uint64_t read_ms;         /* when the last round of READ began */
  uint64_t thin_ms;         /* when the search met `thin`, or 0 if that was not young */
  uint64_t doubt_ms;        /* when the wait for an undetermined version began; 0: none seen */
  struct env_timer give_up; /* the deadline of a round of READ */
};

/* The version that the search found. During the search, a chosen one whose chunks it looks for. */
struct get_found {
  struct row row;
  uint8_t *row_bytes;  /* `row` borrows from these */
  uint8_t *attr_bytes; /* and, after object_get_set_attrs, from these */
  struct digests_head digests;
  uint32_t healthy;
  uint32_t late; /* slots that the write may have yet to reach, which is no damage */
};

/* The manifest of a multipart object. */
struct get_manifest {
  struct manifest *decoded; /* NULL until it has been read */
  object_parts_cb cb;       /* GET_LISTING */
  void *arg;
};

/* GET_STREAMING: the range that goes to the sink. */
struct get_range {
  uint64_t offset, len;
  bool ciphered;
  struct object_key cipher_key;
  struct sink *sink;
  struct get_stream *stream;
  struct parts_stream *parts_stream; /* instead of `stream`, for a multipart object */
};

struct object_get {
  struct object_layer *o;
  struct key_place place;
  struct slice key;
  bool want_data, cancelled, was_found;
  const struct object_get_ops *ops;
  void *arg;
  enum get_state state;
  unsigned holds;
  struct gather *gather; /* kept until the end where it holds inline chunks */
  struct env_timer timer;
  int end_err;

  struct get_search search;
  struct get_found found;
  struct get_manifest manifest;
  struct get_range range;
  uint8_t key_bytes[];
};

/* Runs the last callback. The caller must not touch `get` afterwards. */
void get_end(struct object_get *get, int err, bool sent_any);
void get_end_later(struct object_get *get, int err);
/* Queues a heal of these chunks of the version that was found. */
void get_heal(struct object_get *get, uint32_t missing);
/* Ends GET_LISTING with the caller's callback. */
void get_parts_tell(struct object_get *get, int err);

#endif
