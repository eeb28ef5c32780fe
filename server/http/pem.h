/* pem.h: opens a PEM file for OpenSSL.
 *
 * OpenSSL skips in silence a block whose first line is indented or mistyped. A server would then
 * lack a part of its chain, so such a file is refused. The words of all faults are static. */
#ifndef KOFN_SERVER_HTTP_PEM_H
#define KOFN_SERVER_HTTP_PEM_H

#include <openssl/bio.h>
#include <openssl/x509.h>

#define PEM_CA_FILE_BYTES_MAX (16u << 20)

/* Returns the reason for the first error in this thread's queue, and empties the queue. */
const char *tls_error_take(void);
/* Returns NULL, or what is wrong with the file. The caller frees *ret_in, which wipes it. */
const char *pem_open(const char *path, size_t bytes_max, BIO **ret_in);
/* Adds the certificates of a file to `store`. Returns NULL, or what is wrong with the file. */
const char *pem_trust(X509_STORE *store, const char *path);

#endif
