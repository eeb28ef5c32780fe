/* form.h: the multipart/form-data body of a browser's upload: fields first, then one file.
 *
 *   form_begin(content type) -> form_feed ... until FORM_FILE -> form_feed gives the file's bytes
 *                                                                -> FORM_DONE
 *
 * Incremental: bytes come in pieces of any size, and a piece means what the whole means. Fields are
 * kept, the file passes through. What follows the file is not looked at. Pure.
 *
 * Source: RFC 7578, RFC 2046 5.1; Amazon S3 API reference, "POST Object". */
#ifndef KOFN_SERVER_S3_FORMAT_FORM_H
#define KOFN_SERVER_S3_FORMAT_FORM_H

#include "server/http/http.h"

#define FORM_FIELDS_MAX 100
#define FORM_BYTES_MAX 65536u /* names and values of all fields */
#define FORM_PART_HEAD_BYTES_MAX 4096u
#define FORM_BOUNDARY_BYTES_MAX 70 /* RFC 2046, 5.1.1 */
#define FORM_PREAMBLE_BYTES_MAX 4096u

enum form_state {
  FORM_PREAMBLE,
  FORM_BOUNDARY, /* behind a boundary: the line's end, or the form's */
  FORM_HEAD,     /* the headers of a part */
  FORM_FIELD,
  FORM_FILE,
  FORM_DONE
};

struct form {
  enum form_state state;
  /* CR LF - - boundary; it can begin only at its own first byte. */
  uint8_t mark[4 + FORM_BOUNDARY_BYTES_MAX];
  size_t mark_len;
  size_t matched; /* bytes of the mark that were seen and not given out */
  size_t owed;    /* bytes at the mark's begin that turned out to be content */
  size_t owed_at;
  uint8_t end[2]; /* behind a boundary */
  unsigned end_len;
  size_t preamble;
  uint8_t head[FORM_PART_HEAD_BYTES_MAX];
  size_t head_len;
  /* Names are lower case. */
  struct http_header fields[FORM_FIELDS_MAX];
  unsigned field_count;
  struct slice file_name; /* without a path; data == NULL: none was sent */
  uint8_t bytes[FORM_BYTES_MAX];
  size_t used;
};

/* Starts a form from the request's Content-Type. Returns ERR_INVALID unless that is
 * multipart/form-data with a boundary. */
_must_check_ int form_begin(struct form *f, struct slice content_type);
/* Takes bytes from `in`, all of them, or until the file begins, until `dst` (of the file's bytes,
 * `cap` long) is full, or until FORM_DONE. ERR_BODY_INVALID: not well-formed; ERR_NOT_FOUND: the
 * form ended without a file; ERR_TOO_LARGE: beyond a limit. */
_must_check_ int form_feed(struct form *f, struct slice *in, uint8_t *dst, size_t cap,
                           size_t *ret_len);
/* Returns a field's value, or data == NULL. */
struct slice form_field(const struct form *f, const char *name);

#endif
