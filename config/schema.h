/* schema.h: the schema table and the untyped values of a file. Few rooms but config/ use it.
 *
 *   YAML file -> raw_read_yaml -> raw_read_env -> raw_fill -> raw_check -> struct config
 *
 * The reader, the environment overrides, the printer, the error messages and the tests all take a
 * field's name, type, range and default from this table. To add a field, add a row. */
#ifndef KOFN_CONFIG_SCHEMA_H
#define KOFN_CONFIG_SCHEMA_H

#include "config/config.h"

#define SCHEMA_SECTION_FIELDS_MAX 56
#define SCHEMA_PATH_BYTES_MAX 160
#define SCHEMA_RANGE_BYTES_MAX 160

enum section {
  SECTION_TOP, /* fields of the file itself */
  SECTION_CLUSTER,
  SECTION_HOSTS,
  SECTION_HOST_DRIVES,
  SECTION_POOLS,
  SECTION_POOL_DRIVES,
  SECTION_USERS,
  SECTION_USER_KEYS,
  SECTION_SERVER,
  SECTION_TLS,
  SECTION_DRIVE,
  SECTION_REPAIR,
  SECTION_CODEC,
  SECTION_ENCRYPTION,
  SECTION_CIPHER_KEYS,
  SECTION_WEBHOOKS,
  SECTION_REMOTES,
  SECTION_OPENID,
  SECTION_CLAIM_RULES,
  SECTION_BUCKETS,
  SECTION_COUNT
};

struct section_row {
  const char *name;
  bool is_list;
  bool required;         /* a list with no item is refused too */
  unsigned items_max;    /* of a list */
  enum section parent;   /* SECTION_TOP, or what holds this list: a mapping, or a list's items */
  const char *shorthand; /* the field that a scalar item of the list stands for, or NULL */
  /* A list's array and its count lie in its owner, which is the config or an item of its parent. */
  size_t array_offset, count_offset, item_bytes;
  size_t line_offset; /* of an item's line number; 0: it keeps none */
};

enum field_type {
  FIELD_NAME,         /* 1 to max of A-Z a-z 0-9 . _ - */
  FIELD_ACCESS_KEY,   /* min to max printable characters without space : / , = */
  FIELD_TEXT,         /* min to max bytes of UTF-8 without control characters */
  FIELD_CANONICAL_ID, /* 64 hex digits */
  FIELD_KEY_POLICY,   /* key_policy.h */
  FIELD_SECRET,       /* min to max bytes */
  FIELD_SECRET_FILE,  /* an absolute path; its content is the field before it in the table */
  FIELD_PATH,         /* absolute */
  FIELD_DRIVE_REF,    /* "host id/drive name" */
  FIELD_ADDRESS,      /* hostname:port */
  FIELD_LISTEN,       /* hostname:port or :port */
  FIELD_BOOL,
  FIELD_SWITCH,    /* enum config_switch */
  FIELD_DIALECT,   /* enum dialect */
  FIELD_UINT,      /* unsigned */
  FIELD_POWER,     /* unsigned, a power of two, or "auto": 0 */
  FIELD_SIZE,      /* uint64_t bytes */
  FIELD_SIZE32,    /* uint32_t bytes, a multiple of 64 */
  FIELD_SIZE_AUTO, /* as FIELD_SIZE, or "auto": UINT64_MAX */
  FIELD_TIME,      /* uint64_t ms */
  FIELD_LEVEL,     /* enum log_level */
  FIELD_TECHNIQUE,
  FIELD_DOMAINS,  /* comma-separated hostnames */
  FIELD_NETWORKS, /* struct ip_nets, from a list or from one text with commas */
  FIELD_WORDS,    /* words.h, from a list or from one text with commas */
  FIELD_LIST,     /* `items` names the section of its items */
};

struct field {
  enum section section;
  const char *name;
  enum field_type type;
  size_t offset; /* in a list item's struct, or else in struct config */
  bool required;
  uint64_t min, max;
  const char *def; /* the default as YAML text; NULL: none, or computed */
  enum section items;
  const char *words;
};

extern const struct section_row schema_sections[SECTION_COUNT];
extern const struct field schema_fields[];
extern const unsigned schema_field_count;

/* Returns the i-th field of a section, or NULL past the last. */
const struct field *schema_field_at(enum section section, unsigned i);
/* Returns the field's index within the section, or ERR_NOT_FOUND. */
int schema_field_find(enum section section, const char *name, size_t len);
/* Returns the section at the top of the file that has this name, or ERR_NOT_FOUND. */
int schema_section_find(struct slice name);
/* Returns the list that a section holds, or SECTION_TOP if it has none. */
enum section schema_inner_list(enum section section);
/* Returns the struct of a list's i-th item, or NULL past the last. */
void *schema_item_at(enum section list, const void *owner, unsigned i);
/* Returns whether only earlier releases have the field, and then logs what to do. Such a field is
 * no error, because the package restarts the host when it is upgraded. */
bool schema_field_is_removed(enum section section, const char *name);
/* Describes the allowed values: "1 to 32", "4KiB to 1MiB, a multiple of 64", "true or false".
 * Returns `out`. */
const char *schema_range(const struct field *f, char out[SCHEMA_RANGE_BYTES_MAX]);

/* Returns a field's value without quotes, even a secret's. It is empty if the field is unset. The
 * caller wipes and frees it (print.c). */
char *field_text(const struct field *f, const void *base, size_t *ret_len);
/* Returns whether the field names a file that the host reads. A relative path there starts at the
 * folder of the configuration file (yaml.c). */
bool field_names_file(const struct field *f);
/* Returns whether a field outside the lists belongs to the topology (topology.c). */
bool topology_has_field(const struct field *f);

/* One value as it was written. text is NULL where it was not given. */
struct raw_value {
  char *text;
  int line;
  char *env; /* the variable that it came from, or NULL */
};

struct raw_item;
struct raw_list {
  struct raw_item *items;
  unsigned count;
  int line; /* 0: not given */
};

struct raw_item {
  int line;
  struct raw_value values[SCHEMA_SECTION_FIELDS_MAX];
  struct raw_list sub; /* a host's drives, a pool's drives, a user's keys */
};

struct raw {
  const char *file;                       /* as the caller named it; NULL: no file */
  struct raw_item singles[SECTION_COUNT]; /* the sections that are not lists */
  struct raw_list lists[SECTION_COUNT];
  struct config_error *error;
  bool any_host;        /* see config_from_shared_text */
  const char *proposal; /* see config_load_proposal */
};

void raw_free(struct raw *raw);
/* Appends an empty item. */
struct raw_item *raw_list_add(struct raw_list *list, int line);
/* Copies `text` into the value, or clears it if `text` has no data. */
void raw_set(struct raw_value *v, struct slice text, int line, const char *env);
/* Does the same for the field that has this name, which must exist. `env` may be NULL. */
void raw_put(struct raw_item *item, enum section section, const char *field, const char *text,
             const char *env);
/* Returns the value of the field that has this name, which must exist. */
const struct raw_value *raw_get(const struct raw_item *item, enum section section,
                                const char *field);
/* Returns why a field for a name, a text or a secret would refuse `text`, or NULL. */
const char *schema_text_fault(enum section section, const char *field, const char *text);
/* Returns a value without what surrounds it and cannot be meant, such as a final line break. */
struct slice field_trim(const struct field *f, struct slice text);

/* A place locates a value, such as "pools[0].k" or "hosts[1].drives[0].path". index and sub_index
 * are -1 if unused, and field may be NULL. */
struct place {
  enum section section;
  int index, sub_index;
  const char *field;
  int line;
  const char *env;
};

void place_path(const struct place *p, char out[SCHEMA_PATH_BYTES_MAX]);
/* Writes "FILE:LINE: path: words" (or "environment: KOFN_X: words") and returns ERR_CONFIG. */
int schema_refuse(struct raw *raw, const struct place *p, const char *fmt, ...) _printf_(3, 4);
/* Writes an out-of-memory message and returns -ENOMEM. */
int schema_no_memory(struct raw *raw);

/* Writes "PATH: words" and returns ERR_CONFIG (config.c). */
int config_refuse_file(struct config_error *e, const char *path, const char *words);

/* These are the two steps of config_load (config.c). The caller wipes and frees the text. */
_must_check_ int config_read_text(const char *path, char **ret_text, size_t *ret_len,
                                  struct config_error *ret_error);
_must_check_ int config_from_text(const char *path, struct slice text, struct config **ret_config,
                                  struct config_error *ret_error);
/* For a command that reads only what all hosts share. server.host defaults to the first host. */
_must_check_ int config_from_shared_text(const char *path, struct slice text,
                                         struct config **ret_config,
                                         struct config_error *ret_error);
/* Works like config_for_dirs, but lets `adjust` change the values before the environment does. */
_must_check_ int config_for_dirs_adjusted(char *const *dirs, unsigned dir_count,
                                          int (*adjust)(struct raw *raw, void *arg), void *arg,
                                          struct config **ret_config,
                                          struct config_error *ret_error);
/* Parses the text of a file into `raw` (yaml.c). */
_must_check_ int raw_read_yaml(struct raw *raw, const char *text, size_t len);
/* Applies the KOFN_* variables of `environment`, an array like environ, to `raw` (env.c). */
_must_check_ int raw_read_env(struct raw *raw, char *const *environment);
/* Converts `raw` into a typed config and checks each field by itself (fill.c). */
_must_check_ int raw_fill(struct raw *raw, struct config *s);
/* Checks the rules that span several fields: duplicates, references and secrets (check.c). */
_must_check_ int raw_check(struct raw *raw, struct config *s);
/* Checks those of hosts and pools alone. */
_must_check_ int raw_check_topology(struct raw *raw, struct config *s);

/* Reads a FIELD_NETWORKS, or refuses it at `p` and names the bad item (values.c). */
_must_check_ int networks_parse(struct raw *raw, const struct field *f, const struct place *p,
                                const char *text, struct ip_nets *ret_nets);
void networks_print(const struct ip_nets *nets, void *stdio_file);

/* The parsers of values.c return ERR_INVALID unless the whole text is valid. */
_must_check_ int value_parse_uint(const char *text, uint64_t *ret_value);
/* Takes true, yes, on and 1, and their opposites, in any case. */
_must_check_ int value_parse_bool(const char *text, bool *ret_value);
bool value_is_name(const char *text, size_t len_max);
/* Copies an absolute path, removing doubled slashes, "." and a trailing slash. Returns ERR_INVALID
 * if it is relative, too long, or contains ".." or a control character. */
_must_check_ int value_clean_path(const char *text, char out[CONFIG_PATH_BYTES_MAX + 1]);
void value_print_size(uint64_t bytes, char out[32]);
void value_print_time(uint64_t ms, char out[32]);
bool value_is_loopback(const char *hostname);
/* Reads a secret's file without its final newline. Returns the length, -errno or ERR_TOO_LARGE. */
_must_check_ int value_read_secret(const char *path, uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]);
/* Parses 32 bytes as 64 hex digits or base64, with any white space around them. */
_must_check_ int value_parse_cipher_key(struct slice text, uint8_t out[CONFIG_CIPHER_KEY_LEN]);
/* Reads a file with such a key. Fails with -errno, ERR_INVALID, or ERR_REFUSED if users other than
 * the owner can read the file. */
_must_check_ int value_read_cipher_key(const char *path, uint8_t out[CONFIG_CIPHER_KEY_LEN]);
/* Reads a file of at most `max` bytes and appends a NUL. The caller frees the text. Fails with
 * -errno or ERR_TOO_LARGE. */
_must_check_ int value_read_file(const char *path, size_t max, char **ret_text, size_t *ret_len);
/* Does the same for a user's text file, and skips its UTF-8 byte order mark. */
_must_check_ int value_read_text(const char *path, size_t max, char **ret_text, size_t *ret_len);
/* From now on, this thread's reads fail with -ESPIPE on a pipe or a terminal. The start has used up
 * what came from there, and a reload must not wait for more. */
void value_refuse_pipes(void);

/* Returns the value of a field that is stored as a string, or NULL if it is unset. */
static inline char *field_string(const struct field *f, const void *base) {
  return *(char *const *)(const void *)((const char *)base + f->offset);
}

/* The config holds the bytes of cluster.secret itself, and points at every other secret. */
static inline bool field_is_cluster_secret(const struct field *f) {
  return f->section == SECTION_CLUSTER && strcmp(f->name, "secret") == 0;
}

#endif
