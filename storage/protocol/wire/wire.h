/* wire.h: says what a verb is like, and packs a message into the columns in which it travels.
 *
 * The wire has the same columns for every verb, and what a column means depends on the verb. Only
 * the table in wire.c knows that. All other code uses the names of message.h, and
 * storage/net/frame.c turns columns into bytes. */
#ifndef KOFN_STORAGE_PROTOCOL_WIRE_WIRE_H
#define KOFN_STORAGE_PROTOCOL_WIRE_WIRE_H

#include "storage/protocol/message.h"

#define VERB_WRITES 1u  /* the writer lane applies it */
#define VERB_VOTES 2u   /* a drive that has lost something refuses it */
#define VERB_FENCED 4u  /* a drive refuses a retired epoch */
#define VERB_SERIAL 8u  /* its ack has the drive's serial */
#define VERB_CLIENT 16u /* it counts as a client's load, if its origin is a client */
#define VERB_PLACED 32u /* if it names an epoch at all, a drive refuses a retired tranche */
#define VERB_KEY 64u    /* it needs a key */
#define VERB_ROW 128u   /* it needs a row */
#define VERB_CHUNK 256u /* it needs units, and a profile that has its slot */
unsigned peer_verb_traits(unsigned verb);
const char *peer_verb_name(unsigned verb);

/* The verb, the drive's place, the deadline, the key and the units travel beside these. */
struct wire_request {
  uint32_t flags, mode; /* one byte each */
  struct id128 bucket, id;
  struct version ver;
  struct profile profile;
  uint64_t unit, large;
  uint32_t slots, small;
  struct slice row, from, prefix, delimiter;
  struct id128 from_room; /* `from` points here if it holds a version */
};

struct wire_reply {
  uint32_t flags; /* one byte */
  struct version ver;
};

/* The columns borrow from the request. Those that its verb does not use are zero. */
void wire_pack_request(const struct peer_request *req, struct wire_request *ret_wire);
/* Fills in a request that has its verb and nothing of the columns yet. Uses up `wire`, and ignores
 * the columns that the verb does not use. Returns ERR_PROTOCOL for a version of a wrong length. */
_must_check_ int wire_unpack_request(struct wire_request *wire, struct peer_request *req);

struct wire_reply wire_pack_reply(const struct peer_request *req, const struct peer_reply *reply);
/* Fills in a reply that has its `err` and nothing of the columns yet. */
void wire_unpack_reply(const struct peer_request *req, struct wire_reply wire,
                       struct peer_reply *reply);

#endif
