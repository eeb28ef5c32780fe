/* certs.c: see certs.h.
 *
 * Changes are found with stat, which also sees a symbolic link that was pointed elsewhere and works
 * on every file system. A renewal writes two files, so they must stand still for one look. */
#include "server/tls/certs.h"

#include <errno.h>
#include <pthread.h>
#include <sys/stat.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"

/* The cause of a refusal may pass while the files stay: a start date, or a lack of descriptors. */
#define RETRY_S 5

struct stamp {
  int64_t of_file[2][5];
};

struct entry {
  const struct config_tls *files;
  struct tls_pair pair;          /* changed under the lock */
  char refusal[TLS_WORDS_BYTES]; /* changed under the lock */
  struct stamp seen, tried;      /* the files at the last look, and when they were last read */
  int64_t tried_s;
  int64_t warned_days; /* days_left at the last warning */
};

struct tls_certs {
  SSL_CTX *ctx;
  pthread_rwlock_t lock;
  unsigned count;
  struct entry entries[] _counted_by_(count);
};

static struct stamp stamp_of(const struct config_tls *files) {
  const char *paths[] = {files->cert_file, files->key_file};
  struct stamp stamp = {0};
  for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
    struct stat st;
    if (stat(paths[i], &st) < 0) continue;
    const int64_t facts[] = {(int64_t)st.st_dev, (int64_t)st.st_ino, st.st_size, st.st_ctim.tv_sec,
                             st.st_ctim.tv_nsec};
    memcpy(stamp.of_file[i], facts, sizeof facts);
  }
  return stamp;
}

static const char *date_format(int64_t seconds, char out[TLS_DATE_BYTES]) {
  time_t time = (time_t)seconds;
  struct tm tm;
  if (!gmtime_r(&time, &tm) || !strftime(out, TLS_DATE_BYTES, "%FT%TZ", &tm)) out[0] = 0;
  return out;
}

/* Returns whether clients accept the pair's dates now. If not, it fills `why`. */
static bool dates_hold(const struct tls_pair *pair, const char *path, int64_t now_s,
                       char why[TLS_WORDS_BYTES]) {
  char date[TLS_DATE_BYTES];
  bool early = now_s < pair->not_before_s;
  if (!early && now_s <= pair->not_after_s) return true;
  snprintf(why, TLS_WORDS_BYTES, "%s: the certificate %s %s", path,
           early ? "is not valid before" : "expired at",
           date_format(early ? pair->not_before_s : pair->not_after_s, date));
  return false;
}

static void entry_reload(struct tls_certs *certs, struct entry *e, int64_t now_s, bool retry) {
  char why[TLS_WORDS_BYTES] = "", date[TLS_DATE_BYTES];
  struct tls_pair pair = {0};
  bool good = tls_pair_load(certs->ctx, e->files, why, &pair) == 0 &&
              dates_hold(&pair, e->files->cert_file, now_s, why);
  e->tried = e->seen;
  e->tried_s = now_s;
  struct tls_pair unused = good ? e->pair : pair;
  pthread_rwlock_wrlock(&certs->lock);
  if (good) e->pair = pair;
  memcpy(e->refusal, why, sizeof why);
  pthread_rwlock_unlock(&certs->lock);
  tls_pair_free(&unused);
  if (good) {
    e->warned_days = INT64_MAX;
    log_info("tls", "%s: reloaded; the certificate is valid until %s", e->files->cert_file,
             date_format(pair.not_after_s, date));
  } else if (!retry) {
    log_error("tls", "%s; the old certificate stays in service", why);
  }
}

void tls_certs_state(struct tls_certs *certs, unsigned index, int64_t now_s,
                     struct tls_cert_state *ret_state) {
  assert(index < certs->count);
  const struct entry *e = &certs->entries[index];
  struct tls_cert_state s = {0};
  pthread_rwlock_rdlock(&certs->lock);
  s.valid = dates_hold(&e->pair, e->files->cert_file, now_s, s.warning);
  s.not_after_s = e->pair.not_after_s;
  memcpy(s.refusal, e->refusal, sizeof s.refusal);
  pthread_rwlock_unlock(&certs->lock);
  int64_t left_s = s.not_after_s - now_s;
  s.days_left = left_s / TLS_DAY_S - (left_s % TLS_DAY_S < 0);
  date_format(s.not_after_s, s.not_after);
  if (s.valid && s.days_left < TLS_EXPIRY_WARNING_DAYS)
    snprintf(s.warning, sizeof s.warning, "%s: the certificate expires soon, at %s",
             e->files->cert_file, s.not_after);
  *ret_state = s;
}

void tls_certs_refresh(struct tls_certs *certs, int64_t now_s, bool all) {
  for (unsigned i = 0; i < certs->count; i++) {
    struct entry *e = &certs->entries[i];
    struct stamp stamp = stamp_of(e->files);
    bool still = memcmp(&stamp, &e->seen, sizeof stamp) == 0;
    e->seen = stamp;
    if (all || (still && memcmp(&stamp, &e->tried, sizeof stamp) != 0))
      entry_reload(certs, e, now_s, false);
    else if (still && e->refusal[0] && llabs(now_s - e->tried_s) >= RETRY_S)
      entry_reload(certs, e, now_s, true);

    struct tls_cert_state state;
    tls_certs_state(certs, i, now_s, &state);
    if (!state.warning[0] || state.days_left == e->warned_days) continue;
    e->warned_days = state.days_left;
    log_warn("tls", "%s", state.warning);
  }
}

bool tls_certs_choose(struct tls_certs *certs, SSL *ssl) {
  const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  enum tls_match matches[CONFIG_TLS_PAIRS_MAX] = {TLS_MATCH_NONE}, best = TLS_MATCH_NONE;
  bool ok = true;
  pthread_rwlock_rdlock(&certs->lock);
  for (unsigned i = 0; name && certs->count > 1 && i < certs->count; i++) {
    matches[i] = tls_pair_match(&certs->entries[i].pair, name);
    best = MAX(best, matches[i]);
  }
  /* OpenSSL keeps the last pair of each key type, and picks a type that the client supports. */
  for (unsigned i = best == TLS_MATCH_NONE ? 1 : certs->count; ok && i > 0; i--) {
    const struct tls_pair *p = &certs->entries[i - 1].pair;
    if (matches[i - 1] == best) ok = SSL_use_cert_and_key(ssl, p->cert, p->key, p->chain, 1) == 1;
  }
  pthread_rwlock_unlock(&certs->lock);
  return ok;
}

int tls_certs_new(SSL_CTX *ctx, const struct config *config, struct tls_certs **ret_certs,
                  struct config_error *ret_error) {
  const unsigned count = config->server.tls_count;
  assert(count > 0 && count <= CONFIG_TLS_PAIRS_MAX);
  struct tls_certs *certs = calloc(1, sizeof *certs + count * sizeof *certs->entries);
  if (!certs) return -ENOMEM;
  certs->ctx = ctx;
  certs->count = count;
  /* A stream of handshakes must not keep a new certificate out. */
  certs->lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
  for (unsigned i = 0; i < count; i++) {
    struct entry *e = &certs->entries[i];
    char why[TLS_WORDS_BYTES], *text = ret_error->text;
    e->files = &config->server.tls[i];
    e->seen = e->tried = stamp_of(e->files);
    e->warned_days = INT64_MAX;
    if (tls_pair_load(ctx, e->files, why, &e->pair) == 0) continue;
    if (e->files->line > 0)
      snprintf(text, sizeof ret_error->text, "%s:%d: server.tls[%u]: %s", config->file,
               e->files->line, i, why);
    else
      snprintf(text, sizeof ret_error->text, "%sserver.tls[%u]: %s",
               config->cluster.managed ? "" : "environment: ", i, why);
    tls_certs_free(certs);
    return ERR_CONFIG;
  }
  *ret_certs = certs;
  return 0;
}

void tls_certs_free(struct tls_certs *certs) {
  if (!certs) return;
  for (unsigned i = 0; i < certs->count; i++) tls_pair_free(&certs->entries[i].pair);
  pthread_rwlock_destroy(&certs->lock);
  free(certs);
}
