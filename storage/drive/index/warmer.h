/* warmer.h: reads an index that lies on a hard disk into the page cache, in the disk's order.
 *
 * A look-up in a cold index seeks once for each page, and a disk reads a MiB in the time of a seek.
 * Each look-up that has met a cold page therefore also asks for the next step of the file. The
 * steps take about half of a usual disk's time, and an idle drive reads nothing. A step waits for
 * the one before it, so look-ups never queue behind many on a slow or busy disk. After a whole pass
 * the warmer rests, so a host that is short of memory does not read in circles. If the whole index
 * is within the limit, the rest ends early once cold look-ups have cost the time of four passes.
 *
 * Any thread may call these functions, and all take NULL for an index that needs no warmer. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_WARMER_H
#define KOFN_STORAGE_DRIVE_INDEX_WARMER_H

#include "config/base/base.h"

#define WARMER_STEP_BYTES (UINT64_C(4) << 20)
#define WARMER_STEP_MS 40
#define WARMER_PATIENCE_MS 5000 /* with a step that may have come and been evicted */
#define WARMER_REST_MS 300000

struct warmer;

/* The warmer reads no more than the first `limit_bytes`. Returns NULL if it cannot work. */
struct warmer *warmer_new(const char *drive_dir, uint64_t limit_bytes);
void warmer_free(struct warmer *w);
/* Counts the cold pages that this thread has met. */
long warmer_faults(const struct warmer *w);
/* Starts to read the next step, if one is due. It does not wait for the bytes. */
void warmer_step(struct warmer *w, uint64_t now_ms);
/* Reads the whole index now if that is quicker than seeking for so many pages. */
void warmer_expect(struct warmer *w, uint64_t page_count);

#endif
