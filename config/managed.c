/* managed.c: see managed.h. */
#include "config/managed.h"

#include <errno.h>
#include <limits.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/schema.h"

enum field_home field_home(const struct field *f) {
  static const struct {
    enum section section;
    const char *name; /* NULL: all of the section */
    enum field_home home;
  } homes[] = {
      {SECTION_HOSTS, nullptr, HOME_HOST},
      {SECTION_HOST_DRIVES, nullptr, HOME_HOST},
      {SECTION_POOLS, nullptr, HOME_HOST},
      {SECTION_POOL_DRIVES, nullptr, HOME_HOST},
      {SECTION_CLUSTER, "managed", HOME_HOST},
      {SECTION_SERVER, "host", HOME_HOST},
      {SECTION_SERVER, "state_dir", HOME_HOST},
      {SECTION_SERVER, "peer_listen", HOME_HOST},
      {SECTION_SERVER, "s3_listen", HOME_EITHER},
      {SECTION_SERVER, "s3_tls_listen", HOME_EITHER},
      {SECTION_SERVER, "admin_listen", HOME_EITHER},
      {SECTION_SERVER, "console_listen", HOME_EITHER},
      {SECTION_SERVER, "workers", HOME_EITHER},
      {SECTION_SERVER, "cpu_threads", HOME_EITHER},
      {SECTION_SERVER, "buffer_bytes", HOME_EITHER},
      {SECTION_DRIVE, nullptr, HOME_EITHER},
      {SECTION_CODEC, nullptr, HOME_EITHER},
  };
  for (size_t i = 0; i < ARRAY_LEN(homes); i++)
    if (homes[i].section == f->section && (!homes[i].name || strcmp(homes[i].name, f->name) == 0))
      return homes[i].home;
  return topology_has_field(f) ? HOME_HOST : HOME_CLUSTER;
}

static const char *text_of_field(const struct raw *raw, enum section section, const char *name) {
  const unsigned at = (unsigned)schema_field_find(section, name, strlen(name));
  return raw->singles[section].values[at].text ?: schema_field_at(section, at)->def;
}

const char *managed_state_dir(const char *in_file) {
  const int at = schema_field_find(SECTION_SERVER, "state_dir", strlen("state_dir"));
  const char *given = getenv("KOFN_SERVER_STATE_DIR") ?: in_file;
  return given ? given : schema_field_at(SECTION_SERVER, (unsigned)at)->def;
}

bool raw_is_managed(const struct raw *raw) {
  bool on = false;
  return value_parse_bool(text_of_field(raw, SECTION_CLUSTER, "managed"), &on) == 0 && on;
}

static int refuse_shared(struct raw *raw, enum section section, const char *field, int line) {
  return schema_refuse(raw, &(struct place){section, -1, -1, field, line},
                       "the cluster keeps this for all hosts; remove it from this file, and use "
                       "`kofn config set`");
}

/* Messages name no line of the cluster's part, because an operator does not edit that file. */
static void item_forget_lines(struct raw_item *item) {
  item->line = 0;
  for (size_t i = 0; i < ARRAY_LEN(item->values); i++) item->values[i].line = 0;
}

static int list_take(struct raw *raw, enum section section, struct raw_list *from) {
  struct raw_list *list = &raw->lists[section];
  if (field_home(schema_field_at(section, 0)) == HOME_HOST) return 0;
  if (list->count) return refuse_shared(raw, section, nullptr, list->line);
  *list = *from;
  *from = (struct raw_list){0};
  for (unsigned i = 0; i < list->count; i++) item_forget_lines(&list->items[i]);
  return 0;
}

static int mapping_take(struct raw *raw, enum section section, struct raw_item *from) {
  const struct field *f;
  item_forget_lines(from);
  for (unsigned i = 0; (f = schema_field_at(section, i)); i++) {
    struct raw_value *own = &raw->singles[section].values[i];
    if (own->text && (from->values[i].text || field_home(f) == HOME_CLUSTER))
      return refuse_shared(raw, section, f->name, own->line);
    if (own->text || field_home(f) == HOME_HOST) continue;
    *own = from->values[i];
    from->values[i] = (struct raw_value){0};
  }
  return 0;
}

int raw_add_cluster_part(struct raw *raw) {
  char path[PATH_MAX], *text;
  size_t len;
  if (raw->proposal)
    snprintf(path, sizeof path, "%s/" MANAGED_FILE, raw->proposal);
  else
    snprintf(path, sizeof path, "%s/" MANAGED_CURRENT "/" MANAGED_FILE,
             managed_state_dir(text_of_field(raw, SECTION_SERVER, "state_dir")));
  int err = value_read_file(path, CONFIG_FILE_BYTES_MAX, &text, &len);
  if (err < 0)
    return schema_refuse(raw, &(struct place){SECTION_CLUSTER, -1, -1, "managed"},
                         "cannot read the cluster's configuration in %s: %s%s", path,
                         err_words(err),
                         err == -EACCES ? "; run this as root"
                                        : "; `kofn host invite` on another host and `kofn join` "
                                          "here fetch it again");
  _cleanup_free_ struct raw *shared = xcalloc(1, sizeof *shared);
  shared->file = path;
  shared->error = raw->error;
  err = raw_read_yaml(shared, text, len);
  explicit_bzero(text, len);
  free(text);
  for (enum section s = 0; err == 0 && s < SECTION_COUNT; s++)
    err = schema_sections[s].is_list ? list_take(raw, s, &shared->lists[s])
                                     : mapping_take(raw, s, &shared->singles[s]);
  raw_free(shared);
  raw->file = nullptr; /* A later error may be about either part. */
  return err;
}
