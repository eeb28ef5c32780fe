/* region.c: see region.h. */
#include "server/s3/bucket/region.h"

#include "config/config.h"

static struct slice region_asked(const struct s3_op *op) {
  return op->auth.scheme == S3_SCHEME_V4 ? op->auth.v4.region
                                         : slice_str(op->s3->config->server.region);
}

/* eu-west-3, us-gov-east-1: what AWS calls its regions, those to come included. */
static bool looks_like_region(struct slice name) {
  unsigned dashes = 0;
  for (size_t i = 0; i < name.len; i++) {
    uint8_t c = name.data[i];
    dashes += c == '-';
    if (c != '-' && !(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9')) return false;
  }
  return dashes >= 2 && name.data[name.len - 1] >= '1' && name.data[name.len - 1] <= '9';
}

/* The region that a LocationConstraint means; data == NULL: none, only a pool or nothing. */
static struct slice region_meant(const struct s3_op *op, struct slice location) {
  bool pool = cluster_map_find_pool(op->s3->objects->map, location) > MAP_POOL_SYSTEM;
  if (slice_eq(location, SLICE_LIT("EU"))) return SLICE_LIT("eu-west-1");
  if (location.len == 0 || (pool && !looks_like_region(location)))
    return (struct slice){nullptr, 0};
  return location;
}

bool s3_region_first(const struct s3_op *op) {
  return slice_eq(region_asked(op), SLICE_LIT(S3_REGION_FIRST));
}

bool s3_region_elsewhere(const struct s3_op *op, struct slice location) {
  struct slice region = region_meant(op, location);
  return region.data && !slice_eq(region, SLICE_LIT(S3_REGION_FIRST));
}

struct slice s3_region_of(const struct s3_op *op, const struct bucket_info *bucket) {
  struct slice region = region_meant(op, slice_str(bucket->location));
  return region.data ? region : slice_str(op->s3->config->server.region);
}

bool s3_region_allowed(const struct s3_op *op, struct slice location) {
  struct slice region = region_meant(op, location);
  if (location.len > CONFIG_NAME_BYTES_MAX) return false;
  return slice_eq(region, SLICE_LIT(S3_REGION_FIRST)) || slice_eq(region, region_asked(op)) ||
         slice_eq(location, region_asked(op)) ||
         slice_eq(location, slice_str(op->s3->config->server.region)) ||
         (s3_region_first(op) && looks_like_region(region));
}
