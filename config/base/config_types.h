/* config_types.h: the limits of the configuration, and the names of its structs.
 *
 * Headers include this file instead of config/config.h, so that a new field recompiles only the
 * files that read the configuration. tests/layers checks that. */
#ifndef KOFN_CONFIG_BASE_CONFIG_TYPES_H
#define KOFN_CONFIG_BASE_CONFIG_TYPES_H

#include "config/base/base.h"

#define CONFIG_HOSTS_MAX 128
#define CONFIG_DRIVES_MAX 1024 /* of all hosts together */
#define CONFIG_POOLS_MAX 15    /* the system pool is the 16th */
#define PARTITIONS_USUAL 1024
#define PARTITIONS_MAX 16384
#define CONFIG_USERS_MAX 64
#define CONFIG_USER_KEYS_MAX 16 /* in addition to the first */
#define CONFIG_BANDWIDTH_MAX (UINT64_C(1) << 40)
#define CONFIG_NAME_BYTES_MAX 63
#define CONFIG_PATH_BYTES_MAX 1023
#define CONFIG_FILE_BYTES_MAX (1u << 20)
#define CONFIG_SECRET_BYTES_MAX 256
#define CONFIG_ACCESS_KEY_BYTES_MAX 128
#define CONFIG_DISPLAY_BYTES_MAX 128
#define CONFIG_EMAIL_BYTES_MAX 254
#define CONFIG_CANONICAL_ID_LEN 64
#define CONFIG_CIPHER_KEYS_MAX 64
#define CONFIG_CIPHER_KEY_LEN 32
#define CONFIG_CONSOLE_LISTEN "127.0.0.1:9003" /* A host starts even if this port is taken. */
#define CONFIG_TLS_PAIRS_MAX 64
#define CONFIG_BUCKETS_MAX 256
#define CONFIG_WEBHOOKS_MAX 32
#define CONFIG_WEBHOOK_DELAY_MS_MAX 5000
#define CONFIG_REMOTES_MAX 16
#define CONFIG_PROVIDERS_MAX 16
#define CONFIG_CLAIM_RULES_MAX 256 /* of one provider */

struct config;
struct config_cipher_key;
struct config_host;
struct config_provider;
struct config_remote;
struct config_tls;
struct config_webhook;

/* A setting that is on, off, or left to kofn. */
enum config_switch { CONFIG_AUTO, CONFIG_ON, CONFIG_OFF };

struct config_error {
  char text[1024]; /* "kofn.yaml:12: pools[0].k: 40 is out of range (1 to 32)" */
};

#endif
