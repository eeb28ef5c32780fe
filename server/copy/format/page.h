/* page.h: a page of a store's list of versions or objects, and the versions in it. It does no I/O.
 *
 * Source: Amazon S3 API reference, ListObjectVersions and ListObjectsV2. */
#ifndef KOFN_SERVER_COPY_PAGE_H
#define KOFN_SERVER_COPY_PAGE_H

#include "config/base/list.h"
#include "config/util/copy_id.h"

#define PAGE_BYTES_MAX (32u << 20)
#define PAGE_TEXT_BYTES_MAX 4096 /* of a key, a marker, an id or an ETag */

/* It is one allocation with its texts, except for the stamp. */
struct copy_version {
  struct list link;
  struct slice key, id, etag; /* The ETag has no quotes. */
  struct slice class;
  struct slice facts; /* see facts.h; only MinIO lists them, and otherwise `data` is NULL */
  uint64_t size, time_ms;
  bool marker, latest, imported, replica;
  char *stamp; /* its FACT_STAMP, if it has one and a HEAD has read that; see align.h */

  /* From the list of a bucket's history (docs/internals/history.md). */
  uint64_t arrived_ms;
  bool lost, unnamed;
  struct id128 sender;
  struct slice stored_id; /* by which requests name it, if that is not `id` */
};

/* Where a list goes on. Both are NULL at its beginning. */
struct place {
  char *key, *id;
};

struct page {
  struct list versions; /* by key, and each key's newest first */
  bool truncated;
  bool of_objects; /* The store knows no versions, and next.key is a continuation token. */
  struct place next;
};

/* `ordered` says that the store is known to list markers in their place among the versions. Returns
 * ERR_INVALID for anything but a whole list, or -ENOMEM. */
_must_check_ int page_parse(struct slice xml, bool ordered, struct page *ret_page);
void page_free(struct page *page);

/* Returns a deep copy, or NULL without memory. */
struct copy_version *version_clone(struct copy_version v);
/* Takes a version out of its list, and frees it. */
void version_drop(struct copy_version *v);
/* Frees the versions of a list. */
void versions_free(struct list *versions);
/* Moves the first versions of a list, up to and with `last`, to the end of another. */
void versions_move(struct list *from, const struct list *last, struct list *to);
/* Frees what `to` holds first. */
void place_set(struct place *to, struct slice key, struct slice id);
void place_free(struct place *place);

static inline struct copy_version *version_of(const struct list *link) {
  assert(link);
  return container_of(link, struct copy_version, link);
}
static inline bool version_is_null(const struct copy_version *v) {
  return slice_eq(v->id, SLICE_LIT("null"));
}
static inline bool version_copies_null(const struct copy_version *v) {
  return version_is_null(v) || v->unnamed || (v->replica && copy_id_is_null(v->id));
}
static inline bool version_is_stand_in(const struct copy_version *v) {
  return v->replica && copy_id_is_stand_in(v->id);
}

#endif
