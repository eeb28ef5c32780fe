/* behaviour.h: the table of what a bucket does differently in each dialect (docs/use/dialects.md).
 *
 * Handlers read a member of the bucket's row, and do not compare dialects themselves. Every flag is
 * false for AWS. What a policy means in each dialect is in server/identity/policy. */
#ifndef KOFN_SERVER_S3_DIALECT_BEHAVIOUR_H
#define KOFN_SERVER_S3_DIALECT_BEHAVIOUR_H

#include "config/dialect.h"

struct s3_behaviour {
  /* Keys. */
  bool drops_leading_slashes;  /* unless the bucket keeps them: see key/slashes.h */
  bool source_plus_is_literal; /* In a copy's source, + is a space only if just that key exists. */
  bool source_may_be_loose;    /* A copy's source may have a bare % or an empty version id. */
  bool refuses_odd_segments;   /* A new key has no empty segment, . or .., except from root. */

  /* Access. */
  bool has_no_owner; /* The creator has no rights as such, and no expected owner is checked. */
  bool ignores_acls;
  bool policy_is_for_anonymous; /* The bucket's policy does not apply to signed requests. */
  bool readers_see_missing;     /* NoSuchKey needs the right to read the key, not to list it. */
  bool cors_is_open;            /* to all origins, unless rules or the configuration name some */

  /* Multipart uploads. */
  bool aborts_idle_uploads;
  bool abort_is_idempotent;
  bool lists_all_parts;   /* A page has up to 10,000 parts. */
  bool completes_briefly; /* The answer has only a checksum that the client asked for. */

  /* Requests. */
  bool is_lenient;         /* see server/s3/lenient.h and lenient_xml.h */
  bool refuses_extensions; /* of MinIO that kofn lacks, and that AWS would ignore */
  bool takes_any_location;
  bool length_is_optional; /* A PUT without Content-Length is empty. */
  bool ignores_redirects;  /* x-amz-website-redirect-location */
  bool guesses_types;      /* for an empty Content-Type, and for a form without one */

  /* Answers. */
  bool sends_etag_header; /* also for CopyObject and CompleteMultipartUpload */
  bool lists_metadata;
  bool always_next_marker;  /* also in a list without a delimiter */
  bool anonymous_overrides; /* response-* parameters that cannot turn an object into a page */
};

const struct s3_behaviour *s3_behaviour(enum dialect dialect);

#endif
