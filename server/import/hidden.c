/* hidden.c: finds the keys that a running MinIO does not list.
 *
 * MinIO stores the key a/b inside the directory of the key a, and its lists never enter that. But
 * the admin call of `mc support inspect` returns the files on its drives that match a pattern.
 *
 *   list -> groups of keys with a common prefix -> patterns that match only those keys
 *     -> look for an xl.meta below their directories -> drop what a second list shows
 *
 * The call is slow and sends the files' contents, so the few patterns usually match nothing.
 * A wildcard makes MinIO read its whole folder, so it must stand for a fixed share of that.
 * MinIO cannot list a hidden key's versions either, so such a key is reported but not copied. */
#include "codec/zip/zip.h"
#include "config/base/err.h"
#include "config/base/text.h"
#include "server/copy/history.h"
#include "server/import/run.h"
#include "server/minio/admin/envelope.h"

#define GROUP_KEYS_MAX 50000  /* keeps a call short */
#define GROUPS_PER_FOLDER 12  /* In a huge folder, a group may grow to this share instead. */
#define ENTRIES_PER_CALL 2000 /* MinIO reads about so many names in the time of one call. */
#define DEPTHS 32             /* Deeper keys are searched one by one. */
#define FOUND_KEYS_MAX 10000
#define ARCHIVE_BYTES_MAX (16u << 20)
#define PATTERN_BYTES_MAX 8192
#define SEARCH_WIDTH 8
#define META_FILE "/xl.meta"
#define FOLDER_META_FILE "__XLDIR__" META_FILE

/* Neighbours in the list. Where keys and folders are equally deep, a pattern tells them apart by
 * the last characters of their names. The sets have a bit for each of `ends`, and END_OTHER. */
static const char ends[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
#define END_OTHER (1ull << 63)

struct group {
  struct group *before;
  size_t shared, first_len; /* of its first key: the bytes in common with `before`, and all */
  uint64_t keys, key_ends[DEPTHS], folder_ends[DEPTHS];
  json_t *patterns; /* not sent yet */
  bool is_final;    /* No shorter prefix can cover it. */
};

struct search {
  struct import_run *r;
  const char *bucket;
  json_t *last; /* the previous key of the list, or NULL */
  struct group *top;
  uint64_t entries[DEPTHS];   /* of the folders of `last`, so far */
  json_t *widths;             /* the entries of each folder that has more than ENTRIES_PER_CALL */
  json_t *found;              /* a set of keys */
  struct byte_writer pattern; /* for the fiber that is about to start */
  struct fiber_group fibers;
  char why[WHY_BYTES]; /* the first reason why the search is incomplete */
};

static struct slice key_of(const json_t *text) {
  return text ? slice_of(json_string_value(text), json_string_length(text)) : SLICE_LIT("");
}

static size_t depth_of(struct slice path) {
  size_t count = 0;
  for (size_t i = 0; i < path.len; i++) count += path.data[i] == '/';
  return count;
}

static size_t common_len(struct slice a, struct slice b) {
  size_t len = 0;
  while (len < MIN(a.len, b.len) && a.data[len] == b.data[len]) len++;
  while (len && len < a.len && (a.data[len] & 0xc0) == 0x80) len--; /* whole UTF-8 characters */
  return len;
}

static bool suffix_cut(struct slice *text, const char *suffix) {
  if (!slice_ends_with(*text, slice_str(suffix))) return false;
  text->len -= strlen(suffix);
  return true;
}

static void search_fail(struct search *s, const char *why) {
  if (!s->why[0]) snprintf(s->why, sizeof s->why, "%s", why);
}

/* ---- one call ---- */

/* The answer is the byte 1, a key, and a zip archive in an envelope's fragments with nonce 0. */
static int archive_open(struct slice answer, struct byte_writer *plain, struct zip *ret_zip) {
  static const uint8_t head[ENVELOPE_HEAD_LEN];
  _cleanup_(byte_writer_free) struct byte_writer envelope = {.max = answer.len + sizeof head};
  struct envelope_key key = {.suite = ENVELOPE_ARGON2ID_AES_GCM};
  const size_t start = 1 + sizeof key.bytes;
  if (answer.len < start || answer.data[0] != 1) return ERR_CORRUPT;
  memcpy(key.bytes, answer.data + 1, sizeof key.bytes);
  put_bytes(&envelope, slice_of(head, sizeof head));
  put_bytes(&envelope, slice_of(answer.data + start, answer.len - start));
  if (envelope.failed) return -ENOMEM;
  const int err = envelope_open(&key, slice_of(envelope.data, envelope.len), plain);
  return err < 0 ? err : zip_open(slice_of(plain->data, plain->len), ret_zip);
}

/* A match has the name HOST/DRIVE/BUCKET/PATH, where PATH is as deep as the pattern. Returns PATH,
 * or nothing for the files that MinIO adds. */
static struct slice path_of(struct slice name, const char *bucket, size_t depth) {
  if (suffix_cut(&name, "/.minio.sys/format.json")) return SLICE_LIT("");
  suffix_cut(&name, "/");
  struct slice head = name;
  for (size_t slashes = 0; head.len && slashes <= depth;) slashes += head.data[--head.len] == '/';
  const size_t start = head.len + 1;
  return suffix_cut(&head, bucket) ? slice_of(name.data + start, name.len - start) : SLICE_LIT("");
}

static void path_note(struct search *s, struct slice path) {
  char key[PATTERN_BYTES_MAX];
  const bool is_folder = suffix_cut(&path, FOLDER_META_FILE);
  if (!is_folder && !suffix_cut(&path, META_FILE)) return;
  snprintf(key, sizeof key, "%.*s%s", (int)path.len, (const char *)path.data, is_folder ? "/" : "");
  if (json_object_size(s->found) == FOUND_KEYS_MAX ||
      json_object_set_new_nocheck(s->found, key, json_true()) < 0)
    search_fail(s, "there are too many");
}

/* Notes the keys whose files match. Returns 1 if anything matches, or else 0. ERR_REFUSED means
 * that MinIO lacks the call or denies it. */
static _waits_ int inspect(struct search *s, const char *bucket, struct slice pattern) {
  _cleanup_(byte_writer_free) struct byte_writer plain = {.max = ARCHIVE_BYTES_MAX};
  REQUEST call = {.answer_bytes_max = ARCHIVE_BYTES_MAX};
  struct zip zip = {0};
  bool matches = false;
  remote_call_param(&call, "file", pattern);
  remote_call_param(&call, "volume", slice_str(bucket));
  const int status = import_minio_ask(s->r, "admin/v3/inspect-data", &call);
  if (call.err == ERR_TOO_LARGE) return ERR_TOO_LARGE;
  if (status != 200) return status == 0 || status == 500 ? ERR_PEER_DOWN : ERR_REFUSED;
  const int err = archive_open(answer_of(&call), &plain, &zip);
  if (err < 0) return err;
  struct slice name;
  int more;
  for (uint64_t at = 0; (more = zip_name_next(&zip, &at, &name));) {
    if (more < 0 || slice_eq(name, SLICE_LIT("GetRawData-err.txt"))) return ERR_CORRUPT;
    const struct slice path = path_of(name, bucket, depth_of(pattern));
    matches |= path.len > 0;
    path_note(s, path);
  }
  return matches;
}

static _waits_ int inspect_below(struct search *s, struct byte_writer *pattern, const char *end) {
  put_bytes(pattern, slice_str(end));
  if (pattern->failed) return -ENAMETOOLONG;
  const int result = inspect(s, s->bucket, slice_of(pattern->data, pattern->len));
  pattern->len -= strlen(end);
  return result;
}

/* An object's own parts lie two levels below it, so whatever lies deeper belongs to another key.
 * MinIO's recursive wildcard would miss the names that have a bracket. */
static _waits_ void pattern_search(void *arg) {
  struct search *s = arg;
  _cleanup_(byte_writer_free) struct byte_writer pattern = s->pattern;
  int result;
  do {
    put_bytes(&pattern, SLICE_LIT("/*"));
    result = inspect_below(s, &pattern, META_FILE);
    if (result < 0) break;
    result = inspect_below(s, &pattern, "/*/*");
  } while (result > 0 || result == ERR_TOO_LARGE);
  if (result < 0)
    search_fail(s, result == ERR_TOO_LARGE ? "there are too many" : err_words(result));
}

/* ---- the patterns ---- */

/* Some releases of MinIO refuse a pattern with two dots in a row. */
static void literal_put(struct byte_writer *pattern, struct slice text) {
  for (size_t i = 0; i < text.len; i++) {
    const uint8_t c = text.data[i];
    if (strchr("*?[\\", c) || (c == '.' && i && text.data[i - 1] == '.'))
      put_bytes(pattern, slice_of((uint8_t[]){'[', '\\', c, ']'}, 4));
    else
      put_u8(pattern, c);
  }
}

static uint64_t end_of(struct slice key, size_t len) {
  const char *at = len ? memchr(ends, key.data[len - 1], sizeof ends - 1) : nullptr;
  return at ? 1ull << (at - ends) : END_OTHER;
}

/* `stars` is the number of levels with a wildcard. */
static void pattern_add(struct search *s, struct group *g, struct slice prefix, size_t stars,
                        uint64_t other_ends) {
  _cleanup_(byte_writer_free) struct byte_writer p = {.max = PATTERN_BYTES_MAX};
  literal_put(&p, prefix);
  for (size_t i = 0; i < stars; i++) put_bytes(&p, slice_str(i ? "/*" : "*"));
  if (other_ends) put_bytes(&p, SLICE_LIT("[^"));
  for (size_t i = 0; ends[i]; i++)
    if (other_ends >> i & 1) put_u8(&p, (uint8_t)ends[i]);
  if (other_ends) put_u8(&p, ']');
  if (p.failed ||
      json_array_append_new(g->patterns, json_stringn_nocheck((const char *)p.data, p.len)) < 0)
    search_fail(s, err_words(-ENOMEM));
}

static _waits_ void group_send(struct search *s, struct group *g) {
  for (size_t i = 0; i < json_array_size(g->patterns) && !s->why[0] && !import_stopped; i++) {
    s->pattern = (struct byte_writer){.max = PATTERN_BYTES_MAX};
    put_bytes(&s->pattern, key_of(json_array_get(g->patterns, i)));
    fiber_spawn(&s->fibers, SEARCH_WIDTH, pattern_search, s);
  }
  json_array_clear(g->patterns);
}

static void group_pop(struct search *s) {
  struct group *g = s->top;
  s->top = g->before;
  json_decref(g->patterns);
  free(g);
}

/* Joins the groups with the longest common prefix, which no later key has. */
static _waits_ void groups_join(struct search *s) {
  const struct slice prefix = slice_of(key_of(s->last).data, s->top->shared);
  struct group *g = s->top;
  while (g->before && g->shared == prefix.len) g = g->before;
  for (; s->top != g; group_pop(s)) {
    g->keys += s->top->keys;
    g->is_final |= s->top->is_final;
    if (json_array_extend(g->patterns, s->top->patterns) < 0) search_fail(s, err_words(-ENOMEM));
    for (size_t d = 0; d < DEPTHS; d++) {
      g->key_ends[d] |= s->top->key_ends[d];
      g->folder_ends[d] |= s->top->folder_ends[d];
      g->is_final |= g->key_ends[d] && (g->folder_ends[d] & (g->key_ends[d] | END_OTHER));
    }
  }
  size_t folder_len = prefix.len;
  while (folder_len && prefix.data[folder_len - 1] != '/') folder_len--;
  const uint64_t width = (uint64_t)json_integer_value(
      json_object_getn(s->widths, (const char *)prefix.data, folder_len));
  g->is_final |= g->keys > MAX(GROUP_KEYS_MAX, width / GROUPS_PER_FOLDER);
  if (g->is_final) group_send(s, g);
  if (g->is_final || g->keys * ENTRIES_PER_CALL < width) return;
  const size_t depth = depth_of(prefix);
  json_array_clear(g->patterns);
  for (size_t d = depth; d < DEPTHS; d++) {
    if (!g->key_ends[d]) continue;
    pattern_add(s, g, prefix, d - depth + 1, g->folder_ends[d]);
    /* That pattern needs one more character, but the prefix may be a key itself. */
    if (d == depth && g->folder_ends[d] && g->first_len == prefix.len && folder_len < prefix.len)
      pattern_add(s, g, prefix, 0, 0);
  }
}

static _waits_ void key_add(struct search *s, struct slice key, size_t shared) {
  while (s->top && s->top->shared > shared) groups_join(s);
  struct group *g = xcalloc(1, sizeof *g);
  *g = (struct group){s->top, shared, key.len, .keys = 1, .patterns = json_array()};
  s->top = g;
  size_t depth = 0;
  for (size_t i = 0; i < key.len && depth < DEPTHS; i++)
    if (key.data[i] == '/') g->folder_ends[depth++] = end_of(key, i);
  g->is_final = depth == DEPTHS;
  if (suffix_cut(&key, "/")) return; /* A folder's object hides nothing. */
  if (depth < DEPTHS) g->key_ends[depth] = end_of(key, key.len);
  pattern_add(s, g, key, 0, 0);
}

/* Counts the entries that the key adds to its folders. */
static void key_measure(struct search *s, struct slice key, size_t shared) {
  for (size_t i = 0, start = 0, depth = 0; i <= key.len && depth < DEPTHS; i++) {
    if (i < key.len && key.data[i] != '/') continue;
    if (start > shared) s->entries[depth] = 0;
    if (i >= shared && ++s->entries[depth] > ENTRIES_PER_CALL)
      json_object_setn_new_nocheck(s->widths, (const char *)key.data, start,
                                   json_integer((json_int_t)s->entries[depth]));
    start = i + 1;
    depth++;
  }
}

/* ---- a bucket ---- */

/* A key below another is listed after all if it is new, or lies in another erasure set. */
enum pass { PASS_MEASURE, PASS_SEARCH, PASS_DROP_LISTED };

static _waits_ void key_visit(struct search *s, enum pass pass, struct slice key) {
  if (slice_eq(key, key_of(s->last))) return;
  const size_t shared = common_len(key, key_of(s->last));
  if (pass == PASS_MEASURE) key_measure(s, key, shared);
  if (pass == PASS_SEARCH) key_add(s, key, s->top ? shared : 0);
  if (pass == PASS_DROP_LISTED) json_object_deln(s->found, (const char *)key.data, key.len);
  json_decref(s->last);
  s->last = alloc_checked(json_stringn_nocheck((const char *)key.data, key.len));
}

static _waits_ void bucket_list(struct search *s, enum pass pass) {
  struct copy_store store = {&copy_store_s3, s->r->source, .bucket = slice_str(s->bucket)};
  _cleanup_(lister_free) struct lister l = {&store};
  char why[WHY_BYTES];
  enum outcome outcome = store.ops->survey(&store, SLICE_LIT(""), &store.traits, why);
  for (uint64_t n = 0; !outcome && !import_stopped && !(pass == PASS_SEARCH && s->why[0]); n++) {
    if (n % LIST_PAGE_MAX == 0)
      import_report_progress(s->r, &(struct import_progress){IMPORT_SEARCHING, s->bucket, n});
    const struct copy_version *v = lister_next(&l, LIST_PAGE_MAX, why);
    if (!v) break;
    key_visit(s, pass, v->key);
  }
  if (outcome || l.outcome) search_fail(s, why);
  while (s->top && s->top->before) groups_join(s);
  for (; s->top; group_pop(s)) group_send(s, s->top);
  json_decref(TAKE(s->last));
}

/* The operator may have copied the key in another way. */
static _waits_ bool is_in_kofn(const struct search *s, const char *key) {
  REQUEST original = {slice_str(s->bucket), slice_str(key), .head_only = true};
  REQUEST copy = {slice_str(s->bucket), slice_str(key), .head_only = true};
  if (!s->r->target || !await_remote_read(remote_of(s->r->target), &copy) ||
      !await_remote_read(s->r->source, &original))
    return false;
  const struct slice etag = remote_call_answer(&original, "etag");
  return etag.len && slice_eq(etag, remote_call_answer(&copy, "etag"));
}

static _waits_ void search_report(struct search *s) {
  const char *key;
  json_t *unused;
  json_object_foreach(s->found, key, unused) {
    if (import_stopped) return;
    const bool is_there = is_in_kofn(s, key);
    const char *why = is_there ? "MinIO does not list it, so only its current ETag was compared"
                               : "MinIO does not list a key below another object; copy it with `mc "
                                 "cp`, or import all its versions with --from-drives";
    import_report_finding(s->r, (struct import_finding){is_there ? IMPORT_NOTE : IMPORT_LEFT,
                                                        "object", s->bucket, why, key});
  }
  if (!s->why[0]) return;
  char why[2 * CATALOG_WORDS_BYTES];
  snprintf(why, sizeof why,
           "the search for keys that MinIO does not list is incomplete: %s; --from-drives finds "
           "them, and --listed-only ignores them",
           s->why);
  import_report_finding(s->r, (struct import_finding){IMPORT_FAILED, "bucket", s->bucket, why});
}

_waits_ void import_hidden_search(struct import_run *r, const char *bucket, uint64_t keys) {
  if (!r->of_minio || r->volume) return;
  json_auto_t *widths = json_object(), *found = json_object();
  struct search s = {r, bucket, .widths = widths, .found = found};
  const bool skips = r->o->listed_only || !import_only_reads(r);
  /* Every MinIO has this directory, so it shows whether patterns work. */
  const int works = skips ? 0 : inspect(&s, ".minio.sys", SLICE_LIT("confi?"));
  if (works <= 0) r->result.skips_hidden = true;
  if (works == ERR_PEER_DOWN) search_fail(&s, err_words(works));
  if (works <= 0 && !skips && !r->o->plan)
    search_fail(&s, "it needs admin:InspectData, and a MinIO that supports `mc support inspect`");
  if (works > 0) {
    if (keys > ENTRIES_PER_CALL) bucket_list(&s, PASS_MEASURE);
    bucket_list(&s, PASS_SEARCH);
    fiber_join(&s.fibers);
  }
  if (json_object_size(found)) bucket_list(&s, PASS_DROP_LISTED);
  import_bar_clear(r);
  if (!import_stopped) search_report(&s);
}
