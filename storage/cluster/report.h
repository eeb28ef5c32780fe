/* report.h: what only a drive's own host knows of it, told to any host that asks.
 *
 * The answer to the CONTROL request has, in this order:
 *
 *   an entry for each drive of the host
 *   an entry of zeros
 *   a u64: the host's limit of file descriptors if it is short of them, or 0
 *   a str16: the summary of the host's configuration
 *   a u64: the host's uptime in ms, at least 1
 *   a detail for each drive
 *   14 bytes of 0xff
 *   a u16 count, and for so many drives a u16 number and a u8 `enum drive_medium`
 *   a u8: 1 if the host cannot save its state
 *   a struct work_report
 *   for each drive that is named after a former path, a u16 number and its path as a str16
 *   a u16 of 0xffff, at which release 0.5.0 stops reading
 *   for each drive, a u16 number and its struct drive_disks */
#ifndef KOFN_STORAGE_CLUSTER_REPORT_H
#define KOFN_STORAGE_CLUSTER_REPORT_H

#include "storage/cluster/cluster.h"
#include "storage/protocol/wire/work_report.h"

/* Why a drive is not in service. These values travel. */
enum drive_fault : uint8_t {
  FAULT_NONE,
  FAULT_MISSING, /* its directory is empty or gone, or its disk cannot be read */
  FAULT_FAILED,  /* a check may bring it back */
  FAULT_HANGS,
  FAULT_BUSY,    /* it is being checked or compacted */
  FAULT_JOINING, /* it has been added, and has no usable directory yet */
  FAULT_SYNCING, /* it copies its rows from the other drives */
  FAULTS
};

/* What a drive with FAULT_FAILED needs besides a check. These values travel. */
enum drive_defect : uint8_t {
  DEFECT_OTHER,
  DEFECT_DENIED,        /* the server's user may not open its files */
  DEFECT_INDEX_OFFLINE, /* the disk of its index is not there */
  DEFECT_NEEDS_REBUILD, /* its index has bad sectors, or a directory of chunks is missing */
  DEFECT_LOG_DAMAGED,   /* an operator must accept the loss */
  DEFECT_ONLY_COPY,     /* It has not failed, but keeps data that the other drives may lack. */
};

/* How a host treats a drive. These values travel. */
enum drive_medium : uint8_t { MEDIUM_UNKNOWN, MEDIUM_SOLID_STATE, MEDIUM_HARD_DISK };

#define CHUNK_BYTES_UNKNOWN UINT64_MAX

/* What the status needs to give advice. */
struct drive_detail {
  bool heard;
  bool has_data; /* `kofn rescue` would take its directory */
  enum drive_defect defect;
  uint64_t chunk_bytes;        /* about what it held when it opened without a vote */
  struct slice fix;            /* root's command against the defect, or empty */
  struct slice make_directory; /* root's command that prepares a new disk */
};

struct drive_report {
  bool heard;
  bool slow;
  enum drive_fault fault;
  enum drive_medium medium;
  uint16_t sharers;      /* the host's drives on its file system, with itself */
  uint64_t room_bytes;   /* what that file system has free beyond the reserve */
  struct slice cause;    /* a few words, or empty without a fault */
  struct slice trouble;  /* the whole story, as cluster_drive_trouble tells it */
  struct slice new_path; /* empty unless the drive is named after a former path */
  struct drive_detail detail;
};

static inline void drive_disks_put(struct byte_writer *w, struct drive_disks disks) {
  put_u32(w, disks.space);
  put_u32(w, disks.data);
  put_u32(w, disks.index);
}

static inline struct drive_disks drive_disks_get(struct byte_reader *r) {
  const uint32_t space = get_u32(r), data = get_u32(r);
  return (struct drive_disks){space, data, get_u32(r)};
}

struct slice drive_reports_request(void);
/* Reads the next entry of an answer, from which it borrows. Returns false at the end. */
bool drive_report_next(struct byte_reader *r, uint16_t *ret_drive, struct drive_report *ret_report);
/* Does the same for the details. */
bool drive_detail_next(struct byte_reader *r, uint16_t *ret_drive, struct drive_detail *ret_detail);

/* Keeps the free space of any host's drive across restarts. The kept figure is up to 2 % lower, so
 * that the state is seldom written. Neither function waits for a disk. */
void cluster_room_remember(struct cluster *c, const struct map_drive *drive, uint64_t bytes);
/* Returns false if this host has never learned it. */
bool cluster_room_recall(struct cluster *c, const struct map_drive *drive, uint64_t *ret_bytes);

void cluster_set_work(struct cluster *c, const struct work_report *work);
/* Sets the text that this host reports about its configuration, and takes ownership of it. */
void cluster_set_config_summary(struct cluster *c, char *text);
/* Finds that text in an answer. It is empty if the host has none. */
struct slice report_config_summary(struct slice answer);

/* Begins the CONTROL request for traces, traffic or warnings. The server defines the rest. */
void observe_request_begin(struct byte_writer *request);
typedef int observe_answer_fn(void *arg, struct byte_reader *request, struct byte_writer *reply);
/* Sets the function that answers that request on any loop. No loop may run during this call. */
void cluster_set_observe_answer(struct cluster *c, observe_answer_fn *answer, void *arg);

/* Returns true if every pool of the drive has other drives that hold its rows too. */
bool drive_is_replaceable(const struct cluster_map *map, unsigned drive);

/* ---- for storage/maintain/task/guard.h ---- */

/* The answer is a u8, which is 0 if the host has never trusted a drive. */
struct slice cluster_trusted_request(void);
/* Returns true if `kofn drive check --rebuild` has given up the data of this host's drive. */
bool cluster_drive_may_erase(struct cluster *c, unsigned drive);
/* Sets whether the reports say that the drive keeps data which the others may lack. */
void cluster_drive_set_keeps(struct cluster *c, unsigned drive, bool keeps);

#endif
