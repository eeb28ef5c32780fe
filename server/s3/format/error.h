/* error.h: every S3 error that kofn answers, in one table: code, status, message.
 * Source: Amazon S3 API reference, "List of error codes". */
#ifndef KOFN_SERVER_S3_FORMAT_ERROR_H
#define KOFN_SERVER_S3_FORMAT_ERROR_H

#include "config/base/bytes.h"

#define S3_STS_NAMESPACE "https://sts.amazonaws.com/doc/2011-06-15/"

/* Each row gives an error's name, its code, its status and its usual message. */
#define S3_ERROR_TABLE(X)                                                                          \
  X(S3E_ACCESS_DENIED, "AccessDenied", 403, "Access Denied")                                       \
  X(S3E_ACCESS_FORBIDDEN, "AccessForbidden", 403, "CORSResponse: This request is not allowed.")    \
  X(S3E_ACL_NOT_SUPPORTED, "AccessControlListNotSupported", 400,                                   \
    "The bucket does not allow ACLs. Grant access with a bucket policy, or change its ownership"   \
    " controls.")                                                                                  \
  X(S3E_AUTH_HEADER_MALFORMED, "AuthorizationHeaderMalformed", 400,                                \
    "The authorization header that you provided is not valid.")                                    \
  X(S3E_AUTH_QUERY_PARAMETERS, "AuthorizationQueryParametersError", 400,                           \
    "The authorization query parameters are not valid.")                                           \
  X(S3E_AUTH_UNSUPPORTED, "InvalidRequest", 400,                                                   \
    "The authorization mechanism you have provided is not supported. Please use "                  \
    "AWS4-HMAC-SHA256.")                                                                           \
  X(S3E_BAD_DIGEST, "BadDigest", 400,                                                              \
    "The Content-MD5 or checksum value that you specified did not match what the server "          \
    "received.")                                                                                   \
  X(S3E_BAD_REQUEST, "BadRequest", 400, "The request is malformed.")                               \
  X(S3E_BUCKET_EXISTS, "BucketAlreadyExists", 409,                                                 \
    "The requested bucket name is not available. The bucket namespace is shared by all users of"   \
    " the system. Please select a different name and try again.")                                  \
  X(S3E_BUCKET_NOT_EMPTY, "BucketNotEmpty", 409, "The bucket you tried to delete is not empty.")   \
  X(S3E_BUCKET_OWNED_BY_YOU, "BucketAlreadyOwnedByYou", 409,                                       \
    "Your previous request to create the named bucket succeeded and you already own it.")          \
  X(S3E_CHECKSUM_MISMATCH, "XAmzContentChecksumMismatch", 400,                                     \
    "The checksum that was sent does not match the body that was received.")                       \
  X(S3E_CONFLICT, "ConditionalRequestConflict", 409,                                               \
    "The conditional request cannot succeed due to a conflicting operation against this "          \
    "resource.")                                                                                   \
  X(S3E_CONTENT_SHA256_MISMATCH, "XAmzContentSHA256Mismatch", 400,                                 \
    "The provided 'x-amz-content-sha256' header does not match what was computed.")                \
  X(S3E_ENCRYPTION_NOT_FOUND, "ServerSideEncryptionConfigurationNotFoundError", 404,               \
    "The server side encryption configuration was not found.")                                     \
  X(S3E_ENTITY_TOO_LARGE, "EntityTooLarge", 400,                                                   \
    "Your proposed upload exceeds the maximum allowed size")                                       \
  X(S3E_ENTITY_TOO_SMALL, "EntityTooSmall", 400,                                                   \
    "Your proposed upload is smaller than the minimum allowed size")                               \
  X(S3E_EXPIRED_TOKEN, "ExpiredToken", 400, "The provided token has expired.")                     \
  X(S3E_ILLEGAL_LOCATION, "IllegalLocationConstraintException", 400,                               \
    "The location constraint is incompatible for the region specific endpoint this request was "   \
    "sent to.")                                                                                    \
  X(S3E_ILLEGAL_VERSIONING, "IllegalVersioningConfigurationException", 400,                        \
    "The Versioning element must be specified")                                                    \
  X(S3E_IMPORT_CONFLICT, "ImportConflict", 412,                                                    \
    "A client has written or deleted this here, so the import leaves it alone.")                   \
  X(S3E_INCOMPLETE_BODY, "IncompleteBody", 400,                                                    \
    "You did not provide the number of bytes specified by the Content-Length HTTP header")         \
  X(S3E_INSUFFICIENT_STORAGE, "InsufficientStorage", 507,                                          \
    "Too many drives are full to store this object.")                                              \
  X(S3E_INTERNAL, "InternalError", 500, "We encountered an internal error. Please try again.")     \
  X(S3E_INVALID_ACCESS_KEY, "InvalidAccessKeyId", 403,                                             \
    "The AWS Access Key Id you provided does not exist in our records.")                           \
  X(S3E_INVALID_ACL_OWNERSHIP, "InvalidBucketAclWithObjectOwnership", 400,                         \
    "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting.")             \
  X(S3E_INVALID_ARGUMENT, "InvalidArgument", 400, "A parameter has a value that is not allowed.")  \
  X(S3E_INVALID_BUCKET_NAME, "InvalidBucketName", 400, "The specified bucket is not valid.")       \
  X(S3E_INVALID_BUCKET_STATE, "InvalidBucketState", 409,                                           \
    "The request is not valid for the current state of the bucket.")                               \
  X(S3E_INVALID_DIGEST, "InvalidDigest", 400, "The Content-MD5 you specified was invalid.")        \
  X(S3E_INVALID_ENCRYPTION, "InvalidEncryptionAlgorithmError", 400,                                \
    "The encryption request you specified is not valid.")                                          \
  X(S3E_INVALID_LOCATION, "InvalidLocationConstraint", 400,                                        \
    "The specified location-constraint is not valid")                                              \
  X(S3E_INVALID_PART, "InvalidPart", 400,                                                          \
    "One or more of the specified parts could not be found.  The part may not have been "          \
    "uploaded, or the specified entity tag may not match the part's entity tag.")                  \
  X(S3E_INVALID_PART_NUMBER, "InvalidPartNumber", 416,                                             \
    "The requested part number is not satisfiable.")                                               \
  X(S3E_INVALID_PART_ORDER, "InvalidPartOrder", 400,                                               \
    "The list of parts was not in ascending order. Parts must be ordered by part number.")         \
  X(S3E_INVALID_POLICY_DOCUMENT, "InvalidPolicyDocument", 400,                                     \
    "The content of the form does not meet the conditions of the policy document.")                \
  X(S3E_INVALID_RANGE, "InvalidRange", 416, "The requested range is not satisfiable")              \
  X(S3E_INVALID_COPY_RANGE, "InvalidRange", 400,                                                   \
    "The range extends beyond the end of the source object.")                                      \
  X(S3E_INVALID_REQUEST, "InvalidRequest", 400, "The request is malformed.")                       \
  X(S3E_INVALID_RETENTION_PERIOD, "InvalidRetentionPeriod", 400,                                   \
    "Default retention period must be a positive integer value of at most 36500 days or 100 "      \
    "years.")                                                                                      \
  X(S3E_INVALID_STORAGE_CLASS, "InvalidStorageClass", 400,                                         \
    "The storage class you specified is not valid")                                                \
  X(S3E_INVALID_LOG_TARGET, "InvalidTargetBucketForLogging", 400,                                  \
    "The target bucket must exist and have the same owner.")                                       \
  X(S3E_INVALID_TAG, "InvalidTag", 400, "A tag is not allowed, or there are too many.")            \
  X(S3E_INVALID_TOKEN, "InvalidToken", 400,                                                        \
    "The provided token is malformed or otherwise invalid.")                                       \
  X(S3E_INVALID_URI, "InvalidURI", 400, "Couldn't parse the specified URI.")                       \
  X(S3E_KEY_TOO_LONG, "KeyTooLongError", 400, "Your key is too long")                              \
  X(S3E_KMS_NOT_FOUND, "KMS.NotFoundException", 400,                                               \
    "The key id names none of this server's encryption keys.")                                     \
  X(S3E_LIFECYCLE_NOT_FOUND, "NoSuchLifecycleConfiguration", 404,                                  \
    "The lifecycle configuration does not exist")                                                  \
  X(S3E_MALFORMED_ACL, "MalformedACLError", 400,                                                   \
    "The XML you provided was not well-formed or did not validate against our published schema.")  \
  X(S3E_MALFORMED_POLICY, "MalformedPolicy", 400, "The policy is not valid.")                      \
  X(S3E_MALFORMED_POST, "MalformedPOSTRequest", 400,                                               \
    "The body of your POST request is not well-formed multipart/form-data.")                       \
  X(S3E_MALFORMED_TRAILER, "MalformedTrailerError", 400,                                           \
    "The request contained trailing data that was not well-formed.")                               \
  X(S3E_MALFORMED_XML, "MalformedXML", 400,                                                        \
    "The XML you provided was not well-formed or did not validate against our published schema")   \
  X(S3E_MAX_MESSAGE_LENGTH, "MaxMessageLengthExceeded", 400, "Your request was too big.")          \
  X(S3E_MAX_POST_FIELDS, "MaxPostPreDataLengthExceeded", 400,                                      \
    "Your POST request fields preceding the upload file were too large.")                          \
  X(S3E_METADATA_TOO_LARGE, "MetadataTooLarge", 400,                                               \
    "Your metadata headers exceed the maximum allowed metadata size")                              \
  X(S3E_METHOD_NOT_ALLOWED, "MethodNotAllowed", 405,                                               \
    "The specified method is not allowed against this resource.")                                  \
  X(S3E_MISSING_LENGTH, "MissingContentLength", 411,                                               \
    "You must provide the Content-Length HTTP header.")                                            \
  X(S3E_MISSING_SECURITY_HEADER, "MissingSecurityHeader", 400,                                     \
    "Your request was missing a required header.")                                                 \
  X(S3E_NOT_IMPLEMENTED, "NotImplemented", 501,                                                    \
    "This sub-resource or header is not offered by this server.")                                  \
  X(S3E_NO_OBJECT_LOCK, "NoSuchObjectLockConfiguration", 404,                                      \
    "The specified object does not have a ObjectLock configuration")                               \
  X(S3E_NO_SUCH_BUCKET, "NoSuchBucket", 404, "The specified bucket does not exist")                \
  X(S3E_NO_SUCH_CORS, "NoSuchCORSConfiguration", 404, "The CORS configuration does not exist")     \
  X(S3E_NO_SUCH_KEY, "NoSuchKey", 404, "The specified key does not exist.")                        \
  X(S3E_NO_SUCH_POLICY, "NoSuchBucketPolicy", 404, "The bucket policy does not exist")             \
  X(S3E_NO_SUCH_TAG_SET, "NoSuchTagSet", 404, "The TagSet does not exist.")                        \
  X(S3E_NO_SUCH_UPLOAD, "NoSuchUpload", 404,                                                       \
    "The specified upload does not exist. The upload ID may be invalid, or the upload may have "   \
    "been aborted or completed.")                                                                  \
  X(S3E_NO_SUCH_VERSION, "NoSuchVersion", 404, "The specified version does not exist.")            \
  X(S3E_NO_SUCH_WEBSITE, "NoSuchWebsiteConfiguration", 404,                                        \
    "The specified bucket does not have a website configuration.")                                 \
  X(S3E_OBJECT_LOCK_NOT_FOUND, "ObjectLockConfigurationNotFoundError", 404,                        \
    "Object Lock configuration does not exist for this bucket.")                                   \
  X(S3E_OPERATION_ABORTED, "OperationAborted", 409,                                                \
    "A conflicting conditional operation is currently in progress against this resource. Please"   \
    " try again.")                                                                                 \
  X(S3E_OWNERSHIP_NOT_FOUND, "OwnershipControlsNotFoundError", 404,                                \
    "The bucket ownership controls were not found.")                                               \
  X(S3E_PRECONDITION, "PreconditionFailed", 412,                                                   \
    "At least one of the pre-conditions you specified did not hold")                               \
  X(S3E_PUBLIC_ACCESS_NOT_FOUND, "NoSuchPublicAccessBlockConfiguration", 404,                      \
    "The public access block configuration was not found.")                                        \
  X(S3E_QUOTA_OF_BUCKET, "QuotaExceeded", 403, "This write would exceed the quota of the bucket.") \
  X(S3E_QUOTA_OF_USER, "QuotaExceeded", 403,                                                       \
    "This write would exceed the quota of the bucket's owner.")                                    \
  X(S3E_REPLICATION_NOT_FOUND, "ReplicationConfigurationNotFoundError", 404,                       \
    "The replication configuration was not found.")                                                \
  X(S3E_REQUEST_TIMEOUT, "RequestTimeout", 400,                                                    \
    "Your socket connection to the server was not read from or written to within the timeout "     \
    "period. Idle connections will be closed.")                                                    \
  X(S3E_SIGNATURE_MISMATCH, "SignatureDoesNotMatch", 403,                                          \
    "The request signature we calculated does not match the signature you provided. Check your "   \
    "key and signing method.")                                                                     \
  X(S3E_SLOW_DOWN, "SlowDown", 503, "Please reduce your request rate.")                            \
  X(S3E_STS_EXPIRED_IDENTITY, "ExpiredTokenException", 400, "The token has expired.")              \
  X(S3E_STS_INVALID_ACTION, "InvalidAction", 400, "The action is not offered.")                    \
  X(S3E_STS_INVALID_IDENTITY, "InvalidIdentityToken", 400, "The token is not valid.")              \
  X(S3E_STS_MALFORMED_POLICY, "MalformedPolicyDocument", 400, "The policy is not valid.")          \
  X(S3E_STS_POLICY_TOO_LARGE, "PackedPolicyTooLarge", 400, "The policy is too long.")              \
  X(S3E_STS_PROVIDER, "IDPCommunicationError", 400, "The provider cannot be reached.")             \
  X(S3E_STS_UNKNOWN_KEY, "InvalidClientTokenId", 403, "The access key or its token is not valid.") \
  X(S3E_STS_UNSIGNED, "MissingAuthenticationToken", 403, "The request must be signed.")            \
  X(S3E_STS_VALIDATION, "ValidationError", 400, "A parameter is not valid.")                       \
  X(S3E_TIME_TOO_SKEWED, "RequestTimeTooSkewed", 403,                                              \
    "The difference between the request time and the current time is too large.")                  \
  X(S3E_UNAVAILABLE, "ServiceUnavailable", 503,                                                    \
    "Too few drives are in reach to answer; try again.")                                           \
  X(S3E_CLOCKS_IN_DOUBT, "ServiceUnavailable", 503,                                                \
    "The clocks of the hosts are in doubt; try again when they are set.")                          \
  X(S3E_UNEXPECTED_CONTENT, "UnexpectedContent", 400, "This request does not support content.")    \
  X(S3E_UNKNOWN_OUTCOME, "ServiceUnavailable", 503,                                                \
    "Too few drives acknowledged the write: it may or may not have taken effect; try again.")      \
  X(S3E_UNRESOLVABLE_EMAIL, "UnresolvableGrantByEmailAddress", 400,                                \
    "The email address you provided does not match any account on record.")

#define S3_ERROR_NAME_(name, code, status, message) name,
enum s3_error {
  S3E_NONE, /* The request goes on. This value has no row in the table. */
  S3_ERROR_TABLE(S3_ERROR_NAME_) S3E_COUNT
};

int s3_error_status(enum s3_error e);
const char *s3_error_code(enum s3_error e);
const char *s3_error_message(enum s3_error e);

/* Translates an error of the object layer. With `for_bucket` a race becomes OperationAborted
 * instead of ConditionalRequestConflict. */
enum s3_error s3_error_of(int err, bool for_bucket);

/* Appends the <Error> document. `resource` may be empty; `more` is XML. */
void s3_error_body(struct byte_writer *w, const char *code, const char *message,
                   struct slice resource, const char *request_id, struct slice more);
/* Appends the <ErrorResponse> document, which clients expect of STS. */
void s3_error_body_of_sts(struct byte_writer *w, enum s3_error e, const char *message,
                          const char *request_id);

#endif
