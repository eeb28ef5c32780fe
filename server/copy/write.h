/* write.h: the headers that write the version at hand, and what follows from their answer. */
#ifndef KOFN_SERVER_COPY_WRITE_H
#define KOFN_SERVER_COPY_WRITE_H

#include "server/copy/job.h"

#define PUT_BYTES_MAX ((uint64_t)5 << 30)
#define WRITE_ID_BYTES 48

/* Returns true if the source's ETag follows from the bytes, and then gives its digest. */
bool write_etag_digest(const struct job *job, uint8_t ret_md5[MD5_LEN]);
/* Returns the source's checksum, if the target is to get it. */
struct stated_checksum write_checksum(const struct job *job);
/* Returns the name of the source's KMS key, without the rest of an ARN. It may be empty. */
struct slice write_key_name(const struct job *job);
/* Returns the groups of facts that the target is to get. */
unsigned write_groups(const struct job *job);

/* For the request that begins an object: its metadata, tags, ACL, lock and encryption. */
void write_describe(const struct job *job, struct remote_call *call);
/* Returns the id that the version gets at a kofn. It may be written into `room`. */
struct slice write_version_id(const struct job *job, char room[WRITE_ID_BYTES]);
/* For the request that commits a version: its id and time, and perhaps its ETag. */
void write_identify(const struct job *job, struct remote_call *call, bool with_etag);
/* Is job_outcome for a request of write_describe. */
enum outcome write_judge(struct job *job, const struct ask *ask);
/* Counts the version as arrived, by the answer that has committed it. */
void write_committed(struct job *job, const struct remote_call *call);

#endif
