/* imports.c: /admin/v1/imports, the records of `kofn import` (cmd/import/record.c).
 *
 * A record is a JSON object with a name. Imports may run at once, so a write changes only the
 * members that it names: null removes one, and an integer never decreases. */
#include "server/admin/catalog/handlers.h"
#include "server/catalog/cluster/sealed.h"
#include "storage/await/await.h"

#define NAME_BYTES_MAX 512
#define RECORDS_MAX 64
#define WIDTH 8
#define WRITE_TRIES 32

struct batch {
  struct object_layer *objects;
  json_t *asked, *answer;
  const char *name; /* for the fiber that is about to start */
  int err;
};

/* A damaged record counts as empty, since it still shows that there was an import. */
static _waits_ void record_read(void *arg) {
  struct batch *b = arg;
  const char *name = b->name;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(b->objects, &import_docs, slice_str(name), &doc);
  if (err == ERR_NO_SUCH_KEY) return;
  if (err < 0 && err != ERR_CORRUPT) b->err = err;
  json_t *record =
      err < 0 ? nullptr : json_loadb((const char *)doc.text.data, doc.text.len, 0, nullptr);
  if (json_object_set_new(b->answer, name, record ? record : json_object()) < 0) b->err = -ENOMEM;
}

/* Returns the new text, which the caller frees, or NULL. */
static char *record_merge(struct slice old, json_t *changes) {
  json_auto_t *record = json_loadb((const char *)old.data, old.len, 0, nullptr);
  const char *member;
  json_t *value;
  if (!record) record = json_object();
  json_object_foreach(changes, member, value) {
    if (json_is_integer(value) && json_integer_value(value) < number_of(record, member)) continue;
    if (json_is_null(value))
      json_object_del(record, member);
    else if (json_object_set(record, member, value) < 0)
      return nullptr;
  }
  return json_dumps(record, JSON_COMPACT);
}

static _waits_ int record_update(struct object_layer *o, const char *name, json_t *record) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &import_docs, slice_str(name), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  if (json_is_null(record) && err == ERR_NO_SUCH_KEY) return 0;
  if (json_is_null(record))
    return await_doc_write(o, &import_docs, slice_str(name), (struct slice){0}, doc.etag);
  _cleanup_free_ char *text = record_merge(doc.text, record);
  if (!text) return -ENOMEM;
  return await_doc_write(o, &import_docs, slice_str(name), slice_str(text), doc.etag);
}

static _waits_ void record_write(void *arg) {
  struct batch *b = arg;
  const char *name = b->name;
  int err = 0;
  for (unsigned i = 0; i < WRITE_TRIES; i++) {
    err = record_update(b->objects, name, json_object_get(b->asked, name));
    if (err != ERR_PRECONDITION && err != ERR_CONFLICT && err != ERR_NO_SUCH_KEY) break;
  }
  if (err < 0) b->err = err;
}

static bool batch_is_valid(json_t *asked) {
  const char *name;
  json_t *record;
  json_object_foreach(asked, name, record) {
    if (!name[0] || strlen(name) > NAME_BYTES_MAX) return false;
    if (!json_is_object(record) && !json_is_null(record)) return false;
  }
  return json_is_object(asked) && json_object_size(asked) <= RECORDS_MAX;
}

_waits_ struct admin_reply admin_imports(struct worker *w, struct http_request *req) {
  fiber_fn *fn = req->method == HTTP_M_PUT ? record_write : record_read;
  _cleanup_(admin_body_free) struct slice body = {0};
  json_auto_t *asked = nullptr, *answer = json_object();
  if (admin_body_read(req, ADMIN_BODY_BYTES_MAX, &body) >= 0)
    asked = json_loadb((const char *)body.data, body.len, 0, nullptr);
  if (!batch_is_valid(asked))
    return admin_message(400, "the body maps up to 64 names to JSON objects or null, in 16 KiB");
  struct batch b = {&w->objects, asked, answer};
  struct fiber_group fibers = {0};
  json_t *unused;
  json_object_foreach(asked, b.name, unused) {
    if (b.err == 0) fiber_spawn(&fibers, WIDTH, fn, &b);
  }
  fiber_join(&fibers);
  return b.err < 0 ? admin_error(503, b.err) : admin_json(200, TAKE(answer));
}
