/* closed.h: a bucket whose settings were lost stays closed until its policy is set or deleted.
 *
 * The lost settings may have denied access or locked versions. No policy can stand in for them in
 * both dialects, so the bucket gets one that only marks it, and these rules apply instead. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_CLOSED_H
#define KOFN_SERVER_S3_AUTHORIZE_CLOSED_H

#include "server/s3/authorize/may.h"

/* Returns the settings document of a closed bucket, which the caller frees. */
char *s3_closed_settings(const char *bucket);
bool s3_closed_denies(const struct s3_may *m, const struct policy_request *r);

#endif
