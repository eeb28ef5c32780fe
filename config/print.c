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

char *field_text(const struct field *f, const void *base, size_t *ret_len) {
  char *text = nullptr;
  FILE *out = alloc_checked(open_memstream(&text, ret_len));
  if (field_is_cluster_secret(f)) {
    const struct config *s = base;
    fwrite(s->cluster.secret, 1, s->cluster.secret_len, out);
  } else if (!print_value(out, f, base)) {
    fputs(field_string(f, base) ?: "", out);
  }
  fclose(out);
  return alloc_checked(text);
}

static bool is_secret_set(const struct field *fd, const void *base) {
  if (field_is_cluster_secret(fd)) return ((const struct config *)base)->cluster.secret_len > 0;
  return field_string(fd, base) != nullptr;
}

/* An unset text is omitted, because the parser would refuse an empty one. */
static bool is_optional_text(const struct field *fd, const void *base) {
  return (fd->type == FIELD_TEXT || fd->type == FIELD_CANONICAL_ID || fd->type == FIELD_PATH ||
          fd->type == FIELD_LISTEN || fd->type == FIELD_NAME || fd->type == FIELD_WORDS) &&
         !field_string(fd, base);
}

/* Prints one mapping. That of a list's item begins with a dash. */
static void print_fields(FILE *f, enum section section, const void *base, int indent) {
  const char *dash = schema_sections[section].is_list ? "- " : "";
  const struct field *fd;
  for (unsigned i = 0; (fd = schema_field_at(section, i)) != nullptr; i++) {
    if (fd->type == FIELD_LIST || fd->type == FIELD_SECRET_FILE) continue;
    if (fd->type == FIELD_SECRET && !is_secret_set(fd, base)) continue;
    if (is_optional_text(fd, base)) continue;
    fprintf(f, "%*s%s: ", indent, dash, fd->name);
    if (fd->type == FIELD_SECRET) {
      fputs("(set)", f);
    } else if (!print_value(f, fd, base)) {
      print_quoted(f, field_string(fd, base) ?: "");
    }
    fputc('\n', f);
    dash = "";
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

/* The list's name comes with its first item, so an empty list is left out. */
static void print_item(FILE *f, enum section list, const void *item, bool is_first, int indent) {
  if (is_first) fprintf(f, "%*s%s:\n", indent, "", schema_sections[list].name);
  if (list != SECTION_HOST_DRIVES && list != SECTION_POOL_DRIVES) {
    print_fields(f, list, item, indent + 4);
    return;
  }
  fprintf(f, "%*s  - ", indent, "");
  if (list == SECTION_HOST_DRIVES)
    print_drive(f, item);
  else
    print_quoted(f, *(char *const *)item);
  fputc('\n', f);
}

static void print_list(FILE *f, enum section list, const struct config *s, int indent) {
  const enum section inner = schema_inner_list(list);
  const void *item, *sub;
  for (unsigned i = 0; (item = schema_item_at(list, s, i)); i++) {
    print_item(f, list, item, i == 0, indent);
    for (unsigned j = 0; inner != SECTION_TOP && (sub = schema_item_at(inner, item, j)); j++)
      print_item(f, inner, sub, j == 0, indent + 4);
  }
}

static void print_mapping(FILE *f, enum section section, const struct config *s) {
  const enum section inner = schema_inner_list(section);
  fprintf(f, "%s:\n", schema_sections[section].name);
  print_fields(f, section, s, 2);
  if (inner != SECTION_TOP) print_list(f, inner, s, 2);
}

void config_print(const struct config *s, void *stdio_file) {
  FILE *f = stdio_file;
  print_mapping(f, SECTION_CLUSTER, s);
  print_list(f, SECTION_HOSTS, s, 0);
  print_list(f, SECTION_POOLS, s, 0);
  print_fields(f, SECTION_TOP, s, 0);
  print_list(f, SECTION_USERS, s, 0);
  if (s->user_count == 0) fputs("users: []\n", f);
  print_mapping(f, SECTION_SERVER, s);
  print_mapping(f, SECTION_DRIVE, s);
  print_mapping(f, SECTION_REPAIR, s);
  if (s->encryption.key_count > 0) print_mapping(f, SECTION_ENCRYPTION, s);
  print_list(f, SECTION_WEBHOOKS, s, 0);
  print_list(f, SECTION_REMOTES, s, 0);
  print_list(f, SECTION_OPENID, s, 0);
  print_list(f, SECTION_BUCKETS, s, 0);
  print_mapping(f, SECTION_CODEC, s);
}
