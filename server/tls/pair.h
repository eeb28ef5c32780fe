/* pair.h: a certificate with its chain and its private key, read from two PEM files. */
#ifndef KOFN_SERVER_TLS_PAIR_H
#define KOFN_SERVER_TLS_PAIR_H

#include <openssl/ssl.h>

#include "config/base/config_types.h"
#include "server/http/pem.h"

#define TLS_FILE_BYTES_MAX (1 << 20)
#define TLS_WORDS_BYTES 768
#define TLS_DAY_S 86400

struct tls_pair {
  X509 *cert;
  STACK_OF(X509) * chain;
  EVP_PKEY *key;
  int64_t not_before_s, not_after_s; /* of `cert`, since 1970 */
};

/* Reads both files and checks that `ctx` can serve them. It does not look at the clock. After
 * ERR_CONFIG, `why` names the file and its fault. It blocks, so no event loop may call it. */
_must_check_ int tls_pair_load(SSL_CTX *ctx, const struct config_tls *files,
                               char why[TLS_WORDS_BYTES], struct tls_pair *ret_pair);
/* Accepts a zeroed pair. Connections that use the pair keep their own references. */
void tls_pair_free(struct tls_pair *pair);

enum tls_match { TLS_MATCH_NONE, TLS_MATCH_WILDCARD, TLS_MATCH_EXACT };
enum tls_match tls_pair_match(const struct tls_pair *pair, const char *hostname);

#endif
