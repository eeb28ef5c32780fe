/* err.h: every error of kofn in one table.
 *
 * A function that can fail returns int: 0 or more is success, negative is an error. System errors
 * are -errno (libuv's are the same numbers on Linux); kofn's own begin below ERR_BASE, so one int
 * holds both. */
#ifndef KOFN_CONFIG_BASE_ERR_H
#define KOFN_CONFIG_BASE_ERR_H

#include "config/base/base.h"

#define ERR_BASE (-10000)

/* Each row gives an error's name and its message for the log. */
#define ERR_TABLE(X)                                                                          \
  X(ERR_CORRUPT, "stored bytes fail their checksum")                                          \
  X(ERR_NOT_FOUND, "no such entry")                                                           \
  X(ERR_TIMEOUT, "no answer within the deadline")                                             \
  X(ERR_CANCELLED, "cancelled by the caller")                                                 \
  X(ERR_PEER_DOWN, "the drive's host cannot be reached")                                      \
  X(ERR_PROTOCOL, "a message violates the protocol between hosts")                            \
  X(ERR_PROMISED, "refused: a higher version was promised or stored")                         \
  X(ERR_FLOOR, "refused: the write's version is too old for this drive")                      \
  X(ERR_STALE_EPOCH, "refused: the request used an outdated layout")                          \
  X(ERR_CLOCK, "refused: the clocks of the hosts are in doubt")                               \
  X(ERR_VER_REUSED, "refused: the version is stored with another operation")                  \
  X(ERR_BUCKET_DELETING, "refused: the bucket is being deleted")                              \
  X(ERR_UPLOAD_OVER, "refused: the multipart upload was aborted or its object is gone")       \
  X(ERR_NO_SPACE, "the drive is full: it is out of space, inodes or index space")             \
  X(ERR_NO_CHUNK, "the drive has no intact chunk of this data")                               \
  X(ERR_DRIVE_FAILED, "the drive is out of service after an I/O error")                       \
  X(ERR_TOO_LARGE, "a limit was exceeded")                                                    \
  X(ERR_INVALID, "an argument that is not allowed")                                           \
  X(ERR_UNAVAILABLE, "too few drives answer")                                                 \
  X(ERR_UNKNOWN_OUTCOME, "too few drives acknowledged; the write may or may not take effect") \
  X(ERR_PRECONDITION, "the condition of the request is false")                                \
  X(ERR_CONFLICT, "another conditional write of this key is going on")                        \
  X(ERR_DONE, "the operation has already taken effect")                                       \
  X(ERR_OVERTAKEN, "a later write has superseded it")                                         \
  X(ERR_BAD_DIGEST, "the body does not match the digest that was sent")                       \
  X(ERR_BODY_SHORT, "the body ended before its length")                                       \
  X(ERR_BODY_LONG, "the body is longer than the largest object")                              \
  X(ERR_BODY_INVALID, "the body's framing is malformed")                                      \
  X(ERR_CLIENT_GONE, "the client closed the connection")                                      \
  X(ERR_SLOW_DOWN, "no buffer became free in time")                                           \
  X(ERR_NO_SUCH_KEY, "no such object")                                                        \
  X(ERR_NO_SUCH_VERSION, "no such version of the object")                                     \
  X(ERR_DELETE_MARKER, "the version is a delete marker")                                      \
  X(ERR_NO_SUCH_BUCKET, "no such bucket")                                                     \
  X(ERR_BUCKET_EXISTS, "the bucket exists")                                                   \
  X(ERR_BUCKET_NOT_EMPTY, "the bucket holds objects")                                         \
  X(ERR_CONFIG, "the configuration is refused")                                               \
  X(ERR_REFUSED, "refused: membership, identity or version differs")                          \
  X(ERR_BUSY, "in use by another process")                                                    \
  X(ERR_SHUTDOWN, "the host is stopping")                                                     \
  X(ERR_NO_VOTE, "the drive has lost data and is copying it from its peers")                  \
  X(ERR_TICKET, "refused: garbage collection may have run since the heal began")              \
  X(ERR_NO_REGISTER, "refused: the drive knows no such upload")                               \
  X(ERR_BUCKET_QUOTA, "the quota of the bucket is reached")                                   \
  X(ERR_USER_QUOTA, "the quota of the bucket's owner is reached")                             \
  X(ERR_BUCKET_MOVING, "refused: the bucket is changing its pool")

enum err {
  ERR_FIRST_ = ERR_BASE - 1000,
#define ERR_ENUM_(name, words) name,
  ERR_TABLE(ERR_ENUM_)
#undef ERR_ENUM_
      ERR_END_
};

/* Returns the constant's name ("ERR_TIMEOUT", "EIO") in static storage, never NULL. */
const char *err_name(int err);
/* Returns a short readable message in static storage, never NULL. */
const char *err_words(int err);
/* Returns true if the table has this error. Callers use it to check an error sent by a peer. */
bool err_known(int err);

#endif
