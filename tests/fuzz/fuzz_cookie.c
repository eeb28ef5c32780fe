/* fuzz_cookie.c: no other cookie can stand in for the session's. */
#include "config/base/bytes.h"
#include "server/console/sessions.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  const struct slice own = SLICE_LIT("; s=own"), other = sessions_cookie(slice_of(data, size), "s");
  FUZZ_CHECK(!other.data || !memchr(other.data, ';', other.len));
  struct byte_writer header = {.max = size + own.len};
  put_bytes(&header, slice_of(data, size));
  put_bytes(&header, own);
  const struct slice found = sessions_cookie(slice_of(header.data, header.len), "s");
  FUZZ_CHECK(!found.data || (!other.data && slice_eq(found, SLICE_LIT("own"))));
  byte_writer_free(&header);
  return 0;
}
