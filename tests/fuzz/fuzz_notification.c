/* fuzz_notification.c: accepted notification rules mean the same once they are stored, and make a
 * message for any key. The same bytes also go to the parsers of a webhook's URL and cursor. */
#include <stdlib.h>

#include "config/url.h"
#include "server/s3/format/notification.h"
#include "storage/object/feed/lease.h"
#include "tests/fuzz/fuzz.h"

static void check_message(const struct s3_notification_rule *rule, struct slice key) {
  static const struct bucket_info bucket = {.name = "bucket"};
  struct s3_event event = {.bucket = &bucket, .key = key};
  event.region = event.host = event.principal = event.address = event.request_id = "";
  char *json = s3_event_json(&event, rule->id);
  FUZZ_CHECK(json);
  free(json);
  event.etag = "";
  event.attrs = &(struct attr){key, key};
  event.attr_count = 1;
  event.user_agent = key;
  json = s3_event_json_minio(&event, rule->id);
  FUZZ_CHECK(json);
  free(json);
}

static void check_rules(struct slice xml) {
  char words[S3_NOTIFICATION_WORDS_BYTES];
  struct s3_notification *sent, *stored;
  struct byte_writer w = {.max = 16u << 20};
  if (s3_notification_parse(xml, words, &sent) < 0) return;
  s3_notification_write(sent, &w);
  FUZZ_CHECK(s3_notification_parse(slice_of(w.data, w.len), words, &stored) == 0);
  FUZZ_CHECK(stored->rule_count == sent->rule_count);
  for (unsigned i = 0; i < sent->rule_count; i++) {
    const struct s3_notification_rule *a = &sent->rules[i], *b = &stored->rules[i];
    FUZZ_CHECK(strcmp(a->id, b->id) == 0 && strcmp(a->webhook, b->webhook) == 0);
    FUZZ_CHECK(a->types == b->types);
    FUZZ_CHECK(slice_eq(a->prefix, b->prefix) && slice_eq(a->suffix, b->suffix));
    check_message(b, slice_of(xml.data, MIN(xml.len, OBJECT_KEY_BYTES_MAX)));
  }
  s3_notification_free(sent);
  s3_notification_free(stored);
  byte_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct url url;
  struct lease_text cursor;
  if (size == 0) return 0;
  check_rules(slice_of(data, size));
  if (lease_parse(0, slice_of(data, size), &cursor) == 0)
    FUZZ_CHECK(strlen(cursor.holder) <= CONFIG_NAME_BYTES_MAX);
  char *text = strndup((const char *)data, size);
  if (text && !url_parse(text, &url))
    FUZZ_CHECK(url.target[0] == '/' && !strpbrk(url.target, " \r\n"));
  free(text);
  return 0;
}
