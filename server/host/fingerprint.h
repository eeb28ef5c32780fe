/* fingerprint.h: keyed hashes of the parts of a configuration, which show what has changed and
 * where hosts differ. Each function returns a JSON object from labels to hashes, in the order of
 * the configuration. The labels travel between hosts, and messages show them. */
#ifndef KOFN_SERVER_HOST_FINGERPRINT_H
#define KOFN_SERVER_HOST_FINGERPRINT_H

#include <jansson.h>

#include "config/base/config_types.h"
#include "server/json/member.h"

struct users;

/* The label of a list's item is one of these, followed by the item's name. */
#define LABEL_REMOTE "remote "
#define LABEL_WEBHOOK "webhook "
#define LABEL_PROVIDER "OpenID provider "
#define LABEL_KEY "encryption key "

/* Covers all that a reload applies. It reads each ca_file, so no event loop may call it. */
json_t *fingerprints_reloadable(const struct config *s);
/* Covers the same without paths, which may differ between hosts. `secret` is the cluster's. */
json_t *fingerprints_shared(const struct config *s, struct slice secret);
/* Covers the fields that need a restart. A host without a file has only its users there. */
json_t *fingerprints_fixed(const struct config *s);
/* Returns a single hash of what `kofn cluster apply` changes. */
json_t *fingerprint_topology(const struct config *s);
/* Returns a single hash that tells which secret a host has used for fingerprints_shared. */
json_t *fingerprint_secret(struct slice secret);
/* Covers the key pairs of the configured users, with the secret keys that `users` has now. It is
 * NULL before the workers start. `secret` is the cluster's. */
json_t *fingerprints_users(const struct config *s, const struct users *users, struct slice secret);

bool fingerprints_same_item(const json_t *a, const json_t *b, const char *kind, const char *name);
/* Compares all labels that begin with `kind`, and their order. */
bool fingerprints_same_list(json_t *a, json_t *b, const char *kind);

struct label_list {
  char text[512];
};
/* Joins labels with commas, and counts those that do not fit. */
struct label_list labels_join(const json_t *labels);

#endif
