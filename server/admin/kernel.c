/* kernel.c: selects the XOR kernel that the body of the request names. */
#include <stdlib.h>

#include "codec/xor/blocks.h"
#include "server/admin/handlers.h"

struct kernel_op {
  struct http_request *req;
  uint8_t name[64];
};

static void kernel_read(void *arg, int err, size_t n) {
  struct kernel_op *op = arg;
  struct http_request *req = op->req;
  op->name[MIN(n, sizeof op->name - 1)] = 0;
  if (err < 0 || n >= sizeof op->name - 1 || xor_kernel_select((char *)op->name) < 0) {
    json_t *known = json_pack("[s]", "auto");
    for (unsigned i = 0; xor_kernel_at(i); i++)
      json_array_append_new(known, json_string(xor_kernel_at(i)));
    admin_answer_json(
        req, 400,
        json_pack("{s:s, s:o}", "error", "no such kernel on this machine", "kernels", known));
  } else {
    log_info("admin", "xor kernel is now %s", xor_kernel_name());
    admin_answer_words(req, 200, xor_kernel_name());
  }
  free(op);
}

void admin_kernel(struct worker *w, struct http_request *req) {
  struct kernel_op *op = req->has_body ? calloc(1, sizeof *op) : NULL;
  if (!op) {
    admin_answer_words(req, 400, "the body is the kernel's name");
    return;
  }
  op->req = req;
  req->body.ops->read(&req->body, op->name, sizeof op->name - 1, kernel_read, op);
}
