/* msgpack.c: see msgpack.h. */
#include "server/minio/drives/format/msgpack.h"

enum type { INVALID, NIL, INTEGER, BYTES, ARRAY, MAP, OPAQUE };

struct head {
  enum type type;
  uint64_t value; /* the integer, the count, or the length of what follows */
};

/* The forms from 0xc0 on. The value is an integer of `width` bytes, plus `base`. */
static const struct form {
  enum type type;
  uint8_t width, base;
  bool is_signed;
} forms[32] = {{NIL},
               {INVALID},
               {INTEGER},
               {INTEGER, 0, 1},
               {BYTES, 1},
               {BYTES, 2},
               {BYTES, 4},
               {OPAQUE, 1, 1},
               {OPAQUE, 2, 1},
               {OPAQUE, 4, 1},
               {OPAQUE, 0, 4},
               {OPAQUE, 0, 8},
               {INTEGER, 1},
               {INTEGER, 2},
               {INTEGER, 4},
               {INTEGER, 8},
               {INTEGER, 1, 0, true},
               {INTEGER, 2, 0, true},
               {INTEGER, 4, 0, true},
               {INTEGER, 8, 0, true},
               {OPAQUE, 0, 2},
               {OPAQUE, 0, 3},
               {OPAQUE, 0, 5},
               {OPAQUE, 0, 9},
               {OPAQUE, 0, 17},
               {BYTES, 1},
               {BYTES, 2},
               {BYTES, 4},
               {ARRAY, 2},
               {ARRAY, 4},
               {MAP, 2},
               {MAP, 4}};

static struct head head_read(struct byte_reader *r) {
  const uint8_t first = get_u8(r);
  if (first < 0x80 || first >= 0xe0) return (struct head){INTEGER, (uint64_t)(int8_t)first};
  if (first < 0xa0) return (struct head){first < 0x90 ? MAP : ARRAY, first % 16};
  if (first < 0xc0) return (struct head){BYTES, first % 32};
  const struct form *form = &forms[first - 0xc0];
  uint64_t value = form->is_signed && byte_reader_left(r) && *r->at >= 0x80 ? UINT64_MAX : 0;
  for (unsigned i = 0; i < form->width; i++) value = value << 8 | get_u8(r);
  r->failed |= form->type == INVALID;
  return (struct head){form->type, value + form->base};
}

static uint64_t head_expect(struct byte_reader *r, enum type type) {
  const struct head head = head_read(r);
  r->failed |= head.type != type && head.type != NIL;
  return r->failed ? 0 : head.value;
}

int64_t msgpack_int(struct byte_reader *r) {
  return (int64_t)head_expect(r, INTEGER);
}

size_t msgpack_bytes_len(struct byte_reader *r) {
  return head_expect(r, BYTES);
}

struct slice msgpack_bytes(struct byte_reader *r) {
  return get_bytes(r, msgpack_bytes_len(r));
}

size_t msgpack_array(struct byte_reader *r) {
  return head_expect(r, ARRAY);
}

size_t msgpack_map(struct byte_reader *r) {
  return head_expect(r, MAP);
}

struct slice msgpack_skip(struct byte_reader *r) {
  const uint8_t *start = r->at;
  for (uint64_t left = 1; left > 0 && !r->failed; left--) {
    const struct head head = head_read(r);
    if (head.type == ARRAY) left += head.value;
    if (head.type == MAP) left += 2 * head.value;
    if (head.type == BYTES || head.type == OPAQUE) get_bytes(r, head.value);
  }
  return slice_of(start, (size_t)(r->at - start));
}

void msgpack_members(struct byte_reader *r, const char *const names[], size_t count,
                     struct byte_reader ret_values[]) {
  for (size_t i = 0; i < count; i++) ret_values[i] = byte_reader_of(SLICE_LIT("\xc0"));
  for (size_t left = msgpack_map(r); left > 0 && !r->failed; left--) {
    const struct slice name = msgpack_bytes(r), value = msgpack_skip(r);
    for (size_t i = 0; name.len && i < count; i++)
      if (name.data[0] == (uint8_t)names[i][0] && slice_eq(name, slice_str(names[i])))
        ret_values[i] = byte_reader_of(value);
  }
}

struct byte_reader msgpack_member(struct byte_reader map, const char *name) {
  struct byte_reader value;
  msgpack_members(&map, &name, 1, &value);
  value.failed = map.failed;
  return value;
}
