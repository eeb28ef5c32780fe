/* minio_variables.c: see minio_variables.h. docs/deploy/from-minio.md has the same classes. */
#include "server/minio/settings/minio_variables.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/config.h"
#include "server/minio/settings/minio_value.h"
#include "server/volumes/volumes.h"

static const char no_cluster[] = VOLUMES_NO_CLUSTER;
static const char no_key_service[] =
    "kofn takes its key only from MINIO_KMS_SECRET_KEY; set that instead";
static const char no_sign_in[] =
    "kofn does not support this sign-in method; remove the variable, and create users with `kofn "
    "user add` or use an OpenID provider";
static const char no_openid[] =
    "kofn has its own fields for a provider; set KOFN_OPENID_0_ISSUER and the others of `kofn "
    "config fields openid` instead";
static const char no_plugin[] =
    "kofn does not support an external authorization service; write its rules as policies, and "
    "remove the variable";
static const char no_audit[] =
    "kofn does not send logs to an external service; set KOFN_SERVER_ACCESS_LOG and "
    "KOFN_SERVER_AUDIT_LOG instead, and collect those files";
static const char less_parity[] =
    "must be EC:N with no more parity than the pool has. The first start fixes the pool, with up "
    "to half of the drives as parity unless KOFN_POOLS_0_K and KOFN_POOLS_0_M choose it";

/* clang-format off */
const struct minio_variable minio_variables[] = {
    {"MINIO_ACCESS_KEY", OBEY_TOGETHER},
    {"MINIO_SECRET_KEY", OBEY_TOGETHER},
    {"MINIO_ROOT_USER", OBEY_TOGETHER},
    {"MINIO_ROOT_PASSWORD", OBEY_TOGETHER},
    {"MINIO_KMS_SECRET_KEY", OBEY_TOGETHER},
    {"MINIO_NOTIFY_WEBHOOK_ENABLE*", OBEY_TOGETHER},
    {"MINIO_NOTIFY_WEBHOOK_ENDPOINT*", OBEY_TOGETHER},
    {"MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN*", OBEY_TOGETHER},
    {"MINIO_SSE_AUTO_ENCRYPTION", OBEY_TOGETHER},
    {"MINIO_KMS_AUTO_ENCRYPTION", OBEY_TOGETHER},
    {"MINIO_DEFAULT_BUCKETS", OBEY_BUCKETS},
    {"MINIO_DOMAIN", OBEY_DOMAIN, "domain"},
    {"MINIO_REGION", OBEY_TEXT, "region"},
    {"MINIO_REGION_NAME", OBEY_TEXT, "region"},
    {"MINIO_SITE_REGION", OBEY_TEXT, "region"},
    {"MINIO_API_CORS_ALLOW_ORIGIN", OBEY_TEXT, "cors_origins"},
    {"MINIO_SERVER_URL", OBEY_TEXT, "console_share_url"},
    {"MINIO_API_PORT_NUMBER", OBEY_PORT, "s3_listen"},
    {"MINIO_ADDRESS", OBEY_TEXT, "s3_listen"},
    {"MINIO_CONSOLE_PORT_NUMBER", OBEY_PORT, "console_listen"},
    {"MINIO_CONSOLE_ADDRESS", OBEY_TEXT, "console_listen"},
    {"MINIO_BROWSER", OBEY_BROWSER, "console_listen"},
    {"MINIO_BROWSER_SESSION_DURATION", OBEY_SESSION, "console_session"},
    {"MINIO_PROMETHEUS_AUTH_TYPE", OBEY_METRICS, "public_metrics"},

    {"MINIO_CONFIG_ENV", STOP_IF_SET,
     "`kofn server` reads no such file; set its variables instead, in Compose with env_file"},
    {"MINIO_CONFIG", STOP_IF_SET,
     "kofn does not read MinIO's YAML file; give its settings as options and variables instead"},
    {"MINIO_API_ROOT_ACCESS", STOP_UNLESS_ON,
     "any value but `on` disables root's key, which kofn cannot do; give root a long random "
     "password that no application has, and remove the variable"},
    {"MINIO_DISTRIBUTED_MODE_ENABLED", STOP_UNLESS_OFF, no_cluster},
    {"MINIO_VOLUMES", STOP_IF_URL, no_cluster},
    {"MINIO_ARGS", STOP_IF_URL, no_cluster},
    {"MINIO_ENDPOINTS", STOP_IF_URL, no_cluster},
    {"MINIO_ETCD_ENDPOINTS", STOP_IF_SET,
     "kofn keeps users and policies on its drives; remove the variable, and copy them with "
     "`kofn import`"},
    {"MINIO_STORAGE_CLASS_STANDARD", STOP_IF_MORE_PARITY, less_parity},
    {"MINIO_STORAGE_CLASS_RRS", STOP_IF_MORE_PARITY, less_parity},
    {"MINIO_KMS_KES_ENDPOINT", STOP_IF_SET, no_key_service},
    {"MINIO_KMS_SERVER", STOP_IF_SET, no_key_service},
    {"MINIO_KMS_VAULT_ENDPOINT", STOP_IF_SET, no_key_service},
    {"MINIO_SSE_VAULT_ENDPOINT", STOP_IF_SET, no_key_service},
    {"MINIO_KMS_MASTER_KEY", STOP_IF_SET, no_key_service},
    {"MINIO_SSE_MASTER_KEY", STOP_IF_SET, no_key_service},
    {"MINIO_IDENTITY_LDAP_SERVER_ADDR", STOP_IF_SET, no_sign_in, "MINIO_IDENTITY_LDAP_ENABLE"},
    {"MINIO_IDENTITY_PLUGIN_URL", STOP_IF_SET, no_sign_in},
    {"MINIO_IDENTITY_TLS_ENABLE", STOP_UNLESS_OFF, no_sign_in},
    {"MINIO_IDENTITY_OPENID_CONFIG_URL*", STOP_IF_SET, no_openid, "MINIO_IDENTITY_OPENID_ENABLE"},
    {"MINIO_IDENTITY_OPENID_JWKS_URL*", STOP_IF_SET, no_openid, "MINIO_IDENTITY_OPENID_ENABLE"},
    {"MINIO_POLICY_PLUGIN_URL", STOP_IF_SET, no_plugin},
    {"MINIO_POLICY_OPA_URL", STOP_IF_SET, no_plugin},
    {"MINIO_IAM_OPA_URL", STOP_IF_SET, no_plugin},
    {"MINIO_AUDIT_WEBHOOK_ENABLE*", STOP_UNLESS_OFF, no_audit},
    {"MINIO_AUDIT_KAFKA_ENABLE*", STOP_UNLESS_OFF, no_audit},
    {"MINIO_AUDIT_LOGGER_HTTP_ENDPOINT*", STOP_IF_SET, no_audit},
    {"MINIO_LAMBDA_WEBHOOK_ENABLE*", STOP_UNLESS_OFF,
     "kofn does not run Object Lambda functions, which could redact an object; remove the variable "
     "once no client relies on it"},
    {"MINIO_WORM", STOP_UNLESS_OFF,
     "kofn locks objects by bucket; use Object Lock with a default retention instead"},
    {"MINIO_API_STALE_UPLOADS_EXPIRY", STOP_IF_OVER_A_DAY,
     "kofn aborts an idle multipart upload after 24h; remove the variable, and to keep uploads "
     "longer give their bucket a lifecycle rule with AbortIncompleteMultipartUpload"},
    {"MINIO_STS_DURATION", STOP_IF_SET,
     "in kofn the caller chooses how long temporary credentials last; remove the variable, and "
     "for the console set MINIO_BROWSER_SESSION_DURATION"},
    {"MINIO_SCHEME", STOP_IF_NO_TLS,
     "https needs public.crt and private.key in the directory of --certs-dir, which is /certs in "
     "a container without a command"},
    {"MINIO_BROWSER_HSTS_SECONDS", STOP_UNLESS_OFF,
     "the console sends no Strict-Transport-Security; let a proxy add it, and remove the variable",
     "MINIO_BROWSER"},
    {"MINIO_INTERFACE", STOP_IF_SET,
     "kofn cannot bind to a device; give its IP address to --address and --console-address"},

    /* Details of what a row above would have to turn on. */
    {"MINIO_AUDIT_*"}, {"MINIO_DISTRIBUTED_NODES"}, {"MINIO_ETCD_*"}, {"MINIO_IAM_*"},
    {"MINIO_IDENTITY_*"}, {"MINIO_KMS_*"}, {"MINIO_LAMBDA_*"}, {"MINIO_POLICY_*"},
    {"MINIO_PUBLIC_IPS"}, {"MINIO_STORAGE_CLASS_*"},
    /* Tuning. */
    {"MINIO_API_*"}, {"MINIO_BATCH_*"}, {"MINIO_CACHE_*"}, {"MINIO_CI_CD"}, {"MINIO_COMPRESS*"},
    {"MINIO_CONN_*"}, {"MINIO_CRAWLER_*"}, {"MINIO_DELETE_CLEANUP_INTERVAL"}, {"MINIO_DNS_*"},
    {"MINIO_DRIVE_*"}, {"MINIO_ERASURE_SET_DRIVE_COUNT"}, {"MINIO_FS_OSYNC"}, {"MINIO_HEAL_*"},
    {"MINIO_IDLE_TIMEOUT"}, {"MINIO_ILM_*"}, {"MINIO_LISTENERS"}, {"MINIO_MAX_IDLE_CONNS_PER_HOST"},
    {"MINIO_MEMLIMIT"}, {"MINIO_NTP_SERVER"}, {"MINIO_READ_HEADER_TIMEOUT"},
    {"MINIO_RECV_BUF_SIZE"}, {"MINIO_ROOTDISK_*"}, {"MINIO_ROOTDRIVE_*"}, {"MINIO_SCANNER_*"},
    {"MINIO_SEND_BUF_SIZE"}, {"MINIO_SHUTDOWN_TIMEOUT"}, {"MINIO_SYNC_BOOT"},
    /* The console, logs, metrics, and the vendor's services. */
    {"MINIO_BROWSER_*"}, {"MINIO_CALLHOME_*"}, {"MINIO_CONSOLE_*"}, {"MINIO_CROSSDOMAIN_XML"},
    {"MINIO_LOG*"}, {"MINIO_OPERATOR_*"}, {"MINIO_PROMETHEUS_*"}, {"MINIO_SERVER_DEBUG"},
    {"MINIO_SITE_*"}, {"MINIO_SUBNET_*"}, {"MINIO_UPDATE*"},
    /* kofn refuses a key that has a passphrase, and a rule for a target that it lacks. */
    {"MINIO_CERT_PASSWD"}, {"MINIO_NOTIFY_*"},
    /* What only the scripts around MinIO read. */
    {"MINIO_APACHE_*"}, {"MINIO_CERTS_DIR"}, {"MINIO_DATA_DIR"}, {"MINIO_FORCE_NEW_KEYS"},
    {"MINIO_HTTP_TRACE"}, {"MINIO_OPTS"}, {"MINIO_SKIP_CLIENT"}, {"MINIO_STARTUP_TIMEOUT"},
    {nullptr},
};
/* clang-format on */

struct found {
  char name[MINIO_NAME_BYTES], plain[MINIO_NAME_BYTES]; /* as it is set, and without _FILE */
  const struct minio_variable *row;                     /* NULL: it is unknown */
};

static bool found_next(char *const **at, struct found *f) {
  if (!minio_name_next(at, f->name)) return false;
  memcpy(f->plain, f->name, sizeof f->plain);
  if (fnmatch("*" MINIO_FILE_SUFFIX, f->plain, 0) == 0)
    f->plain[strlen(f->plain) - strlen(MINIO_FILE_SUFFIX)] = 0;
  for (f->row = minio_variables; f->row->name; f->row++)
    if (fnmatch(f->row->name, f->plain, 0) == 0) return true;
  f->row = nullptr;
  return true;
}

static bool is_off(const char *text) {
  bool on;
  return text && minio_parse_bool(text, &on) == 0 && !on;
}

static bool parity_is_met(const char *text, const struct config *s) {
  char *end;
  if (fnmatch("EC:[0-9]*", text, 0) != 0) return false;
  return strtoul(text + strlen("EC:"), &end, 10) <= s->pools[0].m && !*end;
}

/* A value that cannot be understood stops the start too. */
static bool value_stops(enum minio_effect effect, const char *text, const struct config *s) {
  switch (effect) {
    case STOP_UNLESS_OFF:
      return !is_off(text);
    case STOP_UNLESS_ON:
      return strcmp(text, "on") != 0; /* MinIO takes no other spelling here. */
    case STOP_IF_URL:
      return strstr(text, "://") != nullptr;
    case STOP_IF_MORE_PARITY:
      return !parity_is_met(text, s);
    case STOP_IF_NO_TLS:
      return strcasecmp(text, "http") != 0 && s->server.tls_count == 0;
    case STOP_IF_OVER_A_DAY:
      return !minio_duration_fits_a_day(text);
    default:
      return true;
  }
}

static int found_check(const struct found *f, const struct config *s, struct config_error *e) {
  _cleanup_(minio_value_free) struct minio_value v = {""}, enable = {""};
  if (f->row->enable) {
    char name[2 * MINIO_NAME_BYTES];
    snprintf(name, sizeof name, "%s%s", f->row->enable, f->plain + strcspn(f->row->name, "*"));
    int err = minio_value_read(name, &enable, e);
    if (err < 0 || is_off(enable.text)) return err;
  }
  int err = minio_value_read(f->plain, &v, e);
  if (err < 0 || !v.text || !value_stops(f->row->effect, v.text, s)) return err;
  return start_refuse(e, "environment: %s: %s", v.name, f->row->words);
}

static void names_note(const struct start_names *names, const char *why,
                       struct start_notes *notes) {
  if (names->text[0])
    start_note(notes, "these variables have no effect, because %s: %s", why, names->text);
}

bool minio_variables_given(void) {
  struct found f;
  for (char *const *at = environ; found_next(&at, &f);)
    if (f.row && f.row->effect != HARMLESS && f.row->effect < STOP_IF_SET) return true;
  return false;
}

void minio_variables_note(const char *why_all, struct start_notes *notes) {
  struct start_names harmless = {""}, others = {""};
  struct found f;
  for (char *const *at = environ; found_next(&at, &f);) {
    if (why_all || !f.row)
      start_names_add(&others, f.name);
    else if (f.row->effect == HARMLESS || f.row->effect == STOP_IF_URL ||
             f.row->effect == STOP_IF_OVER_A_DAY)
      start_names_add(&harmless, f.name);
  }
  names_note(&harmless, "kofn has no such setting", notes);
  names_note(&others, why_all ? why_all : "kofn does not know them", notes);
}

int minio_variables_check(const struct config *s, struct config_error *ret_error) {
  struct found f;
  int err = 0;
  for (char *const *at = environ; err == 0 && found_next(&at, &f);)
    if (f.row && f.row->effect >= STOP_IF_SET) err = found_check(&f, s, ret_error);
  return err;
}
