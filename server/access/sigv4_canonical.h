/* sigv4_canonical.h: the text that a version 4 signature is made over; internal to sigv4*.c. */
#ifndef KOFN_SERVER_ACCESS_SIGV4_CANONICAL_H
#define KOFN_SERVER_ACCESS_SIGV4_CANONICAL_H

#include "server/access/sigv4.h"

/* A spelling: which parts stand as they were received instead of decoded and encoded again. */
#define SIGV4_RAW_PATH 1u
#define SIGV4_RAW_QUERY 2u
/* At most one of these says what else counts as a blank in a header's value. */
#define SIGV4_TABS 4u           /* as in the SDK for Java */
#define SIGV4_UNICODE_SPACES 8u /* and tabs, as in boto3 and minio-go */
#define SIGV4_SPELLINGS 12u

/* Writes the canonical request in one spelling. Returns false if that spelling cannot be made or
 * equals the canonical one. */
bool sigv4_canonical(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                     unsigned spelling, struct byte_writer *w);
void sigv4_string_to_sign(const struct sigv4 *a, struct slice canonical, struct byte_writer *w);

#endif
