/* local_token.h: the token that admits commands and scripts on the host's own machine.
 *
 *   request -> 401 that says where the token is -> the command reads it -> request with a proof
 *
 * Scripts read a file in the state directory. Commands prefer a copy in the host's memory, because
 * they must work when that directory's disk is full or dead. The kernel lets only root and kofn's
 * user read either. A leaked token is useless on other machines. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_LOCAL_TOKEN_H
#define KOFN_SERVER_ADMIN_REQUEST_LOCAL_TOKEN_H

#include <jansson.h>

#include "config/base/config_types.h"
#include "server/http/http.h"

#define LOCAL_TOKEN_LEN 64

struct local_token_path {
  char text[CONFIG_PATH_BYTES_MAX + 32];
};
struct local_token_path local_token_path(const struct config *s);

/* Makes a new token, because a stranger may have listened on the port and kept a command's proof of
 * the last one. Returns -errno if the file cannot be written; the token and its copy are valid. */
_must_check_ int local_token_load(struct config *s);
/* Returns whether the request comes from this machine, at loopback or at an address of its own. */
bool local_token_applies(const struct http_request *req);
/* Returns whether `bearer` is the token or its proof, and comes from this machine. */
bool local_token_admits(const struct config *s, const struct http_request *req,
                        struct slice bearer);
/* Adds the token's places to the document of a refusal. */
void local_token_describe(const struct config *s, json_t *refusal);
/* Reads the token whose places the server at `address` has described. It returns ERR_INVALID unless
 * that is a token for this very port, so that a server cannot ask for other files. */
_must_check_ int local_token_find(const json_t *refusal, const char *address,
                                  char ret_token[LOCAL_TOKEN_LEN + 1]);
/* Writes what a command sends in place of the token, since any local user could be listening on the
 * port: an HMAC of both addresses of the connection `fd`. Returns 0 or -errno. */
_must_check_ int local_token_prove(const char *token, int fd, bool is_client,
                                   char ret_proof[LOCAL_TOKEN_LEN + 1]);

#endif
