/* admin_test.c: a route is closed unless its row opens it, and only these rows do. */
#include "server/admin/admin.h"

#include <criterion/criterion.h>

#include "config/config.h"

static const char *const monitored[] = {"/health/live", "/health/ready", "/metrics", nullptr};
static const char *const inspected[] = {"/admin/v1/status",      "/admin/v1/heal",
                                        "/admin/v1/where",       "/admin/v1/drive",
                                        "/admin/v1/replace",     "/admin/v1/cluster",
                                        "/admin/v1/lost/accept", "/admin/v1/lost",
                                        "/admin/v1/log",         "/admin/v1/buckets",
                                        "/admin/v1/quota",       "/admin/v1/replication",
                                        "/admin/v1/traffic",     nullptr};

static bool is_get_of(const struct admin_route *r, const char *const *paths) {
  while (*paths && strcmp(*paths, r->path) != 0) paths++;
  return *paths && r->method == HTTP_M_GET;
}

static void expect(const struct admin_route *r, bool monitors, bool inspects) {
  static struct config plain, with_tls = {.server.tls_count = 1},
                              with_auth = {.server.metrics_auth = true};
  static struct principal anna = {.name = "anna"}, boss = {.name = "root", .is_root = true};
  static struct s3_identity user_key = {.principal = &anna}, root_key = {.principal = &boss},
                            reader_key = {.principal = &boss, .policy.kind = KEY_POLICY_READONLY};
  const struct operator_asks user = {&user_key}, reader = {&reader_key}, root = {&root_key};
  /* The directory judges for itself. */
  const bool any_key = monitors || (r->run_keyed && !r->action);
  /* Behind a proxy, the user of a local connection is not known. */
  static struct http_request far, near = {.origin = {.local = true, .proxied = true}};
  const bool opened = monitors || inspects;
  cr_assert_eq(admin_route_is_open(r, &plain, &far), opened, "%s", r->path);
  cr_assert_eq(admin_route_is_open(r, &with_tls, &far), monitors, "%s", r->path);
  cr_assert_not(admin_route_is_open(r, &with_auth, &far), "%s", r->path);
  cr_assert_eq(admin_route_is_open(r, &with_auth, &near), opened, "%s", r->path);
  cr_assert_eq(admin_route_takes_key(r, &user, nullptr), any_key, "%s", r->path);
  cr_assert_eq(admin_route_takes_key(r, &reader, nullptr),
               any_key || (opened && r->method == HTTP_M_GET), "%s", r->path);
  cr_assert(admin_route_takes_key(r, &root, nullptr), "%s", r->path);
}

Test(admin_routes, a_new_row_is_closed) {
  expect(&(struct admin_route){HTTP_M_GET, "/admin/v1/new"}, false, false);
  expect(&(struct admin_route){HTTP_M_GET, "/health/new"}, false, false);
}

Test(admin_routes, each_route_keeps_its_permission) {
  size_t opened = 0;
  for (const struct admin_route *r = admin_routes; r->path; r++) {
    const bool kernel = r->method == HTTP_M_PUT && strcmp(r->path, "/admin/v1/xor-kernel") == 0;
    expect(r, is_get_of(r, monitored), kernel || is_get_of(r, inspected));
    opened += r->permission != ADMIN_MANAGE;
  }
  cr_assert_eq(opened, (ARRAY_LEN(monitored) - 1) + (ARRAY_LEN(inspected) - 1) + 1);
}
