/* incarnation.h: which disk serves as a drive now, and whether it is to be replaced
 * (docs/internals/members.md).
 *
 * A disk's term says when it became that drive. It is 0 for the disks of the first start, and
 * stands in the id of any later one, so a disk knows it without a state directory. Terms and orders
 * are times in milliseconds, raised where needed to exceed those before them. Hosts tell each other
 * all incarnations in every HELLO and PONG, and keep the highest term and the latest order. */
#ifndef KOFN_STORAGE_PROTOCOL_INCARNATION_H
#define KOFN_STORAGE_PROTOCOL_INCARNATION_H

#include "config/base/base.h"

#define TERM_MARK 0x6b6f666e7472ull /* A random id starts so with a chance of 2^-48. */
#define TERM_MAX ((1ull << 48) - 1)
#define MOVE_ADDRESS_BYTES_MAX 263

enum replace_order : uint8_t {
  ORDER_NONE,
  ORDER_REPLACE,
  ORDER_FORCE, /* also where no file system is mounted */
  ORDERS
};

/* Why a drive's host has not carried out an order. */
enum replace_obstacle : uint8_t {
  OBSTACLE_UNKNOWN,
  OBSTACLE_NOT_EMPTY,
  OBSTACLE_NOT_MOUNTED,
  OBSTACLE_UNUSABLE,
  OBSTACLES
};

struct incarnation {
  uint64_t term;
  uint64_t ordered_ms; /* A term from this time on has used the order up. */
  enum replace_order order;
  enum replace_obstacle obstacle;
  uint8_t mount_depth; /* of the disk's directory (storage/cluster/file_system.h), or 0 */
  uint16_t admission;  /* the last map_drive.admission under which a disk has served */
};

static inline bool incarnation_is_valid(const struct incarnation *t) {
  return t->term <= TERM_MAX && t->ordered_ms <= TERM_MAX && t->order < ORDERS &&
         t->obstacle < OBSTACLES;
}

/* The address that `kofn host replace` has given a host, or that it has announced itself. */
struct host_move {
  uint64_t ordered_ms;
  char address[MOVE_ADDRESS_BYTES_MAX + 1];
};

/* The id keeps four of its random bytes. */
static inline void term_put(struct id128 *id, uint64_t term) {
  store_be64(id->bytes, TERM_MARK << 16 | term >> 32);
  store_be32(id->bytes + 8, (uint32_t)term);
}
static inline uint64_t term_of(const struct id128 *id) {
  return load_be64(id->bytes) >> 16 == TERM_MARK ? load_be64(id->bytes + 4) & TERM_MAX : 0;
}

#endif
