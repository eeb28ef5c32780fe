/* pem.h: opens a PEM file as people paste and join them.
 *
 * OpenSSL skips in silence a block whose first line is indented, follows a byte order mark, or
 * shares its line with the end of the block before. It gets a copy without such slips. */
#ifndef KOFN_SERVER_HTTP_PEM_H
#define KOFN_SERVER_HTTP_PEM_H

#include <openssl/bio.h>
#include <openssl/x509.h>

#define PEM_CA_FILE_BYTES_MAX (16u << 20)

/* Returns NULL, or what is wrong with the file. The caller frees *ret_in, which wipes it. */
const char *pem_open(const char *path, size_t bytes_max, BIO **ret_in);
/* Adds the certificates of a file to `store`. Returns NULL, or what is wrong with the file. */
const char *pem_trust(X509_STORE *store, const char *path);

#endif
