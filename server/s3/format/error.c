/* error.c: see error.h. */
#include "server/s3/format/error.h"

#include "config/base/err.h"
#include "server/xml/write.h"

#define ERROR_ROW(name, code, status, message) [name] = {code, status, message},
static const struct {
  const char *code;
  int status;
  const char *message;
} errors[S3E_COUNT] = {S3_ERROR_TABLE(ERROR_ROW)};

int s3_error_status(enum s3_error e) {
  return errors[e].status;
}
const char *s3_error_code(enum s3_error e) {
  return errors[e].code;
}
const char *s3_error_message(enum s3_error e) {
  return errors[e].message;
}

enum s3_error s3_error_of(int err, bool for_bucket) {
  static const struct {
    int err;
    enum s3_error e;
  } meanings[] = {
      {ERR_NO_SUCH_KEY, S3E_NO_SUCH_KEY},
      {ERR_NO_SUCH_VERSION, S3E_NO_SUCH_VERSION},
      {ERR_DELETE_MARKER, S3E_METHOD_NOT_ALLOWED},
      {ERR_NO_SUCH_BUCKET, S3E_NO_SUCH_BUCKET},
      {ERR_PRECONDITION, S3E_PRECONDITION},
      {ERR_CONFLICT, S3E_CONFLICT},
      {ERR_UPLOAD_OVER, S3E_NO_SUCH_UPLOAD},
      {ERR_BUCKET_DELETING, S3E_OPERATION_ABORTED},
      {ERR_BUCKET_NOT_EMPTY, S3E_BUCKET_NOT_EMPTY},
      {ERR_BUCKET_EXISTS, S3E_BUCKET_EXISTS},
      {ERR_UNKNOWN_OUTCOME, S3E_UNKNOWN_OUTCOME},
      {ERR_SLOW_DOWN, S3E_SLOW_DOWN},
      {ERR_BUCKET_QUOTA, S3E_QUOTA_OF_BUCKET},
      {ERR_USER_QUOTA, S3E_QUOTA_OF_USER},
      {ERR_NO_SPACE, S3E_INSUFFICIENT_STORAGE},
      {ERR_BAD_DIGEST, S3E_BAD_DIGEST},
      {ERR_BODY_SHORT, S3E_INCOMPLETE_BODY},
      {ERR_BODY_INVALID, S3E_INVALID_REQUEST},
      {ERR_BODY_LONG, S3E_ENTITY_TOO_LARGE},
      {ERR_TOO_LARGE, S3E_METADATA_TOO_LARGE},
      {ERR_TIMEOUT, S3E_REQUEST_TIMEOUT},
      {ERR_CLOCK, S3E_CLOCKS_IN_DOUBT},
      {ERR_UNAVAILABLE, S3E_UNAVAILABLE},
      {ERR_BUCKET_MOVING, S3E_UNAVAILABLE},
      {ERR_SHUTDOWN, S3E_UNAVAILABLE},
      {ERR_PEER_DOWN, S3E_UNAVAILABLE},
  };
  if (err == ERR_CONFLICT && for_bucket) return S3E_OPERATION_ABORTED;
  for (size_t i = 0; i < ARRAY_LEN(meanings); i++)
    if (meanings[i].err == err) return meanings[i].e;
  return S3E_INTERNAL;
}

void s3_error_body(struct byte_writer *w, const char *code, const char *message,
                   struct slice resource, const char *request_id, struct slice more) {
  xml_prolog(w);
  xml_open(w, "Error", nullptr);
  xml_text(w, "Code", slice_str(code));
  xml_text(w, "Message", slice_str(message));
  xml_text(w, "Resource", resource);
  xml_text(w, "RequestId", slice_str(request_id));
  xml_text(w, "HostId", slice_str(request_id));
  put_bytes(w, more);
  xml_close(w, "Error");
}

void s3_error_body_of_sts(struct byte_writer *w, enum s3_error e, const char *message,
                          const char *request_id) {
  xml_prolog(w);
  xml_open(w, "ErrorResponse", S3_STS_NAMESPACE);
  xml_open(w, "Error", nullptr);
  xml_text(w, "Type", slice_str(s3_error_status(e) >= 500 ? "Receiver" : "Sender"));
  xml_text(w, "Code", slice_str(s3_error_code(e)));
  xml_text(w, "Message", slice_str(message));
  xml_close(w, "Error");
  xml_text(w, "RequestId", slice_str(request_id));
  xml_close(w, "ErrorResponse");
}
