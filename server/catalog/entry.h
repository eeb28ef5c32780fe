/* entry.h: checks an entry as a whole once each of its fields has the right shape, and brings it
 * into the one form that its meaning has. */
#ifndef KOFN_SERVER_CATALOG_ENTRY_H
#define KOFN_SERVER_CATALOG_ENTRY_H

#include "server/catalog/document.h"
#include "server/catalog/parse.h"
#include "server/identity/policy/policy.h"

/* ERR_INVALID comes with a fault. `secrets` is that of catalog_parse. */
_must_check_ int catalog_entry_settle(enum catalog_section section, const char *name, json_t *entry,
                                      const struct catalog_secrets *secrets,
                                      struct catalog_fault *ret_fault);

/* Parses the policy of an entry of this section. ERR_INVALID comes with a static message. */
_must_check_ int catalog_policy_parse(enum catalog_section section, const json_t *document,
                                      enum dialect dialect, struct policy **ret_policy,
                                      const char **ret_why);

#endif
