/* message_test.c: an initializer that names one member of a union clears all its other bytes.
 *
 * C23 does not promise this, and GCC does it only with -fzero-init-padding-bits. */
#include "storage/protocol/message.h"

#include <criterion/criterion.h>

/* Each of these functions builds a value on the stack, and copies its bytes to `out`. */
[[gnu::noinline]] static void build_request(uint8_t *out) {
  const struct peer_request request = {.commit = {}};
  memcpy(out, &request, sizeof request);
}

[[gnu::noinline]] static void build_reply(uint8_t *out) {
  const struct peer_reply reply = {
      .err = 0, .epoch = 0, .highest = {}, .serial = {}, .maintain = {false}, .body_len = 0};
  memcpy(out, &reply, sizeof reply);
}

union small {
  uint8_t first;
  uint8_t all[16];
};

[[gnu::noinline]] static void build_small(uint8_t *out) {
  const union small value = {0};
  memcpy(out, &value, sizeof value);
}

[[gnu::noinline]] static void soil_stack(void) {
  volatile uint8_t stack[2 * sizeof(struct peer_request)];
  for (size_t i = 0; i < sizeof stack; i++) stack[i] = 0xff;
}

Test(message, an_initializer_leaves_no_old_bytes_in_a_union) {
  static const struct {
    const char *name;
    void (*build)(uint8_t *out);
  } cases[] = {{"request", build_request}, {"reply", build_reply}, {"small", build_small}};
  static const uint8_t zeros[sizeof(struct peer_request)];
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    uint8_t bytes[sizeof zeros] = {};
    soil_stack();
    cases[i].build(bytes);
    cr_expect(memcmp(bytes, zeros, sizeof zeros) == 0, "%s has old bytes", cases[i].name);
  }
}
