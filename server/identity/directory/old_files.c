/* old_files.c: see old_files.h. */
#include "server/identity/directory/old_files.h"

#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#include "server/identity/directory/folders.h"
#include "server/identity/directory/tombstones.h"
#include "server/identity/policy/policy_grantee.h"
#include "server/s3/format/tags.h"
#include "storage/await/iter.h"

#define TIME_KEY SLICE_LIT(RETIRED_PREFIX RETIRED_ANY_NAME)
#define REQUEST_STEPS_MAX 100000 /* A step is one listed version. */
#define FOLDER_STEPS_MIN 1000    /* Each folder gets these, even beyond that limit. */
#define HEAD_STEPS 100

/* The search of one folder in one bucket. */
struct scan {
  struct old_files *s;
  const struct bucket_info *b;
  const char *folder;
  bool by_tag; /* The pattern is the same for all names, and a condition selects the objects. */
  bool is_own; /* The listing covers no other user's folder, so it gets the whole limit. */
  unsigned steps;
};

/* ---- the time of the upgrade ---- */

_waits_ int old_files_time_write(struct object_layer *o, uint64_t upgrade_ms) {
  char text[24];
  snprintf(text, sizeof text, "%" PRIu64, upgrade_ms);
  const int err = await_doc_write(o, &users_set, TIME_KEY, slice_str(text), nullptr);
  return err == ERR_PRECONDITION ? 0 : err;
}

/* A catalog brings the document without the time, and its files may come at any later time. */
_waits_ int old_files_time_read(struct object_layer *o, uint64_t *ret_ms) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &users_set, TIME_KEY, &doc);
  if (err < 0) return err == ERR_NO_SUCH_KEY ? 0 : err;
  json_auto_t *ms = json_loadb((const char *)doc.text.data, doc.text.len, JSON_DECODE_ANY, nullptr);
  *ret_ms = json_is_integer(ms) ? (uint64_t)json_integer_value(ms) : env_wall_ms(o->env) + 1;
  return 0;
}

/* ---- one folder ---- */

static bool steps_take(struct scan *c, unsigned steps) {
  c->steps += steps;
  *c->s->steps += steps;
  return c->steps <= (c->is_own ? REQUEST_STEPS_MAX : FOLDER_STEPS_MIN) ||
         *c->s->steps <= REQUEST_STEPS_MAX;
}

/* A condition can put text around the name, and ignore its case. */
static bool mentions(struct slice text, const char *name) {
  for (size_t len = strlen(name), at = 0; at + len <= text.len; at++)
    if (strncasecmp((const char *)text.data + at, name, len) == 0 &&
        (at == 0 || !isalnum(text.data[at - 1])) &&
        (at + len == text.len || !isalnum(text.data[at + len])))
      return true;
  return false;
}

static bool tags_mention(struct slice stored, const char *name) {
  if (!stored.len) return false;
  _cleanup_free_ struct s3_tags *tags = xcalloc(1, sizeof *tags);
  tags->max = S3_OBJECT_TAGS_MAX;
  bool found = s3_tags_decode(tags, stored) < 0;
  for (unsigned i = 0; !found && i < tags->count; i++) found = mentions(tags->tags[i].value, name);
  return found;
}

static _waits_ int version_judge(struct scan *c, const struct object_version_item *v) {
  _cleanup_(object_head_free) struct object_head head = {0};
  if (v->mtime_ms >= c->s->before_ms || !folder_has_file(c->folder, c->b, v)) return OLD_FILES_NONE;
  /* policy_folders also gives "*" in the place of folders that exceed its limits. */
  if (!c->by_tag || (strcmp(c->folder, "*") == 0 && mentions(v->key, c->s->name)))
    return OLD_FILES_FOUND;
  steps_take(c, HEAD_STEPS);
  const struct object_version version = {!v->keep, v->op_id};
  const int err = await_head(users_layer(c->s->users), c->b, v->key, &version, &head);
  if (err < 0) return err;
  return tags_mention(row_attr_find(&head.row, S3_TAGS_ATTR), c->s->name) ? OLD_FILES_FOUND
                                                                          : OLD_FILES_NONE;
}

static _waits_ int folder_scan(struct scan *c) {
  struct object_layer *o = users_layer(c->s->users);
  const struct slice prefix = folder_prefix(c->folder);
  _cleanup_(iter_free) struct iter versions = {o, c->b, .prefix = prefix, .page_items = 1000};
  _cleanup_(iter_free) struct iter uploads = {o, c->b, .prefix = prefix};
  for (const struct object_version_item *v; (v = iter_next_version(&versions));) {
    if (!steps_take(c, 1)) return OLD_FILES_UNSEARCHED;
    const int found = version_judge(c, v);
    if (found) return found;
  }
  if (versions.err < 0) return versions.err;
  for (const struct upload_item *u; !c->by_tag && (u = iter_next_upload(&uploads));) {
    if (!steps_take(c, 1)) return OLD_FILES_UNSEARCHED;
    if (u->begun_ms < c->s->before_ms && folder_has_key(c->folder, c->b, u->key))
      return OLD_FILES_FOUND;
  }
  return uploads.err;
}

/* ---- all folders ---- */

/* A "*" in the pattern's bucket can reach into the key. */
static bool folder_may_be_in(const char *folder, const struct bucket_info *b) {
  const size_t len = strcspn(folder, "*/");
  return policy_like(slice_of(folder, len + (folder[len] == '*')), slice_str(b->name));
}

/* Returns what the names of all their buckets begin with. */
static struct slice buckets_prefix(const json_t *folders) {
  const char *first = json_string_value(json_array_get(folders, 0)), *folder;
  size_t len = first ? strcspn(first, "*?/") : 0;
  NAMES_FOREACH(folder, folders) {
    while (len && strncmp(folder, first, len) != 0) len--;
  }
  return slice_of(first, len);
}

static bool is_final(int result) {
  return result < 0 || result > OLD_FILES_DECLARED;
}

static _waits_ int bucket_search(struct old_files *s, const struct bucket_info *b,
                                 const struct policy *policy, int worst) {
  json_auto_t *folders = alloc_checked(policy_folders(policy, s->name));
  json_auto_t *of_another_name = alloc_checked(policy_folders(policy, "\x01"));
  const char *folder, *other;
  NAMES_FOREACH(folder, folders) {
    if (is_final(worst) || !folder_may_be_in(folder, b)) continue;
    struct scan c = {s, b, folder};
    NAMES_FOREACH(other, of_another_name) c.by_tag |= strcmp(other, folder) == 0;
    c.is_own = mentions(slice_of(folder, strcspn(folder, "*?")), s->name);
    int found = folder_scan(&c);
    if (found > 0 && (s->all_declared || json_object_get(s->declared, b->name)))
      found = OLD_FILES_DECLARED;
    if (found >= 0 && found <= worst) continue;
    worst = found;
    snprintf(s->folder, sizeof s->folder, "%s",
             strlen(folder) < sizeof s->folder ? folder : b->name);
  }
  return worst;
}

/* A restore puts old files into new buckets, so a bucket's age does not count. */
_waits_ int old_files_search(struct old_files *s, const struct policy *named) {
  _cleanup_(iter_free) struct iter it = {users_layer(s->users)};
  json_auto_t *folders = alloc_checked(policy_folders(named, s->name));
  int worst = OLD_FILES_NONE;
  if (!s->before_ms || (named && json_array_size(folders) == 0)) return worst;
  it.prefix = buckets_prefix(folders);
  for (const struct bucket_info *b; !is_final(worst) && (b = iter_next_bucket(&it));) {
    struct policy *own = nullptr;
    const int err = named ? 0 : tombstone_policy_read(it.o, b, &own);
    if (err == ERR_CORRUPT || err == ERR_INVALID) continue; /* A damaged policy grants nothing. */
    if (err < 0) snprintf(s->folder, sizeof s->folder, "%s", b->name);
    worst = err < 0 ? err : bucket_search(s, b, named ? named : own, worst);
    policy_free(own);
  }
  return it.err < 0 ? it.err : worst;
}

const char *old_files_words(int found) {
  return found == OLD_FILES_UNSEARCHED ? "is too large to search for" : "may hold";
}

_waits_ void old_files_check(struct txn *t, const struct user_record *u, const struct policy *named,
                             json_t *answer) {
  struct old_files s = {t->users,
                        u->name,
                        u->old_files_ms,
                        &t->search_steps,
                        .declared = t->r.declared_buckets,
                        .all_declared = named && t->r.declared_buckets,
                        .folder = "the buckets"};
  const char *verb = t->r.verb == DIRECTORY_CREATE ? "add" : "set";
  const int found = t->result->error ? OLD_FILES_NONE : old_files_search(&s, named);
  if (found < 0) {
    t->retryable = found == ERR_NO_SUCH_KEY || found == ERR_NO_SUCH_VERSION; /* just replaced */
    txn_refuse(t, DIRECTORY_UNAVAILABLE,
               "cannot search %s for a removed user's files: %s; `kofn user %s %s --adopt-files` "
               "skips the search",
               s.folder, err_words(found), verb, u->name);
  } else if (found == OLD_FILES_DECLARED) {
    txn_warn(t, answer,
             json_sprintf(OLD_FILES_WARNING "%s gets %s, because the catalog declares it", u->name,
                          s.folder));
  } else if (found) {
    txn_refuse(t, DIRECTORY_NAME_GRANTED,
               "%s %s files of a user %s that was removed before the upgrade; move any away, "
               "with old versions and uploads, or hand them over with "
               "`kofn user %s %s --adopt-files`",
               s.folder, old_files_words(found), u->name, verb, u->name);
  }
}
