/* admin_test.c: a route is closed unless its row opens it, and only these rows do. */
#include "server/admin/admin.h"

#include <criterion/criterion.h>

#include "config/config.h"

static const char *const checks[] = {"/health/live", "/health/ready", nullptr};
static const char *const inspected[] = {
    "/admin/v1/status",      "/admin/v1/heal",    "/admin/v1/where",
    "/admin/v1/drive",       "/admin/v1/replace", "/admin/v1/cluster",
    "/admin/v1/lost/accept", "/admin/v1/lost",    "/admin/v1/log",
    "/admin/v1/buckets",     "/admin/v1/quota",   "/admin/v1/replication",
    "/admin/v1/traffic",     "/metrics",          nullptr};

static bool is_get_of(const struct admin_route *r, const char *const *paths) {
  while (*paths && strcmp(*paths, r->path) != 0) paths++;
  return *paths && r->method == HTTP_M_GET;
}

static void expect(const struct admin_route *r, bool is_check, bool inspects) {
  static struct config plain, with_metrics = {.server.public_metrics = true};
  static struct principal anna = {.name = "anna"}, boss = {.name = "root", .is_root = true};
  static struct s3_identity user_key = {.principal = &anna}, root_key = {.principal = &boss},
                            reader_key = {.principal = &boss, .policy.kind = KEY_POLICY_READONLY};
  const struct operator_asks user = {&user_key}, reader = {&reader_key}, root = {&root_key};
  /* The directory judges for itself. */
  const bool any_key = is_check || (r->run_keyed && !r->action);
  cr_assert_eq(admin_route_is_public(r, &plain), is_check, "%s", r->path);
  cr_assert_eq(admin_route_is_public(r, &with_metrics),
               is_check || strcmp(r->path, "/metrics") == 0, "%s", r->path);
  cr_assert_eq(admin_route_takes_key(r, &user, nullptr), any_key, "%s", r->path);
  cr_assert_eq(admin_route_takes_key(r, &reader, nullptr), any_key || inspects, "%s", r->path);
  cr_assert(admin_route_takes_key(r, &root, nullptr), "%s", r->path);
}

Test(admin_routes, a_new_row_is_closed) {
  expect(&(struct admin_route){HTTP_M_GET, "/admin/v1/new"}, false, false);
  expect(&(struct admin_route){HTTP_M_GET, "/health/new"}, false, false);
}

Test(admin_routes, each_route_keeps_its_permission) {
  size_t opened = 0;
  for (const struct admin_route *r = admin_routes; r->path; r++) {
    expect(r, is_get_of(r, checks), is_get_of(r, inspected));
    opened += r->permission != ADMIN_MANAGE;
  }
  cr_assert_eq(opened, (ARRAY_LEN(checks) - 1) + (ARRAY_LEN(inspected) - 1));
}
