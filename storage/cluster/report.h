/* report.h: what only a drive's own host knows of it, told to any host that asks.
 *
 * The answer to the CONTROL request has an entry for each drive of the host. A host of an earlier
 * release refuses the request. */
#ifndef KOFN_STORAGE_CLUSTER_REPORT_H
#define KOFN_STORAGE_CLUSTER_REPORT_H

#include "storage/cluster/cluster.h"

/* Why a drive is not in service. These values travel. */
enum drive_fault {
  FAULT_NONE,
  FAULT_MISSING, /* its directory is empty or gone, or its disk cannot be read */
  FAULT_FAILED,  /* a check may bring it back */
  FAULT_HANGS,
  FAULT_BUSY,    /* it is being checked or compacted */
  FAULT_JOINING, /* it has been added, and has no usable directory yet */
  FAULT_SYNCING, /* it copies its rows from the other drives */
  FAULTS
};

struct drive_report {
  bool heard;
  bool slow;
  uint8_t fault;        /* enum drive_fault */
  uint16_t sharers;     /* the host's drives on its file system, with itself */
  uint64_t room_bytes;  /* what that file system has free beyond the reserve */
  struct slice cause;   /* a few words, or empty without a fault */
  struct slice trouble; /* the whole story, as cluster_drive_trouble tells it */
};

struct slice drive_reports_request(void);
/* Reads the next entry of an answer, from which it borrows. Returns false at the end. */
bool drive_report_next(struct byte_reader *r, uint16_t *ret_drive, struct drive_report *ret_report);
/* A host that is short of file descriptors ends its answer with their limit. Returns false, and
 * reads nothing, if that entry is not the next one. */
bool shortage_report_next(struct byte_reader *r, uint64_t *ret_limit);

#endif
