/* schema.c: defines every configuration field in one table, and formats errors about them. */
#include "config/schema.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/cluster_map.h"
#include "config/key_policy.h"
#include "config/trim.h"
#include "config/url.h"

#define KIB UINT64_C(1024)
#define MIB (KIB * 1024)
#define GIB (MIB * 1024)
#define TIB (GIB * 1024)
#define SECOND UINT64_C(1000)
#define HOUR (3600 * SECOND)
#define DAY (24 * HOUR)

#define SECRET_BYTES_MIN 16
#define SECRET_KEY_BYTES_MIN 8
#define ACCESS_KEY_BYTES_MIN 3
#define ACCESS_KEY_BYTES_MAX 128
static_assert(ACCESS_KEY_BYTES_MAX == CONFIG_ACCESS_KEY_BYTES_MAX, "the longest access key");
#define THREADS_MAX 256

#define IN_CONFIG(member) offsetof(struct config, member)
#define IN_HOST(member) offsetof(struct config_host, member)
#define IN_DRIVE(member) offsetof(struct config_drive, member)
#define IN_POOL(member) offsetof(struct config_pool, member)
#define IN_USER(member) offsetof(struct config_user, member)
#define IN_KEY(member) offsetof(struct config_key, member)
#define IN_CIPHER_KEY(member) offsetof(struct config_cipher_key, member)
#define IN_TLS(member) offsetof(struct config_tls, member)
#define IN_WEBHOOK(member) offsetof(struct config_webhook, member)
#define IN_REMOTE(member) offsetof(struct config_remote, member)
#define IN_PROVIDER(member) offsetof(struct config_provider, member)
#define IN_RULE(member) offsetof(struct config_claim_rule, member)
#define TEXT_MAX_ 255
#define WORDS_MAX_ 2000
#define IN_BUCKET(member) offsetof(struct config_bucket, member)
#define NAME_MAX_ CONFIG_NAME_BYTES_MAX
#define PATH_MAX_ CONFIG_PATH_BYTES_MAX
#define SECRET_MAX_ CONFIG_SECRET_BYTES_MAX

#define ARRAY(owner, array, count) \
  offsetof(struct owner, array), offsetof(struct owner, count), sizeof *((struct owner *)0)->array

const struct section_row schema_sections[SECTION_COUNT] = {
    [SECTION_TOP] = {""},
    [SECTION_CLUSTER] = {"cluster"},
    [SECTION_HOSTS] = {"hosts", true, true, CONFIG_HOSTS_MAX, SECTION_TOP, nullptr,
                       ARRAY(config, hosts, host_count), IN_HOST(line)},
    [SECTION_HOST_DRIVES] = {"drives", true, true, CONFIG_DRIVES_MAX, SECTION_HOSTS, "path",
                             ARRAY(config_host, drives, drive_count)},
    [SECTION_POOLS] = {"pools", true, true, CONFIG_POOLS_MAX, SECTION_TOP, nullptr,
                       ARRAY(config, pools, pool_count), IN_POOL(line)},
    [SECTION_POOL_DRIVES] = {"drives", true, false, CONFIG_DRIVES_MAX, SECTION_POOLS, "drive",
                             ARRAY(config_pool, drives, drive_count)},
    [SECTION_USERS] = {"users", true, false, CONFIG_USERS_MAX, SECTION_TOP, nullptr,
                       ARRAY(config, users, user_count), IN_USER(line)},
    [SECTION_USER_KEYS] = {"keys", true, false, CONFIG_USER_KEYS_MAX, SECTION_USERS, nullptr,
                           ARRAY(config_user, keys, key_count), IN_KEY(line)},
    [SECTION_SERVER] = {"server"},
    [SECTION_TLS] = {"tls", true, false, CONFIG_TLS_PAIRS_MAX, SECTION_SERVER, nullptr,
                     ARRAY(config, server.tls, server.tls_count), IN_TLS(line)},
    [SECTION_DRIVE] = {"drive"},
    [SECTION_REPAIR] = {"repair"},
    [SECTION_CODEC] = {"codec"},
    [SECTION_ENCRYPTION] = {"encryption"},
    [SECTION_CIPHER_KEYS] = {"keys", true, false, CONFIG_CIPHER_KEYS_MAX, SECTION_ENCRYPTION,
                             nullptr, ARRAY(config, encryption.keys, encryption.key_count),
                             IN_CIPHER_KEY(line)},
    [SECTION_WEBHOOKS] = {"webhooks", true, false, CONFIG_WEBHOOKS_MAX, SECTION_TOP, nullptr,
                          ARRAY(config, webhooks, webhook_count)},
    [SECTION_REMOTES] = {"remotes", true, false, CONFIG_REMOTES_MAX, SECTION_TOP, nullptr,
                         ARRAY(config, remotes, remote_count)},
    [SECTION_OPENID] = {"openid", true, false, CONFIG_PROVIDERS_MAX, SECTION_TOP, nullptr,
                        ARRAY(config, providers, provider_count)},
    [SECTION_CLAIM_RULES] = {"rules", true, false, CONFIG_CLAIM_RULES_MAX, SECTION_OPENID, nullptr,
                             ARRAY(config_provider, rules, rule_count)},
    [SECTION_BUCKETS] = {"buckets", true, false, CONFIG_BUCKETS_MAX, SECTION_TOP, "name",
                         ARRAY(config, buckets, bucket_count)},
};

const struct field schema_fields[] = {
    {SECTION_TOP, "default_pool", FIELD_NAME, IN_CONFIG(default_pool), false, 1, NAME_MAX_, nullptr,
     0, "pool for buckets that specify none; default: the one named default, or the only one"},

    {SECTION_CLUSTER, "name", FIELD_NAME, IN_CONFIG(cluster.name), false, 1, NAME_MAX_, "kofn", 0,
     "name of the cluster; permanent"},
    {SECTION_CLUSTER, "managed", FIELD_BOOL, IN_CONFIG(cluster.managed), false, 0, 1, "false", 0,
     "the cluster keeps the configuration, and this file has only the host's own part"},
    {SECTION_CLUSTER, "secret", FIELD_SECRET, 0, false, SECRET_BYTES_MIN, SECRET_MAX_, nullptr, 0,
     "shared secret of all hosts; required with more than one host"},
    {SECTION_CLUSTER, "secret_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret"},
    {SECTION_CLUSTER, "second_secret", FIELD_SECRET, IN_CONFIG(cluster.second_secret), false,
     SECRET_BYTES_MIN, SECRET_MAX_, nullptr, 0, "also accepted, during a rotation of the secret"},
    {SECTION_CLUSTER, "second_secret_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the second secret"},
    {SECTION_CLUSTER, "encrypt", FIELD_SWITCH, IN_CONFIG(cluster.encrypt), false, 0, 0, "auto", 0,
     "TLS between hosts; auto: between machines, if both support it"},
    {SECTION_CLUSTER, "allow_unsafe_layout", FIELD_BOOL, IN_CONFIG(cluster.allow_unsafe_layout),
     false, 0, 1, "false", 0, "allow a layout in which the loss of one host may lose data"},
    {SECTION_CLUSTER, "partitions", FIELD_POWER, IN_CONFIG(cluster.partitions), false,
     PARTITIONS_USUAL, PARTITIONS_MAX, "auto", 0,
     "fixed at the first start; set it if the cluster will grow beyond 300 drives"},
    {SECTION_CLUSTER, "auto_replace", FIELD_BOOL, IN_CONFIG(cluster.auto_replace), false, 0, 1,
     "false", 0, "automatically use an empty file system mounted in place of a failed drive"},
    {SECTION_CLUSTER, "replace_after", FIELD_TIME, IN_CONFIG(cluster.replace_after_ms), false, 0,
     3650 * DAY, "1h", 0, "time until an offline drive's chunks move to other drives; 0s: never"},

    {SECTION_HOSTS, "id", FIELD_NAME, IN_HOST(id), true, 1, NAME_MAX_, nullptr, 0,
     "name of the host; to rename it, also set formerly"},
    {SECTION_HOSTS, "address", FIELD_ADDRESS, IN_HOST(address), true, 1, 65535, nullptr, 0,
     "address at which the other hosts reach this one"},
    {SECTION_HOSTS, "formerly", FIELD_NAME, IN_HOST(formerly), false, 1, NAME_MAX_, nullptr, 0,
     "previous id of a renamed host"},
    {SECTION_HOSTS, "zone", FIELD_NAME, IN_HOST(zone), false, 1, NAME_MAX_, nullptr, 0,
     "failure domain, such as a rack or room; default: the host's id"},
    {SECTION_HOSTS, "drives", FIELD_LIST, 0, true, 1, CONFIG_DRIVES_MAX, nullptr,
     SECTION_HOST_DRIVES, "paths, or {name, path, index_path, size}"},

    {SECTION_HOST_DRIVES, "name", FIELD_NAME, IN_DRIVE(name), false, 1, NAME_MAX_, nullptr, 0,
     "permanent name, or its first path (the default)"},
    {SECTION_HOST_DRIVES, "path", FIELD_PATH, IN_DRIVE(path), true, 1, PATH_MAX_, nullptr, 0,
     "directory of the drive"},
    {SECTION_HOST_DRIVES, "index_path", FIELD_PATH, IN_DRIVE(index_path), false, 1, PATH_MAX_,
     nullptr, 0, "a directory on an SSD for its index; drives may share one"},
    {SECTION_HOST_DRIVES, "size", FIELD_SIZE_AUTO, IN_DRIVE(size_bytes), false, MIB, 1024 * TIB,
     "auto", 0, "size assumed for planning; auto: that of its file system"},

    {SECTION_POOLS, "name", FIELD_NAME, IN_POOL(name), true, 1, NAME_MAX_, nullptr, 0,
     "permanent name of the pool"},
    {SECTION_POOLS, "k", FIELD_UINT, IN_POOL(k), true, 1, MAP_SLOTS_MAX, nullptr, 0, "data chunks"},
    {SECTION_POOLS, "m", FIELD_UINT, IN_POOL(m), true, 0, MAP_SLOTS_MAX - 1, nullptr, 0,
     "parity chunks"},
    {SECTION_POOLS, "technique", FIELD_TECHNIQUE, IN_POOL(technique), false, 0, 0, nullptr, 0,
     "erasure code; default: none if m = 0, xor if m = 1, otherwise reed_sol_van"},
    {SECTION_POOLS, "stripe_unit", FIELD_SIZE32, IN_POOL(stripe_unit_bytes), false, 4 * KIB, MIB,
     "64KiB", 0, "bytes of a chunk in one stripe"},
    {SECTION_POOLS, "write_quorum", FIELD_UINT, IN_POOL(write_quorum), false, 0, MAP_SLOTS_MAX, "0",
     0,
     "drives that must store a write before it is acknowledged; 0: the current value, or automatic "
     "for a new pool"},
    {SECTION_POOLS, "drives", FIELD_LIST, 0, false, 1, CONFIG_DRIVES_MAX, nullptr,
     SECTION_POOL_DRIVES, "the pool's drives, each as \"host id/drive name\"; default: all"},
    {SECTION_POOL_DRIVES, "drive", FIELD_DRIVE_REF, 0, true, 3, PATH_MAX_, nullptr, 0,
     "host id/drive name"},

    {SECTION_USERS, "name", FIELD_NAME, IN_USER(name), false, 1, NAME_MAX_, nullptr, 0,
     "name of the user; default: the access key"},
    {SECTION_USERS, "canonical_id", FIELD_CANONICAL_ID, IN_USER(canonical_id), false,
     CONFIG_CANONICAL_ID_LEN, CONFIG_CANONICAL_ID_LEN, nullptr, 0,
     "owner id of the user's buckets; default: derived from the name"},
    {SECTION_USERS, "display_name", FIELD_TEXT, IN_USER(display_name), false, 1,
     CONFIG_DISPLAY_BYTES_MAX, nullptr, 0, "owner name shown to clients; default: the user's name"},
    {SECTION_USERS, "email", FIELD_TEXT, IN_USER(email), false, 3, CONFIG_EMAIL_BYTES_MAX, nullptr,
     0, "the user's e-mail address"},
    {SECTION_USERS, "access_key", FIELD_ACCESS_KEY, IN_USER(access_key), true, ACCESS_KEY_BYTES_MIN,
     ACCESS_KEY_BYTES_MAX, nullptr, 0, "access key ID"},
    {SECTION_USERS, "secret_key", FIELD_SECRET, IN_USER(secret_key), true, SECRET_KEY_BYTES_MIN,
     SECRET_MAX_, nullptr, 0, "secret that signs requests"},
    {SECTION_USERS, "secret_key_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret key"},
    {SECTION_USERS, "policy", FIELD_KEY_POLICY, IN_USER(policy), false, 1, KEY_POLICY_BYTES_MAX,
     "readwrite", 0, "its inline policy; readwrite passes on the user's permissions"},
    {SECTION_USERS, "keys", FIELD_LIST, 0, false, 1, CONFIG_USER_KEYS_MAX, nullptr,
     SECTION_USER_KEYS, "additional key pairs of the user"},

    {SECTION_USER_KEYS, "access_key", FIELD_ACCESS_KEY, IN_KEY(access_key), true,
     ACCESS_KEY_BYTES_MIN, ACCESS_KEY_BYTES_MAX, nullptr, 0, "access key ID"},
    {SECTION_USER_KEYS, "secret_key", FIELD_SECRET, IN_KEY(secret_key), true, SECRET_KEY_BYTES_MIN,
     SECRET_MAX_, nullptr, 0, "secret that signs requests"},
    {SECTION_USER_KEYS, "secret_key_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret key"},
    {SECTION_USER_KEYS, "policy", FIELD_KEY_POLICY, IN_KEY(policy), false, 1, KEY_POLICY_BYTES_MAX,
     "readwrite", 0, "its inline policy; readwrite passes on the user's permissions"},

    {SECTION_SERVER, "host", FIELD_NAME, IN_CONFIG(server.host), false, 1, NAME_MAX_, nullptr, 0,
     "id of this host; default: the host with this machine's address or hostname"},
    {SECTION_SERVER, "s3_listen", FIELD_LISTEN, IN_CONFIG(server.s3_listen), false, 1, 65535,
     "0.0.0.0:9000", 0, "S3 listener; serves HTTPS if tls is set and s3_tls_listen is not"},
    {SECTION_SERVER, "s3_tls_listen", FIELD_LISTEN, IN_CONFIG(server.s3_tls_listen), false, 1,
     65535, nullptr, 0, "separate HTTPS listener for S3; s3_listen then serves plain HTTP"},
    {SECTION_SERVER, "tls", FIELD_LIST, 0, false, 1, CONFIG_TLS_PAIRS_MAX, nullptr, SECTION_TLS,
     "certificates of S3, admin and console; the first is the default"},
    {SECTION_SERVER, "kernel_tls", FIELD_BOOL, IN_CONFIG(server.kernel_tls), false, 0, 1, "true", 0,
     "let the kernel encrypt TLS 1.2 where it can"},
    {SECTION_SERVER, "pace_lan", FIELD_BOOL, IN_CONFIG(server.pace_lan), false, 0, 1, "false", 0,
     "if the system uses BBR congestion control, keep it for round trips below 1 ms too"},
    {SECTION_SERVER, "admin_listen", FIELD_LISTEN, IN_CONFIG(server.admin_listen), false, 1, 65535,
     "127.0.0.1:9002", 0, "listener for health checks, metrics and the admin API"},
    {SECTION_SERVER, "console_listen", FIELD_TEXT, IN_CONFIG(server.console_listen), false, 1,
     PATH_MAX_, CONFIG_CONSOLE_LISTEN, 0, "the web console: address:port, or off"},
    {SECTION_SERVER, "console_session", FIELD_TIME, IN_CONFIG(server.console_session_ms), false,
     SECOND, 30 * DAY, "12h", 0, "time after which a console session expires"},
    {SECTION_SERVER, "console_share_url", FIELD_TEXT, IN_CONFIG(server.console_share_url), false, 1,
     PATH_MAX_, nullptr, 0, "URL of S3 in share links; default: this host's S3 port"},
    {SECTION_SERVER, "public_metrics", FIELD_BOOL, IN_CONFIG(server.public_metrics), false, 0, 1,
     "false", 0, "serve /metrics, which names buckets and users, without credentials"},
    {SECTION_SERVER, "peer_listen", FIELD_LISTEN, IN_CONFIG(server.peer_listen), false, 1, 65535,
     nullptr, 0, "listener for peers; default: the port of this host's address"},
    {SECTION_SERVER, "state_dir", FIELD_PATH, IN_CONFIG(server.state_dir), false, 1, PATH_MAX_,
     "/var/lib/kofn", 0, "directory for the state that this host keeps outside its drives"},
    {SECTION_SERVER, "catalog_file", FIELD_PATH, IN_CONFIG(server.catalog_file), false, 1,
     PATH_MAX_, nullptr, 0, "users, policies and buckets that this host applies at its start"},
    {SECTION_SERVER, "region", FIELD_NAME, IN_CONFIG(server.region), false, 1, NAME_MAX_,
     "us-east-1", 0, "S3 region"},
    {SECTION_SERVER, "domain", FIELD_DOMAINS, IN_CONFIG(server.domain), false, 1, PATH_MAX_,
     "localhost", 0, "comma-separated domains for virtual-hosted-style requests (BUCKET.domain)"},
    {SECTION_SERVER, "cors_origins", FIELD_WORDS, IN_CONFIG(server.cors_origins), false, 1,
     PATH_MAX_, nullptr, 0, "origins that may use buckets without CORS rules; *: all"},
    {SECTION_SERVER, "log_level", FIELD_LEVEL, IN_CONFIG(server.log_level), false, 0, 0, "info", 0,
     "minimum level that is logged"},
    {SECTION_SERVER, "log_format", FIELD_NAME, IN_CONFIG(server.log_format), false, 1, NAME_MAX_,
     "text", 0, "text or json, for the log on standard error"},
    {SECTION_SERVER, "audit_log", FIELD_TEXT, IN_CONFIG(server.audit_log), false, 1, PATH_MAX_,
     nullptr, 0, "a file that also receives the audit log: an absolute path, or off"},
    {SECTION_SERVER, "bucket_log_interval", FIELD_TIME, IN_CONFIG(server.bucket_log_interval_ms),
     false, 100, HOUR, "1m", 0, "how often bucket access logs are written"},
    {SECTION_SERVER, "access_log", FIELD_TEXT, IN_CONFIG(server.access_log), false, 1, PATH_MAX_,
     nullptr, 0, "where each S3 request is logged: an absolute path, stderr or off"},
    {SECTION_SERVER, "access_log_format", FIELD_NAME, IN_CONFIG(server.access_log_format), false, 1,
     NAME_MAX_, "text", 0, "text (the S3 server access log format) or json"},
    {SECTION_SERVER, "history_bytes", FIELD_SIZE, IN_CONFIG(server.history_bytes), false, 0, TIB,
     "1GiB", 0, "most space for the history of requests in state_dir; 0 erases it and keeps none"},
    {SECTION_SERVER, "workers", FIELD_UINT, IN_CONFIG(server.workers), false, 0, THREADS_MAX, "0",
     0, "event loops; 0: one per available CPU, limited by buffer_bytes"},
    {SECTION_SERVER, "cpu_threads", FIELD_UINT, IN_CONFIG(server.cpu_threads), false, 0,
     THREADS_MAX, "0", 0, "threads that hash and encode; 0: one per available CPU"},
    {SECTION_SERVER, "buffer_bytes", FIELD_SIZE_AUTO, IN_CONFIG(server.buffer_bytes), false, MIB,
     TIB, "auto", 0, "total memory for stripe buffers; auto: based on CPUs and RAM"},
    {SECTION_SERVER, "shutdown_grace", FIELD_TIME, IN_CONFIG(server.shutdown_grace_ms), false, 0,
     HOUR, "30s", 0, "time that requests get to finish after SIGTERM"},
    {SECTION_SERVER, "peer_timeout", FIELD_TIME, IN_CONFIG(server.peer_timeout_ms), false, 10, HOUR,
     "5s", 0, "timeout for one response from a drive"},
    {SECTION_SERVER, "buffer_wait", FIELD_TIME, IN_CONFIG(server.buffer_wait_ms), false, 0, HOUR,
     "10s", 0, "longest wait for a stripe buffer before 503 SlowDown"},
    {SECTION_SERVER, "header_timeout", FIELD_TIME, IN_CONFIG(server.header_timeout_ms), false, 10,
     HOUR, "30s", 0, "timeout for receiving a request's headers"},
    {SECTION_SERVER, "idle_timeout", FIELD_TIME, IN_CONFIG(server.idle_timeout_ms), false, 10, DAY,
     "60s", 0, "longest idle time of a connection between requests"},
    {SECTION_SERVER, "body_timeout", FIELD_TIME, IN_CONFIG(server.body_timeout_ms), false, 10, DAY,
     "60s", 0, "timeout for a stalled request or response body"},
    {SECTION_SERVER, "connections_max", FIELD_UINT, IN_CONFIG(server.connections_max), false, 0,
     1000000, "0", 0, "limit of client connections; 0: based on file descriptors and RAM"},
    {SECTION_SERVER, "user_requests_max", FIELD_UINT, IN_CONFIG(server.user_requests_max), false, 0,
     1000000, "0", 0, "concurrent requests per user; 0: no limit"},
    {SECTION_SERVER, "address_requests_max", FIELD_UINT, IN_CONFIG(server.address_requests_max),
     false, 0, 1000000, "0", 0, "concurrent requests per client address; 0: no limit"},
    {SECTION_SERVER, "address_connections_per_second", FIELD_UINT,
     IN_CONFIG(server.address_connections_per_second), false, 0, 1000000, "0", 0,
     "new connections from one address; 0: no limit"},
    {SECTION_SERVER, "failed_sign_ins_per_minute", FIELD_UINT,
     IN_CONFIG(server.failed_sign_ins_per_minute), false, 0, 1000000, "0", 0,
     "limit per client address and access key; 0: no limit"},
    {SECTION_SERVER, "trusted_proxies", FIELD_NETWORKS, IN_CONFIG(server.trusted_proxies), false, 0,
     IP_NETS_MAX, "[]", 0, "proxies that are trusted to forward the client's address and protocol"},
    {SECTION_SERVER, "anonymous", FIELD_BOOL, IN_CONFIG(server.anonymous), false, 0, 1, "false", 0,
     "disable authentication entirely"},
    {SECTION_SERVER, "allow_plain_basic", FIELD_BOOL, IN_CONFIG(server.allow_plain_basic), false, 0,
     1, "false", 0,
     "accept HTTP Basic and the console's sign-in without TLS from private addresses"},
    {SECTION_SERVER, "allow_plain_sse_c", FIELD_SWITCH, IN_CONFIG(server.allow_plain_sse_c), false,
     0, 0, "auto", 0, "allow SSE-C without TLS; auto: only from loopback"},
    {SECTION_SERVER, "lifecycle_day", FIELD_TIME, IN_CONFIG(server.lifecycle_day_ms), false, 1000,
     DAY, "24h", 0, "how long a day of a lifecycle rule is; shorter for tests"},
    {SECTION_SERVER, "sigv2_query", FIELD_BOOL, IN_CONFIG(server.sigv2_query), false, 0, 1, "true",
     0, "accept URLs presigned with signature version 2, as from boto3 and s3cmd"},
    {SECTION_SERVER, "sigv2_header", FIELD_BOOL, IN_CONFIG(server.sigv2_header), false, 0, 1,
     "false", 0, "accept Authorization headers with signature version 2"},
    {SECTION_SERVER, "sigv2_minio", FIELD_BOOL, IN_CONFIG(server.sigv2_minio), false, 0, 1, "true",
     0, "accept signature version 2 headers from callers with the dialect minio"},
    {SECTION_SERVER, "acls", FIELD_BOOL, IN_CONFIG(server.acls), false, 0, 1, "false", 0,
     "create buckets without ownership controls, and allow all ACLs in such buckets"},
    {SECTION_SERVER, "dialect", FIELD_DIALECT, IN_CONFIG(server.dialect), false, 0, 0, "aws", 0,
     "access rules of new policies and of root's new buckets"},

    {SECTION_TLS, "cert_file", FIELD_PATH, IN_TLS(cert_file), true, 1, PATH_MAX_, nullptr, 0,
     "PEM file with the certificate, followed by its chain"},
    {SECTION_TLS, "key_file", FIELD_PATH, IN_TLS(key_file), true, 1, PATH_MAX_, nullptr, 0,
     "PEM file with its private key, without a passphrase"},

    {SECTION_DRIVE, "inline_max", FIELD_SIZE, IN_CONFIG(drive.inline_max_bytes), false, 0, MIB,
     "16KiB", 0, "largest chunk that is stored in the index"},
    {SECTION_DRIVE, "append_max", FIELD_SIZE, IN_CONFIG(drive.append_max_bytes), false, 0, MIB,
     "1MiB", 0,
     "largest chunk that is appended to a shared segment file; at the default, hard disks use up "
     "to 4MiB"},
    {SECTION_DRIVE, "direct_writes", FIELD_BOOL, IN_CONFIG(drive.direct_writes), false, 0, 1,
     "true", 0, "bypass the page cache for large writes, if the file system allows it"},
    {SECTION_DRIVE, "rotational", FIELD_SWITCH, IN_CONFIG(drive.rotational), false, 0, 0, "auto", 0,
     "treat the drives as hard disks; auto: as the kernel says, or as measured"},
    {SECTION_DRIVE, "reserve_bytes", FIELD_SIZE_AUTO, IN_CONFIG(drive.reserve_bytes), false, 0,
     1024 * TIB, "auto", 0, "free space below which new data is refused; auto: max(1 %, 1 GiB)"},
    {SECTION_DRIVE, "index_map_bytes", FIELD_SIZE_AUTO, IN_CONFIG(drive.index_map_bytes), false,
     16 * MIB, 16 * TIB, "auto", 0, "size limit of the index; auto: the size of its file system"},
    {SECTION_DRIVE, "trash_delay", FIELD_TIME, IN_CONFIG(drive.trash_delay_ms), false, 0, 30 * DAY,
     "60s", 0, "time for which replaced chunks are kept"},
    {SECTION_DRIVE, "reader_threads", FIELD_UINT, IN_CONFIG(drive.reader_threads), false, 0, 64,
     "0", 0,
     "reader threads per drive, raised to at most 16 on a hard disk; 0: 2, or 4 with 8 or more "
     "CPUs"},
    {SECTION_DRIVE, "allow_any_filesystem", FIELD_BOOL, IN_CONFIG(drive.allow_any_filesystem),
     false, 0, 1, "false", 0, "format new drives also on NFS, SMB, FUSE, tmpfs and ramfs"},

    {SECTION_REPAIR, "bandwidth", FIELD_SIZE_AUTO, IN_CONFIG(repair.bandwidth_bytes), false, 0,
     CONFIG_BANDWIDTH_MAX, "auto", 0,
     "bytes per second for heal and scrub on each host; auto: the bandwidth that clients leave "
     "unused; 0: paused"},
    {SECTION_REPAIR, "scrub_every", FIELD_TIME, IN_CONFIG(repair.scrub_every_ms), false, 0,
     3650 * DAY, "30d", 0,
     "period in which all chunks and metadata are verified; 0s: only on request"},
    {SECTION_REPAIR, "purge_after", FIELD_TIME, IN_CONFIG(repair.purge_after_ms), false, SECOND,
     30 * DAY, "10m", 0, "minimum time for which drives keep the record of a deletion"},
    {SECTION_REPAIR, "check_after", FIELD_TIME, IN_CONFIG(repair.check_after_ms), false, 0, DAY,
     "10s", 0, "initial delay before a failed drive is checked; 0s: only on request"},

    {SECTION_CODEC, "xor_kernel", FIELD_NAME, IN_CONFIG(codec.xor_kernel), false, 1, NAME_MAX_,
     "auto", 0, "XOR implementation; auto: the fastest, as measured at startup"},

    {SECTION_ENCRYPTION, "keys", FIELD_LIST, 0, false, 1, CONFIG_CIPHER_KEYS_MAX, nullptr,
     SECTION_CIPHER_KEYS,
     "server-side keys; the first encrypts new objects, and `kofn config set` puts a new key "
     "first"},
    {SECTION_CIPHER_KEYS, "name", FIELD_NAME, IN_CIPHER_KEY(name), true, 1, NAME_MAX_, nullptr, 0,
     "name of the key: the key id of aws:kms"},
    {SECTION_CIPHER_KEYS, "file", FIELD_PATH, IN_CIPHER_KEY(file), true, 1, PATH_MAX_, nullptr, 0,
     "file that holds 32 bytes as base64 or hex, readable by its owner alone"},

    {SECTION_WEBHOOKS, "name", FIELD_NAME, IN_WEBHOOK(name), true, 1, NAME_MAX_, nullptr, 0,
     "name by which a bucket's notification rules choose it"},
    {SECTION_WEBHOOKS, "url", FIELD_TEXT, IN_WEBHOOK(url), true, 1, URL_BYTES_MAX, nullptr, 0,
     "http or https URL that gets each event as a POST"},
    {SECTION_WEBHOOKS, "secret", FIELD_SECRET, IN_WEBHOOK(secret), false, 1, SECRET_MAX_, nullptr,
     0, "Bearer token in the Authorization header"},
    {SECTION_WEBHOOKS, "secret_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret"},
    {SECTION_WEBHOOKS, "ca_file", FIELD_PATH, IN_WEBHOOK(ca_file), false, 1, PATH_MAX_, nullptr, 0,
     "certificates to trust in place of the system's"},
    {SECTION_WEBHOOKS, "format", FIELD_NAME, IN_WEBHOOK(format), false, 1, NAME_MAX_, "s3", 0,
     "s3, or minio for messages as MinIO sends them"},
    {SECTION_WEBHOOKS, "connections", FIELD_UINT, IN_WEBHOOK(connections), false, 1, 64, "4", 0,
     "maximum of concurrent POSTs"},
    {SECTION_WEBHOOKS, "timeout", FIELD_TIME, IN_WEBHOOK(timeout_ms), false, 100, 30 * SECOND,
     "10s", 0, "timeout for one POST"},
    {SECTION_WEBHOOKS, "pause_max", FIELD_TIME, IN_WEBHOOK(pause_max_ms), false, 100, HOUR, "1m", 0,
     "maximum delay before a failed POST is retried"},
    {SECTION_WEBHOOKS, "delay", FIELD_TIME, IN_WEBHOOK(delay_ms), false, 0,
     CONFIG_WEBHOOK_DELAY_MS_MAX, "1s", 0,
     "delay of each event, so that events of concurrent writes arrive in order"},
    {SECTION_WEBHOOKS, "drop_after", FIELD_TIME, IN_WEBHOOK(drop_after_ms), false, 0, 3650 * DAY,
     "0s", 0, "age at which a waiting event is dropped; 0s: never"},

    {SECTION_REMOTES, "name", FIELD_NAME, IN_REMOTE(name), true, 1, NAME_MAX_, nullptr, 0,
     "name by which a bucket's replication rules choose it"},
    {SECTION_REMOTES, "url", FIELD_TEXT, IN_REMOTE(url), true, 1, URL_BYTES_MAX, nullptr, 0,
     "http or https URL of its S3 service, without a path"},
    {SECTION_REMOTES, "access_key", FIELD_ACCESS_KEY, IN_REMOTE(access_key), true,
     ACCESS_KEY_BYTES_MIN, ACCESS_KEY_BYTES_MAX, nullptr, 0, "access key for the remote"},
    {SECTION_REMOTES, "secret_key", FIELD_SECRET, IN_REMOTE(secret_key), true, SECRET_KEY_BYTES_MIN,
     SECRET_MAX_, nullptr, 0, "secret key for the remote"},
    {SECTION_REMOTES, "secret_key_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret key"},
    {SECTION_REMOTES, "region", FIELD_NAME, IN_REMOTE(region), false, 1, NAME_MAX_, "us-east-1", 0,
     "its S3 region"},
    {SECTION_REMOTES, "ca_file", FIELD_PATH, IN_REMOTE(ca_file), false, 1, PATH_MAX_, nullptr, 0,
     "certificates to trust in place of the system's"},
    {SECTION_REMOTES, "users", FIELD_WORDS, IN_REMOTE(users), false, 1, WORDS_MAX_, nullptr, 0,
     "users who may create replication rules for it, besides administrators; *: all"},
    {SECTION_REMOTES, "bandwidth", FIELD_SIZE, IN_REMOTE(bandwidth_bytes), false, 0,
     CONFIG_BANDWIDTH_MAX, "0", 0, "replication bandwidth in bytes per second; 0: no limit"},
    {SECTION_REMOTES, "connections", FIELD_UINT, IN_REMOTE(connections), false, 1, 256, "128", 0,
     "maximum of concurrent requests to the remote"},
    {SECTION_REMOTES, "queue_max", FIELD_UINT, IN_REMOTE(queue_max), false, 1, 100000000, "262144",
     0, "limit of queued changes per drive; a full scan finds the rest"},
    {SECTION_REMOTES, "catalog_bucket", FIELD_NAME, IN_REMOTE(catalog_bucket), false, 1, NAME_MAX_,
     nullptr, 0, "bucket at the remote for the encrypted catalog (users and settings)"},
    {SECTION_REMOTES, "catalog_key", FIELD_SECRET, IN_REMOTE(catalog_key), false, SECRET_BYTES_MIN,
     SECRET_MAX_, nullptr, 0, "secret that encrypts the catalog"},
    {SECTION_REMOTES, "catalog_key_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the catalog key"},
    {SECTION_REMOTES, "catalog_every", FIELD_TIME, IN_REMOTE(catalog_every_ms), false, SECOND, DAY,
     "1m", 0, "how often the catalog is checked for changes"},

    {SECTION_OPENID, "name", FIELD_NAME, IN_PROVIDER(name), true, 1, NAME_MAX_, nullptr, 0,
     "name of the provider, in ARNs, logs and the console"},
    {SECTION_OPENID, "issuer", FIELD_TEXT, IN_PROVIDER(issuer), true, 1, URL_BYTES_MAX, nullptr, 0,
     "URL that its tokens have in iss"},
    {SECTION_OPENID, "audiences", FIELD_WORDS, IN_PROVIDER(audiences), false, 1, WORDS_MAX_,
     nullptr, 0, "a token must have one of them in aud; default: client_id"},
    {SECTION_OPENID, "client_id", FIELD_TEXT, IN_PROVIDER(client_id), false, 1, TEXT_MAX_, nullptr,
     0, "client ID for single sign-on to the console"},
    {SECTION_OPENID, "client_secret", FIELD_SECRET, IN_PROVIDER(client_secret), false, 1,
     SECRET_MAX_, nullptr, 0, "that client's secret; a public client has none"},
    {SECTION_OPENID, "client_secret_file", FIELD_SECRET_FILE, 0, false, 1, PATH_MAX_, nullptr, 0,
     "file that holds the secret"},
    {SECTION_OPENID, "scopes", FIELD_WORDS, IN_PROVIDER(scopes), false, 1, WORDS_MAX_,
     "openid,profile,email", 0, "scopes that the console's sign-in requests"},
    {SECTION_OPENID, "user_claim", FIELD_TEXT, IN_PROVIDER(user_claim), false, 1, TEXT_MAX_, "sub",
     0, "claim that names the caller"},
    {SECTION_OPENID, "policy_claim", FIELD_TEXT, IN_PROVIDER(policy_claim), false, 1, TEXT_MAX_,
     nullptr, 0, "claim that lists names of kofn's policies"},
    {SECTION_OPENID, "groups_claim", FIELD_TEXT, IN_PROVIDER(groups_claim), false, 1, TEXT_MAX_,
     nullptr, 0, "claim that lists names of kofn's groups"},
    {SECTION_OPENID, "rules", FIELD_LIST, 0, false, 1, CONFIG_CLAIM_RULES_MAX, nullptr,
     SECTION_CLAIM_RULES, "policies and groups for tokens with certain claims"},
    {SECTION_OPENID, "session_max", FIELD_TIME, IN_PROVIDER(session_max_ms), false, SECOND, 7 * DAY,
     "12h", 0, "maximum lifetime of the temporary credentials issued for a token"},
    {SECTION_OPENID, "discovery_url", FIELD_TEXT, IN_PROVIDER(discovery_url), false, 1,
     URL_BYTES_MAX, nullptr, 0, "default: ISSUER/.well-known/openid-configuration"},
    {SECTION_OPENID, "jwks_url", FIELD_TEXT, IN_PROVIDER(jwks_url), false, 1, URL_BYTES_MAX,
     nullptr, 0, "URL of its public keys; default: found by discovery"},
    {SECTION_OPENID, "ca_file", FIELD_PATH, IN_PROVIDER(ca_file), false, 1, PATH_MAX_, nullptr, 0,
     "certificates to trust in place of the system's"},
    {SECTION_OPENID, "token_file", FIELD_PATH, IN_PROVIDER(token_file), false, 1, PATH_MAX_,
     nullptr, 0, "file with a Bearer token for discovery and keys; read for each request"},
    {SECTION_OPENID, "refresh", FIELD_TIME, IN_PROVIDER(refresh_ms), false, SECOND, DAY, "5m", 0,
     "age at which its keys are fetched again"},
    {SECTION_OPENID, "timeout", FIELD_TIME, IN_PROVIDER(timeout_ms), false, 100, 30 * SECOND, "5s",
     0, "timeout for one request to the provider"},

    {SECTION_CLAIM_RULES, "claim", FIELD_TEXT, IN_RULE(claim), true, 1, TEXT_MAX_, nullptr, 0,
     "name of a claim, or a path such as realm_access.roles"},
    {SECTION_CLAIM_RULES, "value", FIELD_TEXT, IN_RULE(value), true, 1, TEXT_MAX_, nullptr, 0,
     "what the claim or one of its items must be; * and ? are wildcards"},
    {SECTION_CLAIM_RULES, "policies", FIELD_WORDS, IN_RULE(policies), false, 1, WORDS_MAX_, nullptr,
     0, "policies that the caller then gets"},
    {SECTION_CLAIM_RULES, "groups", FIELD_WORDS, IN_RULE(groups), false, 1, WORDS_MAX_, nullptr, 0,
     "groups that the caller is then in"},

    {SECTION_BUCKETS, "name", FIELD_NAME, IN_BUCKET(name), true, 1, NAME_MAX_, nullptr, 0,
     "a bucket that is created for root at startup, if it is missing"},
    {SECTION_BUCKETS, "pool", FIELD_NAME, IN_BUCKET(pool), false, 1, NAME_MAX_, nullptr, 0,
     "its pool; the default pool unless given"},
    {SECTION_BUCKETS, "versioning", FIELD_BOOL, IN_BUCKET(versioning), false, 0, 1, "false", 0,
     "keep all versions"},
    {SECTION_BUCKETS, "lock", FIELD_BOOL, IN_BUCKET(lock), false, 0, 1, "false", 0,
     "enable Object Lock, and with it versioning"},
    {SECTION_BUCKETS, "anonymous", FIELD_NAME, IN_BUCKET(anonymous), false, 1, NAME_MAX_, "none", 0,
     "anonymous access in its initial policy: none, download, upload or public (both)"},
};

const unsigned schema_field_count = ARRAY_LEN(schema_fields);

const struct field *schema_field_at(enum section section, unsigned i) {
  for (unsigned at = 0; at < ARRAY_LEN(schema_fields); at++) {
    if (schema_fields[at].section == section && i-- == 0) return &schema_fields[at];
  }
  return nullptr;
}

int schema_field_find(enum section section, const char *name, size_t len) {
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(section, i)) != nullptr; i++) {
    if (slice_eq(slice_str(f->name), slice_of(name, len))) return (int)i;
  }
  return ERR_NOT_FOUND;
}

int schema_section_find(struct slice name) {
  for (enum section s = SECTION_TOP + 1; s < SECTION_COUNT; s++) {
    const struct section_row *row = &schema_sections[s];
    if (row->parent == SECTION_TOP && slice_eq(slice_str(row->name), name)) return (int)s;
  }
  return ERR_NOT_FOUND;
}

enum section schema_inner_list(enum section section) {
  for (enum section s = 0; section != SECTION_TOP && s < SECTION_COUNT; s++)
    if (schema_sections[s].parent == section) return s;
  return SECTION_TOP;
}

void *schema_item_at(enum section list, const void *owner, unsigned i) {
  const struct section_row *row = &schema_sections[list];
  const void *array = (const char *)owner + row->array_offset;
  const void *count = (const char *)owner + row->count_offset;
  return i < *(const unsigned *)count ? *(char *const *)array + i * row->item_bytes : nullptr;
}

bool schema_field_is_removed(enum section section, const char *name) {
  if (section == SECTION_ENCRYPTION && strcmp(name, "automatic") == 0)
    log_warn("config", "remove encryption.automatic: a key encrypts every new object");
  else if (section == SECTION_SERVER &&
           (strcmp(name, "admin_auth") == 0 || strcmp(name, "metrics_auth") == 0))
    log_warn("config",
             "remove server.%s, which has no effect: the admin port always needs credentials, and "
             "server.public_metrics opens /metrics",
             name);
  else
    return false;
  return true;
}

static void limit_print(const struct field *f, uint64_t limit, char out[32]) {
  if (f->type == FIELD_SIZE || f->type == FIELD_SIZE32 || f->type == FIELD_SIZE_AUTO)
    value_print_size(limit, out);
  else if (f->type == FIELD_TIME)
    value_print_time(limit, out);
  else
    snprintf(out, 32, "%" PRIu64, limit);
}

const char *schema_range(const struct field *f, char out[SCHEMA_RANGE_BYTES_MAX]) {
  /* A limit is shown if the row has the words that follow it. */
  static const struct range {
    const char *start, *after_min, *after_max;
  } ranges[FIELD_LIST + 1] = {
      [FIELD_NAME] = {"", " to ", " of A-Z a-z 0-9 . _ -"},
      [FIELD_ACCESS_KEY] = {"", " to ", " printable characters without space : / , ="},
      [FIELD_TEXT] = {"", " to ", " bytes without control characters"},
      [FIELD_CANONICAL_ID] = {"", nullptr, " lower-case hex digits"},
      [FIELD_KEY_POLICY] = {"readwrite, readonly, BUCKET=readwrite,BUCKET=readonly,... or JSON"},
      [FIELD_SECRET] = {"", " to ", " printable characters"},
      [FIELD_SECRET_FILE] = {"an absolute path of at most ", nullptr, " bytes"},
      [FIELD_PATH] = {"an absolute path of at most ", nullptr, " bytes"},
      [FIELD_DRIVE_REF] = {"host id/drive name of at most ", nullptr, " bytes"},
      [FIELD_ADDRESS] = {"host:port, the port ", " to ", ""},
      [FIELD_LISTEN] = {"host:port, the port ", " to ", ""},
      [FIELD_BOOL] = {"true or false"},
      [FIELD_SWITCH] = {"auto, on or off"},
      [FIELD_DIALECT] = {"aws or minio"},
      [FIELD_UINT] = {"", " to ", ""},
      [FIELD_POWER] = {"auto, or a power of two from ", " to ", ""},
      [FIELD_SIZE] = {"", " to ", ""},
      [FIELD_SIZE32] = {"", " to ", ", a multiple of 64"},
      [FIELD_SIZE_AUTO] = {"auto, or ", " to ", ""},
      [FIELD_TIME] = {"", " to ", ""},
      [FIELD_LEVEL] = {"debug, info, warn or error"},
      [FIELD_TECHNIQUE] = {"none, reed_sol_van, cauchy, xor or xor3p"},
      [FIELD_DOMAINS] = {"host names with commas between them, at most ", nullptr, " bytes"},
      [FIELD_NETWORKS] = {"a list of up to ", nullptr,
                          " such as 10.0.0.0/8, 192.0.2.7 or fd00::/8"},
      [FIELD_WORDS] = {"a list, or words with commas between them, at most ", nullptr, " bytes"},
      [FIELD_LIST] = {"a list of ", " to ", ""},
  };
  const struct range *r = &ranges[f->type];
  char min[32] = "", max[32] = "";
  if (r->after_min) limit_print(f, f->min, min);
  if (r->after_max) limit_print(f, f->max, max);
  snprintf(out, SCHEMA_RANGE_BYTES_MAX, "%s%s%s%s%s", r->start, min, r->after_min ?: "", max,
           r->after_max ?: "");
  return out;
}

static void raw_value_free(struct raw_value *v) {
  if (v->text) explicit_bzero(v->text, strlen(v->text)); /* it may be a secret */
  free(v->text);
  free(v->env);
  *v = (struct raw_value){0};
}

static void raw_values_free(struct raw_item *item) {
  for (unsigned i = 0; i < SCHEMA_SECTION_FIELDS_MAX; i++) raw_value_free(&item->values[i]);
}

void raw_free(struct raw *raw) {
  for (unsigned s = 0; s < SECTION_COUNT; s++) {
    raw_values_free(&raw->singles[s]);
    for (unsigned i = 0; i < raw->lists[s].count; i++) {
      struct raw_item *item = &raw->lists[s].items[i];
      for (unsigned j = 0; j < item->sub.count; j++) raw_values_free(&item->sub.items[j]);
      free(item->sub.items);
      raw_values_free(item);
    }
    free(raw->lists[s].items);
  }
}

struct raw_item *raw_list_add(struct raw_list *list, int line) {
  list->items = alloc_checked(reallocarray(list->items, list->count + 1, sizeof *list->items));
  struct raw_item *item = &list->items[list->count++];
  *item = (struct raw_item){.line = line};
  return item;
}

void raw_set(struct raw_value *v, struct slice text, int line, const char *env) {
  raw_value_free(v);
  v->line = line;
  if (text.data) v->text = xmemdup(text.data, text.len);
  if (text.data && env) v->env = alloc_checked(strdup(env));
}

const struct raw_value *raw_get(const struct raw_item *item, enum section section,
                                const char *field) {
  return &item->values[schema_field_find(section, field, strlen(field))];
}

struct slice field_trim(const struct field *f, struct slice text) {
  switch (f->type) {
    case FIELD_TEXT:
    case FIELD_SECRET:
    case FIELD_SECRET_FILE:
    case FIELD_PATH:
    case FIELD_DRIVE_REF:
      return trim_line_end(text);
    default:
      return trim(text);
  }
}

void place_path(const struct place *p, char out[SCHEMA_PATH_BYTES_MAX]) {
  const struct section_row *row = &schema_sections[p->section];
  const size_t cap = SCHEMA_PATH_BYTES_MAX;
  const char *dot = p->field && row->name[0] ? "." : "", *field = p->field ? p->field : "";
  /* Handle a list that belongs to a mapping rather than to the items of another list. */
  const struct section_row *parent = &schema_sections[row->parent];
  const bool inner = parent->name[0] && !parent->is_list;
  const char *outer = inner ? parent->name : "", *outer_dot = inner ? "." : "";
  if (p->index < 0) {
    snprintf(out, cap, "%s%s%s%s%s", outer, outer_dot, row->name, dot, field);
  } else if (row->parent == SECTION_TOP || inner) {
    snprintf(out, cap, "%s%s%s[%d]%s%s", outer, outer_dot, row->name, p->index, dot, field);
  } else if (p->sub_index < 0) {
    snprintf(out, cap, "%s[%d].%s", schema_sections[row->parent].name, p->index, row->name);
  } else {
    snprintf(out, cap, "%s[%d].%s[%d]%s%s", schema_sections[row->parent].name, p->index, row->name,
             p->sub_index, dot, field);
  }
}

int schema_refuse(struct raw *raw, const struct place *p, const char *fmt, ...) {
  char path[SCHEMA_PATH_BYTES_MAX];
  char *out = raw->error->text;
  const size_t cap = sizeof raw->error->text; /* a longer text is cut */
  place_path(p, path);
  const char *colon = path[0] ? ": " : "";
  int at;
  if (p->env) {
    at = snprintf(out, cap, "environment: %s: ", p->env);
  } else if (raw->file && p->line > 0) {
    at = snprintf(out, cap, "%s:%d: %s%s", raw->file, p->line, path, colon);
  } else if (raw->file) {
    at = snprintf(out, cap, "%s: %s%s", raw->file, path, colon);
  } else {
    at = snprintf(out, cap, "%s%s", path, colon);
  }
  va_list args;
  va_start(args, fmt);
  if (at >= 0 && (size_t)at < cap) vsnprintf(out + at, cap - (size_t)at, fmt, args);
  va_end(args);
  for (char *c = out; *c; c++) /* keep the message on one line */
    if ((unsigned char)*c < 0x20 || *c == 0x7f) *c = '?';
  return ERR_CONFIG;
}

int schema_no_memory(struct raw *raw) {
  snprintf(raw->error->text, sizeof raw->error->text, "out of memory");
  return -ENOMEM;
}
