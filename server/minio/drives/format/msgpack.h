/* msgpack.h: reads MessagePack from borrowed bytes, without allocation or recursion.
 *
 * A value of another type fails the reader. Nil reads as zero or as empty. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_MSGPACK_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_MSGPACK_H

#include "config/base/bytes.h"

int64_t msgpack_int(struct byte_reader *r);
/* Reads a `str` or a `bin`. */
struct slice msgpack_bytes(struct byte_reader *r);
/* Reads only the length of one, whose bytes need not be in the reader. */
size_t msgpack_bytes_len(struct byte_reader *r);
/* These return the number of elements or pairs, which the caller must not trust. */
size_t msgpack_array(struct byte_reader *r);
size_t msgpack_map(struct byte_reader *r);
/* Skips a value of any type, and returns its encoding. */
struct slice msgpack_skip(struct byte_reader *r);
/* Reads a map, and gives a reader for each named member. A missing member is nil. */
void msgpack_members(struct byte_reader *r, const char *const names[], size_t count,
                     struct byte_reader ret_values[]);
/* Does the same for one member. The result has failed if the map is malformed. */
struct byte_reader msgpack_member(struct byte_reader map, const char *name);

#endif
