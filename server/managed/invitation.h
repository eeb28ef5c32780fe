/* invitation.h: the tokens with which a machine joins.
 *
 * A token has a secret, the address of the member that made it, and the name of the invited host.
 * That member keeps the secret in a file of its state directory, so it can invite while it waits
 * for a first start. Removing the file uses the token up, which only one caller can do. All
 * functions block. */
#ifndef KOFN_SERVER_MANAGED_INVITATION_H
#define KOFN_SERVER_MANAGED_INVITATION_H

#include "server/managed/call.h"

#define INVITATION_MS 3600000

struct invitation {
  uint8_t secret[20];
  char member[300]; /* its peer address */
  char host[400];   /* [ID=]NAME[:PORT], as it was typed */
};

/* Stores a new invitation, and returns its token for the caller to free, or NULL with an error. */
char *invitation_make(const char *state_dir, const char *member, const char *host,
                      uint64_t valid_ms, struct config_error *e);
/* Returns false if the text is not a whole token. */
bool invitation_parse(const char *token, struct invitation *ret_invitation);
/* Finds the invitation that a call names, unless it has expired or is used up. */
bool invitation_find(const char *state_dir, struct slice key_id, struct invitation *ret_invitation);
/* Returns true for the first caller only, also across a crash. */
bool invitation_use(const char *state_dir, const struct invitation *invitation);

#endif
