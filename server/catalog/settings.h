/* settings.h: translates between the fields of a bucket's entry and its settings document
 * (server/s3/meta/settings_document.h).
 *
 * S3's own parsers check each setting and write the text that is stored, so a bucket gets what a
 * request would have given it. What depends on the cluster is left to plan.h. */
#ifndef KOFN_SERVER_CATALOG_SETTINGS_H
#define KOFN_SERVER_CATALOG_SETTINGS_H

#include "server/catalog/model.h"

/* Checks the settings of an entry that has the right shape, and brings them into the form that
 * catalog_settings_load gives. ERR_INVALID comes with a fault. */
_must_check_ int catalog_settings_settle(json_t *bucket, struct catalog_fault *ret_fault);

/* Adds the settings of a document to an entry. Its "owner" is a canonical id, and so are the users
 * of the grants that it gets. The errors are ERR_CORRUPT and -ENOMEM. */
_must_check_ int catalog_settings_load(json_t *bucket, struct slice document);
/* Does the same with the texts of a struct s3_settings. */
_must_check_ int catalog_settings_load_sections(json_t *bucket, const struct slice *texts);

/* Writes `document` with the settings of an entry that names users by their canonical ids. It
 * leaves alone each section that means the same already, and those that a catalog does not hold. */
_must_check_ int catalog_settings_store(const json_t *bucket, struct slice document,
                                        struct byte_writer *ret);

/* Returns whether a catalog holds the section that has this name in the document. */
bool catalog_settings_cover(const char *section);
/* Returns the name of the webhook of a notification rule, or an empty slice. It lies in `rule`. */
struct slice catalog_rule_webhook(const json_t *rule);

#endif
