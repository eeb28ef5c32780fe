/* source.h: what a token says of its source: a parent key, or the caller of an OpenID provider. */
#ifndef KOFN_SERVER_IDENTITY_STS_SOURCE_H
#define KOFN_SERVER_IDENTITY_STS_SOURCE_H

#include "server/identity/sts/token.h"
#include "server/identity/users.h"

/* These hash what must stay as it is for a token to hold; see token_pledge. */
void source_of_parent(const struct s3_identity *parent, uint8_t ret_hash[SHA256_LEN]);
void source_of_provider(const struct config_provider *provider, uint8_t ret_hash[SHA256_LEN]);

/* The name is "PROVIDER:USER", which no user can have. A longer one is cut, and ends in a hash. The
 * canonical id follows from issuer and subject, which a caller cannot choose. */
void source_names(const struct config_provider *provider, const struct token *token,
                  char ret_name[CONFIG_NAME_BYTES_MAX + 1],
                  char ret_canonical_id[CONFIG_CANONICAL_ID_LEN + 1]);
/* Makes the principal of a provider's token, as users_principal_external does. */
void source_principal(struct users *users, const struct config_provider *provider,
                      const struct token *token, users_principal_cb cb, void *arg);

#endif
