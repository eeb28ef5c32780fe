/* sign.h: signs a request with version 4, by the code that checks such signatures. */
#ifndef KOFN_SERVER_COPY_REMOTE_SIGN_H
#define KOFN_SERVER_COPY_REMOTE_SIGN_H

#include "server/access/sigv4.h"

struct signer {
  const char *access_key, *secret_key, *session_token, *region; /* The token may be NULL. */
  struct sigv4_keys keys;                                       /* The owner zeroes it. */
};

/* Adds the date, the token and the authorization to `lines` (see transport.h), which have the host
 * and x-amz-content-sha256 already. `target` is encoded. Returns false for too many headers. */
bool sign_request(struct signer *signer, const char *method, struct slice target, uint64_t wall_ms,
                  struct byte_writer *lines);

#endif
