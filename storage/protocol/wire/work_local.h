/* work_local.h: a list of WORK that a host asks only of its own drives. */
#ifndef KOFN_STORAGE_PROTOCOL_WIRE_WORK_LOCAL_H
#define KOFN_STORAGE_PROTOCOL_WIRE_WORK_LOCAL_H

/* Like WORK_ALL, but a drive without a vote serves it too. Its rows may be outdated, so they must
 * never be copied or counted. */
#define WORK_LOCAL_ROWS 0x41

#endif
