/* uploads.c: see uploads.h. */
#include "server/copy/uploads.h"

#include <stdlib.h>

#include "server/http/query.h"
#include "server/xml/read.h"

#define UPLOADS_ELEMENTS_MAX 40000

struct sweep {
  struct ask ask;
  struct copy *copy;
  struct slice prefix;
  bool as_prefix;
  struct xml_doc doc;
  const struct xml_node *upload; /* the next one of `doc` */
  uint8_t key[PAGE_TEXT_BYTES_MAX];
  void (*then)(void *arg);
  void *arg;
};

static struct slice sweep_key(struct sweep *s, const struct xml_node *node) {
  if (!node) return SLICE_LIT("");
  if (!xml_child_text(s->doc.root, "EncodingType").len) return node->text;
  const int len = http_query_decode(node->text, s->key, sizeof s->key);
  return slice_of(s->key, (size_t)MAX(len, 0));
}

static void sweep_end(struct sweep *s) {
  const struct sweep was = {.then = s->then, .arg = s->arg};
  xml_doc_free(&s->doc);
  remote_call_reset(&s->ask.call);
  free(s);
  was.then(was.arg);
}

static void sweep_list(struct sweep *s, void (*next)(struct ask *ask)) {
  struct remote_call *call = ask_prepare(&s->ask, s->copy, TARGET, SLICE_LIT(""));
  call->answer_bytes_max = PAGE_BYTES_MAX;
  remote_call_param(call, "uploads", SLICE_LIT(""));
  remote_call_param(call, "encoding-type", SLICE_LIT("url"));
  if (s->prefix.len) remote_call_param(call, "prefix", s->prefix);
  remote_call_header(call, "x-kofn-import-list", SLICE_LIT("true"));
  if (s->doc.root) {
    remote_call_param(call, "key-marker", sweep_key(s, xml_child(s->doc.root, "NextKeyMarker")));
    remote_call_param(call, "upload-id-marker", xml_child_text(s->doc.root, "NextUploadIdMarker"));
  }
  xml_doc_free(&s->doc);
  ask_send(&s->ask, REMOTE_GET, next);
}

static void sweep_answered(struct ask *ask) {
  struct sweep *s = container_of(ask, struct sweep, ask);
  const bool exact = traits_of(s->copy, TARGET)->exact;
  char time[TIME_TEXT_BYTES];
  if (!s->doc.root) {
    if (!remote_call_ok(&ask->call) ||
        xml_read(written(&ask->call.answer), UPLOADS_ELEMENTS_MAX, &s->doc) < 0) {
      sweep_end(s);
      return;
    }
    s->upload = xml_child(s->doc.root, "Upload");
  }
  while (s->upload) {
    const struct xml_node *upload = s->upload;
    const struct slice key = sweep_key(s, xml_child(upload, "Key"));
    const struct slice id = xml_child_text(upload, "UploadId");
    s->upload = xml_next(upload, "Upload");
    if (!key.len || !id.len || (!s->as_prefix && !slice_eq(key, s->prefix))) continue;
    if (exact && !xml_child_text(upload, "Imported").len) continue;
    struct remote_call *call = ask_prepare(ask, s->copy, TARGET, key);
    remote_call_param(call, "uploadId", id);
    if (exact) remote_call_header(call, "x-kofn-import-time", time_text(0, time));
    ask_send(ask, REMOTE_DELETE, sweep_answered);
    return;
  }
  if (s->as_prefix && slice_eq(xml_child_text(s->doc.root, "IsTruncated"), SLICE_LIT("true")))
    sweep_list(s, sweep_answered);
  else
    sweep_end(s);
}

void uploads_abort(struct copy *copy, struct slice key, bool as_prefix, void (*then)(void *arg),
                   void *arg) {
  struct sweep *s = malloc(sizeof *s);
  if (!s) {
    then(arg);
    return;
  }
  *s =
      (struct sweep){.copy = copy, .prefix = key, .as_prefix = as_prefix, .then = then, .arg = arg};
  sweep_list(s, sweep_answered);
}
