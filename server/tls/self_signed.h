/* self_signed.h: makes a certificate that signs itself, for trying TLS out. */
#ifndef KOFN_SERVER_TLS_SELF_SIGNED_H
#define KOFN_SERVER_TLS_SELF_SIGNED_H

#include "server/tls/pair.h"

/* Returns whether `name` is an IP address, a hostname, or "*." and a hostname. */
bool tls_name_valid(const char *name);

/* Makes a P-256 key and a server certificate for valid `names`. The certificate is no authority, so
 * a client that trusts it trusts nothing else. After a failure tls_error_take has the reason. */
_must_check_ int tls_self_signed(const char *const *names, unsigned count, int64_t not_before_s,
                                 int64_t not_after_s, struct tls_pair *ret_pair);

/* Creates the two files, the key's for its owner alone. It overwrites nothing. On -errno it leaves
 * neither file behind, and *ret_path is the one that failed. */
_must_check_ int tls_pair_store(const struct tls_pair *pair, const struct config_tls *files,
                                const char **ret_path);

#endif
