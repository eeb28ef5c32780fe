/* generation.c: see generation.h. */
#include "server/replicate/state/generation.h"

#include "config/base/alloc.h"
#include "config/util/format.h"
#include "server/copy/store/request.h"
#include "server/json/member.h"
#include "server/xml/read.h"

#define LIST_ELEMENTS_MAX 16000 /* for the 1,000 keys of a page */

static struct point_key generation_key(uint64_t number) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, GENERATIONS_FOLDER "%llu", (unsigned long long)number);
  return key;
}

uint64_t generation_number(struct slice key) {
  const size_t len = strlen(GENERATIONS_FOLDER);
  uint64_t number = 0;
  if (!slice_starts_with(key, SLICE_LIT(GENERATIONS_FOLDER))) return 0;
  return xml_number(slice_of(key.data + len, key.len - len), UINT32_MAX, &number) < 0 ? 0 : number;
}

static void call_begin(const struct point_place *place, struct remote_call *call) {
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, .timeout_ms = POINT_REQUEST_MS};
}

_waits_ bool generation_list(const struct point_place *place, uint64_t wanted,
                             struct remote_call *call, uint64_t *ret_last, bool *ret_has) {
  _cleanup_free_ char *token = nullptr;
  *ret_last = 0;
  *ret_has = false;
  do { /* A store may end a page before it is full. */
    _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
    call_begin(place, call);
    remote_call_param(call, "list-type", SLICE_LIT("2"));
    remote_call_param(call, "prefix", SLICE_LIT(GENERATIONS_FOLDER));
    if (token) remote_call_param(call, "continuation-token", slice_str(token));
    if (!await_remote_read(place->remote, call)) return false;
    call->err = xml_read(written(&call->answer), LIST_ELEMENTS_MAX, &doc);
    if (call->err < 0)
      return reason_write(false, call->words, sizeof call->words,
                          "its list of generations cannot be understood");
    for (const struct xml_node *item = doc.root->child; item; item = item->next) {
      const uint64_t number = generation_number(xml_child_text(item, "Key"));
      *ret_last = MAX(*ret_last, number);
      *ret_has |= number && number == wanted;
    }
    const struct slice next = xml_child_text(doc.root, "NextContinuationToken");
    const bool goes_on = next.len && !slice_eq(next, slice_str(token));
    free(token);
    token = goes_on ? xmemdup(next.data, next.len) : nullptr;
  } while (token);
  return true;
}

_waits_ bool generation_read(const struct point_place *place, uint64_t number, struct slice version,
                             struct remote_call *call, struct generation *ret) {
  const struct point_key key = generation_key(number);
  call_begin(place, call);
  call->key = slice_str(key.text);
  if (version.len) remote_call_param(call, "versionId", version);
  const bool found = await_remote_read(place->remote, call);
  call->key = (struct slice){0};
  if (!found) return false;
  json_auto_t *stored = json_loadb((const char *)call->answer.data, call->answer.len, 0, nullptr);
  *ret = (struct generation){number, .origin_point = point_get(stored, "origin_point")};
  snprintf(ret->cluster, sizeof ret->cluster, "%s", text_of(stored, "cluster"));
  snprintf(ret->origin, sizeof ret->origin, "%s", text_of(stored, "origin"));
  return true;
}

static _waits_ bool generation_put(const struct point_place *place, struct remote_writable *remote,
                                   const struct generation *g, bool is_conditional,
                                   struct remote_call *call) {
  const struct point_key key = generation_key(g->number);
  json_auto_t *stored = json_pack("{s:s, s:s, s:I}", "cluster", g->cluster, "origin", g->origin,
                                  "origin_point", (json_int_t)g->origin_point);
  _cleanup_free_ char *text = alloc_checked(json_dumps(stored, JSON_COMPACT));
  call_begin(place, call);
  call->key = slice_str(key.text);
  if (is_conditional) remote_call_header(call, "if-none-match", SLICE_LIT("*"));
  request_set_body(call, slice_str(text));
  const bool ok = await_remote_write(remote, REMOTE_PUT, call);
  call->key = call->body = (struct slice){0};
  return ok || call->status == 412;
}

_waits_ bool generation_create(const struct point_place *place, struct remote_writable *remote,
                               const struct generation *g, struct remote_call *call,
                               struct generation *ret) {
  bool ok = generation_put(place, remote, g, true, call);
  /* Some stores have no conditional writes. */
  if (!ok && (call->status == 400 || call->status == 501))
    ok = generation_put(place, remote, g, false, call);
  return ok && generation_read(place, g->number, SLICE_LIT(""), call, ret);
}
