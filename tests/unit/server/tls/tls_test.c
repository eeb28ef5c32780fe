/* tls_test.c: what depends on the clock: the dates of certificates, and the life of ticket keys. */
#include "server/tls/tls.h"

#include <criterion/criterion.h>
#include <unistd.h>

#include "config/config.h"
#include "server/tls/self_signed.h"

#define DAY(n) (INT64_C(1800000000) + (n) * (int64_t)TLS_DAY_S)

static char dir[] = "/tmp/kofn-tls-XXXXXX", cert_file[64], key_file[64];
static struct config_tls files = {cert_file, key_file};
static const struct config config = {.server = {.tls = &files, .tls_count = 1}};
static struct tls *tls;

static void write_pair(int64_t from_s, int64_t to_s) {
  const char *name = "localhost", *failed;
  struct tls_pair pair;
  unlink(cert_file);
  unlink(key_file);
  cr_assert_eq(tls_self_signed(&name, 1, from_s, to_s, &pair), 0);
  cr_assert_eq(tls_pair_store(&pair, &files, &failed), 0);
  tls_pair_free(&pair);
}

static void set_up(void) {
  struct config_error error;
  cr_assert(mkdtemp(dir));
  snprintf(cert_file, sizeof cert_file, "%s/cert", dir);
  snprintf(key_file, sizeof key_file, "%s/key", dir);
  write_pair(DAY(0), DAY(30));
  cr_assert_eq(tls_new(&config, &tls, &error), 0);
}

static void tear_down(void) {
  tls_free(tls);
  unlink(cert_file);
  unlink(key_file);
  rmdir(dir);
}

TestSuite(tls, .init = set_up, .fini = tear_down);

static const struct tls_cert_state *look(int64_t now_s, bool all) {
  static struct tls_cert_state state;
  tls_refresh(tls, now_s, all);
  tls_certs_state(tls->certs, 0, now_s, &state);
  return &state;
}

Test(tls, the_warning_begins_14_days_before) {
  cr_assert_str_empty(look(DAY(16), false)->warning);
  cr_assert(strstr(look(DAY(16) + 1, false)->warning, "expires soon"));
  cr_assert_eq(look(DAY(30), false)->days_left, 0);
  cr_assert_eq(look(DAY(30) + 1, false)->days_left, -1);
  cr_assert(strstr(look(DAY(30) + 1, false)->warning, "expired"));
}

Test(tls, a_new_pair_is_taken_only_within_its_dates) {
  write_pair(DAY(0), DAY(1));
  cr_assert(strstr(look(DAY(2), true)->refusal, "expired"));
  write_pair(DAY(5), DAY(90));
  cr_assert(strstr(look(DAY(2), true)->refusal, "not valid before"));
  cr_assert_eq(look(DAY(4), false)->not_after_s, DAY(30));
  cr_assert_eq(look(DAY(5), false)->not_after_s, DAY(90));
}

Test(tls, files_are_read_once_they_stand_still) {
  unlink(key_file);
  cr_assert_str_empty(look(DAY(1), false)->refusal);
  cr_assert_str_not_empty(look(DAY(1), false)->refusal);
}

/* Shakes hands in memory. It offers a copy of *session, or fills it if it is NULL. */
static bool resumes(SSL_SESSION **session) {
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  SSL *client = SSL_new(ctx), *server = SSL_new(tls->ctx);
  SSL_SESSION *offer = *session ? SSL_SESSION_dup(*session) : nullptr;
  BIO *a, *b;
  char byte;
  cr_assert(BIO_new_bio_pair(&a, 0, &b, 0) && SSL_set_session(client, offer));
  SSL_set_bio(client, a, a);
  SSL_set_bio(server, b, b);
  SSL_set_connect_state(client);
  SSL_set_accept_state(server);
  for (int i = 0; i < 8; i++) SSL_read(i % 2 ? server : client, &byte, 1);
  cr_assert(SSL_is_init_finished(server));
  if (!offer) *session = SSL_SESSION_dup(SSL_get_session(client));
  bool resumed = SSL_session_reused(server);
  SSL_SESSION_free(offer);
  SSL_free(client);
  SSL_free(server);
  SSL_CTX_free(ctx);
  return resumed;
}

Test(tls, a_ticket_outlives_one_change_of_keys_and_not_two) {
  SSL_SESSION *session = nullptr;
  look(DAY(1), false);
  cr_assert_not(resumes(&session));
  for (int64_t i = 0; i < 3; i++) {
    look(DAY(1) + i * TLS_SESSION_S, false);
    cr_assert_eq(resumes(&session), i < 2);
  }
  SSL_SESSION_free(session);
}
