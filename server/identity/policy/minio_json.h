/* minio_json.h: reads a policy, or a request that holds one, as MinIO does. It does no I/O.
 *
 * Whatever follows the first value is ignored, and bytes that are not UTF-8 are replaced. The last
 * of a repeated field counts. A repeated Statement is different: each of its statements keeps the
 * fields, such as a Condition, that the earlier list had at the same index. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_MINIO_JSON_H
#define KOFN_SERVER_IDENTITY_POLICY_MINIO_JSON_H

#include <jansson.h>

#include "config/base/base.h"

/* Returns the value, or NULL with the cause in *ret_why. Fields whose names differ only in case
 * stand in the order of their last appearance. */
json_t *minio_json_load(struct slice text, json_error_t *ret_why);

#endif
