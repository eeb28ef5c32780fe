/* print.c: prints a config as YAML, in the order of the schema, with secrets hidden. */
#include <inttypes.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/schema.h"

static void print_quoted(FILE *f, const char *text) {
  fputc('"', f);
  for (; *text; text++) {
    if (*text == '"' || *text == '\\') fputc('\\', f);
    if ((unsigned char)*text < 0x20 || *text == 0x7f) /* A policy may have several lines. */
      fprintf(f, "\\x%02x", (unsigned)*text);
    else
      fputc(*text, f);
  }
  fputc('"', f);
}

static void print_size(FILE *f, uint64_t bytes) {
  char text[32];
  value_print_size(bytes, text);
  fputs(text, f);
}

/* Prints nothing and returns false if the field is a text. */
static bool print_value(FILE *f, const struct field *fd, const void *base) {
  static const char *const switches[] = {"auto", "on", "off"};
  static const char *const levels[] = {"debug", "info", "warn", "error"};
  const void *at = (const char *)base + fd->offset;
  char text[32];
  switch (fd->type) {
    case FIELD_UINT:
    case FIELD_POWER:
      if (fd->type == FIELD_POWER && !*(const unsigned *)at)
        fputs("auto", f);
      else
        fprintf(f, "%u", *(const unsigned *)at);
      return true;
    case FIELD_BOOL:
      fputs(*(const bool *)at ? "true" : "false", f);
      return true;
    case FIELD_SIZE32:
      print_size(f, *(const uint32_t *)at);
      return true;
    case FIELD_SIZE_AUTO:
    case FIELD_SIZE:
      if (fd->type == FIELD_SIZE_AUTO && *(const uint64_t *)at == UINT64_MAX) {
        fputs("auto", f);
      } else {
        print_size(f, *(const uint64_t *)at);
      }
      return true;
    case FIELD_TIME:
      value_print_time(*(const uint64_t *)at, text);
      fputs(text, f);
      return true;
    case FIELD_DIALECT:
      fputs(dialect_name(*(const enum dialect *)at), f);
      return true;
    case FIELD_SWITCH:
      fputs(switches[*(const enum config_switch *)at], f);
      return true;
    case FIELD_NETWORKS:
      networks_print(at, f);
      return true;
    case FIELD_LEVEL:
      fputs(levels[*(const enum log_level *)at], f);
      return true;
    default:
      return false;
  }
}

static const char *text_at(const struct field *fd, const void *base) {
  const char *text = *(char *const *)(const void *)((const char *)base + fd->offset);
  return text ? text : "";
}

char *field_text(const struct field *f, const void *base, size_t *ret_len) {
  char *text = nullptr;
  FILE *out = alloc_checked(open_memstream(&text, ret_len));
  if (field_is_cluster_secret(f)) {
    const struct config *s = base;
    fwrite(s->cluster.secret, 1, s->cluster.secret_len, out);
  } else if (!print_value(out, f, base)) {
    fputs(text_at(f, base), out);
  }
  fclose(out);
  return alloc_checked(text);
}

static bool is_secret_set(const struct config *s, const struct field *fd, const void *base) {
  if (field_is_cluster_secret(fd)) return s->cluster.secret_len > 0;
  return *(char *const *)(const void *)((const char *)base + fd->offset) != nullptr;
}

/* An unset text is omitted, because the parser would refuse an empty one. */
static bool is_optional_text(const struct field *fd, const void *base) {
  return (fd->type == FIELD_TEXT || fd->type == FIELD_CANONICAL_ID || fd->type == FIELD_PATH ||
          fd->type == FIELD_LISTEN || fd->type == FIELD_NAME || fd->type == FIELD_WORDS) &&
         !*(char *const *)(const void *)((const char *)base + fd->offset);
}

/* Prints one mapping, with `first` before its first field and `indent` before the others. */
static void print_fields(FILE *f, const struct config *s, enum section section, const void *base,
                         const char *first, const char *indent) {
  const struct field *fd;
  for (unsigned i = 0; (fd = schema_field_at(section, i)) != nullptr; i++) {
    if (fd->type == FIELD_LIST || fd->type == FIELD_SECRET_FILE) continue;
    if (fd->type == FIELD_SECRET && !is_secret_set(s, fd, base)) continue;
    if (is_optional_text(fd, base)) continue;
    fprintf(f, "%s%s: ", first, fd->name);
    if (fd->type == FIELD_SECRET) {
      fputs("(set)", f);
    } else if (!print_value(f, fd, base)) {
      print_quoted(f, text_at(fd, base));
    }
    fputc('\n', f);
    first = indent;
  }
}

static void print_drive(FILE *f, const struct config_drive *d) {
  const bool named = strcmp(d->name, d->path) != 0, sized = d->size_bytes != UINT64_MAX;
  const bool braced = named || sized || d->index_path;
  if (named) {
    fputs("{name: ", f);
    print_quoted(f, d->name);
  }
  fputs(named ? ", path: " : braced ? "{path: " : "", f);
  print_quoted(f, d->path);
  if (d->index_path) {
    fputs(", index_path: ", f);
    print_quoted(f, d->index_path);
  }
  if (sized) {
    fputs(", size: ", f);
    print_size(f, d->size_bytes);
  }
  if (braced) fputc('}', f);
}

static void print_hosts(FILE *f, const struct config *s) {
  fputs("hosts:\n", f);
  for (unsigned i = 0; i < s->host_count; i++) {
    const struct config_host *h = &s->hosts[i];
    print_fields(f, s, SECTION_HOSTS, h, "  - ", "    ");
    fputs("    drives:\n", f);
    for (unsigned j = 0; j < h->drive_count; j++) {
      fputs("      - ", f);
      print_drive(f, &h->drives[j]);
      fputc('\n', f);
    }
  }
}

static void print_pools(FILE *f, const struct config *s) {
  fputs("pools:\n", f);
  for (unsigned i = 0; i < s->pool_count; i++) {
    const struct config_pool *p = &s->pools[i];
    print_fields(f, s, SECTION_POOLS, p, "  - ", "    ");
    if (p->drive_count > 0) fputs("    drives:\n", f);
    for (unsigned j = 0; j < p->drive_count; j++) {
      fputs("      - ", f);
      print_quoted(f, p->drives[j]);
      fputc('\n', f);
    }
  }
}

static void print_providers(FILE *f, const struct config *s) {
  if (s->provider_count > 0) fputs("openid:\n", f);
  for (unsigned i = 0; i < s->provider_count; i++) {
    const struct config_provider *p = &s->providers[i];
    print_fields(f, s, SECTION_OPENID, p, "  - ", "    ");
    if (p->rule_count > 0) fputs("    rules:\n", f);
    for (unsigned j = 0; j < p->rule_count; j++)
      print_fields(f, s, SECTION_CLAIM_RULES, &p->rules[j], "      - ", "        ");
  }
}

void config_print(const struct config *s, void *stdio_file) {
  FILE *f = stdio_file;
  fputs("cluster:\n", f);
  print_fields(f, s, SECTION_CLUSTER, s, "  ", "  ");
  print_hosts(f, s);
  print_pools(f, s);
  print_fields(f, s, SECTION_TOP, s, "", "");
  fputs(s->user_count ? "users:\n" : "users: []\n", f);
  for (unsigned i = 0; i < s->user_count; i++) {
    print_fields(f, s, SECTION_USERS, &s->users[i], "  - ", "    ");
    if (s->users[i].key_count > 0) fputs("    keys:\n", f);
    for (unsigned j = 0; j < s->users[i].key_count; j++)
      print_fields(f, s, SECTION_USER_KEYS, &s->users[i].keys[j], "      - ", "        ");
  }
  fputs("server:\n", f);
  print_fields(f, s, SECTION_SERVER, s, "  ", "  ");
  if (s->server.tls_count > 0) fputs("  tls:\n", f);
  for (unsigned i = 0; i < s->server.tls_count; i++)
    print_fields(f, s, SECTION_TLS, &s->server.tls[i], "    - ", "      ");
  fputs("drive:\n", f);
  print_fields(f, s, SECTION_DRIVE, s, "  ", "  ");
  fputs("repair:\n", f);
  print_fields(f, s, SECTION_REPAIR, s, "  ", "  ");
  if (s->encryption.key_count > 0) {
    fputs("encryption:\n", f);
    print_fields(f, s, SECTION_ENCRYPTION, s, "  ", "  ");
    fputs("  keys:\n", f);
  }
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    print_fields(f, s, SECTION_CIPHER_KEYS, &s->encryption.keys[i], "    - ", "      ");
  if (s->webhook_count > 0) fputs("webhooks:\n", f);
  for (unsigned i = 0; i < s->webhook_count; i++)
    print_fields(f, s, SECTION_WEBHOOKS, &s->webhooks[i], "  - ", "    ");
  if (s->remote_count > 0) fputs("remotes:\n", f);
  for (unsigned i = 0; i < s->remote_count; i++)
    print_fields(f, s, SECTION_REMOTES, &s->remotes[i], "  - ", "    ");
  print_providers(f, s);
  if (s->bucket_count > 0) fputs("buckets:\n", f);
  for (unsigned i = 0; i < s->bucket_count; i++)
    print_fields(f, s, SECTION_BUCKETS, &s->buckets[i], "  - ", "    ");
  fputs("codec:\n", f);
  print_fields(f, s, SECTION_CODEC, s, "  ", "  ");
}
