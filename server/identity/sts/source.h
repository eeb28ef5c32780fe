/* source.h: what a token says of its source: a parent key, or the caller of an OpenID provider. */
#ifndef KOFN_SERVER_IDENTITY_STS_SOURCE_H
#define KOFN_SERVER_IDENTITY_STS_SOURCE_H

#include <jansson.h>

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
/* Makes the principal of a provider's token, as await_users_external does. */
_waits_ int source_principal(struct users *users, const struct config_provider *provider,
                             const struct token *token, struct principal **ret_principal);

/* Reduces a provider's long list of groups or policies, the keys of `names`, to those that exist.
 * A list that fits into a principal stays whole, so a name that is created later still counts. A
 * disabled group exists. The caller frees *ret_words (config/words.h). ERR_TOO_LARGE means that
 * more than USERS_LINKS_MAX exist. The other errors are ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
_waits_ int source_existing(struct object_layer *o, json_t *names, bool are_groups,
                            char **ret_words);

#endif
