/* anonymous.c: checks which buckets anonymous callers can reach, and prints the result.
 *
 * A bucket is "private" only if its settings and the ACLs of all its versions have been checked. */

#include <stdio.h>

#include "server/cmd/bucket/shared.h"

#define PAGE_VERSIONS 1000
/* Without --scan, the buckets share a budget of versions. Each gets at least the minimum. */
#define BUDGET_VERSIONS 50000
#define BUCKET_VERSIONS_MIN 100
#define BUCKET_VERSIONS_MAX 5000

#define PAGE_BUCKETS 1000

#define NEEDS_SCAN "not all object ACLs were read; --scan reads them all"

/* Replaces *page with the next one. Returns NULL, or a new string that says why it cannot. */
static json_t *page_fetch(const struct cmd_args *a, const char *bucket, size_t versions,
                          json_t **page) {
  char path[ADMIN_PATH_BYTES_MAX];
  json_auto_t *doc = nullptr;
  snprintf(path, sizeof path, "/admin/v1/buckets/access?versions=%zu&from=%s&bucket=", versions,
           text_of(*page, "next"));
  const int status = cmd_path_append(path, sizeof path, bucket)
                         ? cmd_ask(a->address, "GET", path, nullptr, &doc)
                         : -1;
  if (status == 200 && json_is_array(json_object_get(doc, "by"))) {
    json_decref(*page);
    *page = TAKE(doc);
    return nullptr;
  }
  const char *error = text_of(doc, "error");
  return json_string(error[0] ? error : "the host did not answer");
}

/* Returns the first pages of the buckets that follow `after`, by name, or NULL. */
static json_t *first_pages_fetch(const struct cmd_args *a, const char *after) {
  json_auto_t *doc = nullptr;
  if (cmd_ask_about(a->address, "/admin/v1/buckets/access?after=", after, &doc) != 200)
    return nullptr;
  return json_incref(json_object_get(doc, "buckets"));
}

/* Returns whether the check is complete. The first page scans nothing, so that the result for the
 * bucket's settings stands even if the scan fails. */
static bool bucket_check(const struct cmd_args *a, json_t *bucket, const json_t *first_pages,
                         size_t budget) {
  const char *name = text_of(bucket, "name");
  json_t *page = json_incref(json_object_get(first_pages, name));
  json_t *why = page ? nullptr : page_fetch(a, name, 0, &page);
  long long unreadable = 0;
  while (!why && flag_of(page, "truncated")) {
    const size_t versions = MIN(budget, (size_t)PAGE_VERSIONS);
    budget -= versions;
    why = versions ? page_fetch(a, name, versions, &page) : json_string(NEEDS_SCAN);
    if (!why) unreadable += number_of(page, "unreadable");
  }
  if (!why && unreadable)
    why = json_sprintf("the ACLs of %lld versions cannot be read", unreadable);
  const bool complete = page && !why;
  json_t *by = page ? json_incref(json_object_get(page, "by")) : json_array();
  const char *state = json_array_size(by) ? "public" : complete ? "private" : "unknown";
  json_object_set_new(bucket, "anonymous",
                      json_pack("{s:s, s:o, s:O?, s:o?}", "state", state, "by", by, "example",
                                json_object_get(page, "example"), "unchecked", why));
  json_object_set(bucket, "warnings", page ? json_object_get(page, "warnings") : json_null());
  json_decref(page);
  return complete;
}

int anonymous_check(const struct cmd_args *a, json_t *buckets) {
  const size_t count = json_array_size(buckets);
  bool complete = true;
  json_auto_t *first_pages = nullptr;
  for (size_t i = 0; i < count; i++) {
    if (count > 1 && i % PAGE_BUCKETS == 0) {
      json_decref(first_pages);
      first_pages = first_pages_fetch(a, i ? text_of(json_array_get(buckets, i - 1), "name") : "");
    }
    const size_t share = MAX(BUDGET_VERSIONS / count, (size_t)BUCKET_VERSIONS_MIN);
    const size_t budget = a->scan ? SIZE_MAX : MIN(share, (size_t)BUCKET_VERSIONS_MAX);
    complete = bucket_check(a, json_array_get(buckets, i), first_pages, budget) && complete;
  }
  return a->scan && !complete ? CMD_FAILED : CMD_OK;
}

struct words anonymous_words(const json_t *bucket) {
  const json_t *anonymous = json_object_get(bucket, "anonymous"),
               *by = json_object_get(anonymous, "by");
  struct words w;
  snprintf(w.text, sizeof w.text, "%s", text_of(anonymous, "state"));
  for (size_t i = 0; i < json_array_size(by); i++) {
    const size_t len = strlen(w.text);
    snprintf(w.text + len, sizeof w.text - len, "%s%s%s", i ? ", " : " (",
             json_string_value(json_array_get(by, i)), i + 1 == json_array_size(by) ? ")" : "");
  }
  return w;
}

static const char *unchecked_of(const json_t *bucket) {
  return text_of(json_object_get(bucket, "anonymous"), "unchecked");
}

void anonymous_print(const json_t *bucket) {
  const json_t *example = json_object_get(json_object_get(bucket, "anonymous"), "example"),
               *warning;
  size_t i;
  printf("anonymous:   %s\n", anonymous_words(bucket).text);
  if (json_is_object(example)) {
    printf("example:     ");
    print_text(text_of(example, "key"));
    printf(" (version %s) has a public ACL\n", text_of(example, "version"));
  }
  if (unchecked_of(bucket)[0]) printf("not checked: %s\n", unchecked_of(bucket));
  json_array_foreach(json_object_get(bucket, "warnings"), i, warning) {
    printf("warning:     the bucket's policy: %s\n", json_string_value(warning));
  }
}

void anonymous_print_notes(const json_t *buckets) {
  const json_t *bucket, *warning;
  size_t i, n;
  fflush(stdout);
  json_array_foreach(buckets, i, bucket) {
    const char *name = text_of(bucket, "name");
    json_array_foreach(json_object_get(bucket, "warnings"), n, warning) {
      fprintf(stderr, "warning: the policy of %s: %s\n", name, json_string_value(warning));
    }
    if (unchecked_of(bucket)[0])
      fprintf(stderr, "note: anonymous access to %s is not fully checked: %s\n", name,
              unchecked_of(bucket));
  }
}
