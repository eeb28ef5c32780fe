/* run.c: messages, input and requests; see run.h. */
#include "server/minio/mc/run.h"

#include <errno.h>
#include <stdarg.h>

#define DOCUMENT_BYTES_MAX (1u << 20)
#define ANSWER_ELEMENTS_MAX 200000

bool mc_fail(const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  fputs("mc: <ERROR> ", stderr);
  vfprintf(stderr, fmt, args);
  fputc('\n', stderr);
  va_end(args);
  return false;
}

bool mc_say(const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  vprintf(fmt, args);
  putchar('\n');
  va_end(args);
  return true;
}

char *mc_format(const char *fmt, ...) {
  char *text = nullptr;
  va_list args;
  va_start(args, fmt);
  const int len = vasprintf(&text, fmt, args);
  va_end(args);
  return alloc_checked(len < 0 ? nullptr : text);
}

bool mc_read_document(const char *path, char **ret_text) {
  FILE *file =
      strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0 ? stdin : fopen(path, "re");
  if (!file) return mc_fail("cannot read `%s`: %s", path, strerror(errno));
  _cleanup_free_ char *text = xcalloc(DOCUMENT_BYTES_MAX + 1, 1);
  const size_t len = fread(text, 1, DOCUMENT_BYTES_MAX, file);
  const bool whole = feof(file) && strlen(text) == len;
  if (file != stdin) fclose(file);
  if (!whole) return mc_fail("`%s` is not a readable text file of less than 1 MiB", path);
  *ret_text = TAKE(text);
  return true;
}

char *mc_read_line(void) {
  char line[1024];
  if (isatty(STDIN_FILENO) || !fgets(line, sizeof line, stdin)) line[0] = 0;
  return xmemdup(line, strcspn(line, "\r\n"));
}

_waits_ bool mc_try(struct mc *m, enum remote_method method, struct remote_call *call) {
  static const struct remote_caller anonymous;
  if (!json_string_length(json_object_get(m->alias, "accessKey"))) call->caller = &anonymous;
  if (!call->bucket.len) call->bucket = slice_str(m->bucket);
  return await_remote_write(m->store, method, call);
}

bool mc_fail_call(const struct mc *m, const struct remote_call *call) {
  return mc_fail("the request to `%s` failed: %s", m->target, call->words);
}

_waits_ bool mc_send(struct mc *m, enum remote_method method, struct remote_call *call) {
  return mc_try(m, method, call) || mc_fail_call(m, call);
}

bool mc_parse_answer(const struct remote_call *call, const char *root, struct xml_doc *ret_doc) {
  const struct slice xml = slice_of(call->answer.data, call->answer.len);
  return (xml_read(xml, ANSWER_ELEMENTS_MAX, ret_doc) == 0 && xml_is(ret_doc->root, root)) ||
         mc_fail("the answer is not a %s; does the alias name the S3 port?", root);
}

_waits_ bool mc_put_setting(struct mc *m, const char *name, const char *document) {
  REQUEST call = {0};
  remote_call_param(&call, name, SLICE_LIT(""));
  if (document) request_set_body(&call, slice_str(document));
  return mc_send(m, document ? REMOTE_PUT : REMOTE_DELETE, &call);
}
