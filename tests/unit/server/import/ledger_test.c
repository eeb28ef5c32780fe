/* ledger_test.c: the ledger has exactly what was added, over several tables and runs. */
#include "server/import/ledger.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <unistd.h>

#define COUNT 12000 /* fills three tables */

static struct copy_candidate version_at(uint64_t time_ms) {
  return (struct copy_candidate){SLICE_LIT("k"), SLICE_LIT("null"), time_ms,
                                 .etag = SLICE_LIT("e")};
}

Test(ledger, has_what_was_added) {
  char path[] = "/tmp/kofn-ledger-XXXXXX";
  struct ledger first, second;
  close(mkstemp(path));
  ledger_open(&first, path);
  ledger_open(&second, path);
  unlink(path);
  for (uint64_t i = 0; i < COUNT; i++) {
    const struct copy_candidate v = version_at(2 * i);
    ledger_add(&first, &v);
  }
  ledger_close(&first);
  unsigned wrong = 0;
  for (uint64_t i = 0; i < 2ull * COUNT; i++) {
    struct copy_candidate v = version_at(i);
    wrong += ledger_has(&second, &v) != (i % 2 == 0);
    v.etag = SLICE_LIT("other");
    wrong += ledger_has(&second, &v);
  }
  cr_expect_eq(wrong, 0);
  cr_expect(first.err == 0 && second.err == 0);
  cr_expect_leq(lseek(second.fd, 0, SEEK_END), 40L * COUNT);
  ledger_close(&second);
}

Test(ledger, hidden_etag_confirms_no_guess) {
  char path[] = "/tmp/kofn-ledger-XXXXXX";
  struct copy_candidate old = version_at(1), hidden = version_at(2), absent = version_at(3);
  struct ledger l;
  close(mkstemp(path));
  ledger_open(&l, path);
  unlink(path);
  ledger_add(&l, &old);
  l.hides_etags = true;
  ledger_add(&l, &hidden);
  cr_expect(ledger_has(&l, &old) && ledger_has(&l, &hidden) && !ledger_has(&l, &absent));
  l.hides_etags = false;
  hidden.etag = old.etag = SLICE_LIT("guess");
  cr_expect(ledger_has(&l, &hidden) && !ledger_has(&l, &old));
  ledger_close(&l);
}
