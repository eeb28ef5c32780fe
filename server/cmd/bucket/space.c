/* space.c: see space.h. */
#include "server/cmd/bucket/space.h"

#include <stdio.h>

#define PAGES_MAX 50 /* of each list, without --scan */

static void page_add(json_t *space, const json_t *page) {
  const char *kind;
  const json_t *more;
  json_object_foreach(json_object_get(page, "space"), kind, more) {
    const json_t *sum = json_object_get(space, kind);
    json_object_set_new(
        space, kind,
        json_pack("{s:I, s:I, s:b}", "count", number_of(sum, "count") + number_of(more, "count"),
                  "bytes", number_of(sum, "bytes") + number_of(more, "bytes"), "complete",
                  !text_of(page, "next")[0]));
  }
}

static bool list_add(const struct cmd_args *a, const char *query, json_t *space) {
  json_auto_t *page = nullptr;
  for (unsigned n = 0; a->scan || n < PAGES_MAX; n++) {
    char path[ADMIN_PATH_BYTES_MAX];
    snprintf(path, sizeof path, "/admin/v1/buckets/space?%sfrom=%s&bucket=", query,
             text_of(page, "next"));
    json_decref(TAKE(page));
    if (!cmd_path_append(path, sizeof path, a->words[0]) ||
        cmd_ask(a->address, "GET", path, nullptr, &page) != 200 || !page) {
      const char *why = page ? text_of(page, "error") : "the host does not answer";
      json_object_set_new(space, "uncounted", json_string(why));
      return false;
    }
    page_add(space, page);
    if (!text_of(page, "next")[0]) return true;
  }
  json_object_set_new(space, "uncounted",
                      json_string("the rest of this large bucket; --scan counts all of it"));
  return true;
}

bool bucket_space_add(const struct cmd_args *a, json_t *bucket) {
  json_t *space = json_pack("{s:n}", "uncounted");
  const bool answered = list_add(a, "", space) && list_add(a, "uploads=true&", space);
  json_object_set_new(bucket, "space", space);
  return answered;
}

void bucket_space_print(const json_t *bucket) {
  const bool versions = strcmp(text_of(bucket, "versioning"), "off") != 0;
  const struct {
    const char *kind, *noun, *remedy;
    bool possible;
  } rows[] = {{"current", "current object",
               versions ? "deleting or expiring makes them noncurrent"
                        : "delete or expire them to free this",
               true},
              {"noncurrent", "noncurrent version",
               "the lifecycle action NoncurrentVersionExpiration frees this", versions},
              {"delete_markers", "delete marker",
               "the lifecycle action ExpiredObjectDeleteMarker removes them", versions},
              {"uploads", "incomplete upload",
               "the lifecycle action AbortIncompleteMultipartUpload frees this", true}};
  const json_t *space = json_object_get(bucket, "space");
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const json_t *sum = json_object_get(space, rows[i].kind);
    const long long count = number_of(sum, "count");
    if (!sum || !rows[i].possible) continue;
    printf("             %s%s in %lld %s%s%s%s\n", flag_of(sum, "complete") ? "" : "at least ",
           bytes_words(number_of(sum, "bytes")).text, count, rows[i].noun, count == 1 ? "" : "s",
           count ? "; " : "", count ? rows[i].remedy : "");
  }
  if (text_of(space, "uncounted")[0])
    printf("             not itemized: %s\n", text_of(space, "uncounted"));
}
