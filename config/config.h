/* config.h: the configuration of one host: a YAML file, overridden by KOFN_SECTION_FIELD variables
 * in the environment.
 *
 * The table in schema.c defines each field once, with its section, type, limits, default and
 * description. It drives the parser, `kofn config print`, the error messages and the tests. A value
 * must parse completely: "64KiBx", "-5", "" and duplicate or unknown fields are errors that name
 * the file, line, field and range. Line numbers come from libyaml's document API
 * (yaml_parser_load). */
#ifndef KOFN_CONFIG_CONFIG_H
#define KOFN_CONFIG_CONFIG_H

#include "config/base/base.h"
#include "config/base/config_types.h"
#include "config/base/ip.h"
#include "config/base/log.h"
#include "config/dialect.h"

struct config_drive {
  char *name; /* unique within the host; the path unless given */
  char *path;
  char *index_path;    /* or NULL: the index lies in `path` */
  uint64_t size_bytes; /* for a plan; UINT64_MAX: that of its file system */
};

struct config_host {
  char *id;
  char *address; /* hostname:port that peers connect to */
  char *zone;    /* the id unless given */
  struct config_drive *drives;
  unsigned drive_count;
  int line;
  char *formerly; /* its id until now, or NULL */
};

struct config_pool {
  char *name;
  char *technique; /* "reed_sol_van", "cauchy", "xor", "xor3p", "none" (m = 0) */
  unsigned k, m;
  uint32_t stripe_unit_bytes; /* 4 KiB .. 1 MiB, a multiple of 64 */
  unsigned write_quorum;      /* 0: the default of docs/internals/protocol.md 1 */
  char **drives;              /* "host/drive name"; NULL: all drives of the map */
  unsigned drive_count;
  int line;
};

struct config_key {
  char *access_key;
  char *secret_key;
  char *policy; /* key_policy.h */
  int line;
};

struct config_user {
  char *name;
  char *canonical_id; /* NULL: made from the name */
  char *display_name; /* NULL: the name */
  char *email;        /* or NULL */
  char *access_key;
  char *secret_key;
  char *policy; /* of that pair */
  struct config_key *keys;
  unsigned key_count;
  int line;
};

/* A key that objects are encrypted with. */
struct config_cipher_key {
  char *name;
  char *file;                         /* NULL: the key was given in the environment */
  uint8_t key[CONFIG_CIPHER_KEY_LEN]; /* what the file holds */
  int line;
};

/* A certificate and its key. server/tls reads the files. */
struct config_tls {
  char *cert_file, *key_file;
  int line; /* 0: given in the environment */
};

/* A receiver of bucket notifications. */
struct config_webhook {
  char *name;
  char *url;     /* url.h accepts it */
  char *secret;  /* or NULL */
  char *ca_file; /* NULL: the system's certificates */
  char *format;  /* "s3" or "minio" */
  unsigned connections;
  uint64_t timeout_ms, pause_max_ms, delay_ms;
  uint64_t drop_after_ms; /* 0: never */
};

/* Another S3 store, to which buckets may copy themselves. */
struct config_remote {
  char *name;
  char *url; /* url.h accepts it; it has no path */
  char *access_key, *secret_key, *region;
  char *ca_file;            /* NULL: the system's certificates */
  char *users;              /* words.h: who may use it besides administrators; or NULL */
  uint64_t bandwidth_bytes; /* a second; 0: no limit */
  unsigned connections, queue_max;
  char *catalog_bucket, *catalog_key; /* both, or neither */
  uint64_t catalog_every_ms;
};

/* What a token gets if one of its claims has a value. The lists are read with words.h. */
struct config_claim_rule {
  char *claim, *value;     /* The value may hold * and ?. */
  char *policies, *groups; /* One of them may be NULL. */
};

/* An OpenID Connect provider. The texts without a default may be NULL. */
struct config_provider {
  char *name;
  char *issuer, *discovery_url, *jwks_url; /* url.h accepts them */
  char *audiences;                         /* words.h; NULL: client_id */
  char *client_id, *client_secret, *scopes;
  char *ca_file, *token_file;
  char *user_claim, *policy_claim, *groups_claim;
  struct config_claim_rule *rules;
  unsigned rule_count;
  uint64_t session_max_ms, refresh_ms, timeout_ms;
};

/* A bucket that the host makes at its start, unless it exists. */
struct config_bucket {
  char *name;
  char *pool;      /* NULL: the default pool */
  char *anonymous; /* "none", "download", "upload" or "public" */
  bool versioning, lock;
};

struct config {
  char *file; /* NULL: no file (kofn server DIR...) */
  /* After a reload, this config owns the remotes, webhooks, providers and encryption keys. */
  struct config *owner;
  unsigned pins; /* atomic; of an owner */
  struct {
    char *name;
    uint8_t secret[CONFIG_SECRET_BYTES_MAX];
    size_t secret_len;
    char *second_secret; /* accepted too, or NULL */
    enum config_switch encrypt;
    bool allow_unsafe_layout, auto_replace;
    bool managed; /* see config/managed.h */
    uint64_t replace_after_ms;
    unsigned partitions; /* 0: automatic */
  } cluster;
  struct config_host *hosts;
  unsigned host_count;
  struct config_pool *pools;
  unsigned pool_count;
  char *default_pool;
  struct config_user *users;
  unsigned user_count;
  struct config_webhook *webhooks;
  unsigned webhook_count;
  struct config_remote *remotes;
  unsigned remote_count;
  struct config_provider *providers;
  unsigned provider_count;
  struct config_bucket *buckets;
  unsigned bucket_count;
  struct {
    char *host; /* which of `hosts` this process is */
    char *s3_listen, *admin_listen, *peer_listen;
    char *console_listen;    /* an address, or "off" */
    char *console_share_url; /* may be NULL */
    uint64_t console_session_ms;
    char *s3_tls_listen; /* NULL: s3_listen speaks TLS if there are certificates */
    struct config_tls *tls;
    unsigned tls_count;
    bool kernel_tls;
    bool pace_lan;
    bool public_metrics;
    char admin_token[65]; /* not a field; see server/admin/request/local_token.h */
    int admin_token_fd;   /* nor is this: the token's copy in memory */
    char *state_dir;
    char *catalog_file; /* or NULL */
    char *region;
    char *domain;       /* comma-separated hostnames */
    char *cors_origins; /* comma-separated, for buckets without CORS rules; or NULL */
    enum log_level log_level;
    char *log_format; /* "text" or "json" */
    char *audit_log;  /* a path, or NULL */
    uint64_t bucket_log_interval_ms;
    unsigned workers;      /* event loops; 0: automatic */
    unsigned cpu_threads;  /* 0: automatic */
    uint64_t buffer_bytes; /* total of all workers; UINT64_MAX: automatic */
    uint64_t shutdown_grace_ms;
    uint64_t peer_timeout_ms;
    uint64_t buffer_wait_ms;
    uint64_t header_timeout_ms, idle_timeout_ms, body_timeout_ms;
    unsigned connections_max; /* per host */
    bool anonymous;           /* no authentication at all */
    char *access_log;         /* a path or "stderr"; NULL: none */
    char *access_log_format;  /* "text" or "json" */
    uint64_t history_bytes;
    enum config_switch allow_plain_sse_c;
    bool allow_plain_basic;    /* HTTP Basic without TLS from private addresses */
    uint64_t lifecycle_day_ms; /* how long a day of a lifecycle rule is */
    bool sigv2_query;          /* URLs that are signed with version 2 */
    bool sigv2_header;         /* Authorization headers of version 2 */
    bool sigv2_minio;          /* the same, only from callers of the dialect minio */
    bool acls;                 /* allow all ACLs in buckets without ownership controls */
    enum dialect dialect;      /* of new policies, and of the buckets that root creates */
    struct ip_nets trusted_proxies;
    /* The limits of server/throttle; 0: none. */
    unsigned user_requests_max, address_requests_max;
    unsigned address_connections_per_second, failed_sign_ins_per_minute;
  } server;
  struct {
    uint64_t inline_max_bytes; /* largest chunk that is stored in the index */
    uint64_t append_max_bytes; /* largest chunk that is appended to a segment */
    uint64_t reserve_bytes;    /* UINT64_MAX: max(1 %, 1 GiB) */
    uint64_t index_map_bytes;  /* UINT64_MAX: the size of the file system */
    uint64_t trash_delay_ms;
    unsigned reader_threads; /* per drive */
    bool direct_writes, allow_any_filesystem;
    enum config_switch rotational;
  } drive;
  struct {
    uint64_t bandwidth_bytes; /* UINT64_MAX: what clients leave */
    uint64_t scrub_every_ms, purge_after_ms, check_after_ms;
  } repair;
  struct {
    struct config_cipher_key *keys;
    unsigned key_count;
    unsigned default_key; /* New objects get this one. It is 0 unless other hosts lack that key. */
    bool automatic;       /* MinIO's auto-encryption, which only its variables set */
  } encryption;
  struct {
    char *xor_kernel;    /* "auto", or a name; codec/ checks that the CPU supports it */
    int xor_kernel_line; /* where it was given; 0: in the environment, or not at all */
  } codec;
};

/* Reads and checks `path`, applies environment overrides and reads secrets from their files. The
 * caller frees *ret_config with config_free. On ERR_CONFIG, ret_error holds the line to print and
 * nothing stays allocated. */
_must_check_ int config_load(const char *path, struct config **ret_config,
                             struct config_error *ret_error);

/* Creates the config of `kofn server DIR...`: one host "local" that listens on loopback, and one
 * pool whose k+m follows from the number of directories (1: 1+0, 2: 1+1, 3: 2+1, 4: 2+2, 5: 3+2, 6
 * or more: 4+2). It has no users; the caller adds the generated key pair with config_add_user.
 * Paths are made absolute, and duplicates return ERR_CONFIG. */
_must_check_ int config_for_dirs(char *const *dirs, unsigned dir_count, struct config **ret_config,
                                 struct config_error *ret_error);

/* Adds a user. The arguments are copied. */
_must_check_ int config_add_user(struct config *s, const char *name, const char *access_key,
                                 const char *secret_key);

/* Prints the whole configuration as YAML with defaults filled in; secrets are shown as "(set)". */
void config_print(const struct config *s, void *stdio_file);

/* NULL is allowed. Secrets are wiped. */
void config_free(struct config *s);
static inline void config_freep(struct config **s) {
  config_free(*s);
}

/* Keeps the present remotes, webhooks, providers and encryption keys of `s` allocated across a
 * reload. Any thread may pass the result to config_unpin. It is NULL for the lists of the start,
 * which are never freed while the host runs. */
struct config *config_pin(const struct config *s);
void config_unpin(struct config **pin);
/* Returns the first pin of a newly loaded config, which is freed with its last pin. */
struct config *config_share(struct config *s);
/* Points a shallow copy of the start's config at the lists of a shared one. Its owner is a pin. */
void config_view_update(struct config *view, const struct config *shared);

const struct config_host *config_self(const struct config *s);
/* Returns whether "hostname:port" names a loopback address. It resolves no name but localhost. */
bool config_address_is_loopback(const char *address);

/* Parses a size such as "64KiB", "1GiB", "512" or "2MB". Any other text returns ERR_INVALID. */
_must_check_ int config_parse_size(const char *text, uint64_t *ret_bytes);
/* Parses "30s", "500ms", "2m", "1h", "7d"; a bare number is refused. */
_must_check_ int config_parse_time(const char *text, uint64_t *ret_ms);
/* Parses "hostname:port", "[::1]:port" or ":port" (all addresses). The hostname has at most 255
 * bytes. */
_must_check_ int config_parse_address(const char *text, char hostname[256], uint16_t *ret_port);

#endif
