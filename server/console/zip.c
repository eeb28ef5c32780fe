/* zip.c: streams folders and objects of one bucket as a zip.
 *
 *   POST zip/BUCKET with the form prefix=P&folder=F&file=K..., where F and K are relative to P
 *   read the form -> list each folder -> GET each object into the answer -> the directory
 *
 * The form's values are percent-encoded keys, which the browser encodes once more. Each list and
 * each GET is an S3 request of the session, so policies, logs and a sign-out apply to it. Bytes go
 * from the stripe buffers to the client, and only the names stay in memory (zip_list.h).
 *
 * A zip never lacks an object silently. What S3 refuses is named in a text file of the zip, and any
 * other failure resets the connection. */
#include "codec/sum/checksum.h"
#include "server/console/op.h"
#include "server/console/zip_list.h"
#include "server/http/inner.h"
#include "server/http/query.h"
#include "server/s3/dispatch.h"
#include "server/xml/read.h"

#define FORM_BYTES_MAX (1u << 20)
#define PAGE_ELEMENTS_MAX 20000 /* of a list of 1,000 keys */
#define BATCH_BYTES (64u << 10) /* of records that leave in one write */
#define BUFFER_BYTES_MAX (256u << 10)
#define BUSY_TRIES 3
#define BUSY_PAUSE_MS 1000
#define LEFT_OUT_INTRO "These objects are not in this zip, because S3 refused to read them:\n\n"
#define TOO_MANY                                                                                \
  "The zip downloads in progress on this host have too many files. Choose smaller folders, or " \
  "use an S3 client."

#define ZIP_BYTES_MIN (2 * (size_t)BUFFER_BYTES_MAX) /* that each zip takes of ZIP_LIST_BYTES_MAX */
static_assert(ZIP_LIST_BYTES_MAX / ZIP_BYTES_MIN <= ADMIN_QUEUE_FIBERS_MAX / 2,
              "slow downloads leave fibers for the console's other requests");

struct zip {
  struct console *console;
  struct http_request *req;
  const void *pass;
  struct byte_writer prefix, name, out; /* `out` has the records that are to be sent next */
  struct zip_list list;
  size_t current;   /* the item that is being read */
  uint64_t written; /* the bytes of the zip in front of `out` */
  bool gone;

  struct http_inner inner;
  struct fiber_wait inner_wait;
  struct {
    struct slice slices[SINK_SLICES_MAX]; /* They wait for `out` to be sent. */
    unsigned count;
    sink_cb cb;
    void *arg;
  } held;
  struct byte_writer left_out; /* the text that names the refused objects */
  size_t left_out_unnamed;
};

static struct slice bytes_of(const struct byte_writer *w) {
  return w->len ? slice_of(w->data, w->len) : SLICE_LIT("");
}

static void zip_free(struct zip *z) {
  http_inner_close(&z->inner);
  zip_list_free(&z->list);
  byte_writer_free(&z->prefix);
  byte_writer_free(&z->name);
  byte_writer_free(&z->out);
  byte_writer_free(&z->left_out);
}

/* ---- writing ---- */

static uint64_t zip_offset(const struct zip *z) {
  return z->written + z->out.len;
}

/* Nothing may be added to `out` until `cb` has run. */
static void zip_send(struct zip *z, sink_cb cb, void *arg) {
  const struct slice records = bytes_of(&z->out);
  z->written += records.len;
  z->out.len = 0;
  z->req->sink.ops->write(&z->req->sink, &records, 1, cb, arg);
}

/* Sends the records if they have at least `bytes_min`. */
static _waits_ int zip_flush(struct zip *z, size_t bytes_min) {
  if (z->out.failed || z->left_out.failed) return -ENOMEM;
  if (z->out.len < bytes_min) return 0;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  zip_send(z, fiber_done, &wait);
  return fiber_await(&wait, 0);
}

static struct slice zip_name(struct zip *z, size_t item) {
  z->name.len = 0;
  zip_list_put_name(&z->list, item, &z->name);
  z->out.failed |= z->name.failed;
  return bytes_of(&z->name);
}

/* ---- requests to S3 ---- */

static void zip_get_ended(struct http_inner *inner, int err) {
  fiber_done(&container_of(inner, struct zip, inner)->inner_wait, err);
}

/* Sends a GET as the session's key, and retries it while S3 is busy. z->inner has the answer. */
static _waits_ int zip_get(struct zip *z, const struct byte_writer *target) {
  for (unsigned tries = 0; tries < BUSY_TRIES; tries++) {
    http_inner_close(&z->inner);
    /* S3 may refuse without waiting, so even the first try lets the loop run. */
    if (fiber_sleep(tries ? BUSY_PAUSE_MS : 0) < 0 || z->gone) return ERR_UNAVAILABLE;
    const int err = target->failed ? -ENOMEM : http_inner_open(&z->inner, z->req, bytes_of(target));
    if (err < 0) return err;
    struct s3_identity *key = nullptr;
    z->inner_wait = FIBER_WAIT(nullptr);
    const struct admin_reply refusal = console_admit(z->console, z->inner.req, z->pass, &key);
    if (refusal.status)
      admin_send(z->inner.req, refusal);
    else
      s3_handle_as(&z->console->worker->s3, z->inner.req, key);
    s3_identity_unref(key);
    if (fiber_await(&z->inner_wait, 0) < 0 || z->gone) return ERR_UNAVAILABLE;
    if (z->inner.status != 503) break;
  }
  return 0;
}

/* ---- listing ---- */

/* Appends the key that a value of the form stands for. */
static int form_decode(struct slice value, struct byte_writer *ret_key) {
  uint8_t once[3 * OBJECT_KEY_BYTES_MAX], twice[OBJECT_KEY_BYTES_MAX];
  int len = http_query_decode(value, once, sizeof once);
  if (len >= 0) len = http_percent_decode(slice_of(once, (size_t)len), twice, sizeof twice);
  if (len < 0) return ERR_INVALID;
  put_bytes(ret_key, slice_of(twice, (size_t)len));
  return ret_key->failed ? -ENOMEM : 0;
}

static int listing_take_key(struct zip *z, const struct xml_node *object) {
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  const int len = http_percent_decode(xml_child_text(object, "Key"), key, sizeof key);
  if (len < 0 || (size_t)len < z->prefix.len) return ERR_INVALID;
  const struct slice path = slice_of(key + z->prefix.len, (size_t)len - z->prefix.len);
  /* An empty object with the name of the outermost folder only keeps that folder there. */
  if (path.len == 0 && slice_eq(xml_child_text(object, "Size"), SLICE_LIT("0"))) return 0;
  return zip_list_add(&z->list, path);
}

/* Adds the keys of the folder z->name. Returns ERR_REFUSED if z->inner has S3's refusal. */
static _waits_ int folder_list(struct zip *z) {
  _cleanup_(byte_writer_free) struct byte_writer target = {.max = BUFFER_BYTES_MAX};
  put_bytes(&target, z->req->path);
  put_bytes(&target, SLICE_LIT("?list-type=2&encoding-type=url&prefix="));
  put_url(&target, bytes_of(&z->prefix), false);
  put_url(&target, bytes_of(&z->name), false);
  const size_t token_at = target.len;
  for (;;) {
    _cleanup_(xml_doc_free) struct xml_doc doc = {0};
    int err = zip_get(z, &target);
    if (err == 0 && z->inner.status != 200) err = ERR_REFUSED;
    if (err == 0) err = xml_read(bytes_of(&z->inner.body), PAGE_ELEMENTS_MAX, &doc);
    if (err < 0) return err;
    for (const struct xml_node *object = xml_child(doc.root, "Contents"); object && err == 0;
         object = xml_next(object, "Contents"))
      err = listing_take_key(z, object);
    const struct slice token = xml_child_text(doc.root, "NextContinuationToken");
    if (err < 0 || token.len == 0) return err;
    target.len = token_at;
    put_bytes(&target, SLICE_LIT("&continuation-token="));
    put_url(&target, token, false);
  }
}

static bool zip_is_asked(const struct http_request *req) {
  const struct slice path = req->path;
  return req->method == HTTP_M_POST && req->has_body && req->body.length <= FORM_BYTES_MAX &&
         path.len > 1 && path.data[0] == '/' && !memchr(path.data + 1, '/', path.len - 1);
}

/* Fills z->list with the form's files and the contents of its folders. */
static _waits_ int form_list(struct zip *z) {
  _cleanup_(admin_body_free) struct slice form = {0};
  if (!zip_is_asked(z->req)) return ERR_INVALID;
  int err = zip_list_charge(&z->list, (size_t)z->req->body.length + ZIP_BYTES_MIN);
  if (err == 0) err = admin_body_read(z->req, FORM_BYTES_MAX, &form);
  if (err < 0) return err;
  unsigned count;
  const struct slice prefix = http_query_find(form, "prefix", &count);
  if (prefix.len) err = form_decode(prefix, &z->prefix);
  for (struct slice left = form, name, value; err == 0 && http_query_next(&left, &name, &value);) {
    const bool is_file = slice_eq(name, SLICE_LIT("file"));
    if (!value.data) return ERR_INVALID;
    if (!is_file && !slice_eq(name, SLICE_LIT("folder"))) continue;
    z->name.len = 0;
    err = form_decode(value, &z->name);
    if (err == 0 && is_file && z->prefix.len + z->name.len == 0) err = ERR_INVALID;
    if (err == 0) err = is_file ? zip_list_add(&z->list, bytes_of(&z->name)) : folder_list(z);
  }
  return err == 0 && z->list.count == 0 ? ERR_NOT_FOUND : err;
}

static struct admin_reply listing_refusal(const struct zip *z, int err) {
  if (err == ERR_TOO_LARGE) return admin_message(413, TOO_MANY);
  if (err == ERR_NOT_FOUND) return admin_message(404, "There is nothing to download here.");
  if (err == ERR_INVALID)
    return admin_message(400, "A zip needs a bucket, and a form with its folders and files.");
  if (err != ERR_REFUSED) return admin_error(503, err);
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  struct slice said = {0};
  if (xml_read(bytes_of(&z->inner.body), PAGE_ELEMENTS_MAX, &doc) == 0)
    said = xml_child_text(doc.root, "Message");
  if (!said.len) said = SLICE_LIT("The folder cannot be listed.");
  return admin_message(z->inner.status, "%.*s", (int)said.len, (const char *)said.data);
}

/* ---- the objects ---- */

static void object_begin(struct zip *z, struct zip_item *item) {
  uint64_t mtime_ms = 0;
  if (http_date_parse(http_inner_header(&z->inner, "Last-Modified"), &mtime_ms) < 0) mtime_ms = 0;
  item->included = true;
  item->entry = (struct zip_entry){zip_offset(z), z->inner.length, mtime_ms / 1000, 0};
  zip_put_header(&z->out, &item->entry, zip_name(z, z->current));
}

/* On a dead connection this write fails too, which tells S3's handler. */
static void object_write_held(void *arg, int err) {
  struct zip *z = arg;
  z->req->sink.ops->write(&z->req->sink, z->held.slices, z->held.count, z->held.cb, z->held.arg);
}

/* The sink of S3's handler. It runs while the fiber waits in zip_get. */
static void object_write(struct http_inner *inner, const struct slice *slices, unsigned count,
                         sink_cb cb, void *arg) {
  struct zip *z = container_of(inner, struct zip, inner);
  struct zip_item *item = z->list.items[z->current];
  if (!item->included) object_begin(z, item);
  for (unsigned i = 0; i < count; i++) {
    item->entry.crc = crc32_gzip(item->entry.crc, slices[i].data, slices[i].len);
    z->written += slices[i].len;
  }
  if (z->out.len == 0) {
    z->req->sink.ops->write(&z->req->sink, slices, count, cb, arg);
    return;
  }
  memcpy(z->held.slices, slices, count * sizeof *slices);
  z->held.count = count;
  z->held.cb = cb;
  z->held.arg = arg;
  zip_send(z, object_write_held, z);
}

static void object_leave_out(struct zip *z) {
  struct byte_writer *text = &z->left_out;
  if (text->len > BATCH_BYTES) {
    z->left_out_unnamed++;
    return;
  }
  if (text->len == 0) put_bytes(text, SLICE_LIT(LEFT_OUT_INTRO));
  put_bytes(text, zip_name(z, z->current));
  put_bytes(text, SLICE_LIT(": "));
  put_bytes(text, slice_str(http_status_words(z->inner.status)));
  put_u8(text, '\n');
}

static _waits_ int object_add(struct zip *z) {
  struct zip_item *item = z->list.items[z->current];
  _cleanup_(byte_writer_free) struct byte_writer target = {.max = BUFFER_BYTES_MAX};
  put_bytes(&target, z->req->path);
  put_u8(&target, '/');
  put_url(&target, bytes_of(&z->prefix), true);
  put_url(&target, slice_of(item->path, item->path_len), true);
  const int err = zip_get(z, &target), status = z->inner.status;
  if (err < 0) return err;
  if (status == 200) {
    if (!item->included) object_begin(z, item);
    zip_put_trailer(&z->out, &item->entry);
  } else if (status == 400 || status == 403 || status == 404) {
    object_leave_out(z);
  } else {
    return ERR_UNAVAILABLE;
  }
  return zip_flush(z, BATCH_BYTES);
}

static struct zip_entry left_out_add(struct zip *z, struct slice name) {
  struct byte_writer *text = &z->left_out;
  char more[48];
  snprintf(more, sizeof more, "and %zu more\n", z->left_out_unnamed);
  if (z->left_out_unnamed) put_bytes(text, slice_str(more));
  const struct zip_entry entry = {zip_offset(z), text->len, env_wall_ms(fiber_env()) / 1000,
                                  crc32_gzip(0, text->data, text->len)};
  zip_put_header(&z->out, &entry, name);
  put_bytes(&z->out, bytes_of(text));
  zip_put_trailer(&z->out, &entry);
  return entry;
}

/* ---- the archive ---- */

/* The zip is named after the query's `name`, which only ever becomes a header's encoded value. */
static void zip_begin(struct zip *z) {
  uint8_t name[OBJECT_KEY_BYTES_MAX + 1];
  size_t len = 0;
  const bool named = admin_param(z->req, "name", name, sizeof name, &len) == 0 && len > 0;
  z->name.len = 0;
  put_bytes(&z->name, SLICE_LIT("attachment; filename*=UTF-8''"));
  put_url(&z->name, named ? slice_of(name, len) : SLICE_LIT("objects"), false);
  put_bytes(&z->name, SLICE_LIT(".zip"));
  http_header_add_slice(z->req, SLICE_LIT("Content-Disposition"), bytes_of(&z->name));
  http_header_add(z->req, "Content-Type", "application/zip");
  http_begin(z->req, 200, BODY_LENGTH_UNKNOWN);
}

/* Adds the names of the refused objects, and then the directory. */
static _waits_ int zip_finish(struct zip *z) {
  char note_name[48];
  snprintf(note_name, sizeof note_name, "LEFT-OUT-%s.txt", z->req->id);
  const bool has_note = z->left_out.len > 0;
  const struct zip_entry note =
      has_note ? left_out_add(z, slice_str(note_name)) : (struct zip_entry){0};
  const uint64_t directory_at = zip_offset(z);
  uint64_t count = has_note;
  for (size_t i = 0; i < z->list.count; i++) {
    const struct zip_item *item = z->list.items[i];
    if (item->included) zip_put_directory(&z->out, &item->entry, zip_name(z, i));
    count += item->included;
    const int err = zip_flush(z, BATCH_BYTES);
    if (err < 0) return err;
  }
  if (has_note) zip_put_directory(&z->out, &note, slice_str(note_name));
  zip_put_end(&z->out, count, directory_at, zip_offset(z) - directory_at);
  return zip_flush(z, 0);
}

static void zip_gone(struct http_request *req) {
  struct zip *z = req->user;
  z->gone = true;
  http_inner_cancel(&z->inner);
}

_waits_ struct admin_reply console_zip(struct console *c, struct http_request *req,
                                       struct s3_identity *key) {
  _cleanup_(zip_free) struct zip z = {c, req, req->user, .list.shared_bytes = &c->zip_bytes,
                                      .inner = {object_write, zip_get_ended}};
  z.prefix.max = z.name.max = z.out.max = z.left_out.max = BUFFER_BYTES_MAX;
  req->user = &z;
  req->gone = zip_gone;
  int err = form_list(&z);
  if (err < 0) {
    admin_send(req, listing_refusal(&z, err)); /* The request must not outlive `z`. */
    return ADMIN_ANSWERED;
  }
  zip_list_sort(&z.list);
  zip_begin(&z);
  for (; err == 0 && z.current < z.list.count; z.current++) err = object_add(&z);
  if (err == 0) err = zip_finish(&z);
  /* Once bytes have left, only a reset can tell the browser that the zip is not whole. */
  if (err < 0)
    http_reset(req);
  else
    http_end(req);
  return ADMIN_ANSWERED;
}
