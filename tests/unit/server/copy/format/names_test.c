/* names_test.c: the shapes of keys, and the pairs that a store may confuse. */
#include "server/copy/format/names.h"

#include <criterion/criterion.h>
#include <stdio.h>

Test(copy_names, shapes_and_plain_folders) {
  static const struct {
    const char *key, *folder;
    unsigned shapes;
  } cases[] = {
      {"a", "", 0},
      {".a/b../.../c.", ".a/b../.../", 0},
      {"/", "", SHAPE_LEADING_SLASH | SHAPE_TRAILING_SLASH},
      {"a//", "a/", SHAPE_DOUBLE_SLASH | SHAPE_TRAILING_SLASH},
      {"a/b/", "a/b/", SHAPE_TRAILING_SLASH},
      {".", "", SHAPE_DOT},
      {"../a/b", "", SHAPE_DOT_DOT},
      {"a/b\\c/..", "a/", SHAPE_BACKSLASH | SHAPE_DOT_DOT},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const struct slice key = slice_str(cases[i].key);
    cr_expect_eq(name_shapes(key), cases[i].shapes, "%s", cases[i].key);
    cr_expect(slice_eq(name_plain_folder(key), slice_str(cases[i].folder)), "%s", cases[i].key);
  }
}

Test(copy_names, each_alias_of_the_probe_has_only_its_shape) {
  for (unsigned i = 0; i < SHAPES; i++) {
    char key[128];
    snprintf(key, sizeof key, "%sfolder/%s", shape_infos[i].before, shape_infos[i].alias);
    cr_expect_eq(name_shapes(slice_str(key)), 1u << i, "%s", key);
  }
}

Test(copy_names, collisions) {
  cr_expect(names_may_collide(SLICE_LIT("Übel/a"), SLICE_LIT("übel/A")));
  cr_expect(names_may_collide(SLICE_LIT("\xc3\xa9"), SLICE_LIT("e\xcc\x81")));
  cr_expect(!names_may_collide(SLICE_LIT("ü1"), SLICE_LIT("ü2")));
  cr_expect(!names_may_collide(SLICE_LIT("ü1"), SLICE_LIT("ü10")));
}
