/* check.c: checks that the configured directories are this host's drives
 * (docs/internals/protocol.md 10).
 *
 * A finding is either trouble or a conflict. Trouble means that a drive is missing, empty, replaced
 * or unusable, and the host starts without it. A conflict means that a directory is another drive.
 * That is an operator's mistake, so the host refuses to start and says what differs. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/base/next_step.h"
#include "config/config.h"
#include "config/partitions.h"
#include "config/util/minio_drive.h"
#include "storage/cluster/impl.h"

#define DIFFERENCE_BYTES_MAX 640
#define DIFFERENCE_LINES_MAX 6
#define SAME_DIRECTORIES \
  "Start with the same directories as before; `kofn help server` says how to add one"

/* ---- membership texts ---- */

static struct slice next_line(const char **at) {
  const char *end = strchrnul(*at, '\n');
  struct slice line = slice_of(*at, (size_t)(end - *at));
  *at = *end ? end + 1 : end;
  return line;
}

static bool has_line(const char *text, struct slice line) {
  while (*text)
    if (slice_eq(next_line(&text), line)) return true;
  return false;
}

/* Appends the lines of `text` that `other` lacks. */
static unsigned put_lines(FILE *f, const char *text, const char *other, const char *whose,
                          unsigned count, unsigned lines_max) {
  while (*text) {
    struct slice line = next_line(&text);
    if (has_line(other, line)) continue;
    if (count < lines_max)
      fprintf(f, "%s%s \"%.*s\"", count ? ", " : "", whose, (int)line.len, (const char *)line.data);
    count++;
  }
  return count;
}

void canonical_difference(const char *theirs, const char *ours, const char *their_words,
                          unsigned lines_max, char *out, size_t cap) {
  out[0] = 0;
  FILE *f = fmemopen(out, cap, "w");
  if (!f) return;
  unsigned count = put_lines(f, theirs, ours, their_words, 0, lines_max);
  count = put_lines(f, ours, theirs, "we have", count, 2 * lines_max);
  if (count > 2 * lines_max) fprintf(f, " and more");
  if (count == 0) fprintf(f, "the same lines in another order");
  fclose(f);
  out[cap - 1] = 0;
}

struct drive_lines {
  unsigned count;
  struct slice unmatched; /* the first drive that the other text lacks, or empty */
};

static struct drive_lines drive_lines_of(const char *text, const char *other) {
  const struct slice prefix = SLICE_LIT("drive ");
  struct drive_lines found = {0};
  while (*text) {
    const struct slice line = next_line(&text);
    if (!slice_starts_with(line, prefix)) continue;
    found.count++;
    if (!found.unmatched.len && !has_line(other, line))
      found.unmatched = slice_of(line.data + prefix.len, line.len - prefix.len);
  }
  return found;
}

static int membership_differs(struct cluster *c, const char *stored, const char *where,
                              struct drive_error *e) {
  const struct drive_lines before = drive_lines_of(stored, c->canonical);
  const struct drive_lines now = drive_lines_of(c->canonical, stored);
  const struct slice drive = before.unmatched.len ? before.unmatched : now.unmatched;
  /* Without a file the pools follow from the directories, so their difference explains nothing. */
  if (!c->config->file && drive.len)
    return error_words(e, ERR_CONFIG,
                       "drive %.*s is %s: this store has %u director%s, and the command names %u "
                       "(recorded in %s). " SAME_DIRECTORIES,
                       (int)drive.len, (const char *)drive.data,
                       before.unmatched.len ? "missing" : "new", before.count,
                       before.count == 1 ? "y" : "ies", now.count, where);
  char words[DIFFERENCE_BYTES_MAX];
  canonical_difference(stored, c->canonical, "stored is", DIFFERENCE_LINES_MAX, words,
                       sizeof words);
  const char *advice =
      c->config->file
          ? "Start with the old file, and change it by `kofn cluster apply FILE`; addresses may "
            "change freely"
          : SAME_DIRECTORIES;
  return error_words(e, ERR_CONFIG,
                     "the membership of cluster %s differs from the one stored in %s: %s. %s",
                     c->map->name, where, words, advice);
}

/* ---- the state ---- */

static int check_state(struct cluster *c, struct drive_error *e) {
  struct state *s = state_lock(c->dir);
  const char *host = self_first_id(c), *path = c->config->server.state_dir;
  int err = 0;
  if (id128_is_zero(&s->cluster_id) && id128_is_zero(&s->init_id)) {
    /* The state is empty, so there is nothing to compare. */
  } else if (strcmp(s->cluster_name, c->map->name) != 0) {
    err = error_words(e, ERR_CONFIG,
                      "state directory %s belongs to cluster %s, this is cluster %s%s", path,
                      s->cluster_name, c->map->name, next_step_words(NEXT_OWN_STATE, nullptr).text);
  } else if (strcmp(s->host_id, host) != 0) {
    err = error_words(e, ERR_CONFIG, "state directory %s belongs to host %s, this is host %s%s",
                      path, s->host_id, host, next_step_words(NEXT_OWN_STATE, nullptr).text);
  } else if (strcmp(s->canonical, c->canonical) != 0) {
    err = membership_differs(c, s->canonical, path, e);
  }
  state_unlock(c->dir);
  return err;
}

/* ---- drives ---- */

/* Checks that a formatted directory was formatted as this drive of this cluster. */
static int check_formatted(struct own_drive *o, struct drive_error *e) {
  const struct drive_identity *id = &o->identity;
  const struct cluster_map *map = o->cluster->map;
  const char *host = self_first_id(o->cluster);
  if (strcmp(id->cluster_name, map->name) != 0)
    return error_words(
        e, ERR_CONFIG, "drive directory %s belongs to another cluster: %s; this is cluster %s%s",
        own_path(o), id->cluster_name, map->name, next_step_words(NEXT_DISKS, nullptr).text);
  if (strcmp(id->host_id, host) != 0)
    return error_words(
        e, ERR_CONFIG, "drive directory %s is drive %s of host %s, not a drive of this host (%s)%s",
        own_path(o), id->drive_name, id->host_id, host, next_step_words(NEXT_DISKS, nullptr).text);
  if (strcmp(id->drive_name, own_first_name(o)) != 0)
    return error_words(e, ERR_CONFIG,
                       "drive directory %s is drive %s, but the configuration says that it is %s: "
                       "directories are swapped%s",
                       own_path(o), id->drive_name, own_name(o),
                       next_step_words(NEXT_DISKS, nullptr).text);
  return 0;
}

/* `id` is the cluster id. The caller holds the lock on `s`. A replaced disk gets its trouble. */
static int check_id(struct own_drive *o, const struct state *s, const struct id128 *id,
                    struct drive_error *e) {
  if (!id128_eq(&o->identity.cluster_id, id))
    return error_words(e, ERR_CONFIG,
                       "drive directory %s belongs to another cluster of the name %s: its id is "
                       "%s, this cluster's is %s%s",
                       own_path(o), o->cluster->map->name, id_words(&o->identity.cluster_id).text,
                       id_words(id).text, next_step_words(NEXT_DISKS, nullptr).text);
  const struct state_drive *known = state_drive((struct state *)s, own_first_name(o), false);
  const uint64_t term = term_of(&o->identity.drive_id);
  if (term < s->incarnations[o->drive].term ||
      (known && !id128_is_zero(&known->id) && !id128_eq(&known->id, &o->identity.drive_id) &&
       term <= term_of(&known->id)))
    own_say_replaced(o, &o->trouble);
  return 0;
}

int own_say_empty(const struct own_drive *o, struct drive_error *e) {
  return error_words(e, ERR_CONFIG,
                     "drive directory %s is empty: is its disk mounted? Mount it and run `kofn "
                     "drive check %s`, or run `kofn drive replace %s` if this is a new disk",
                     own_path(o), own_name(o), own_name(o));
}

/* Fills state, identity and trouble. */
static int probe_drive(struct own_drive *o, struct drive_error *e) {
  struct drive_error why = {""};
  int err = drive_probe(own_path(o), &o->state, &o->identity, &why);
  if (err < 0) {
    if (!why.text[0]) error_words(&why, err, "drive directory %s: %s", own_path(o), err_words(err));
    o->trouble = why;
    return 0;
  }
  if (o->state == DRIVE_FOREIGN)
    error_words(&o->trouble, ERR_CONFIG,
                "drive directory %s is not empty and is not a kofn drive (it has no drive.id): "
                "give %s a directory of its own%s",
                own_path(o), own_name(o), next_step_words(NEXT_CONTENTS, own_path(o)).text);
  return o->state == DRIVE_FORMATTED ? check_formatted(o, e) : 0;
}

struct tally {
  unsigned formatted, empty;
  const struct own_drive *first_formatted, *first_troubled;
};

static int probe_drives(struct cluster *c, struct tally *t, struct drive_error *e) {
  for (unsigned i = 0; i < c->own_count; i++) {
    struct own_drive *o = &c->own[i];
    int err = 0;
    if (own_is_gone(o))
      own_say_gone(o);
    else if (own_is_silent(o))
      error_words(&o->trouble, 0,
                  "drive directory %s has not answered in %u s: its disk hangs, or its file system "
                  "is frozen. Once it answers, it comes back by itself or by `kofn drive check %s`",
                  own_path(o), KNOCK_PATIENCE_S, own_name(o));
    else
      err = probe_drive(o, e);
    if (err < 0) return err;
    if (!own_is_gone(o) && !own_is_silent(o)) own_look_for_disk(o);
    if (o->trouble.text[0]) {
      if (!t->first_troubled && !c->map->drives[o->drive].removed) t->first_troubled = o;
    } else if (o->state == DRIVE_EMPTY) {
      t->empty++;
    } else if (t->formatted++ == 0) {
      t->first_formatted = o;
    }
  }
  return 0;
}

static int check_drives(struct cluster *c, const struct tally *t, const struct state *s,
                        bool *ret_first_start, struct drive_error *e) {
  bool remembers = !id128_is_zero(&s->cluster_id), begun = !id128_is_zero(&s->init_id);
  struct id128 id = s->cluster_id;
  if (!remembers && begun) id = s->init_id;
  if (!remembers && !begun && t->formatted > 0) id = t->first_formatted->identity.cluster_id;
  for (unsigned i = 0; i < c->own_count; i++) {
    struct own_drive *o = &c->own[i];
    if (o->trouble.text[0] || o->state != DRIVE_FORMATTED) continue;
    int err = check_id(o, s, &id, e);
    if (err < 0) return err;
  }
  bool first_start = !remembers && (t->formatted == 0 || (begun && t->empty > 0));
  if (t->first_troubled && (first_start || t->formatted + t->empty == 0)) {
    *e = t->first_troubled->trouble; /* nothing to serve, or nothing may be formatted yet */
    return ERR_CONFIG;
  }
  if (!first_start && t->formatted == 0 && c->map->host_count == 1)
    return error_words(e, ERR_CONFIG,
                       "every drive directory is empty or unusable, but state directory %s "
                       "remembers that they were formatted: are the disks mounted? If all are "
                       "lost, move that directory away, and `kofn server` starts an empty store",
                       c->config->server.state_dir);
  for (struct own_drive *o = c->own; !first_start && o < c->own + c->own_count; o++)
    if (o->state == DRIVE_EMPTY && !o->trouble.text[0]) own_say_empty(o, &o->trouble);
  *ret_first_start = first_start;
  return 0;
}

int cluster_check_file_system(const struct cluster *c, const char *path, struct drive_error *e) {
  const struct file_system_risk *risk = file_system_risk_at(path);
  if (!risk || !risk->refused || c->config->drive.allow_any_filesystem) return 0;
  return error_words(e, ERR_CONFIG,
                     "drive directory %s is on %s: use a local disk, or set "
                     "drive.allow_any_filesystem (KOFN_DRIVE_ALLOW_ANY_FILESYSTEM=true)%s",
                     path, risk->words, next_step_words(NEXT_FILE_SYSTEMS, nullptr).text);
}

/* Runs before the first drive is formatted, so that a refusal leaves every directory empty. */
static int check_file_systems(struct cluster *c, struct drive_error *e) {
  for (unsigned i = 0; i < c->own_count; i++) {
    struct own_drive *o = &c->own[i];
    o->risk = o->trouble.text[0] ? nullptr : file_system_risk_at(own_path(o));
    if (!o->risk) continue;
    if (o->state == DRIVE_EMPTY && cluster_check_file_system(o->cluster, own_path(o), e) < 0)
      return ERR_CONFIG;
    log_warn("cluster", "drive directory %s is on %s", own_path(o), o->risk->words);
  }
  return 0;
}

/* Once a store has grown, its stored members count and not the command's directories. A mistyped
 * one must not go unnoticed. Beside a failed drive it may be that drive's path, unresolved. */
static int check_named_directories(const struct cluster *c, const struct tally *t,
                                   struct drive_error *e) {
  const struct config_host *self = config_self(c->config);
  struct stat st;
  if (c->config->file || t->first_troubled || t->empty > 0) return 0;
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++)
    if (cluster_map_match_drive(c->map, c->map->self, d->name) < 0 && lstat(d->path, &st) < 0 &&
        errno == ENOENT)
      return error_words(e, ERR_CONFIG,
                         "there is no directory %s, and this store has no such drive. Correct the "
                         "name or leave it out; `kofn help server` says how to add a directory",
                         d->path);
  return 0;
}

/* A start without a file has checked its directories, which may be MinIO's own volumes. */
static int check_outside_minio(const struct cluster *c, struct drive_error *e) {
  const struct config_host *self = config_self(c->config);
  if (!c->config->file) return 0;
  bool inside = minio_drive_endangers(c->config->server.state_dir, e->text, sizeof e->text);
  for (unsigned i = 0; !inside && i < self->drive_count; i++)
    inside = !c->silent[i] &&
             (minio_drive_endangers(self->drives[i].path, e->text, sizeof e->text) ||
              minio_drive_endangers(self->drives[i].index_path, e->text, sizeof e->text));
  return inside ? ERR_CONFIG : 0;
}

int cluster_check(struct cluster *c, bool *ret_first_start, struct drive_error *e) {
  struct tally t = {0};
  struct config_error why;
  if (partitions_check(c->map, c->config, &why) < 0)
    return error_words(e, ERR_CONFIG, "%s", why.text);
  int err = check_outside_minio(c, e);
  if (err == 0) err = check_state(c, e);
  if (err == 0) err = probe_drives(c, &t, e);
  if (err == 0) err = check_named_directories(c, &t, e);
  if (err < 0) return err;
  struct state *s = state_lock(c->dir);
  err = check_drives(c, &t, s, ret_first_start, e);
  state_unlock(c->dir);
  return err < 0 ? err : check_file_systems(c, e);
}

int cluster_check_again(struct own_drive *o, struct drive_error *e) {
  struct cluster *c = o->cluster;
  struct own_drive now = {.cluster = c, .drive = o->drive};
  int err = probe_drive(&now, e);
  if (err < 0) return err;
  if (now.trouble.text[0]) {
    *e = now.trouble;
    return ERR_CONFIG;
  }
  if (now.state == DRIVE_EMPTY) return own_say_empty(o, e);
  err = check_id(&now, state_lock(c->dir), &c->id, e);
  state_unlock(c->dir);
  return now.trouble.text[0] ? own_say_replaced(o, e) : err;
}

/* ---- open drives ---- */

/* The first drive's table is the cluster's; the others must have the same. */
static int check_table(struct own_drive *o, const struct drive *d, struct drive_error *e) {
  struct cluster *c = o->cluster;
  const struct drive_identity *id = drive_identity_of(d);
  struct slice table = drive_table(d);
  uint8_t digest[SHA256_LEN];
  placement_digest(table, digest);
  if (memcmp(digest, id->table_digest, SHA256_LEN) != 0)
    return error_words(e, ERR_CONFIG,
                       "drive directory %s: its placement table does not match its own digest%s",
                       own_path(o), next_step_words(NEXT_RESCUE, nullptr).text);
  if (!c->table) {
    int err = placement_decode(table, c->first, &c->table);
    if (err < 0)
      return error_words(e, err, "drive directory %s: its placement table cannot be used: %s%s",
                         own_path(o), err_words(err), next_step_words(NEXT_RESCUE, nullptr).text);
    memcpy(c->table_digest, digest, SHA256_LEN);
    c->epoch = id->epoch;
  }
  if (id->epoch != c->epoch || id->epoch != c->table->epoch)
    return error_words(e, ERR_CONFIG,
                       "drive directory %s is at epoch %u of the placement table, another drive of "
                       "this host at %u: it missed a change%s",
                       own_path(o), id->epoch, c->epoch,
                       next_step_words(NEXT_RESCUE, nullptr).text);
  if (memcmp(digest, c->table_digest, SHA256_LEN) != 0)
    return error_words(e, ERR_CONFIG,
                       "drive directory %s holds another placement table than the other drives of "
                       "this host, for the same epoch %u%s",
                       own_path(o), c->epoch, next_step_words(NEXT_RESCUE, nullptr).text);
  return 0;
}

/* A boot counter that went backwards means that the drive was restored from an older copy. */
static void check_boot_counter(struct own_drive *o, struct drive *d) {
  const struct state_drive *known =
      state_drive(state_lock(o->cluster->dir), own_first_name(o), false);
  if (known && drive_identity_of(d)->boot_counter <= known->boot_counter)
    (void)drive_doubt(d, (struct drive_serial){.number = drive_serial_of(d).number + 1});
  state_unlock(o->cluster->dir);
}

int cluster_check_open(struct own_drive *o, struct drive *d, struct drive_error *e) {
  if (strcmp(drive_canonical(d), o->cluster->canonical) != 0)
    return membership_differs(o->cluster, drive_canonical(d), own_path(o), e);
  int err = check_table(o, d, e);
  if (err == 0) check_boot_counter(o, d);
  return err;
}
