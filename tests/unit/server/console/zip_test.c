/* zip_test.c: the names in a zip, its records beyond 4 GiB, and the limit of its list. */
#include <criterion/criterion.h>

#include "config/base/err.h"
#include "server/console/zip_list.h"

#define GIB (1ull << 30)

static uint64_t number_at(const struct byte_writer *w, size_t at, unsigned bytes) {
  uint64_t value = 0;
  cr_assert_leq(at + bytes, w->len);
  while (bytes--) value = value << 8 | w->data[at + bytes];
  return value;
}

Test(zip, a_name_stays_in_its_folder_and_apart_from_the_others) {
  static const char *const names[][2] = {
      {"a b/50%2F\xc3\xbc 12:00.txt", "a b/50%2F\xc3\xbc 12:00.txt"},
      {".hidden/..x", ".hidden/..x"},
      {"../x", "_~9608161c/x"},
      {"./x", "_~0ed4e242/x"},
      {"/etc//x", "_~00000000/etc/_~00000000/x"},
      {"x/", "x/_~00000000"},
      {"..\\x.txt", ".._x~0729d014.txt"},
      {"C:/x", "C_~5c81d78b/x"},
      {"a\n\xe9.jpg", "a__~cdb60511.jpg"}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    struct byte_writer w = {.max = 1024};
    zip_put_name(&w, slice_str(names[i][0]), false, false);
    cr_expect(slice_eq(slice_of(w.data, w.len), slice_str(names[i][1])), "%.*s", (int)w.len,
              (const char *)w.data);
    byte_writer_free(&w);
  }
}

Test(zip, sizes_and_offsets_from_4_gib_on_stand_in_the_zip64_field) {
  static const struct {
    uint64_t size, offset;
    unsigned wide;
  } cases[] = {{UINT32_MAX - 1, UINT32_MAX - 1, 0},
               {UINT32_MAX, 7, 2},
               {7, UINT32_MAX, 3},
               {5 * GIB, 9 * GIB, 3}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const struct zip_entry e = {.offset = cases[i].offset, .size = cases[i].size};
    const unsigned wide = cases[i].wide;
    const bool large = e.size >= UINT32_MAX;
    struct byte_writer w = {.max = 1024};
    zip_put_directory(&w, &e, SLICE_LIT("x"));
    cr_assert_eq(w.len, 47 + number_at(&w, 30, 2));
    cr_assert_eq(number_at(&w, 47, 2) == 1, wide > 0);
    if (wide) cr_assert_eq(number_at(&w, 49, 2), 8 * wide);
    cr_assert_eq(number_at(&w, 24, 4), wide ? UINT32_MAX : e.size);
    if (wide) cr_assert(number_at(&w, 51, 8) == e.size && number_at(&w, 59, 8) == e.size);
    cr_assert_eq(number_at(&w, 42, 4), wide == 3 ? UINT32_MAX : e.offset);
    if (wide == 3) cr_assert_eq(number_at(&w, 67, 8), e.offset);

    w.len = 0;
    zip_put_header(&w, &e, SLICE_LIT("x"));
    cr_assert_eq(w.len, 31 + number_at(&w, 28, 2));
    cr_assert_eq(large ? number_at(&w, 35, 8) : number_at(&w, 22, 4), e.size);
    w.len = 0;
    zip_put_trailer(&w, &e);
    cr_assert_eq(w.len, large ? 24 : 16);
    cr_assert_eq(number_at(&w, 8, large ? 8 : 4), e.size);
    byte_writer_free(&w);
  }
}

Test(zip, many_entries_or_a_far_directory_get_the_zip64_end) {
  static const uint64_t cases[][2] = {{65535, 100}, {70000, 100}, {2, UINT32_MAX}, {2, 5 * GIB}};
  struct byte_writer w = {.max = 1024};
  zip_put_end(&w, 65534, 100, 50);
  cr_assert(w.len == 22 && number_at(&w, 10, 2) == 65534 && number_at(&w, 16, 4) == 100);
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const uint64_t count = cases[i][0], offset = cases[i][1];
    w.len = 0;
    zip_put_end(&w, count, offset, 50);
    cr_assert_eq(w.len, 56 + 20 + 22);
    cr_assert(number_at(&w, 32, 8) == count && number_at(&w, 48, 8) == offset);
    cr_assert_eq(number_at(&w, 56 + 8, 8), offset + 50);
    cr_assert(number_at(&w, 76 + 10, 2) == UINT16_MAX || number_at(&w, 76 + 16, 4) == UINT32_MAX);
  }
  byte_writer_free(&w);
}

Test(zip, all_lists_share_one_limit) {
  size_t shared = 0;
  struct zip_list first = {.shared_bytes = &shared}, second = first;
  cr_assert_eq(zip_list_charge(&first, ZIP_LIST_BYTES_MAX - 100), 0);
  cr_assert_eq(zip_list_add(&second, SLICE_LIT("a")), 0);
  cr_assert_eq(zip_list_add(&second, SLICE_LIT("b")), ERR_TOO_LARGE);
  zip_list_free(&first);
  cr_assert_eq(zip_list_add(&second, SLICE_LIT("b")), 0);
  zip_list_free(&second);
  cr_assert_eq(shared, 0);
}
