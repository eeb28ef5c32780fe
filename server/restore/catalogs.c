/* catalogs.c: finds the copies of the catalog at the second site, and chooses one.
 *
 *   list all versions -> those up to --at -> HEAD: which cluster wrote it -> drop the clusters that
 *   were replaced, are empty or have another key -> the newest copy of the only one left
 *
 * A thief may have every key of the lost cluster. So the oldest version of a name counts, and a
 * copy is only as old as the second site's own clock says. Copies of 0.3.0 name no cluster id. */
#include "server/catalog/cluster/sealed.h"
#include "server/catalog/parse.h"
#include "server/catalog/stored.h"
#include "server/copy/history.h"
#include "server/copy/store/request.h"
#include "server/replicate/state/point.h"
#include "server/restore/run.h"

#define PAGE_VERSIONS 1000
#define HEADS_MAX 32
#define NAME_TIME "2026-03-01T13-30-00.012Z"
#define NAME_END ".catalog"
#define UNNAMED_CHECKED 10 /* how many copies without a cluster id are checked for a mix-up */

/* A copy is {"name": "BUCKET/KEY", "version", "ms", "cluster", "remote", "previous",
 * "restored", "points", "imports", "encrypts"}. */
struct search {
  struct restore *r;
  struct slice secret;
  json_t *copies;            /* by name */
  json_t *clusters;          /* by "BUCKET/CLUSTER ID": its copies, oldest first */
  json_t *next;              /* for the fiber that is being spawned */
  size_t later, locked, own; /* what was left out, for the refusal */
  bool ignores_at;
  char failure[WHY_BYTES + 256];
};

/* ---- listing ---- */

/* Returns the time in a key of the form CLUSTER/TIME.catalog, or 0 for any other key. */
static int64_t name_time_ms(struct slice key) {
  const size_t tail = strlen(NAME_TIME NAME_END);
  char text[] = NAME_TIME NAME_END;
  int64_t ms;
  if (key.len <= tail || key.data[key.len - tail - 1] != '/') return 0;
  memcpy(text, key.data + key.len - tail, tail);
  if (strcmp(text + strlen(NAME_TIME), NAME_END) != 0) return 0;
  text[strlen(NAME_TIME)] = 0;
  text[13] = text[16] = ':';
  return moment_parse(text, 0, &ms) ? 0 : ms;
}

static void copy_add(struct search *s, const struct copy_store *store, const struct copy_version *v,
                     uint64_t at_ms) {
  const int64_t ms = name_time_ms(v->key);
  if (v->marker || ms <= 0) return;
  /* An imported version has the date that its sender chose. */
  if (at_ms &&
      (v->imported || (uint64_t)ms > at_ms || v->time_ms > at_ms + store->traits.clock_ahead_ms)) {
    s->later++;
    return;
  }
  json_t *name = alloc_checked(catalog_words("%.*s/%.*s", (int)store->bucket.len,
                                             store->bucket.data, (int)v->key.len, v->key.data));
  json_t *copy = json_pack("{s:o, s:s%, s:I}", "name", name, "version", v->id.data,
                           store->traits.versioned ? v->id.len : 0, "ms", (json_int_t)ms);
  json_object_set_new(s->copies, text_of(copy, "name"), copy);
}

/* `place` is BUCKET, BUCKET/CLUSTER, or the name of one copy, for which --at does not count. */
static _waits_ void place_list(struct search *s, const char *place) {
  const size_t len = strcspn(place, "/");
  const char *rest = place + len + (place[len] == '/');
  char why[WHY_BYTES], prefix[PAGE_TEXT_BYTES_MAX];
  snprintf(prefix, sizeof prefix, "%s%s", rest, rest[0] && !strchr(rest, '/') ? "/" : "");
  struct copy_store store = {&copy_store_s3, s->r->run.source, .bucket = slice_of(place, len),
                             .marks_imports = true};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(prefix)};
  const uint64_t at_ms = s->ignores_at || name_time_ms(l.prefix) ? 0 : s->r->at_ms;
  enum outcome outcome = store.ops->survey(&store, l.prefix, &store.traits, why);
  while (!outcome && !l.ended) {
    _cleanup_(versions_free) struct list page;
    list_init(&page);
    outcome = lister_fetch(&l, PAGE_VERSIONS, &page, why);
    list_foreach(it, &page) copy_add(s, &store, version_of(it), at_ms);
    if (l.count >= PAGE_VERSIONS && store.traits.form != LIST_OBJECTS &&
        slice_starts_with(slice_str(l.place.key), SLICE_LIT(POINTS_FOLDER)))
      place_set(&l.place, SLICE_LIT(POINTS_FOLDER_END), SLICE_LIT(""));
  }
  if (outcome)
    snprintf(s->failure, sizeof s->failure, "cannot list the copies of the catalog in %.200s: %s",
             place, why);
}

/* Without a remote of this address, it tries the buckets whose names suggest it. */
static _waits_ int places_list(struct search *s) {
  json_auto_t *places = json_object();
  const char *name;
  json_t *item;
  size_t i;
  json_array_foreach(s->r->remotes, i, item) {
    name = text_of(json_object_get(item, "catalog"), "bucket");
    if (name[0] && restore_is_source(s->r, item)) json_object_set(places, name, json_true());
  }
  const bool configured = json_object_size(places) > 0;
  const int status = configured ? CMD_OK : import_buckets_list(&s->r->run, places);
  json_object_foreach(places, name, item) {
    if (status == CMD_OK && (configured || strstr(name, "catalog"))) place_list(s, name);
  }
  return status;
}

/* ---- reading a copy ---- */

static _waits_ bool copy_read(struct search *s, const json_t *copy, struct remote_call *call) {
  const char *name = text_of(copy, "name"), *version = text_of(copy, "version");
  call->bucket = slice_of(name, strcspn(name, "/"));
  call->key = slice_str(name + call->bucket.len + (name[call->bucket.len] == '/'));
  if (version[0]) remote_call_param(call, "versionId", slice_str(version));
  if (s->failure[0]) return false;
  if (await_remote_read(s->r->run.source, call)) return true;
  snprintf(s->failure, sizeof s->failure, "cannot read %.200s: %s", name, call->words);
  return false;
}

static _waits_ void copy_describe(void *arg) {
  static const char *const members[][2] = {
      {"cluster", CATALOG_COPY_CLUSTER},        {"remote", CATALOG_COPY_REMOTE},
      {"previous", "x-amz-meta-kofn-previous"}, {"restored", "x-amz-meta-kofn-restored"},
      {"points", CATALOG_COPY_POINTS},          {"imports", CATALOG_COPY_IMPORTS},
      {"encrypts", CATALOG_COPY_ENCRYPTS}};
  struct search *s = arg;
  json_t *copy = s->next;
  CALL call = {.head_only = true};
  if (!copy_read(s, copy, &call)) return;
  for (size_t i = 0; i < ARRAY_LEN(members); i++) {
    const struct slice value = remote_call_answer(&call, members[i][1]);
    json_object_set_new(copy, members[i][0], json_stringn((const char *)value.data, value.len));
  }
}

/* Returns the catalog, which the copy keeps. It is NULL if the key does not fit, or on a
 * failure. */
static _waits_ json_t *copy_open_sealed(struct search *s, json_t *copy) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  CALL call = {.answer_bytes_max = CATALOG_BYTES_MAX};
  struct slice text;
  if (json_object_get(copy, "catalog")) return json_object_get(copy, "catalog");
  if (!copy_read(s, copy, &call) ||
      catalog_unseal(call.answer.data, call.answer.len, s->secret, &text) < 0)
    return nullptr;
  if (catalog_parse(text, nullptr, &parsed) < 0)
    snprintf(s->failure, sizeof s->failure, "this release cannot read %.200s: %.300s",
             text_of(copy, "name"), text_of(json_array_get(parsed.problems, 0), "cause"));
  if (memmem(text.data, text.len, "\n" CATALOG_INCOMPLETE, 1 + strlen(CATALOG_INCOMPLETE)))
    json_object_set(copy, "incomplete", json_true());
  explicit_bzero(call.answer.data, call.answer.len);
  json_object_set(copy, "catalog", parsed.catalog);
  return json_object_get(copy, "catalog");
}

/* ---- which cluster ---- */

static json_t *last_of(const json_t *copies) {
  return json_array_get(copies, json_array_size(copies) - 1);
}

static json_t *cluster_of(struct search *s, const json_t *copy) {
  const char *name = text_of(copy, "name");
  json_auto_t *words = catalog_words("%.*s %s", (int)(strlen(name) - strlen(NAME_TIME NAME_END)),
                                     name, text_of(copy, "cluster"));
  const char *key = json_string_value(words);
  if (!json_object_get(s->clusters, key)) json_object_set_new(s->clusters, key, json_array());
  return json_object_get(s->clusters, key);
}

/* Follows restores and upgrades back to the first cluster. Forged links may form a cycle. */
static const json_t *ancestor_of(struct search *s, const json_t *copies) {
  for (size_t i = 0; i < json_object_size(s->clusters); i++) {
    const json_t *earlier = json_object_get(s->copies, text_of(last_of(copies), "restored"));
    if (!earlier)
      earlier = json_object_get(s->copies, text_of(json_array_get(copies, 0), "previous"));
    if (!earlier) break;
    copies = cluster_of(s, earlier);
  }
  return copies;
}

/* A cluster is replaced by one that was restored from it, and the copies of 0.3.0 by those after
 * the upgrade. That does not hold if it has written copies since. */
static void predecessor_mark(struct search *s, const json_t *copy, const char *link) {
  const json_t *earlier = json_object_get(s->copies, text_of(copy, link));
  if (!earlier || cluster_of(s, earlier) == cluster_of(s, copy)) return;
  json_t *last = last_of(cluster_of(s, earlier));
  if (number_of(last, "ms") >= number_of(copy, "ms")) return;
  json_object_set(last, "replaced", json_true());
  const char *name;
  json_t *copies;
  json_object_foreach(strcmp(link, "restored") == 0 ? s->clusters : nullptr, name, copies) {
    /* With --at, a restore may reach back over an upgrade or over earlier restores. */
    if (ancestor_of(s, copies) == ancestor_of(s, cluster_of(s, earlier)) &&
        number_of(last_of(copies), "ms") < number_of(copy, "ms"))
      json_object_set(last_of(copies), "replaced", json_true());
  }
}

static bool descends_from(const struct search *s, const json_t *copy, const char *cluster) {
  for (size_t i = 0; copy && i < json_object_size(s->clusters); i++) {
    copy = json_object_get(s->copies, text_of(copy, "restored"));
    if (copy && strcmp(text_of(copy, "cluster"), cluster) == 0) return true;
  }
  return false;
}

static _waits_ void clusters_gather(struct search *s) {
  _cleanup_free_ const char **names = alloc_checked(catalog_sorted_keys(s->copies));
  struct fiber_group heads = {0};
  const char *name;
  json_t *copies, *copy;
  size_t i;
  json_object_foreach(s->copies, name, s->next) fiber_spawn(&heads, HEADS_MAX, copy_describe, s);
  fiber_join(&heads);
  for (i = 0; names[i]; i++) {
    copy = json_object_get(s->copies, names[i]);
    json_array_append(cluster_of(s, copy), copy);
  }
  json_object_foreach(s->clusters, name, copies) {
    json_array_foreach(copies, i, copy) {
      predecessor_mark(s, copy, "previous");
      if (i == 0 || !text_of(json_array_get(copies, i - 1), "restored")[0])
        predecessor_mark(s, copy, "restored");
    }
  }
}

static bool has_buckets(const json_t *catalog) {
  return json_object_size(catalog_entries(catalog, CATALOG_BUCKETS)) > 0;
}

static bool share_a_bucket(const json_t *a, const json_t *b) {
  const char *name;
  json_t *entry;
  json_object_foreach(catalog_entries(a, CATALOG_BUCKETS), name, entry) {
    if (catalog_entry(b, CATALOG_BUCKETS, name)) return true;
  }
  return false;
}

/* Copies without an id may be those of several clusters. A break in their sequence shows that, and
 * this returns the last copy before the break, or NULL. */
static _waits_ json_t *rival_find(struct search *s, const json_t *copies, size_t index) {
  const json_t *later = copy_open_sealed(s, json_array_get(copies, index));
  for (size_t i = index; i > 0 && index - i < UNNAMED_CHECKED; i--) {
    const json_t *catalog = copy_open_sealed(s, json_array_get(copies, i - 1));
    if (has_buckets(catalog) && !share_a_bucket(catalog, later))
      return json_array_get(copies, i - 1);
    if (catalog) later = catalog;
  }
  return nullptr;
}

/* Adds the copy that stands for a cluster, unless that cluster never had a bucket. */
static _waits_ void candidates_add(struct search *s, const json_t *copies, json_t *candidates) {
  const bool has_id = text_of(last_of(copies), "cluster")[0];
  for (size_t i = json_array_size(copies); i-- > 0;) {
    json_t *copy = json_array_get(copies, i);
    const json_t *catalog = copy_open_sealed(s, copy);
    if (!catalog && (i == 0 || !copy_open_sealed(s, json_array_get(copies, i - 1)))) {
      s->locked++;
      return;
    }
    if (catalog && !has_buckets(catalog)) continue;
    json_array_append(candidates, has_id ? last_of(copies) : copy);
    if (!catalog) json_array_append(candidates, json_array_get(copies, i - 1));
    if (catalog && !has_id) json_array_append(candidates, rival_find(s, copies, i));
    return;
  }
}

/* A repair prefers the cluster's own copies, and a rebuild never takes them. */
static _waits_ void candidates_find(struct search *s, json_t *candidates) {
  const char *name;
  json_t *copies;
  json_object_foreach(s->clusters, name, copies) {
    if (!restore_is_own(s->r, last_of(copies))) continue;
    s->own++;
    if (s->r->run.o->buckets) candidates_add(s, copies, candidates);
  }
  if (json_array_size(candidates) || s->locked) return;
  json_object_foreach(s->clusters, name, copies) {
    if (!restore_is_own(s->r, last_of(copies)) && !flag_of(last_of(copies), "replaced"))
      candidates_add(s, copies, candidates);
  }
}

static void candidates_print(const json_t *candidates) {
  const char *name;
  json_t *copy, *entry;
  size_t i;
  json_array_foreach(candidates, i, copy) {
    const json_t *catalog = json_object_get(copy, "catalog");
    struct sentence line = {""};
    sentence_add(&line, "%s", text_of(copy, "role"));
    sentence_add(&line, catalog ? "buckets:" : "It is damaged, or encrypted with another key.");
    json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
      sentence_add(&line, " %s", name);
    }
    sentence_cut(&line, COLUMNS_MAX - 4);
    printf("--catalog ");
    print_text(text_of(copy, "name"));
    printf("\n    %s\n", line.text);
  }
}

static int candidates_refuse(struct search *s, const json_t *candidates) {
  candidates_print(candidates);
  if (json_array_size(candidates))
    return REFUSE(s->r, "more than one copy of the catalog could be meant; choose one as above");
  if (s->locked)
    return REFUSE(s->r, "%s is not the catalog_key of the newest copy of the catalog",
                  s->r->o->key_file ? s->r->o->key_file : "the key in the configuration");
  if (s->later)
    return REFUSE(s->r, "no catalog with a bucket had been copied by %s; give a later --at",
                  moment_utc((int64_t)s->r->at_ms).text);
  return REFUSE(s->r, "%s has no copy of a catalog with a bucket%s; --catalog says where to look",
                s->r->run.o->from, s->own ? " from another cluster than this one" : "");
}

static _waits_ int copy_choose(struct search *s, const char *place, json_t **ret_copy) {
  json_auto_t *candidates = json_array();
  if (place) place_list(s, place);
  const int status = place ? CMD_OK : places_list(s);
  if (status != CMD_OK) return status;
  clusters_gather(s);
  json_t *named = json_object_get(s->copies, place);
  if (!named)
    candidates_find(s, candidates);
  else if (copy_open_sealed(s, named))
    json_array_append(candidates, named);
  else
    s->locked++;
  if (s->failure[0]) return FAIL(s->r, "%s", s->failure);
  if (json_array_size(candidates) != 1) return candidates_refuse(s, candidates);
  if (s->locked) puts("Copies of the catalog that the key does not decrypt are left out.");
  *ret_copy = json_incref(json_array_get(candidates, 0));
  return CMD_OK;
}

_waits_ int restore_catalog_find(struct restore *r, const char *place, struct slice secret) {
  struct search s = {r, secret, json_object(), json_object()};
  const int status = copy_choose(&s, place, &r->copy);
  r->catalog = json_object_get(r->copy, "catalog");
  json_decref(s.copies);
  json_decref(s.clusters);
  return status;
}

/* ---- whose objects a repair reads ---- */

/* Two clusters may have different names for the remote. */
static bool replicates_to(const json_t *catalog, const char *target) {
  const char *name;
  json_t *entry, *rule;
  size_t i;
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      if (slice_eq(slice_str(strchr(text_of(rule, "to"), '/')), slice_str(strchr(target, '/'))))
        return true;
    }
  }
  return false;
}

/* A cluster that began later, such as the spare of a drill, is no predecessor. */
static bool began_earlier(const struct search *s, const json_t *copies) {
  const long long began_ms = number_of(json_array_get(copies, 0), "ms");
  const char *name;
  json_t *copy;
  json_object_foreach(s->copies, name, copy) {
    if (restore_is_own(s->r, copy) && number_of(copy, "ms") < began_ms) return false;
  }
  return true;
}

/* Without a stored access key, the cluster has none that could have been revoked. */
static void unchecked_report(struct restore *r, bool fails, const char *why) {
  const char *name;
  json_t *key;
  json_object_foreach(catalog_entries(r->run.cluster, CATALOG_KEYS), name, key) {
    if (import_key_is_temporary(key)) continue;
    restore_report(
        r, fails ? IMPORT_MISSING : IMPORT_NOTE, "*",
        catalog_words("cannot check for access keys that an earlier cluster has revoked: %s", why));
    return;
  }
}

static _waits_ void predecessor_add(struct search *s, const json_t *copies, json_t *catalogs) {
  json_t *copy = last_of(copies);
  if (restore_is_own(s->r, copy) || flag_of(copy, "replaced") ||
      descends_from(s, copy, text_of(s->r->run.status, "cluster_id")))
    return;
  json_t *catalog = s->secret.len ? copy_open_sealed(s, copy) : nullptr, *source;
  bool is_read = false;
  size_t i;
  if (!catalog && began_earlier(s, copies)) {
    struct sentence remedy = {"give its catalog_key as --key-file"};
    if (s->secret.len) sentence_add(&remedy, ", with --catalog %s", text_of(copy, "name"));
    sentence_add(&remedy, ", or --force if that cluster is unrelated");
    unchecked_report(s->r, !s->r->run.o->force, s->failure[0] ? s->failure : remedy.text);
  }
  json_array_foreach(s->r->sources, i, source) {
    is_read |= replicates_to(catalog, text_of(source, "target"));
  }
  if (is_read) json_array_append(catalogs, catalog);
}

/* server.catalog_file can give a new cluster the rules of a lost one. A repair then follows those
 * rules, and has not chosen the lost cluster's catalog. It must also work without any catalog. */
_waits_ json_t *restore_predecessors_find(struct restore *r) {
  if (r->rebuilds || (r->copy && !restore_is_own(r, r->copy))) return json_pack("[O]", r->catalog);
  const json_t *remote = restore_remote_find(r, text_of(json_array_get(r->sources, 0), "target"));
  const char *place = text_of(json_object_get(remote, "catalog"), "bucket"), *name;
  json_t *catalogs = alloc_checked(json_array()), *copies;
  struct search s = {r, r->key, json_object(), json_object()};
  if (place[0]) place_list(&s, place);
  clusters_gather(&s);
  /* A repair's access key need not read catalogs, and nothing then suggests an earlier cluster. */
  const bool is_final = strstr(s.failure, "it answers 403") || strstr(s.failure, "NoSuchBucket");
  if (s.failure[0])
    unchecked_report(r, !is_final && !r->run.o->force, s.failure);
  else
    json_object_foreach(s.clusters, name, copies) predecessor_add(&s, copies, catalogs);
  json_decref(s.copies);
  json_decref(s.clusters);
  return catalogs;
}
