/* work_local.h: lists of WORK that a host asks only of its own drives. */
#ifndef KOFN_STORAGE_PROTOCOL_WIRE_WORK_LOCAL_H
#define KOFN_STORAGE_PROTOCOL_WIRE_WORK_LOCAL_H

/* Like WORK_ALL, but a drive without a vote serves it too. Its rows may be outdated, so they must
 * never be copied or counted. */
#define WORK_LOCAL_ROWS 0x41
/* Has no entries, and fails with ERR_NO_CHUNK if no chunk from before a rejoin is unclaimed. */
#define WORK_LOCAL_ASIDE 0x42

#endif
