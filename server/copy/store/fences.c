/* fences.c: see fences.h. */
#include "server/copy/store/fences.h"

#include "config/base/hex.h"
#include "server/copy/store/request.h"

#define VERSIONS_CHECKED 16 /* the newest ones of a key */

bool key_names_fence(struct slice key) {
  const size_t len = strlen(COPY_FENCE_NAME) + ID128_HEX_LEN;
  struct id128 id;
  if (key.len < len) return false;
  const uint8_t *end = key.data + key.len;
  return slice_starts_with(slice_of(end - len, len), SLICE_LIT(COPY_FENCE_NAME)) &&
         hex_decode(slice_of(end - ID128_HEX_LEN, ID128_HEX_LEN), id.bytes, sizeof id.bytes) == 0;
}

/* A marker is empty or holds an id. At another store, only its stamp shows that it is a replica. */
static _waits_ enum outcome version_check(struct copy_store *s, const struct copy_version *v,
                                          bool *ret_is_fence, char *why) {
  *ret_is_fence = !v->imported && !v->replica && (!v->size || v->size == ID128_HEX_LEN);
  if (!*ret_is_fence || v->marker || s->traits.kofn) return OUTCOME_OK;
  REQUEST call = request_for(&(struct copy_object){s, v->key, v->id});
  *ret_is_fence = request_send(s, REMOTE_HEAD, &call) ? !remote_call_answer(&call, FACT_STAMP).len
                                                      : call.status == 404;
  return call_is_silent(&call) ? request_failure(s, &call, why) : OUTCOME_OK;
}

/* A delete marker has no stamp, so all versions of a key get the same answer. */
static _waits_ enum outcome key_check(struct copy_store s, struct slice key, bool *ret_is_fence,
                                      char *why) {
  struct page page;
  s.hides_fences = false;
  s.marks_imports = true;
  enum outcome outcome =
      copy_store_s3.list(&s, key, &(struct place){0}, VERSIONS_CHECKED, &page, why);
  if (outcome) return outcome;
  *ret_is_fence = true;
  list_foreach(it, &page.versions) {
    if (!outcome && *ret_is_fence && slice_eq(version_of(it)->key, key))
      outcome = version_check(&s, version_of(it), ret_is_fence, why);
  }
  page_free(&page);
  return outcome;
}

_waits_ enum outcome fences_drop(const struct copy_store *s, struct page *page, char *why) {
  _cleanup_(versions_free) struct list dropped;
  struct slice last = SLICE_LIT("");
  bool is_fence = false;
  list_init(&dropped);
  list_foreach_safe(it, &page->versions) {
    const struct slice key = version_of(it)->key;
    if (!key_names_fence(key)) continue;
    const enum outcome outcome =
        slice_eq(key, last) ? OUTCOME_OK : key_check(*s, key, &is_fence, why);
    if (outcome) {
      page_free(page);
      return outcome;
    }
    last = key;
    if (!is_fence) continue;
    list_remove(it);
    list_push_back(&dropped, it);
  }
  return OUTCOME_OK;
}
