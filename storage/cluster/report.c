/* report.c: see report.h. A loop makes the answer, so nothing here touches a disk. */
#include "storage/cluster/report.h"

#include <errno.h>

#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "storage/cluster/impl.h"

#define ENTRY_BYTES_MIN 18
#define DETAILS_END_WORDS 7 /* of 16 bits */

/* Until own_look_for_disk has ended, the host cannot tell whether a failed disk is gone. */
static enum drive_fault fault_unknown(struct drive_error *cause) {
  error_words(cause, 0, "it has failed, and its host is looking for its disk");
  return FAULT_HANGS;
}

/* The caller holds the lock on `s`. */
static enum drive_fault fault_of_trouble(const struct own_drive *o, struct state *s,
                                         struct drive_error *cause) {
  const struct state_drive *known = state_drive(s, own_first_name(o), false);
  const int disk_err = o->disk_err;
  const char *words = o->trouble.text;
  if (disk_err == -EINPROGRESS) return fault_unknown(cause);
  if (known && known->failed[0]) words = known->failed;
  if (o->job.outcome.text[0]) words = o->job.outcome.text;
  if (disk_err == -ENOENT) words = "its directory is empty or gone";
  if (disk_err == -EIO) words = "its disk cannot be read";
  const bool joins = own_is_joining(o, s->incarnations[o->drive]);
  if (o->obstacle.text[0] && (joins || incarnation_is_ordered(&s->incarnations[o->drive])))
    words = o->obstacle.text;
  error_words(cause, 0, "%s", words);
  if (joins) return FAULT_JOINING;
  return disk_err ? FAULT_MISSING : FAULT_FAILED;
}

static enum drive_fault fault_of(struct own_drive *o, struct drive_error *cause) {
  struct drive_lanes *lanes = o->lanes;
  struct state *s = state_lock(o->cluster->dir);
  const bool has_job = o->job.action != DRIVE_ASK;
  const enum drive_fault fault = o->trouble.text[0] ? fault_of_trouble(o, s, cause) : FAULT_NONE;
  state_unlock(o->cluster->dir);
  if (fault != FAULT_NONE || !lanes) return fault;

  const struct drive *d = lanes_drive(lanes);
  const struct stall stall = lanes_stall(lanes);
  if (drive_failed(d)) {
    if (!has_job) return fault_unknown(cause);
    error_words(cause, 0, "%s", drive_failure(d));
    return FAULT_BUSY;
  }
  if (stall.hangs) {
    error_words(cause, 0, "it hangs: an operation has not ended in %u s",
                (unsigned)(stall.busy_ms / 1000));
    return FAULT_HANGS;
  }
  if (drive_votes(d)) return FAULT_NONE;
  error_words(cause, 0, "%s",
              o->keeps ? "it may hold the only copy of some data"
                       : "it is copying its metadata from the other drives");
  return FAULT_SYNCING;
}

static uint16_t sharers_of(const struct own_drive *o) {
  const struct cluster *c = o->cluster;
  uint16_t count = 1;
  for (const struct own_drive *other = c->own; other < c->own + c->own_count; other++)
    count += other != o && !own_is_gone(other) && o->space && other->space == o->space;
  return count;
}

/* The caller holds the state's lock. */
static enum drive_defect defect_of(const struct own_drive *o, struct next_text *fix) {
  const int index_err = o->diagnosis.index_err;
  if (index_err < 0 && index_err != -EACCES) {
    if (own_index_path(o)) *fix = next_make_directory(own_index_path(o));
    return DEFECT_INDEX_OFFLINE;
  }
  if (index_err < 0 || o->trouble.denied) {
    *fix = o->diagnosis.chown;
    return DEFECT_DENIED;
  }
  if (o->job.err == OWN_LOG_DAMAGED) return DEFECT_LOG_DAMAGED;
  return o->diagnosis.lacks_directory || o->job.err == -EIO ? DEFECT_NEEDS_REBUILD : DEFECT_OTHER;
}

static void detail_put(const struct own_drive *o, struct byte_writer *reply) {
  struct next_text fix = {""};
  state_lock(o->cluster->dir);
  const bool serves = !o->trouble.text[0];
  put_u16(reply, o->drive);
  put_u8(reply, serves || (o->diagnosis.has_data && !o->disk_err));
  put_u8(reply, (uint8_t)(!serves    ? defect_of(o, &fix)
                          : o->keeps ? DEFECT_ONLY_COPY
                                     : DEFECT_OTHER));
  state_unlock(o->cluster->dir);
  put_u64(reply, o->chunk_bytes);
  put_str16(reply, slice_str(fix.text));
  put_str16(reply, slice_str(next_make_directory(own_path(o)).text));
}

static enum drive_medium medium_of(const struct own_drive *o) {
  struct drive_lanes *lanes = o->lanes;
  struct drive_stats s;
  if (!lanes || drive_failed(lanes_drive(lanes))) return MEDIUM_UNKNOWN;
  drive_stats_get(lanes_drive(lanes), &s);
  return s.rotates ? MEDIUM_HARD_DISK : MEDIUM_SOLID_STATE;
}

static void new_paths_put(const struct cluster *c, struct byte_writer *reply) {
  const struct config_host *self = config_self(c->config);
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++) {
    if (d->name[0] != '/' || strcmp(d->name, d->path) == 0) continue;
    const int drive = cluster_map_match_drive(c->map, c->map->self, d->name);
    if (drive < 0) continue;
    put_u16(reply, (uint16_t)drive);
    put_str16(reply, slice_str(d->path));
  }
  put_u16(reply, UINT16_MAX);
}

int reports_answer(struct cluster *c, struct byte_writer *reply) {
  if (!c->keeper.runs) return ERR_PROTOCOL;
  for (struct own_drive *o = c->own; o < c->own + c->own_count; o++) {
    struct drive_lanes *lanes = o->lanes;
    struct drive_error cause = {""};
    struct drive_stats s = {0};
    if (lanes) drive_stats_get(lanes_drive(lanes), &s);
    put_u16(reply, o->drive);
    put_u8(reply, (uint8_t)fault_of(o, &cause));
    put_u8(reply, lanes && lanes_stall(lanes).slow);
    put_u16(reply, sharers_of(o));
    put_u64(reply, s.free_bytes - MIN(s.free_bytes, s.reserve_bytes));
    put_str16(reply, slice_str(cause.text));
    const char *trouble = cluster_drive_trouble(c, o->drive);
    put_str16(reply, slice_str(trouble[0] ? trouble : cause.text));
  }
  put_bytes(reply, slice_of((const uint8_t[ENTRY_BYTES_MIN]){0}, ENTRY_BYTES_MIN));
  put_u64(reply, fd_limit_is_short() ? fd_limit() : 0);
  state_lock(c->dir);
  put_str16(reply, slice_str(c->config_summary));
  state_unlock(c->dir);
  put_u64(reply, monotonic_ms() - c->started_ms + 1);
  for (const struct own_drive *o = c->own; o < c->own + c->own_count; o++) detail_put(o, reply);
  for (unsigned i = 0; i < DETAILS_END_WORDS; i++) put_u16(reply, UINT16_MAX);
  const uint16_t count = (uint16_t)c->own_count;
  put_u16(reply, count);
  for (const struct own_drive *o = c->own; o < c->own + count; o++) {
    put_u16(reply, o->drive);
    put_u8(reply, (uint8_t)medium_of(o));
  }
  put_u8(reply, state_lock(c->dir)->unsaved);
  struct work_report work = c->work;
  if (!work.heard) work.bandwidth = c->config->repair.bandwidth_bytes;
  if (c->bandwidth != BANDWIDTH_UNSET)
    work.bandwidth = c->bandwidth; /* The tasks learn it later. */
  work_report_put(reply, &work);
  state_unlock(c->dir);
  new_paths_put(c, reply);
  for (const struct own_drive *o = c->own; o < c->own + count; o++) {
    put_u16(reply, o->drive);
    drive_disks_put(reply, cluster_drive_disks(c, o->drive));
  }
  return 0;
}

struct slice drive_reports_request(void) {
  static const uint8_t request[] = {CONTROL_REPORT};
  return slice_of(request, sizeof request);
}

bool drive_report_next(struct byte_reader *r, uint16_t *ret_drive,
                       struct drive_report *ret_report) {
  const uint16_t drive = get_u16(r);
  struct drive_report report = {.heard = true, .fault = get_u8(r)};
  report.slow = get_u8(r) != 0;
  report.sharers = get_u16(r);
  report.room_bytes = get_u64(r);
  report.cause = get_str16(r);
  report.trouble = get_str16(r);
  if (r->failed || !report.sharers) return false;
  if (report.fault >= FAULTS) report.fault = FAULT_FAILED; /* of a later release */
  *ret_drive = drive;
  *ret_report = report;
  return true;
}

bool drive_detail_next(struct byte_reader *r, uint16_t *ret_drive,
                       struct drive_detail *ret_detail) {
  const uint16_t drive = get_u16(r);
  if (drive == UINT16_MAX) {
    for (unsigned i = 1; i < DETAILS_END_WORDS; i++) get_u16(r);
    return false;
  }
  struct drive_detail detail = {.heard = true, .has_data = get_u8(r) != 0};
  detail.defect = get_u8(r);
  detail.chunk_bytes = get_u64(r);
  detail.fix = get_str16(r);
  detail.make_directory = get_str16(r);
  if (r->failed) return false;
  *ret_drive = drive;
  *ret_detail = detail;
  return true;
}

static void room_save(struct cluster *c, struct state *s) {
  if (s->room_unsaved) state_touch(c->dir);
  s->room_unsaved = false;
}

/* What other programs do to an idle cluster's free space must not wake the state's disk. Such a
 * change is saved after the next write, when a drive cannot be measured, or when the host stops. */
void cluster_room_remember(struct cluster *c, const struct map_drive *drive, uint64_t bytes) {
  const uint64_t percent = bytes / 100, activity = activity_count(c);
  struct state *s = state_lock(c->dir);
  struct state_drive *d = state_drive(s, drive_first_name(drive), false);
  if (d) {
    if (!d->room_known || d->room_bytes > bytes || d->room_bytes < bytes - 2 * percent) {
      d->room_bytes = bytes - percent;
      s->room_unsaved = true;
    }
    if (!d->room_known || d->room_activity != activity) room_save(c, s);
    d->room_known = true;
    d->room_activity = activity;
  }
  state_unlock(c->dir);
}

bool cluster_room_recall(struct cluster *c, const struct map_drive *drive, uint64_t *ret_bytes) {
  struct state *s = state_lock(c->dir);
  const struct state_drive *d = state_drive(s, drive_first_name(drive), false);
  const bool known = d && d->room_known;
  if (known) *ret_bytes = d->room_bytes;
  room_save(c, s);
  state_unlock(c->dir);
  return known;
}

void cluster_set_work(struct cluster *c, const struct work_report *work) {
  state_lock(c->dir);
  c->work = *work;
  state_unlock(c->dir);
}

void cluster_set_config_summary(struct cluster *c, char *text) {
  state_lock(c->dir);
  free(c->config_summary);
  c->config_summary = text;
  state_unlock(c->dir);
}

struct slice report_config_summary(struct slice answer) {
  struct byte_reader r = byte_reader_of(answer);
  struct drive_report report;
  for (uint16_t drive; drive_report_next(&r, &drive, &report);) continue;
  get_u64(&r);
  return get_str16(&r);
}

void observe_request_begin(struct byte_writer *request) {
  put_u8(request, CONTROL_OBSERVE);
}

void cluster_set_observe_answer(struct cluster *c, observe_answer_fn *answer, void *arg) {
  c->observe_answer = answer;
  c->observe_arg = arg;
}

/* ---- the limit of `kofn heal bandwidth`, which outlasts a restart ----
 *
 * The later of the command and a change of repair.bandwidth wins. A configured 0 always wins at a
 * start, so that there is a sure way to start a host without repair. */

/* The status reports a state that cannot be saved, and the limit applies meanwhile. */
void bandwidth_save(_Atomic uint64_t *bandwidth) {
  struct cluster *c = container_of(bandwidth, struct cluster, bandwidth);
  struct state *s = state_lock(c->dir);
  const uint64_t ordered = *bandwidth, configured = c->config->repair.bandwidth_bytes;
  const bool changed = s->bandwidth.ordered != ordered || s->bandwidth.configured != configured;
  s->bandwidth = (struct state_bandwidth){ordered, configured};
  state_unlock(c->dir);
  if (changed) (void)!state_save(c->dir);
}

void bandwidth_restore(struct cluster *c, struct state *s) {
  if (!s->bandwidth.configured) return;
  if (s->bandwidth.configured == c->config->repair.bandwidth_bytes) {
    c->bandwidth = s->bandwidth.ordered;
    return;
  }
  s->bandwidth = (struct state_bandwidth){0};
  state_touch(c->dir);
}
