/* space.c: what takes a bucket's space, for `kofn bucket info`. */

#include <stdio.h>

#include "server/cmd/bucket/shared.h"
#include "storage/protocol/row.h"

#define PAGES_MAX 50 /* of each list, without --scan or --prefix */
#define FOLDERS_MAX 20

static void page_add(json_t *space, const json_t *page) {
  const char *kind;
  const json_t *more;
  json_object_foreach(json_object_get(page, "space"), kind, more) {
    const json_t *sum = json_object_get(space, kind);
    number_add(space, "bytes", number_of(more, "bytes"));
    json_object_set_new(
        space, kind,
        json_pack("{s:I, s:I, s:b}", "count", number_of(sum, "count") + number_of(more, "count"),
                  "bytes", number_of(sum, "bytes") + number_of(more, "bytes"), "complete",
                  !text_of(page, "next")[0]));
  }
}

/* Keeps the largest folders, in order of size and then of name. `folder` may be NULL. */
static void folder_rank(json_t *largest, json_t *folder) {
  size_t at = json_array_size(largest);
  while (at && number_of(json_array_get(largest, at - 1), "bytes") < number_of(folder, "bytes"))
    at--;
  json_array_insert(largest, at, folder);
  json_array_remove(largest, FOLDERS_MAX);
}

/* *open is the folder that the next page may go on with. It is ranked when another one begins. */
static void folders_add(json_t *largest, const json_t *page, json_t **open) {
  static const char *const sums[] = {"count", "bytes", "noncurrent_bytes"};
  json_t *folder;
  size_t i;
  json_array_foreach(json_object_get(page, "folders"), i, folder) {
    if (strcmp(text_of(folder, "name"), text_of(*open, "name")) != 0)
      folder_rank(largest, *open);
    else
      for (size_t n = 0; n < ARRAY_LEN(sums); n++)
        number_add(folder, sums[n], number_of(*open, sums[n]));
    json_decref(*open);
    *open = json_incref(folder);
  }
}

/* Returns the exit status. Only with --prefix is a failure an error, which it then prints. */
static int list_add(const struct cmd_args *a, const char *query, json_t *space, json_t **open) {
  json_auto_t *page = nullptr;
  for (unsigned n = 0; a->scan || a->prefix || n < PAGES_MAX; n++) {
    char path[ADMIN_PATH_BYTES_MAX];
    snprintf(path, sizeof path, "/admin/v1/buckets/space?%sfrom=%s&prefix=", query,
             text_of(page, "next"));
    json_decref(TAKE(page));
    cmd_path_append(path, sizeof path, a->prefix ? a->prefix : ""); /* It is as short as a key. */
    if (!cmd_path_add(path, sizeof path, "bucket", a->words[0]))
      return cmd_misused("bucket", "the name is too long");
    const int status = cmd_ask(a->address, "GET", path, nullptr, &page);
    if (status != 200 || !page) {
      const char *why = page ? text_of(page, "error") : "the host does not answer";
      json_object_set_new(space, "uncounted", json_string(why));
      return a->prefix ? cmd_answer_fail(status, page, "see `kofn help bucket`") : CMD_FAILED;
    }
    /* A host of 0.5.0 ignores the prefix. */
    if (a->prefix && !json_object_get(page, "folders"))
      return cmd_fail(CAUSE_FAILED, "kofn: the host at %s is too old for --prefix", a->address);
    page_add(space, page);
    folders_add(json_object_get(space, "folders"), page, open);
    if (!text_of(page, "next")[0]) return CMD_OK;
  }
  json_object_set_new(space, "uncounted",
                      json_string("the rest of this large bucket; --scan counts all of it"));
  return CMD_OK;
}

int bucket_space_add(const struct cmd_args *a, json_t *bucket) {
  json_t *space = json_pack("{s:n, s:[], s:i}", "uncounted", "folders", "bytes", 0);
  json_auto_t *open = nullptr;
  int result = list_add(a, "", space, &open);
  if (result == CMD_OK) result = list_add(a, "uploads=true&", space, &open);
  folder_rank(json_object_get(space, "folders"), open);
  json_object_set_new(bucket, "space", space);
  return result;
}

static void folders_print(const json_t *space) {
  const json_t *folder;
  size_t i;
  json_array_foreach(json_object_get(space, "folders"), i, folder) {
    const long long count = number_of(folder, "count"), old = number_of(folder, "noncurrent_bytes");
    if (i == 0)
      printf("folders:     the largest%s\n",
             flag_of(json_object_get(space, "current"), "complete") ? "" : " of those counted");
    printf("             %10s  ", bytes_words(number_of(folder, "bytes")).text);
    print_text(text_of(folder, "name"));
    printf("  (%s", plural_words(count, "version").text);
    if (old) printf("; %s noncurrent", bytes_words(old).text);
    puts(")");
  }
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
    printf("             %s%s in %s%s%s\n", flag_of(sum, "complete") ? "" : "at least ",
           bytes_words(number_of(sum, "bytes")).text, plural_words(count, rows[i].noun).text,
           count ? "; " : "", count ? rows[i].remedy : "");
  }
  if (text_of(space, "uncounted")[0])
    printf("             not itemized: %s\n", text_of(space, "uncounted"));
  folders_print(space);
}

int bucket_prefix_info(const struct cmd_args *a, json_t *bucket) {
  if (json_object_set_new(bucket, "prefix", json_string(a->prefix)) < 0 ||
      strlen(a->prefix) > OBJECT_KEY_BYTES_MAX)
    return cmd_misused("bucket", "--prefix is longer than any key, or not in UTF-8");
  const int result = bucket_space_add(a, bucket);
  if (result != CMD_OK) return result;
  const long long bytes = number_of(json_object_get(bucket, "space"), "bytes");
  if (!bytes && a->prefix[0] == '/')
    fputs("note: nothing is stored there; try it without the first slash\n", stderr);
  if (printed_as_json(bucket, a->json)) return CMD_OK;
  printf("bucket:      %s\nprefix:      ", a->words[0]);
  print_text(a->prefix[0] ? a->prefix : "(all keys)");
  printf("\nsize:        %s\n", bytes_words(bytes).text);
  bucket_space_print(bucket);
  return CMD_OK;
}
