/* files.c: serves the files of web/ as they are. embed.cmake makes the rows of their table. */
#include "server/console/op.h"

/* With trusted types and no policy for them, the browser refuses to make markup of any string. */
#define PAGE_POLICY                                                                             \
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; " \
  "frame-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'self'; "                 \
  "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

static const struct {
  const char *path, *type;
  const void *text;
} files[] = {
#include <console_files.inc>
};

void console_file(struct http_request *req) {
  const struct slice path = req->path.len == 1 ? SLICE_LIT("/index.html") : req->path;
  const bool reads = req->method == HTTP_M_GET || req->method == HTTP_M_HEAD;
  for (size_t i = 0; reads && i < ARRAY_LEN(files); i++) {
    if (!slice_eq(path, slice_str(files[i].path))) continue;
    http_header_addf(req, "Content-Type", "%s; charset=utf-8", files[i].type);
    http_header_add(req, "Content-Security-Policy", PAGE_POLICY);
    http_header_add(req, "Cross-Origin-Opener-Policy", "same-origin");
    http_header_add(req, "Referrer-Policy", "no-referrer");
    http_respond(req, 200, slice_str(files[i].text));
    return;
  }
  admin_send(req,
             admin_message(404, "This is kofn's console. S3 has another port (server.s3_listen)."));
}
