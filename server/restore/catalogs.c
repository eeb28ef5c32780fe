/* catalogs.c: finds the copies of the catalog at the second site, and the one to restore.
 *
 *   list the copies and generations up to --at -> HEAD, newest first: which cluster wrote it?
 *   -> choice.h -> the last copy of the only cluster that fits
 *
 * A thief may have every key of the lost cluster. So the oldest version of a name counts, and an
 * object is only as old as the second site's own clock says. */
#include "config/util/clock.h"
#include "server/catalog/cluster/sealed.h"
#include "server/catalog/parse.h"
#include "server/catalog/stored.h"
#include "server/copy/history.h"
#include "server/replicate/state/generation.h"
#include "server/restore/choice.h"
#include "server/restore/run.h"

#define HEADS_MAX 32
#define NAME_TIME "2026-03-01T13-30-00.012Z"
#define NAME_END ".catalog"

/* The search in one bucket. A copy is {"name": "BUCKET/KEY", "version", "ms", "cluster", "remote",
 * "points", "imports", "encrypts"}. A cluster is its last copy, with the members of choice.h. */
struct search {
  struct restore *r;
  json_t *copies; /* by "TIME NAME" */
  json_t *generation;
  json_t *clusters;   /* the last writer first */
  json_t *next;       /* for the fiber that is being spawned */
  uint64_t behind_ms; /* by how much the store's clock is at least behind ours */
  bool has_later;     /* Something had not arrived by --at. */
  char failure[WHY_BYTES + 256];
};

static void search_free(struct search *s) {
  json_decref(TAKE(s->copies));
  json_decref(TAKE(s->generation));
  json_decref(TAKE(s->clusters));
}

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

/* A list has the oldest version of a key last, so that one stays. */
static void version_add(struct search *s, const struct copy_store *store,
                        const struct copy_version *v, uint64_t at_ms) {
  const json_int_t ms = name_time_ms(v->key), number = (json_int_t)generation_number(v->key);
  /* A generation has no time of its own, so a slow clock would make it count too early. */
  const uint64_t arrived_ms =
      v->time_ms - MIN(v->time_ms, store->traits.clock_ahead_ms) + (number ? s->behind_ms : 0);
  if (v->marker || (ms <= 0 && !number)) return;
  /* An imported version has the date that its sender chose. */
  if (at_ms && (v->imported || (uint64_t)ms > at_ms || arrived_ms > at_ms)) {
    s->has_later = true;
    return;
  }
  json_auto_t *item =
      alloc_checked(json_pack("{s:o, s:s%, s:I}", "name",
                              catalog_words("%.*s/%.*s", (int)store->bucket.len, store->bucket.data,
                                            (int)v->key.len, v->key.data),
                              "version", v->id.data, store->traits.versioned ? v->id.len : 0, "ms",
                              number ? (json_int_t)arrived_ms : ms));
  json_auto_t *key = catalog_words("%020lld %s", (long long)ms, text_of(item, "name"));
  if (!number) json_object_set(s->copies, json_string_value(key), item);
  if (!number || number < number_of(s->generation, "number")) return;
  json_object_set_new(item, "number", json_integer(number));
  json_decref(s->generation);
  s->generation = TAKE(item);
}

static _waits_ enum outcome prefix_list(struct search *s, struct copy_store *store,
                                        const char *prefix, char *why) {
  _cleanup_(lister_free) struct lister l = {store, slice_str(prefix)};
  for (const struct copy_version *v; (v = lister_next(&l, LIST_PAGE_MAX, why));) {
    version_add(s, store, v, name_time_ms(l.prefix) ? 0 : s->r->at_ms);
    if (!prefix[0] && l.count >= LIST_PAGE_MAX && store->traits.form != LIST_OBJECTS &&
        slice_starts_with(slice_str(l.place.key), SLICE_LIT(POINTS_FOLDER)))
      place_set(&l.place, SLICE_LIT(POINTS_FOLDER_END), SLICE_LIT(""));
  }
  return l.outcome;
}

/* `place` is BUCKET, BUCKET/CLUSTER, or the name of one copy, for which --at does not count. Only
 * the first of these has a generation. */
static _waits_ void place_list(struct search *s, const char *place) {
  const size_t len = strcspn(place, "/");
  const char *rest = place + len + (place[len] == '/');
  char why[WHY_BYTES], prefix[PAGE_TEXT_BYTES_MAX];
  snprintf(prefix, sizeof prefix, "%s%s", rest, rest[0] && !strchr(rest, '/') ? "/" : "");
  struct copy_store store = {&copy_store_s3, s->r->run.source, .bucket = slice_of(place, len),
                             .marks_imports = true};
  REQUEST call = {0};
  struct generation g;
  const uint64_t now_ms = env_wall_ms(fiber_env());
  const enum outcome outcome = store.ops->survey(&store, slice_str(prefix), &store.traits, why);
  if (store.traits.date_ms) s->behind_ms = now_ms - MIN(now_ms, store.traits.date_ms + 1000);
  if (outcome || prefix_list(s, &store, prefix, why) ||
      (!rest[0] && prefix_list(s, &store, GENERATIONS_FOLDER, why)))
    snprintf(s->failure, sizeof s->failure, "cannot list the copies of the catalog in %.200s: %s",
             place, why);
  if (s->failure[0] || !s->generation) return;
  if (generation_read(&(struct point_place){s->r->run.source, store.bucket},
                      point_get(s->generation, "number"),
                      slice_str(text_of(s->generation, "version")), &call, &g))
    json_object_update_new(s->generation,
                           json_pack("{s:s, s:s, s:I}", "cluster", g.cluster, "origin", g.origin,
                                     "origin_point", (json_int_t)g.origin_point));
  else
    snprintf(s->failure, sizeof s->failure, "cannot read %.200s: %s",
             text_of(s->generation, "name"), call.words);
}

/* Without a remote of this address, it takes the buckets whose names suggest it. */
static _waits_ int places_find(struct restore *r, json_t *places) {
  const char *name;
  json_t *item;
  void *next;
  size_t i;
  json_array_foreach(r->remotes, i, item) {
    name = text_of(json_object_get(item, "catalog"), "bucket");
    if (name[0] && restore_is_source(r, item)) json_object_set(places, name, json_true());
  }
  if (json_object_size(places)) return CMD_OK;
  const int status = import_buckets_list(&r->run, places);
  json_object_foreach_safe(places, next, name, item) {
    if (!strstr(name, "catalog")) json_object_del(places, name);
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
  static const char *const members[][2] = {{"cluster", CATALOG_COPY_CLUSTER},
                                           {"remote", CATALOG_COPY_REMOTE},
                                           {"points", CATALOG_COPY_POINTS},
                                           {"imports", CATALOG_COPY_IMPORTS},
                                           {"encrypts", CATALOG_COPY_ENCRYPTS}};
  struct search *s = arg;
  json_t *copy = s->next;
  REQUEST call = {.head_only = true};
  if (!copy_read(s, copy, &call)) return;
  for (size_t i = 0; i < ARRAY_LEN(members); i++) {
    const struct slice value = remote_call_answer(&call, members[i][1]);
    json_object_set_new(copy, members[i][0], json_stringn((const char *)value.data, value.len));
  }
}

/* Returns the catalog, which the copy keeps. It is NULL if the key does not fit, or on a
 * failure. */
static _waits_ json_t *copy_decrypt(struct search *s, json_t *copy) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed parsed = {0};
  REQUEST call = {.answer_bytes_max = CATALOG_BYTES_MAX};
  struct slice text;
  if (!s->r->key.len || !copy_read(s, copy, &call) ||
      catalog_unseal(call.answer.data, call.answer.len, s->r->key, &text) < 0)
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

/* Copies of 0.3.0 name no cluster id, and are told apart by their folder. */
static json_t *cluster_of(struct search *s, json_t *copy) {
  const char *id = text_of(copy, "cluster"), *name = text_of(copy, "name");
  json_t *cluster;
  size_t i;
  json_array_foreach(s->clusters, i, cluster) {
    if (strcmp(text_of(cluster, "cluster"), id) == 0 &&
        (id[0] ||
         !strncmp(text_of(cluster, "name"), name, strlen(name) - strlen(NAME_TIME NAME_END))))
      return cluster;
  }
  json_array_append(s->clusters, copy);
  return copy;
}

/* Reads a cluster's copies back to one with a bucket. If only the last one is damaged, the one
 * before it is its "earlier". */
static _waits_ void cluster_learn(struct search *s, json_t *cluster, json_t *copy) {
  json_object_set(cluster, "first_ms", json_object_get(copy, "ms"));
  if (flag_of(cluster, "is_known")) return;
  const json_t *catalog = copy_decrypt(s, copy);
  const bool has_buckets = json_object_size(catalog_entries(catalog, CATALOG_BUCKETS));
  if (copy == cluster)
    json_object_update_new(
        cluster,
        json_pack("{s:b, s:b, s:b}", "is_own", restore_is_own(s->r, copy), "locked", !catalog,
                  "has_backup", restore_has_backup(catalog, text_of(copy, "remote"))));
  else if (has_buckets && flag_of(cluster, "locked"))
    json_object_set(cluster, "earlier", copy);
  else if (has_buckets && !text_of(copy, "cluster")[0]) /* The later ones may be a spare's. */
    json_object_update(cluster, copy);
  json_object_set(cluster, "has_buckets", json_boolean(has_buckets));
  json_object_set(cluster, "is_known", json_boolean(catalog ? has_buckets : copy != cluster));
}

/* It usually ends at the first copy, which is that of the generation's cluster. */
static _waits_ void clusters_read(struct search *s, const json_t *generation) {
  _cleanup_free_ const char **keys = alloc_checked(catalog_sorted_keys(s->copies));
  size_t left = json_object_size(s->copies), unasked = left;
  while (left && !s->failure[0]) {
    struct fiber_group heads = {0};
    if (left == unasked) {
      unasked -= json_array_size(s->clusters) ? MIN(left, HEADS_MAX) : 1;
      for (size_t i = unasked; i < left; i++) {
        s->next = json_object_get(s->copies, keys[i]);
        fiber_spawn(&heads, HEADS_MAX, copy_describe, s);
      }
      fiber_join(&heads);
    }
    json_t *copy = json_object_get(s->copies, keys[--left]), *cluster = cluster_of(s, copy);
    cluster_learn(s, cluster, copy);
    if (flag_of(cluster, "is_known") && choice_is_writer(cluster, generation)) return;
  }
}

/* What the searches in all buckets have found. */
struct candidates {
  json_t *copies;
  bool has_later, has_locked, has_own; /* what was left out */
};

static _waits_ int candidates_add(struct restore *r, const char *place, struct candidates *c) {
  _cleanup_(search_free) struct search s = {r, json_object(), .clusters = json_array()};
  json_t *cluster;
  size_t i;
  place_list(&s, place);
  clusters_read(&s, s.generation);
  if (s.failure[0]) return FAIL(r, "%s", s.failure);
  json_auto_t *chosen = name_time_ms(slice_str(place))
                            ? json_incref(s.clusters)
                            : choice_clusters(s.clusters, s.generation, r->run.o->buckets);
  json_array_foreach(s.clusters, i, cluster) c->has_own |= flag_of(cluster, "is_own");
  c->has_later |= s.has_later;
  json_array_foreach(chosen, i, cluster) {
    json_t *earlier = json_object_get(cluster, "earlier");
    if (choice_is_named(cluster, s.generation))
      json_object_set(cluster, "generation", s.generation);
    c->has_locked |= flag_of(cluster, "locked");
    if (!flag_of(cluster, "locked") || earlier) json_array_append(c->copies, cluster);
    json_array_append(c->copies, earlier);
  }
  return CMD_OK;
}

static void candidate_print(const json_t *copy) {
  const json_t *catalog = json_object_get(copy, "catalog");
  struct sentence line = {""};
  const char *name;
  json_t *entry;
  sentence_add(&line, "copied %s", moment_age(number_of(copy, "ms"), (int64_t)realtime_ms()).text);
  if (number_of(copy, "first_ms"))
    sentence_add(&line, " by a cluster that began on %.10s",
                 moment_utc(number_of(copy, "first_ms")).text);
  sentence_add(&line, catalog ? "; buckets:" : "; damaged, or encrypted with another key");
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    sentence_add(&line, " %s", name);
  }
  sentence_cut(&line, COLUMNS_MAX - 4);
  printf("--catalog ");
  print_text(text_of(copy, "name"));
  printf("\n    %s\n", line.text);
}

static int candidates_refuse(struct restore *r, const struct candidates *c) {
  json_t *names = alloc_checked(json_array()), *copy;
  size_t i;
  json_object_set_new(r->facts, "catalogs", names);
  json_array_foreach(c->copies, i, copy) {
    candidate_print(copy);
    json_array_append(names, json_object_get(copy, "name"));
  }
  if (i)
    return REFUSE(r,
                  "more than one copy of the catalog could be meant; choose one as above. If one "
                  "cluster was restored from another, the later one is listed first");
  if (c->has_locked)
    return REFUSE(
        r,
        "%s is not the catalog_key of the newest copy of the catalog; give that key as --key-file",
        r->o->key_file ? r->o->key_file : "the key in the configuration");
  if (c->has_later && !c->has_own)
    return REFUSE(r, "no catalog with a bucket had been copied by %s; give a later --at",
                  moment_utc((int64_t)r->at_ms).text);
  return REFUSE(r, "%s has no copy of a catalog with a bucket%s; --catalog says where to look",
                r->run.o->from, c->has_own ? " from another cluster than this one" : "");
}

_waits_ int restore_catalog_find(struct restore *r, const char *place) {
  json_auto_t *places = json_object(), *copies = json_array();
  struct candidates c = {copies};
  json_t *unused;
  if (place) json_object_set(places, place, json_true());
  int status = place ? CMD_OK : places_find(r, places);
  json_object_foreach(places, place, unused) {
    if (status == CMD_OK) status = candidates_add(r, place, &c);
  }
  if (status != CMD_OK) return status;
  if (json_array_size(copies) != 1) return candidates_refuse(r, &c);
  if (c.has_locked) puts("Copies of the catalog that the key does not decrypt are left out.");
  json_decref(r->copy);
  r->copy = json_incref(json_array_get(copies, 0));
  r->catalog = json_object_get(r->copy, "catalog");
  return CMD_OK;
}

/* ---- whose objects a repair reads ---- */

/* Two clusters may have different names for the remote. */
static bool replicates_to(const json_t *catalog, const json_t *sources) {
  const char *name;
  json_t *entry, *rule, *source;
  size_t i, n;
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), name, entry) {
    json_array_foreach(json_object_get(entry, "replication"), i, rule) {
      json_array_foreach(sources, n, source) {
        if (slice_eq(slice_str(strchr(text_of(rule, "to"), '/')),
                     slice_str(strchr(text_of(source, "target"), '/'))))
          return true;
      }
    }
  }
  return false;
}

/* Without a stored access key, the cluster has none that could have been revoked. */
static void unchecked_report(struct restore *r, bool fails, const char *why) {
  const char *name;
  json_t *key;
  json_object_foreach(catalog_entries(r->run.cluster, CATALOG_KEYS), name, key) {
    if (import_key_is_temporary(key)) continue;
    REPORT(r, fails && !r->run.o->force ? IMPORT_MISSING : IMPORT_NOTE, "*",
           "cannot check for access keys that an earlier cluster has revoked: %s", why);
    return;
  }
}

/* server.catalog_file can give a new cluster the rules of a lost one. A repair then follows those
 * rules, and has not chosen the lost cluster's catalog. It must also work without any catalog. */
_waits_ json_t *restore_predecessors_find(struct restore *r) {
  if (r->rebuilds || (r->copy && !restore_is_own(r, r->copy))) return json_pack("[O]", r->catalog);
  const json_t *remote = restore_remote_find(r, text_of(json_array_get(r->sources, 0), "target"));
  const char *place = text_of(json_object_get(remote, "catalog"), "bucket");
  _cleanup_(search_free) struct search s = {r, json_object(), .clusters = json_array()};
  long long began_ms = LLONG_MAX;
  json_t *cluster;
  size_t i;
  if (!place[0] || number_of(remote, "generation") == 1) return nullptr; /* It began the backup. */
  place_list(&s, place);
  clusters_read(&s, nullptr);
  /* A repair's access key need not read catalogs, and nothing then suggests an earlier cluster. */
  if (s.failure[0]) {
    unchecked_report(r, !strstr(s.failure, "it answers 403") && !strstr(s.failure, "NoSuchBucket"),
                     s.failure);
    return nullptr;
  }
  json_array_foreach(s.clusters, i, cluster) {
    if (flag_of(cluster, "is_own")) began_ms = number_of(cluster, "first_ms");
  }
  json_t *catalogs = alloc_checked(json_array());
  json_array_foreach(s.clusters, i, cluster) {
    json_t *catalog = json_object_get(cluster, "catalog");
    if (flag_of(cluster, "is_own") || number_of(cluster, "first_ms") > began_ms) continue;
    if (replicates_to(catalog, r->sources)) json_array_append(catalogs, catalog);
    if (catalog) continue;
    json_auto_t *remedy = catalog_words(
        "give its catalog_key as --key-file, with --catalog %s, or --force if that cluster is "
        "unrelated",
        text_of(cluster, "name"));
    unchecked_report(r, true, json_string_value(remedy));
  }
  return catalogs;
}
