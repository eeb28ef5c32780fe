/* form.c: see form.h. */
#include "server/s3/format/form.h"

#include "config/base/err.h"
#include "server/http/token.h"

/* ---- parameters of a header: ; name=value, ; name="value" ---- */

static struct slice skip_blanks(struct slice s) {
  while (s.len && (s.data[0] == ' ' || s.data[0] == '\t')) s = slice_of(s.data + 1, s.len - 1);
  return s;
}

static size_t token_len(struct slice s) {
  size_t n = 0;
  while (n < s.len && s.data[n] > ' ' && s.data[n] < 0x7f && !strchr(";,=\"", s.data[n])) n++;
  return n;
}

/* The next parameter; the value goes to `out` (as long as `s`). False at the end; *ret_bad where it
 * is malformed. */
static bool next_param(struct slice *s, struct slice *ret_name, uint8_t *out, size_t *ret_len,
                       bool *ret_bad) {
  *s = skip_blanks(*s);
  *ret_bad = s->len > 0;
  if (s->len == 0 || s->data[0] != ';') return false;
  *s = skip_blanks(slice_of(s->data + 1, s->len - 1));
  if (s->len == 0) {
    *ret_bad = false; /* a semicolon at the end */
    return false;
  }
  size_t n = token_len(*s), len = 0;
  *ret_name = slice_of(s->data, n);
  *s = slice_of(s->data + n, s->len - n);
  if (n == 0 || s->len == 0 || s->data[0] != '=') return false;
  *s = slice_of(s->data + 1, s->len - 1);
  if (s->len == 0 || s->data[0] != '"') {
    n = token_len(*s);
    memcpy(out, s->data, n);
    *ret_len = n;
    *s = slice_of(s->data + n, s->len - n);
    return true;
  }
  size_t at = 1;
  for (; at < s->len && s->data[at] != '"'; at++) {
    /* Only a quote is escaped: a path of Windows has backslashes of its own. */
    if (s->data[at] == '\\' && at + 1 < s->len && s->data[at + 1] == '"') at++;
    out[len++] = s->data[at];
  }
  if (at >= s->len) return false;
  *ret_len = len;
  *s = slice_of(s->data + at + 1, s->len - at - 1);
  return true;
}

static bool boundary_ok(const uint8_t *at, size_t len) {
  if (len == 0 || len > FORM_BOUNDARY_BYTES_MAX || at[len - 1] == ' ') return false;
  for (size_t i = 0; i < len; i++)
    if (at[i] < ' ' || at[i] > '~') return false;
  return true;
}

int form_begin(struct form *f, struct slice content_type) {
  static const char type[] = "multipart/form-data";
  memset(f, 0, sizeof *f);
  size_t n = 0;
  while (n < content_type.len && content_type.data[n] != ';' && content_type.data[n] > ' ') n++;
  if (!http_slice_is(slice_of(content_type.data, n), type)) return ERR_INVALID;
  struct slice left = slice_of(content_type.data + n, content_type.len - n), name;
  uint8_t value[FORM_PART_HEAD_BYTES_MAX];
  size_t len = 0;
  bool bad = false;
  if (left.len > sizeof value) return ERR_INVALID;
  while (next_param(&left, &name, value, &len, &bad)) {
    if (!http_slice_is(name, "boundary")) continue;
    if (!boundary_ok(value, len)) return ERR_INVALID;
    memcpy(f->mark, "\r\n--", 4);
    memcpy(f->mark + 4, value, len);
    f->mark_len = 4 + len;
    f->matched = 2; /* the first boundary may stand at the very begin */
    return 0;
  }
  return ERR_INVALID;
}

/* ---- a part's headers ---- */

static struct slice form_keep(struct form *f, const uint8_t *at, size_t len, bool lower) {
  uint8_t *to = f->bytes + f->used;
  for (size_t i = 0; i < len; i++) to[i] = lower ? http_lower(at[i]) : at[i];
  f->used += len;
  return slice_of(to, len);
}

/* C:\dir\file and dir/file are file. */
static void base_name(const uint8_t **at, size_t *len) {
  for (size_t i = *len; i > 0; i--) {
    if ((*at)[i - 1] != '/' && (*at)[i - 1] != '\\') continue;
    *at += i;
    *len -= i;
    return;
  }
}

struct form_part {
  uint8_t name[FORM_PART_HEAD_BYTES_MAX], file[FORM_PART_HEAD_BYTES_MAX];
  size_t name_len, file_len;
  bool has_name, has_file;
};

/* One line of the head; lines that say nothing to us are passed over. */
static int part_line(struct slice line, struct form_part *p) {
  static const char header[] = "content-disposition:";
  size_t n = strlen(header);
  if (!http_slice_starts(line, header)) return 0;
  struct slice s = skip_blanks(slice_of(line.data + n, line.len - n)), name;
  n = token_len(s);
  if (!http_slice_is(slice_of(s.data, n), "form-data")) return ERR_BODY_INVALID;
  s = slice_of(s.data + n, s.len - n);
  uint8_t value[FORM_PART_HEAD_BYTES_MAX];
  size_t len = 0;
  bool bad = false;
  while (next_param(&s, &name, value, &len, &bad)) {
    if (http_slice_is(name, "name")) {
      memcpy(p->name, value, len);
      p->name_len = len;
      p->has_name = true;
    } else if (http_slice_is(name, "filename")) {
      memcpy(p->file, value, len);
      p->file_len = len;
      p->has_file = true;
    }
  }
  return bad ? ERR_BODY_INVALID : 0;
}

static int part_begin(struct form *f) {
  struct form_part p = {.has_name = false};
  struct slice left = slice_of(f->head, f->head_len);
  while (left.len > 0) {
    const uint8_t *cr = memmem(left.data, left.len, "\r\n", 2);
    size_t len = cr ? (size_t)(cr - left.data) : left.len;
    int err = part_line(slice_of(left.data, len), &p);
    if (err < 0) return err;
    size_t used = cr ? len + 2 : len;
    left = slice_of(left.data + used, left.len - used);
  }
  if (!p.has_name) return ERR_BODY_INVALID;
  bool is_file = http_slice_is(slice_of(p.name, p.name_len), "file");
  if (p.name_len + p.file_len > sizeof f->bytes - f->used) return ERR_TOO_LARGE;
  f->state = is_file ? FORM_FILE : FORM_FIELD;
  if (is_file) {
    const uint8_t *at = p.file;
    size_t len = p.file_len;
    base_name(&at, &len);
    if (p.has_file) f->file_name = form_keep(f, at, len, false);
    return 0;
  }
  if (f->field_count == FORM_FIELDS_MAX) return ERR_TOO_LARGE;
  struct http_header *field = &f->fields[f->field_count++];
  field->name = form_keep(f, p.name, p.name_len, true);
  field->value = slice_of(f->bytes + f->used, 0);
  return 0;
}

/* ---- feeding ---- */

/* A byte of content: of a field, of the file, or of what stands before the first boundary. */
static int content_byte(struct form *f, uint8_t c, uint8_t *dst, size_t *len) {
  if (f->state == FORM_FILE) {
    dst[(*len)++] = c;
    return 0;
  }
  if (f->state == FORM_PREAMBLE) return ++f->preamble > FORM_PREAMBLE_BYTES_MAX ? ERR_TOO_LARGE : 0;
  if (f->used == sizeof f->bytes) return ERR_TOO_LARGE;
  f->bytes[f->used++] = c;
  f->fields[f->field_count - 1].value.len++;
  return 0;
}

/* Consumes content up to the next boundary, or until `in` is empty or `dst` is full. */
static int feed_content(struct form *f, struct slice *in, uint8_t *dst, size_t cap, size_t *len) {
  while (f->owed > 0) {
    if (f->state == FORM_FILE && *len == cap) return 0;
    int err = content_byte(f, f->mark[f->owed_at++], dst, len);
    f->owed--;
    if (err < 0) return err;
  }
  while (in->len > 0) {
    uint8_t c = in->data[0];
    if (f->matched == 0 && f->state == FORM_FILE) { /* all that cannot begin a boundary */
      size_t room = MIN(in->len, cap - *len);
      const uint8_t *cr = room ? memchr(in->data, '\r', room) : nullptr;
      size_t n = cr ? (size_t)(cr - in->data) : room;
      if (n) memcpy(dst + *len, in->data, n);
      *len += n;
      *in = slice_of(in->data + n, in->len - n);
      if (!cr) return 0;
      c = '\r';
    }
    if (c == f->mark[f->matched]) {
      *in = slice_of(in->data + 1, in->len - 1);
      if (++f->matched < f->mark_len) continue;
      f->matched = 0;
      f->end_len = 0;
      f->state = f->state == FORM_FILE ? FORM_DONE : FORM_BOUNDARY;
      return 0;
    }
    if (f->matched > 0) { /* it was content; this byte is looked at again */
      /* At the very begin the mark's line end was assumed, not seen. */
      bool assumed = f->state == FORM_PREAMBLE && f->preamble == 0 && f->owed_at == 0;
      f->owed = assumed ? 0 : f->matched;
      f->owed_at = assumed ? 1 : 0;
      f->matched = 0;
      if (f->owed) return 0;
      continue;
    }
    *in = slice_of(in->data + 1, in->len - 1);
    int err = content_byte(f, c, dst, len);
    if (err < 0) return err;
  }
  return 0;
}

/* Behind a boundary: blanks, then the line's end; or two hyphens: the form ends without a file. */
static int feed_boundary(struct form *f, struct slice *in) {
  while (in->len > 0) {
    uint8_t c = in->data[0];
    *in = slice_of(in->data + 1, in->len - 1);
    if (f->end_len == 0 && (c == ' ' || c == '\t')) continue;
    f->end[f->end_len++] = c;
    if (f->end_len < 2) continue;
    if (memcmp(f->end, "--", 2) == 0) return ERR_NOT_FOUND;
    if (memcmp(f->end, "\r\n", 2) != 0) return ERR_BODY_INVALID;
    f->state = FORM_HEAD;
    f->head_len = 0;
    return 0;
  }
  return 0;
}

static int feed_head(struct form *f, struct slice *in) {
  while (in->len > 0) {
    if (f->head_len == sizeof f->head) return ERR_TOO_LARGE;
    f->head[f->head_len++] = in->data[0];
    *in = slice_of(in->data + 1, in->len - 1);
    bool blank = f->head_len == 2 && memcmp(f->head, "\r\n", 2) == 0;
    bool end = f->head_len >= 4 && memcmp(f->head + f->head_len - 4, "\r\n\r\n", 4) == 0;
    if (blank || end) return part_begin(f);
  }
  return 0;
}

int form_feed(struct form *f, struct slice *in, uint8_t *dst, size_t cap, size_t *ret_len) {
  *ret_len = 0;
  int err = 0;
  while (err == 0 && f->state != FORM_DONE) {
    enum form_state before = f->state;
    size_t left = in->len, owed = f->owed;
    if (before == FORM_BOUNDARY)
      err = feed_boundary(f, in);
    else if (before == FORM_HEAD)
      err = feed_head(f, in);
    else
      err = feed_content(f, in, dst, cap, ret_len);
    if (f->state == FORM_FILE && before != FORM_FILE) break; /* the fields are complete */
    if (f->state == before && in->len == left && f->owed == owed) break;
  }
  return err;
}

struct slice form_field(const struct form *f, const char *name) {
  return http_headers_find(f->fields, f->field_count, name);
}
