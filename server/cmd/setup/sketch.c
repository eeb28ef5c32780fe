/* sketch.c: see sketch.h. */
#include "server/cmd/setup/sketch.h"

#include <ctype.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_spread.h"
#include "config/schema.h"
#include "config/topology.h"
#include "config/util/format.h"
#include "config/util/minio_drive.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define S3_PORT 9000
#define S3_PORT_BESIDE_MINIO 9200 /* 9100 belongs to the node exporter of Prometheus. */
#define PEER_PORT 9001
#define ITEM_BYTES (CONFIG_PATH_BYTES_MAX + 1)
#define SEPARATORS ", \t\r\n"
#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define FILE_NAME "init"

#define refuse(s, ...) reason_write(false, (s)->error.text, sizeof(s)->error.text, __VA_ARGS__)

/* ---- reading ---- */

/* Inserts `text` into `items` at `at`, once for each number of its first range. */
static bool expand_range(struct sketch *s, const char *text, json_t *items, size_t at) {
  const char *open = strchr(text, '{');
  char *dots = nullptr, *close = nullptr;
  const long first = strtol(open + 1, &dots, 10);
  const size_t dot_count = strspn(dots, ".");
  const long last = strtol(dots + dot_count, &close, 10);
  if (!isdigit((unsigned char)open[1]) || dot_count < 2 || *close != '}' || last < first)
    return refuse(s, "`%.300s`: braces hold one range, such as {1..4}", text);
  if ((size_t)(last - first) + json_array_size(items) > CONFIG_DRIVES_MAX)
    return refuse(s, "`%.300s`: ranges stand for %d names at most", text, CONFIG_DRIVES_MAX);
  const int width = open[1] == '0' ? (int)(dots - open - 1) : 0;
  for (long i = 0; i <= last - first; i++) {
    json_t *item =
        json_sprintf("%.*s%0*ld%s", (int)(open - text), text, width, first + i, close + 1);
    if (json_array_insert_new(items, at++, item) < 0) return refuse(s, "out of memory");
  }
  return true;
}

/* Fills `items` with a text; one with {1..4}, or MinIO's {1...4}, once for each number. */
static bool expand(struct sketch *s, const char *text, json_t *items) {
  if (json_array_append_new(items, json_string(text)) < 0)
    return refuse(s, "`%.300s` is not in UTF-8", text);
  for (size_t at = 0; at < json_array_size(items);) {
    const char *item = json_string_value(json_array_get(items, at));
    if (!strchr(item, '{'))
      at++;
    else if (expand_range(s, item, items, at + 1))
      json_array_remove(items, at);
    else
      return false;
  }
  return true;
}

static bool add_drive(struct sketch *s, json_t *drives, const char *path) {
  char clean[CONFIG_PATH_BYTES_MAX + 1];
  json_t *other;
  size_t i;
  if (value_clean_path(path, clean) < 0)
    return refuse(s, "the drive `%.300s` is not an absolute path, such as /srv/kofn/d1", path);
  json_array_foreach(drives, i, other) {
    if (strcmp(json_string_value(other), clean) == 0)
      return refuse(s, "the drive %.300s is named twice", clean);
  }
  return json_array_append_new(drives, json_string(clean)) == 0 || refuse(s, "out of memory");
}

static bool add_drives(struct sketch *s, json_t *drives, const char *item) {
  json_auto_t *paths = json_array();
  bool ok = expand(s, item, paths);
  for (size_t i = 0; ok && i < json_array_size(paths); i++)
    ok = add_drive(s, drives, json_string_value(json_array_get(paths, i)));
  return ok;
}

bool sketch_add_drives(struct sketch *s, const char *text) {
  char item[ITEM_BYTES];
  while (*(text += strspn(text, SEPARATORS))) {
    size_t len = strcspn(text, SEPARATORS);
    /* A space belongs to the path unless another path follows. */
    for (size_t gap; (gap = strspn(text + len, " ")) && !strchr("/" SEPARATORS, text[len + gap]);)
      len += gap + strcspn(text + len + gap, SEPARATORS);
    if (len >= sizeof item) return refuse(s, "the path of a drive is too long");
    snprintf(item, sizeof item, "%.*s", (int)len, text);
    if (!add_drives(s, s->drives, item)) return false;
    text += len;
  }
  return true;
}

/* Reads [ID=]NAME[:PORT], or returns NULL. */
static json_t *host_parse(const char *text) {
  char address[ITEM_BYTES + 16], name[256];
  uint16_t port;
  struct ip ip;
  const char *equals = strchr(text, '='), *given = equals ? equals + 1 : text;
  const char *colon = strrchr(given, ':');
  const bool bare_v6 = colon && ip_parse(slice_str(given), &ip) == 0;
  const bool has_port = colon && !bare_v6 && !strchr(colon, ']');
  if (has_port)
    snprintf(address, sizeof address, "%s", given);
  else
    snprintf(address, sizeof address, bare_v6 ? "[%s]:%d" : "%s:%d", given, PEER_PORT);
  if (config_parse_address(address, name, &port) < 0 || !port) return nullptr;
  if (ip_parse(slice_str(name), &ip) < 0 &&
      (!isalnum((unsigned char)name[0]) || name[strspn(name, HOST_LETTERS)] ||
       !name[strspn(name, "0123456789.")]))
    return nullptr;
  json_t *host = json_pack("{s:s, s:i, s:b, s:[]}", "name", name, "port", (int)port, "has_port",
                           has_port, "drives");
  if (equals) json_object_set_new(host, "id", json_stringn(text, (size_t)(equals - text)));
  return host;
}

/* A host may be named again to give it another drive. Appends its drives to `owners`. */
static bool add_host(struct sketch *s, const char *text, bool has_drives, json_t *owners) {
  json_t *host = host_parse(text), *other;
  size_t i;
  if (!host)
    return refuse(s, "`%.300s` is not a host, such as n1, n1.example.com or 10.0.0.1:9001%s", text,
                  strchr(text, '/') ? ", and a drive begins with /" : "");
  json_array_foreach(s->hosts, i, other) {
    if (strcasecmp(text_of(other, "name"), text_of(host, "name")) != 0 ||
        number_of(other, "port") != number_of(host, "port"))
      continue;
    json_decref(host);
    json_array_append(owners, json_object_get(other, "drives"));
    return has_drives || refuse(s, "the host %.300s is named twice", text);
  }
  json_array_append(owners, json_object_get(host, "drives"));
  json_array_append_new(s->hosts, host);
  return json_array_size(s->hosts) <= CONFIG_HOSTS_MAX ||
         refuse(s, "a cluster has %d hosts at most", CONFIG_HOSTS_MAX);
}

/* MinIO names its drives by URLs. Their port is that of S3, so the advice leaves it out. */
static bool refuse_url(struct sketch *s, const char *url) {
  const char *host = strstr(url, "://") + strlen("://"), *path = strchrnul(host, '/');
  const size_t len = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
  const bool has_path = path[0] && path[1];
  return refuse(s, "`%.300s` is not a host but a URL; write `%.*s%s%.300s`", url, (int)len, host,
                has_path ? ":" : "", has_path ? path : "");
}

/* Takes HOST, HOST:/PATH or /PATH. `owners` holds the lists that a /PATH goes to. */
static bool add_item(struct sketch *s, char *item, json_t *owners) {
  if (item[0] != '/' && strstr(item, "://")) return refuse_url(s, item);
  char *path = item[0] == '/' ? item : strstr(item, ":/");
  bool ok = true;
  if (path != item) {
    json_auto_t *names = json_array();
    if (path) *path++ = 0;
    json_array_clear(owners);
    ok = expand(s, item, names);
    for (size_t i = 0; ok && i < json_array_size(names); i++)
      ok = add_host(s, json_string_value(json_array_get(names, i)), path != nullptr, owners);
    if (!path) json_array_clear(owners);
  }
  if (ok && path && !json_array_size(owners)) return add_drives(s, s->drives, path);
  for (size_t i = 0; ok && i < json_array_size(owners); i++)
    ok = add_drives(s, json_array_get(owners, i), path);
  return ok;
}

bool sketch_add_hosts(struct sketch *s, const char *text) {
  char item[ITEM_BYTES];
  json_auto_t *owners = json_array();
  bool ok = true;
  while (ok && *(text += strspn(text, SEPARATORS))) {
    const size_t len = strcspn(text, SEPARATORS);
    snprintf(item, sizeof item, "%.*s", (int)MIN(len, sizeof item - 1), text);
    ok = len < sizeof item ? add_item(s, item, owners) : refuse(s, "a host's name is too long");
    text += len;
  }
  return ok;
}

static const json_t *drives_of(const struct sketch *s, const json_t *host) {
  const json_t *own = json_object_get(host, "drives");
  return json_array_size(own) ? own : s->drives;
}

static bool any_is_beside_minio(const json_t *drives) {
  for (size_t i = 0; i < json_array_size(drives); i++)
    if (minio_drive_is_shared_by(json_string_value(json_array_get(drives, i)))) return true;
  return false;
}

bool sketch_choose_ports(struct sketch *s) {
  bool is_beside = any_is_beside_minio(s->drives);
  json_t *host;
  size_t i;
  json_array_foreach(s->hosts, i, host) {
    is_beside |= any_is_beside_minio(json_object_get(host, "drives"));
  }
  s->s3_port = is_beside ? S3_PORT_BESIDE_MINIO : S3_PORT;
  json_array_foreach(s->hosts, i, host) {
    if (!flag_of(host, "has_port"))
      json_object_set_new(host, "port", json_integer(s->s3_port + PEER_PORT - S3_PORT));
  }
  return is_beside;
}

const char *sketch_host_without_drives(const struct sketch *s) {
  json_t *host;
  size_t i;
  json_array_foreach(s->hosts, i, host) {
    if (!json_array_size(drives_of(s, host))) return text_of(host, "name");
  }
  return nullptr;
}

/* ---- writing ---- */

void sketch_print_text(const char *text, FILE *out) {
  const bool plain = (isalpha((unsigned char)text[0]) || text[0] == '/') &&
                     !text[strspn(text, HOST_LETTERS "/")] && strcasecmp(text, "null") != 0;
  if (!plain) fputc('\'', out);
  for (; *text; text++) fprintf(out, *text == '\'' ? "'%c" : "%c", *text);
  if (!plain) fputc('\'', out);
}

/* An id is the first label of the host's name if that tells it from the others, and else n1, n2 and
 * so on. */
struct words sketch_host_id(const struct sketch *s, size_t index) {
  const json_t *host = json_array_get(s->hosts, index);
  const char *name = text_of(host, "name");
  const size_t len = strcspn(name, ".");
  struct words w;
  struct ip ip;
  bool telling = ip_parse(slice_str(name), &ip) < 0 && len <= CONFIG_NAME_BYTES_MAX;
  for (size_t i = 0; telling && i < json_array_size(s->hosts); i++) {
    const char *other = text_of(json_array_get(s->hosts, i), "name");
    telling = i == index || strcspn(other, ".") != len || strncasecmp(name, other, len) != 0;
  }
  if (json_object_get(host, "id"))
    snprintf(w.text, sizeof w.text, "%s", text_of(host, "id"));
  else if (telling)
    snprintf(w.text, sizeof w.text, "%.*s", (int)len, name);
  else
    snprintf(w.text, sizeof w.text, "n%zu", index + 1);
  return w;
}

void sketch_print(const struct sketch *s, struct shape pool, FILE *out) {
  json_t *host, *drive;
  size_t i, d;
  fputs("hosts:\n", out);
  json_array_foreach(s->hosts, i, host) {
    const char *name = text_of(host, "name");
    fputs("  - {id: ", out);
    sketch_print_text(sketch_host_id(s, i).text, out);
    fprintf(out, strchr(name, ':') ? ", address: \"[%s]:%lld\"" : ", address: \"%s:%lld\"", name,
            number_of(host, "port"));
    json_array_foreach(drives_of(s, host), d, drive) {
      fputs(d ? ", " : ", drives: [", out);
      sketch_print_text(json_string_value(drive), out);
    }
    fputs("]}\n", out);
  }
  fprintf(out, "pools:\n  - {name: default, k: %u, m: %u}\n", pool.k, pool.m);
}

static int check_reach(struct sketch *s) {
  const char *local = nullptr, *remote = nullptr;
  json_t *host;
  size_t i;
  json_array_foreach(s->hosts, i, host) {
    *(value_is_loopback(text_of(host, "name")) ? &local : &remote) = text_of(host, "name");
  }
  if (!local || !remote) return 0;
  refuse(s, "%.300s cannot reach a host at %.300s; name it as the other machines know it", remote,
         local);
  return ERR_CONFIG;
}

int sketch_build(struct sketch *s, struct shape pool, struct config **ret_config,
                 struct cluster_map **ret_map) {
  _cleanup_(config_freep) struct config *config = nullptr;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  char *text = nullptr;
  size_t len = 0;
  FILE *out = open_memstream(&text, &len);
  refuse(s, "out of memory");
  if (!out) return ERR_CONFIG;
  fputs("cluster: {name: ", out);
  sketch_print_text(s->cluster_name, out);
  fputs("}\n", out);
  sketch_print(s, pool, out);
  int err = fclose(out) == 0 ? check_reach(s) : ERR_CONFIG;
  if (err == 0) err = topology_parse(FILE_NAME, slice_of(text, len), &config, &s->error);
  free(text);
  if (err == 0 && !(config->server.host = strdup(config->hosts[0].id))) err = ERR_CONFIG;
  if (err == 0) err = cluster_map_build(config, &map, &s->error);
  if (err == 0) err = spread_check(map, nullptr, config, &s->error);
  if (err == 0) err = cmd_check_pools(config, &s->error);
  if (err == 0) {
    *ret_config = TAKE(config);
    *ret_map = TAKE(map);
    return 0;
  }
  /* There is no file yet in which to look up a line. */
  const char *words = strstr(s->error.text, ": ");
  if (words && strncmp(s->error.text, FILE_NAME ":", sizeof FILE_NAME) == 0)
    memmove(s->error.text, words + 2, strlen(words + 2) + 1);
  return ERR_CONFIG;
}
