/* story_history.c: a backup keeps the history of a bucket (docs/internals/history.md).
 *
 *   changes under faults -> a thief -> a repair -> an empty bucket -> a restore
 *   -> changes -> expiry
 *
 * A restore is the product's copy from the backup's history into a new bucket of the main site.
 * What a client reads there must be what it has read in the original. */
#include "tests/sites/story.h"

#include "server/copy/copy.h"
#include "server/copy/store/history.h"
#include "server/s3/history/history.h"
#include "tests/sites/wire.h"

#define BYPASS "x-amz-bypass-governance-retention:true\n"
#define FORGED "x-kofn-import-time:2001-01-01T00:00:00Z\nx-kofn-import-replica:true\n"
#define LISTING(name) _cleanup_free_ struct listing *name = xcalloc(1, sizeof *name)
#define STATE _cleanup_(byte_writer_free) struct byte_writer

static const char *const keys[] = {"a", "a/b", "c"};
static struct bucket source, backup = {SITE_BACKUP, "kept", true, true};
static bool suspends, skipped;

/* ---- changes ---- */

/* It may fail, or be refused by a lock. */
static _waits_ void version_change(const struct bucket *b, const struct entry *e,
                                   const char *headers) {
  const struct text target = object_target(b, e->key, e->id);
  const unsigned kind = below(b->locks ? 5 : 3);
  const char *resource = kind < 2    ? ""
                         : kind == 2 ? "tagging"
                         : kind == 3 ? "legal-hold"
                                     : "retention";
  struct text body = {""};
  if (kind == 2)
    body = text("<Tagging><TagSet>%s</TagSet></Tagging>",
                chance(0.5) ? "" : "<Tag><Key>t</Key><Value>1</Value></Tag>");
  if (kind == 3)
    body = text("<LegalHold><Status>%s</Status></LegalHold>",
                b != &backup && chance(0.4) ? "ON" : "OFF");
  if (kind == 4)
    body = chance(0.3)
               ? text("<Retention/>")
               : text("<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
                      chance(0.3) ? "COMPLIANCE" : "GOVERNANCE",
                      date_text(now_ms() + below(40 * SECOND_MS)).s);
  const struct text all =
      text("%s%s", headers, b == &backup && kind < 2 ? S3_HISTORY_LOST ":true\n" : "");
  request_once(&(struct request){b->site, kind < 2 ? "DELETE" : "PUT",
                                 text("%s%s", target.s, resource).s, slice_str(body.s), all.s},
               nullptr);
}

static _waits_ void changes_make(unsigned count) {
  LISTING(l);
  for (listing_read(&source, "versions", l); count > 0; count--) {
    if (suspends && chance(0.1)) {
      const struct text body =
          text("<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>",
               chance(0.6) ? "Suspended" : "Enabled");
      const struct text target = text("/%s?versioning", source.name);
      while (request_repeat(&(struct request){SITE_MAIN, "PUT", target.s, slice_str(body.s)},
                            nullptr) != 200)
        fiber_sleep(SECOND_MS);
      source.versioned = true;
    } else if (l->count && chance(0.55)) {
      version_change(&source, &l->entries[below(l->count)], source.locks ? BYPASS : "");
    } else {
      struct write *w = write_new(&source, PICK(keys), 8);
      w->is_delete = chance(0.25);
      w->in_parts = !w->is_delete && chance(0.1);
      w->tagged = chance(0.3);
      if (source.locks && chance(0.5)) w->locked_until_ms = now_ms() + 50 * SECOND_MS;
      write_send(&source, w);
    }
    fiber_sleep(below(chance(0.3) ? 1500 : 20));
  }
}

static _waits_ void expiry_set(unsigned days) {
  request_must(SITE_BACKUP, "PUT", "/kept?lifecycle",
               text("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"
                    "<NoncurrentVersionExpiration><NoncurrentDays>%u</NoncurrentDays>"
                    "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>",
                    days)
                   .s);
}

static _waits_ void replicate_must(const char *verb, const char *rest) {
  const struct text line = text("replicate %s %s%s", verb, source.name, rest);
  for (uint64_t waited_ms = 0; command_run(PROGRESS_MS, line.s) != 0;)
    retry_pause(&waited_ms, line.s);
}

/* ---- what a client reads ---- */

/* Writes a line for each version, or only the ETag of each current object. */
static _waits_ struct byte_writer state_read(const struct bucket *b, bool only_current) {
  static const char *const names[] = {"last-modified", "x-amz-tagging-count",
                                      "x-amz-object-lock-mode",
                                      "x-amz-object-lock-retain-until-date"};
  struct byte_writer w = {.max = BODY_BYTES_MAX};
  LISTING(l);
  listing_read(b, "versions", l);
  FOR_ENTRIES(e, l) {
    ANSWER a = {0};
    if (only_current && (!e->latest || e->marker)) continue;
    put_bytes(&w, slice_str(text("\n%s %.9s %s", e->key, e->etag, only_current ? "" : e->id).s));
    if (only_current || e->marker) continue;
    request_repeat(&(struct request){b->site, "GET", object_target(b, e->key, e->id).s}, &a);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
      put_bytes(&w, slice_str(text(" %s", head_find(a.head, names[i]).s).s));
    const bool held = strcmp(head_find(a.head, "x-amz-object-lock-legal-hold").s, "ON") == 0;
    put_bytes(&w, slice_str(text(" %d %.8s", held, md5_hex(a.body).s).s));
  }
  put_u8(&w, 0);
  return w;
}

static bool state_eq(const struct byte_writer *a, const struct byte_writer *b) {
  return slice_eq(slice_of(a->data, a->len), slice_of(b->data, b->len));
}

static void state_demand(const struct byte_writer *got, const struct byte_writer *wanted,
                         const char *what) {
  size_t line = 0;
  if (state_eq(got, wanted)) return;
  for (size_t i = 0; got->data[i] == wanted->data[i]; i++)
    if (got->data[i] == '\n') line = i;
  run_fail("%s:%.200s\nin place of:%.200s", what, got->data + line, wanted->data + line);
}

/* ---- restores ---- */

static struct remote_writable *site_open(enum site site) {
  const struct text url = text("http://%s.invalid:%d", site_names[site], S3_PORT);
  const struct remote_config config = {url.s, .access_key = ROOT_KEY, .secret_key = SECRET};
  struct remote_writable *remote;
  char words[REMOTE_WORDS_BYTES];
  SIM_CHECK(remote_open_writable(fiber_env(), &config, words, &remote) == 0);
  return remote;
}

static void finding_trace(struct copy *copy, const struct copy_finding *f) {
  TRACE("restore: %.*s: %s", (int)f->key.len, (const char *)f->key.data, f->words);
}

/* With `at_ms` NEVER, it tells the backup that the bucket is complete. */
static _waits_ bool copy_run(const struct bucket *b, uint64_t at_ms, struct copy_repair *repair) {
  struct remote_writable *near = site_open(SITE_MAIN), *far = site_open(SITE_BACKUP);
  struct copy_history history = {copy_history_ops(), at_ms};
  struct copy copy = {{&history.ops, remote_of(far)},
                      near,
                      slice_str(backup.name),
                      slice_str(b->name),
                      .mode = COPY_WRITE,
                      .deletes = repair != nullptr,
                      .fits_target = true,
                      .repair = repair};
  if (at_ms == NEVER)
    copy = (struct copy){copy_source_s3(remote_of(near)),
                         far,
                         slice_str(b->name),
                         slice_str(backup.name),
                         .mode = COPY_WRITE,
                         .replica = true,
                         .deletes = true,
                         .complete = true};
  copy.found = finding_trace;
  copy_open(&copy);
  const bool done = copy_walk(&copy) == 0;
  copy_close(&copy);
  remote_close(remote_of(near));
  remote_close(remote_of(far));
  return done;
}

/* Buckets are made beforehand, because faults can leave one half made. */
static struct spare {
  struct bucket bucket;
  char name[16];
} spares[8];
static unsigned spares_used;

static _waits_ int spare_make(void *arg, size_t i) {
  snprintf(spares[i].name, sizeof spares[i].name, "restored-%zu", i);
  spares[i].bucket.name = spares[i].name;
  spares[i].bucket.versioned = source.versioned || suspends;
  spares[i].bucket.locks = source.locks;
  bucket_make(&spares[i].bucket);
  return 0;
}

static _waits_ struct byte_writer restore(struct bucket *b, uint64_t at_ms) {
  for (uint64_t waited_ms = 0; !copy_run(b, at_ms, nullptr);) retry_pause(&waited_ms, "a restore");
  COUNT(restores);
  return state_read(b, false);
}

/* Runs `wait` or `verify`. A write without an answer may take effect meanwhile, and then the
 * command has promised nothing. */
static _waits_ bool promise_check(const char *verb) {
  STATE before = state_read(&source, false);
  STATE current = state_read(&source, true);
  const bool waits = strcmp(verb, "wait") == 0;
  if (command_run(PROGRESS_MS,
                  text("replicate %s %s%s", verb, source.name, waits ? " --timeout 30s" : "").s) !=
      0)
    return false;
  world.lines[SITE_BACKUP].cuts++; /* What is still on its way must not count. */
  STATE served = state_read(&backup, true);
  STATE restored = restore(&spares[spares_used++].bucket, 0);
  world.lines[SITE_BACKUP].cuts--;
  STATE after = state_read(&source, false);
  if (!state_eq(&before, &after)) return true;
  state_demand(&restored, &before, text("`%s` succeeds, but a restore gives", verb).s);
  state_demand(&served, &current, "the backup's clients get");
  return true;
}

static _waits_ void backup_check(void) {
  for (uint64_t waited_ms = 0; !promise_check("wait");) retry_pause(&waited_ms, "wait");
  replicate_must("verify", "");
}

/* ---- the story ---- */

static _waits_ void history_prepare(void) {
  skipped = !biased("history") && chance(0.6); /* The story takes much CPU time. */
  if (skipped) return;
  const unsigned kind = below(4);
  source = (struct bucket){SITE_MAIN, "original", kind < 2, kind == 0};
  suspends = kind == 1 || kind == 2;
  bucket_make(&source);
  fiber_for_each(ARRAY_LEN(spares), ARRAY_LEN(spares), spare_make, nullptr);
  request_must(SITE_BACKUP, "POST", "/admin/v1/catalog/apply",
               text("{\"users\": {\"site\": {\"canonical_id\": \"%s%042d\"}}, \"buckets\": "
                    "{\"kept\": {\"owner\": \"site\", \"object_lock\": true}}}",
                    S3_BACKUP_ID_PREFIX, 0)
                   .s);
  expiry_set(1);
  changes_make(6);
  replicate_must("add", " backup/kept");
}

/* The thief has the source's root key and the replication key, and backdates its requests. */
static _waits_ void thief_play(void) {
  LISTING(l);
  changes_make(6);
  replicate_must("wait", "");
  replicate_must("rm", " backup/kept");
  listing_read(&backup, "versions", l);
  for (unsigned i = 0; i < 5 && l->count; i++)
    version_change(&backup, &l->entries[below(l->count)], FORGED);
  for (unsigned i = 0; i < 2; i++) {
    const struct text headers = text(FORGED "x-kofn-import-version-id:%s\n", i ? "null" : "forged");
    request_once(&(struct request){SITE_BACKUP, chance(0.7) ? "PUT" : "DELETE",
                                   object_target(&backup, PICK(keys), "").s, .headers = headers.s},
                 nullptr);
  }
  fiber_sleep(2 * SECOND_MS); /* for a pass of the lifecycle task */
}

/* A repair overrules the writes and deletions of clients, and a second one finds nothing to do. */
static _waits_ void repair_check(const struct byte_writer *wanted, uint64_t at_ms) {
  for (uint64_t waited_ms = 0; !copy_run(&source, at_ms, &(struct copy_repair){NEVER});)
    retry_pause(&waited_ms, "a repair");
  STATE current = state_read(&source, true);
  state_demand(&current, wanted, "a repair gives");
  STATE first = state_read(&source, false);
  copy_run(&source, at_ms, &(struct copy_repair){NEVER});
  STATE second = state_read(&source, false);
  state_demand(&second, &first, "a second repair changes the bucket to");
}

static _waits_ bool restore_lacks_an_object(void) {
  struct bucket probe = {SITE_MAIN, "probe", source.versioned, source.locks};
  LISTING(l);
  bucket_make(&probe);
  STATE all = restore(&probe, 0);
  STATE served = state_read(&probe, true);
  listing_read(&source, "versions", l);
  FOR_ENTRIES(e, l) {
    if (e->marker) continue;
    if (!strstr((const char *)all.data, text("\n%s %.9s", e->key, e->etag).s)) return true;
    if (e->latest && !strstr((const char *)served.data, text("\n%s ", e->key).s)) return true;
  }
  return false;
}

/* Until a restore has ended, the thief's versions may hide objects, and `wait` then says so. */
static _waits_ void unfinished_restore_wait(void) {
  const struct text line = text("replicate wait %s", source.name);
  for (uint64_t waited_ms = 0; command_run(PROGRESS_MS, line.s) != 0;) {
    if (strstr(world.said, "a newer version and a delete marker") ||
        strstr(world.said, "a later null version")) {
      if (!restore_lacks_an_object()) replicate_must("wait", "");
      return;
    }
    retry_pause(&waited_ms, line.s);
  }
}

static _waits_ void theft_play(void) {
  STATE current = state_read(&source, true);
  STATE wanted = state_read(&source, false);
  expiry_set(4);
  fiber_sleep(world.skew_max_ms);
  const uint64_t at_ms = now_ms();
  thief_play();
  repair_check(&current, at_ms);

  /* The new cluster replicates before it has got anything back. */
  STATE left = restore(&spares[spares_used++].bucket, 0);
  source = spares[spares_used++].bucket;
  replicate_must("add", " backup/kept");
  replicate_must("wait", "");
  STATE still = restore(&spares[spares_used++].bucket, 0);
  state_demand(&still, &left, "an empty bucket has changed the backup to");

  STATE restored = restore(&source, at_ms);
  state_demand(&restored, &wanted, "a restore to before the theft gives");
  unfinished_restore_wait();
  if (!copy_run(&source, NEVER, nullptr)) run_fail("the end of the restore fails");
  replicate_must("resync", "");
  replicate_must("wait", "");
}

static _waits_ bool backup_has_lost_data(void) {
  LISTING(l);
  STATE held = state_read(&source, false);
  listing_read(&backup, "versions", l);
  FOR_ENTRIES(e, l) {
    if (!strstr((const char *)held.data, text("\n%s %.9s", e->key, e->etag).s)) return true;
  }
  return false;
}

static _waits_ void history_play(void *arg) {
  if (skipped) return;
  while (world.faulty) {
    changes_make(1 + below(8));
    if (spares_used < 2 && chance(0.3))
      promise_check(source.locks && chance(0.5) ? "verify" : "wait");
    fiber_sleep(below(12 * SECOND_MS));
  }
  backup_check();
  theft_play();
  expiry_set(1);
  world.lines[SITE_BACKUP].cuts++; /* A short queue overflows. */
  changes_make(12);
  world.lines[SITE_BACKUP].cuts--;
  backup_check();
  if (!biased("history")) return; /* The rest takes long. */
  for (uint64_t waited_ms = 0; backup_has_lost_data();)
    retry_pause(&waited_ms, "the backup's expiry");
  backup_check();
}

const struct story story_history = {"history", history_prepare, history_play};
