/* local_token.h: the token file that admits local commands under server.admin_auth.
 *
 *   request -> 401 with "token_file" -> the command reads that file -> request with a proof
 *
 * The gate wants both the token and a connection of root or kofn's user. A proxy or a browser has
 * at most the user id, and a leaked token is useless to other users and on other machines. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_LOCAL_TOKEN_H
#define KOFN_SERVER_ADMIN_REQUEST_LOCAL_TOKEN_H

#include "config/base/config_types.h"

#define LOCAL_TOKEN_LEN 64

struct local_token_path {
  char text[CONFIG_PATH_BYTES_MAX + 32];
};
struct local_token_path local_token_path(const struct config *s);

/* Sets server.admin_token from the file. It first replaces a file that is missing, damaged or open
 * to other users. Returns 0 or -errno. */
_must_check_ int local_token_load(struct config *s);
/* Reads the file that the server at `address` has named. It returns ERR_INVALID unless that is a
 * token file for this very port, so that a server cannot ask for other files. */
_must_check_ int local_token_read(const char *path, const char *address,
                                  char ret_token[LOCAL_TOKEN_LEN + 1]);
/* Writes what a command sends in place of the token, since any local user could be listening on the
 * port: an HMAC of both addresses of the connection `fd`. Returns 0 or -errno. */
_must_check_ int local_token_prove(const char *token, int fd, bool is_client,
                                   char ret_proof[LOCAL_TOKEN_LEN + 1]);

#endif
