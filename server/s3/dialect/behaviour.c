/* behaviour.c: see behaviour.h. */
#include "server/s3/dialect/behaviour.h"

static const struct s3_behaviour aws = {0};

static const struct s3_behaviour minio = {
    .drops_leading_slashes = true,
    .source_plus_is_literal = true,
    .source_may_be_loose = true,
    .refuses_odd_segments = true,

    .has_no_owner = true,
    .ignores_acls = true,
    .policy_is_for_anonymous = true,
    .readers_see_missing = true,
    .cors_is_open = true,

    .aborts_idle_uploads = true,
    .abort_is_idempotent = true,
    .lists_all_parts = true,
    .completes_briefly = true,

    .is_lenient = true,
    .refuses_extensions = true,
    .takes_any_location = true,
    .length_is_optional = true,
    .ignores_redirects = true,
    .guesses_types = true,

    .sends_etag_header = true,
    .lists_metadata = true,
    .always_next_marker = true,
    .anonymous_overrides = true,
};

const struct s3_behaviour *s3_behaviour(enum dialect dialect) {
  return dialect == DIALECT_MINIO ? &minio : &aws;
}
