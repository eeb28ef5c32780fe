/* kernel.h: MD5's block function for each width and instruction set. */
#ifndef KOFN_CODEC_MD5_KERNEL_H
#define KOFN_CODEC_MD5_KERNEL_H

#include "codec/md5/md5.h"

/* Word w of the state of stream s is state[w][s]. The data may have any alignment. */
struct md5_streams {
  uint32_t state[4][MD5_WIDTH_MAX];
  const uint8_t *data[MD5_WIDTH_MAX];
};

struct md5_kernel {
  unsigned width;
  /* Adds `blocks` blocks to each of the first `width` streams. */
  void (*run)(struct md5_streams *streams, size_t blocks);
  bool (*supported)(void); /* NULL: always */
};

/* Returns the i-th kernel that this CPU can run, or NULL. The first that is wide enough for a
 * number of streams is the fastest for it. */
const struct md5_kernel *md5_kernel_get(unsigned i);

#endif
