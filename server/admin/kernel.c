/* kernel.c: selects the XOR kernel that the body of the request names. */
#include "codec/xor/blocks.h"
#include "server/admin/handlers.h"

#define KERNEL_NAME_BYTES_MAX 62

_waits_ struct admin_reply admin_kernel(struct worker *w, struct http_request *req) {
  _cleanup_(admin_body_free) struct slice name = {0};
  if (!req->has_body) return admin_message(400, "the body is the kernel's name");
  if (admin_body_read(req, KERNEL_NAME_BYTES_MAX, &name) < 0 ||
      xor_kernel_select((const char *)name.data) < 0) {
    json_t *known = json_pack("[s]", "auto");
    for (unsigned i = 0; xor_kernel_at(i); i++)
      json_array_append_new(known, json_string(xor_kernel_at(i)));
    return admin_json(
        400, json_pack("{s:s, s:o}", "error", "no such kernel on this machine", "kernels", known));
  }
  log_info("admin", "xor kernel is now %s", xor_kernel_name());
  return admin_message(200, "%s", xor_kernel_name());
}
