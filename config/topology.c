/* topology.c: see topology.h. */
#include "config/topology.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/managed.h"
#include "config/schema.h"

static const struct {
  enum section section;
  const char *name;
} kept_fields[] = {{SECTION_TOP, "default_pool"},
                   {SECTION_CLUSTER, "name"},
                   {SECTION_CLUSTER, "partitions"},
                   {SECTION_CLUSTER, "allow_unsafe_layout"}};
static const enum section kept_lists[][2] = {{SECTION_HOSTS, SECTION_HOST_DRIVES},
                                             {SECTION_POOLS, SECTION_POOL_DRIVES}};

static void topology_take(struct raw *from, struct raw *to) {
  for (size_t i = 0; i < ARRAY_LEN(kept_fields); i++) {
    enum section s = kept_fields[i].section;
    int at = schema_field_find(s, kept_fields[i].name, strlen(kept_fields[i].name));
    to->singles[s].line = from->singles[s].line;
    to->singles[s].values[at] = from->singles[s].values[at];
    from->singles[s].values[at] = (struct raw_value){0};
  }
  for (size_t i = 0; i < ARRAY_LEN(kept_lists); i++) {
    to->lists[kept_lists[i][0]] = from->lists[kept_lists[i][0]];
    from->lists[kept_lists[i][0]] = (struct raw_list){0};
  }
}

/* The caller frees `raw` after an error too. */
static int topology_read(struct raw *raw, struct slice text, char *const *environment,
                         struct config **ret_config) {
  struct raw whole = {.file = raw->file, .error = raw->error};
  struct config *s = xcalloc(1, sizeof *s);
  s->file = alloc_checked(strdup(raw->file));
  int err = raw_read_yaml(&whole, (const char *)text.data, text.len);
  if (err == 0 && environment && raw_is_managed(&whole))
    err = schema_refuse(&whole, &(struct place){.index = -1}, MANAGED_TOPOLOGY_WORDS);
  if (err == 0 && environment) err = raw_read_env(&whole, environment);
  topology_take(&whole, raw);
  raw_free(&whole);
  if (err == 0) err = raw_fill(raw, s);
  if (err == 0) err = raw_check_topology(raw, s);
  if (err == 0) *ret_config = TAKE(s);
  config_free(s);
  return err;
}

int topology_parse(const char *name, struct slice text, struct config **ret_config,
                   struct config_error *ret_error) {
  struct raw raw = {.file = name, .error = ret_error};
  int err = topology_read(&raw, text, nullptr, ret_config);
  raw_free(&raw);
  return err;
}

/* ---- the text, in YAML's flow style ---- */

static void put_key(struct byte_writer *w, const char *name, const char *opening) {
  put_bytes(w, slice_str(name));
  put_bytes(w, SLICE_LIT(": "));
  put_bytes(w, slice_str(opening));
}

static void put_fields(struct byte_writer *w, enum section section, const struct raw_item *item) {
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(section, i)); i++) {
    if (!item->values[i].text) continue;
    put_key(w, f->name, "'");
    for (const char *c = item->values[i].text; *c; c++)
      put_bytes(w, *c == '\'' ? SLICE_LIT("''") : slice_of(c, 1));
    put_bytes(w, SLICE_LIT("', "));
  }
}

static void put_list(struct byte_writer *w, const struct raw *raw, const enum section sections[2],
                     int *line) {
  const struct raw_list *list = &raw->lists[sections[0]];
  put_key(w, schema_sections[sections[0]].name, "[");
  for (const struct raw_item *item = list->items; item < list->items + list->count; item++) {
    for (; *line < item->line; ++*line) put_u8(w, '\n');
    put_u8(w, '{');
    put_fields(w, sections[0], item);
    if (item->sub.count) put_key(w, schema_sections[sections[1]].name, "[");
    for (unsigned i = 0; i < item->sub.count; i++) {
      put_u8(w, '{');
      put_fields(w, sections[1], &item->sub.items[i]);
      put_bytes(w, slice_str(i + 1 < item->sub.count ? "}, " : "}]"));
    }
    put_bytes(w, SLICE_LIT("}, "));
  }
  put_bytes(w, SLICE_LIT("], "));
}

static void put_topology(struct byte_writer *w, const struct raw *raw) {
  const bool pools_first = raw->lists[SECTION_POOLS].line < raw->lists[SECTION_HOSTS].line;
  int line = 1;
  put_u8(w, '{');
  put_fields(w, SECTION_TOP, &raw->singles[SECTION_TOP]);
  put_list(w, raw, kept_lists[pools_first], &line);
  put_list(w, raw, kept_lists[!pools_first], &line);
  put_key(w, schema_sections[SECTION_CLUSTER].name, "{");
  put_fields(w, SECTION_CLUSTER, &raw->singles[SECTION_CLUSTER]);
  put_bytes(w, SLICE_LIT("}}\0"));
}

/* Standard input is read through its descriptor, because a container's user may not open it
 * again. */
static int read_whole(const char *path, struct byte_writer *w) {
  FILE *f = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
  if (!f) return -errno;
  for (int c; !w->failed && (c = getc(f)) != EOF;) put_u8(w, (uint8_t)c);
  int err = ferror(f) ? -errno : 0;
  put_u8(w, '\n');
  if (f != stdin) fclose(f);
  return err;
}

int topology_load(const char *path, char **ret_text, struct config_error *ret_error) {
  _cleanup_(byte_writer_free) struct byte_writer in = {.max = CONFIG_FILE_BYTES_MAX + 1};
  _cleanup_(byte_writer_free) struct byte_writer out = {.max = TOPOLOGY_BYTES_MAX};
  struct raw raw = {.file = path, .error = ret_error};
  struct config *checked = nullptr;
  int err = read_whole(path, &in);
  if (err < 0 || in.failed)
    return config_refuse_file(ret_error, path,
                              err < 0 ? next_file_error(err, path).text : "larger than 1 MiB");
  err = topology_read(&raw, slice_of(in.data, in.len), environ, &checked);
  if (err == 0) put_topology(&out, &raw);
  config_free(checked);
  raw_free(&raw);
  if (out.failed)
    return config_refuse_file(ret_error, path, "its hosts and pools take more than 128 KiB");
  if (err == 0) *ret_text = (char *)TAKE(out.data);
  return err;
}

bool topology_has_field(const struct field *f) {
  for (size_t i = 0; i < ARRAY_LEN(kept_fields); i++)
    if (kept_fields[i].section == f->section && strcmp(kept_fields[i].name, f->name) == 0)
      return true;
  return false;
}
