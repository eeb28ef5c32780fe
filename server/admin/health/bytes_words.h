/* bytes_words.h: a size for people to read, such as "1.5 GiB". */
#ifndef KOFN_SERVER_ADMIN_HEALTH_BYTES_WORDS_H
#define KOFN_SERVER_ADMIN_HEALTH_BYTES_WORDS_H

struct words {
  char text[80];
};

struct words bytes_words(long long bytes);

#endif
