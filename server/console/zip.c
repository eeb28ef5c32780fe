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
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/checksum.h"
#include "server/console/op.h"
#include "server/console/zip_list.h"
#include "server/http/inner.h"
#include "server/http/query.h"
#include "server/s3/dispatch.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define FORM_BYTES_MAX (1u << 20)
#define PAGE_ELEMENTS_MAX 20000 /* of a list of 1,000 keys */
#define BATCH_BYTES (64u << 10) /* of records that leave in one write */
#define BUFFER_BYTES_MAX (256u << 10)
#define BUSY_TRIES 3
#define BUSY_PAUSE_MS 1000
#define LEFT_OUT_INTRO "These objects are not in this zip, because S3 refused to read them:\n\n"
#define TOO_MANY                                                                                  \
  "There are too many names for the zips that this host is sending. Take smaller folders, or an " \
  "S3 client."

enum zip_phase { ZIP_LISTING, ZIP_OBJECTS, ZIP_DIRECTORY, ZIP_ENDING };

struct zip {
  struct console *console;
  struct http_request *req;
  char pass[SESSION_TOKEN_LEN];
  struct byte_writer prefix, name, out; /* `out` has the records that are to be sent next */
  struct zip_list list;
  enum zip_phase phase;
  size_t next;      /* the item that this phase is at */
  uint64_t written; /* the bytes of the zip in front of `out` */
  struct env_timer turn;
  bool gone;

  struct http_inner inner;
  int inner_err;
  unsigned tries;
  struct {
    struct slice left, folder; /* of the form; no folder is being listed if its data is NULL */
    struct byte_writer token;
  } listing;
  struct {
    struct slice slices[SINK_SLICES_MAX]; /* They wait for `out` to be sent. */
    unsigned count;
    sink_cb cb;
    void *arg;
  } held;
  struct {
    struct byte_writer text;
    size_t unnamed;
    struct zip_entry entry;
    char name[48];
  } left_out;
  struct {
    uint64_t offset, count;
  } directory;
  uint8_t form[];
};

static struct slice bytes_of(const struct byte_writer *w) {
  return w->len ? slice_of(w->data, w->len) : SLICE_LIT("");
}

static struct env *env_of(const struct zip *z) {
  return z->console->worker->objects.env;
}

/* ---- the end ---- */

static void zip_free(struct zip *z) {
  http_inner_close(&z->inner);
  zip_list_free(&z->list);
  byte_writer_free(&z->prefix);
  byte_writer_free(&z->name);
  byte_writer_free(&z->out);
  byte_writer_free(&z->listing.token);
  byte_writer_free(&z->left_out.text);
  free(z);
}

/* Once bytes have left, only a reset can tell the browser that the zip is not whole. */
static void zip_fail(struct zip *z, int status, const char *words) {
  if (z->phase == ZIP_LISTING)
    admin_answer_words(z->req, status, words);
  else
    http_reset(z->req);
  zip_free(z);
}

static void zip_fail_with(struct zip *z, int err) {
  if (err == ERR_TOO_LARGE)
    zip_fail(z, 413, TOO_MANY);
  else if (err == ERR_INVALID)
    zip_fail(z, 400, "A zip needs a bucket, and a form with its folders and files.");
  else
    zip_fail(z, 503, err_words(err));
}

/* Passes on why S3 has refused a list. */
static void zip_fail_as_inner(struct zip *z) {
  char words[512] = "The folder cannot be listed.";
  struct xml_doc doc = {0};
  if (xml_read(bytes_of(&z->inner.body), PAGE_ELEMENTS_MAX, &doc) == 0) {
    const struct slice said = xml_child_text(doc.root, "Message");
    if (said.len) snprintf(words, sizeof words, "%.*s", (int)said.len, (const char *)said.data);
  }
  xml_doc_free(&doc);
  zip_fail(z, z->inner.status, words);
}

/* ---- writing ---- */

static void zip_sent(void *arg, int err) {
  struct zip *z = arg;
  z->out.len = 0;
  z->gone |= err < 0;
  if (z->held.cb) /* On a dead connection this write fails too, which tells the handler. */
    z->req->sink.ops->write(&z->req->sink, z->held.slices, z->held.count, TAKE(z->held.cb),
                            z->held.arg);
  else
    env_timer_start(env_of(z), &z->turn, 0);
}

static void zip_send(struct zip *z) {
  const struct slice records = bytes_of(&z->out);
  z->written += records.len;
  z->req->sink.ops->write(&z->req->sink, &records, 1, zip_sent, z);
}

static struct slice zip_name(struct zip *z) {
  z->name.len = 0;
  zip_list_put_name(&z->list, z->next, &z->name);
  z->out.failed |= z->name.failed;
  return bytes_of(&z->name);
}

/* ---- requests to S3 ---- */

static void zip_ask_admitted(struct console *c, struct http_request *req, struct s3_identity *key) {
  s3_handle_as(&c->worker->s3, req, key);
}

/* Frees `target`. */
static void zip_ask(struct zip *z, struct byte_writer *target) {
  int err = target->failed ? -ENOMEM : http_inner_open(&z->inner, z->req, bytes_of(target));
  byte_writer_free(target);
  if (err < 0)
    zip_fail_with(z, err);
  else
    console_admit(z->console, z->inner.req, slice_of(z->pass, sizeof z->pass), zip_ask_admitted);
}

static void zip_inner_ended(struct http_inner *inner, int err) {
  struct zip *z = container_of(inner, struct zip, inner);
  const bool again = err == 0 && inner->status == 503 && z->tries + 1 < BUSY_TRIES;
  z->inner_err = err;
  z->tries = again ? z->tries + 1 : 0;
  env_timer_start(env_of(z), &z->turn, again ? BUSY_PAUSE_MS : 0);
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

static void listing_ask(struct zip *z) {
  struct byte_writer target = {.max = BUFFER_BYTES_MAX};
  z->name.len = 0;
  int err = form_decode(z->listing.folder, &z->name);
  if (err < 0) {
    zip_fail_with(z, err);
    return;
  }
  put_bytes(&target, z->req->path);
  put_bytes(&target, SLICE_LIT("?list-type=2&encoding-type=url&prefix="));
  put_url(&target, bytes_of(&z->prefix), false);
  put_url(&target, bytes_of(&z->name), false);
  if (z->listing.token.len) put_bytes(&target, SLICE_LIT("&continuation-token="));
  put_url(&target, bytes_of(&z->listing.token), false);
  zip_ask(z, &target);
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

static int listing_take_page(struct zip *z) {
  struct xml_doc doc = {0};
  int err = xml_read(bytes_of(&z->inner.body), PAGE_ELEMENTS_MAX, &doc);
  if (err < 0) return err;
  for (const struct xml_node *object = xml_child(doc.root, "Contents"); object && err == 0;
       object = xml_next(object, "Contents"))
    err = listing_take_key(z, object);
  const struct slice token = xml_child_text(doc.root, "NextContinuationToken");
  z->listing.token.len = 0;
  if (token.len)
    put_bytes(&z->listing.token, token);
  else
    z->listing.folder.data = NULL;
  xml_doc_free(&doc);
  return z->listing.token.failed ? -ENOMEM : err;
}

/* Takes the form's files up to its next folder. */
static int listing_take_form(struct zip *z) {
  struct slice name, value;
  int err = 0;
  while (err == 0 && !z->listing.folder.data && http_query_next(&z->listing.left, &name, &value)) {
    if (!value.data) return ERR_INVALID;
    if (slice_eq(name, SLICE_LIT("folder"))) z->listing.folder = value;
    if (!slice_eq(name, SLICE_LIT("file"))) continue;
    z->name.len = 0;
    err = form_decode(value, &z->name);
    if (err == 0 && z->prefix.len + z->name.len == 0) err = ERR_INVALID;
    if (err == 0) err = zip_list_add(&z->list, bytes_of(&z->name));
  }
  return err;
}

/* The zip is named after the query's `name`, which only ever becomes a header's encoded value. */
static void listing_end(struct zip *z) {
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
  zip_list_sort(&z->list);
  z->phase = ZIP_OBJECTS;
  env_timer_start(env_of(z), &z->turn, 0);
}

static void listing_step(struct zip *z) {
  if (z->inner.req && z->inner.status != 200) {
    zip_fail_as_inner(z);
    return;
  }
  int err = z->inner.req ? listing_take_page(z) : 0;
  http_inner_close(&z->inner);
  if (err == 0) err = listing_take_form(z);
  if (err < 0)
    zip_fail_with(z, err);
  else if (z->listing.folder.data)
    listing_ask(z);
  else if (z->list.count == 0)
    zip_fail(z, 404, "There is nothing to download here.");
  else
    listing_end(z);
}

/* ---- the objects ---- */

static void object_begin(struct zip *z, struct zip_item *item) {
  uint64_t mtime_ms = 0;
  if (http_date_parse(http_inner_header(&z->inner, "Last-Modified"), &mtime_ms) < 0) mtime_ms = 0;
  item->included = true;
  item->entry = (struct zip_entry){z->written + z->out.len, z->inner.length, mtime_ms / 1000, 0};
  zip_put_header(&z->out, &item->entry, zip_name(z));
}

static void object_write(struct http_inner *inner, const struct slice *slices, unsigned count,
                         sink_cb cb, void *arg) {
  struct zip *z = container_of(inner, struct zip, inner);
  struct zip_item *item = z->list.items[z->next];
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
  zip_send(z);
}

static void object_leave_out(struct zip *z) {
  struct byte_writer *text = &z->left_out.text;
  if (text->len > BATCH_BYTES) {
    z->left_out.unnamed++;
    return;
  }
  if (text->len == 0) put_bytes(text, SLICE_LIT(LEFT_OUT_INTRO));
  put_bytes(text, zip_name(z));
  put_bytes(text, SLICE_LIT(": "));
  put_bytes(text, slice_str(http_status_words(z->inner.status)));
  put_u8(text, '\n');
}

/* Returns false if the zip cannot go on. */
static bool object_end(struct zip *z) {
  struct zip_item *item = z->list.items[z->next];
  const int status = z->inner.status;
  if (status == 200) {
    if (!item->included) object_begin(z, item);
    zip_put_trailer(&z->out, &item->entry);
  } else if (status == 400 || status == 403 || status == 404) {
    object_leave_out(z);
  } else {
    return false;
  }
  http_inner_close(&z->inner);
  z->next++;
  return true;
}

static void object_ask(struct zip *z) {
  const struct zip_item *item = z->list.items[z->next];
  struct byte_writer target = {.max = BUFFER_BYTES_MAX};
  put_bytes(&target, z->req->path);
  put_u8(&target, '/');
  put_url(&target, bytes_of(&z->prefix), true);
  put_url(&target, slice_of(item->path, item->path_len), true);
  zip_ask(z, &target);
}

static void left_out_put(struct zip *z) {
  struct byte_writer *text = &z->left_out.text;
  char more[48];
  snprintf(more, sizeof more, "and %zu more\n", z->left_out.unnamed);
  if (z->left_out.unnamed) put_bytes(text, slice_str(more));
  snprintf(z->left_out.name, sizeof z->left_out.name, "LEFT-OUT-%s.txt", z->req->id);
  z->left_out.entry =
      (struct zip_entry){z->written + z->out.len, text->len, env_wall_ms(env_of(z)) / 1000,
                         crc32_gzip(0, text->data, text->len)};
  zip_put_header(&z->out, &z->left_out.entry, slice_str(z->left_out.name));
  put_bytes(&z->out, bytes_of(text));
  zip_put_trailer(&z->out, &z->left_out.entry);
}

static void objects_step(struct zip *z) {
  if (z->inner.req && !object_end(z)) {
    zip_fail_with(z, ERR_UNAVAILABLE);
  } else if (z->out.len >= BATCH_BYTES) {
    zip_send(z);
  } else if (z->next < z->list.count) {
    object_ask(z);
  } else {
    if (z->left_out.text.len) left_out_put(z);
    z->directory.offset = z->written + z->out.len;
    z->phase = ZIP_DIRECTORY;
    z->next = 0;
    env_timer_start(env_of(z), &z->turn, 0);
  }
}

/* ---- the directory ---- */

static void directory_step(struct zip *z) {
  for (; z->next < z->list.count && z->out.len < BATCH_BYTES; z->next++) {
    const struct zip_item *item = z->list.items[z->next];
    if (item->included) zip_put_directory(&z->out, &item->entry, zip_name(z));
    z->directory.count += item->included;
  }
  if (z->next == z->list.count) {
    const bool noted = z->left_out.text.len > 0;
    if (noted) zip_put_directory(&z->out, &z->left_out.entry, slice_str(z->left_out.name));
    zip_put_end(&z->out, z->directory.count + noted, z->directory.offset,
                z->written + z->out.len - z->directory.offset);
    z->phase = ZIP_ENDING;
  }
  zip_send(z);
}

/* ---- the flow ---- */

/* This is the only place where work starts. It runs when no request and no write is pending. */
static void zip_advance(struct env_timer *turn) {
  struct zip *z = container_of(turn, struct zip, turn);
  if (z->tries) http_inner_close(&z->inner); /* S3 was busy, so the step asks again. */
  if (z->gone || z->inner_err < 0) {
    zip_fail_with(z, ERR_UNAVAILABLE);
  } else if (z->out.failed || z->left_out.text.failed) {
    zip_fail_with(z, -ENOMEM);
  } else if (z->phase == ZIP_LISTING) {
    listing_step(z);
  } else if (z->phase == ZIP_OBJECTS) {
    objects_step(z);
  } else if (z->phase == ZIP_DIRECTORY) {
    directory_step(z);
  } else {
    http_end(z->req);
    zip_free(z);
  }
}

static void zip_gone(struct http_request *req) {
  struct zip *z = req->user;
  z->gone = true;
  http_inner_cancel(&z->inner);
}

static void zip_form_read(void *arg, int err, size_t len) {
  struct zip *z = arg;
  unsigned count;
  z->listing.left = slice_of(z->form, len);
  const struct slice prefix = http_query_find(z->listing.left, "prefix", &count);
  if (err == 0 && prefix.len) err = form_decode(prefix, &z->prefix);
  if (err < 0)
    zip_fail_with(z, err);
  else
    zip_advance(&z->turn);
}

static bool zip_is_asked(const struct http_request *req) {
  const struct slice path = req->path;
  return req->method == HTTP_M_POST && req->has_body && req->body.length <= FORM_BYTES_MAX &&
         path.len > 1 && path.data[0] == '/' && !memchr(path.data + 1, '/', path.len - 1);
}

void console_zip(struct console *c, struct http_request *req, struct s3_identity *key) {
  const size_t form_len = zip_is_asked(req) ? (size_t)req->body.length : 0;
  struct zip *z = calloc(1, sizeof *z + form_len);
  if (!z) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  z->console = c;
  z->req = req;
  z->list.shared_bytes = &c->zip_bytes;
  z->prefix.max = z->name.max = z->out.max = BUFFER_BYTES_MAX;
  z->listing.token.max = z->left_out.text.max = BUFFER_BYTES_MAX;
  z->turn.fire = zip_advance;
  z->inner = (struct http_inner){.write = object_write, .ended = zip_inner_ended};
  memcpy(z->pass, req->user, sizeof z->pass);
  req->user = z;
  req->gone = zip_gone;
  int err =
      form_len ? zip_list_charge(&z->list, form_len + 2 * (size_t)BUFFER_BYTES_MAX) : ERR_INVALID;
  if (err < 0)
    zip_fail_with(z, err);
  else
    req->body.ops->read(&req->body, z->form, form_len, zip_form_read, z);
}
