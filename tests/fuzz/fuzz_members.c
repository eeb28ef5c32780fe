/* fuzz_members.c: the members of a layout, and the membership text of the first start.
 *
 * The input is read as both. Bytes that are taken encode to themselves. */
#include "config/cluster_members.h"
#include "tests/fuzz/fuzz.h"

static void check_bytes(struct slice in) {
  struct cluster_map *map = nullptr;
  uint8_t *bytes;
  size_t len;
  if (cluster_map_decode(in, &map) < 0) return;
  FUZZ_CHECK(cluster_map_encode(map, &bytes, &len) == 0 && slice_eq(in, slice_of(bytes, len)));
  free(cluster_map_describe(map));
  free(bytes);
  cluster_map_free(map);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  struct cluster_map *map = nullptr;
  char *text = strndup(len ? (const char *)data : "", len);
  uint8_t *bytes = nullptr;
  check_bytes(slice_of(data, len));
  if (cluster_map_parse(text, &map) == 0 && cluster_map_encode(map, &bytes, &len) == 0)
    check_bytes(slice_of(bytes, len));
  cluster_map_free(map);
  free(bytes);
  free(text);
  return 0;
}
