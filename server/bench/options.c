/* options.c: the command line of `kofn bench`: one table of options for each command. */
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/util/decimal.h"
#include "server/bench/bench.h"

static int option_number(const struct bench_option *o, const char *text, uint64_t *ret_value,
                         char *why) {
  uint64_t value = 0;
  bool size = o->kind == BENCH_SIZES || o->kind == BENCH_SIZE;
  const bool valid =
      size ? config_parse_size(text, &value) == 0 : parse_decimal(slice_str(text), &value);
  if (valid && value >= o->min && value <= o->max) {
    *ret_value = value;
    return 0;
  }
  return bench_refuse(why, "%s%s: `%.60s` is not a %s from %llu to %llu",
                      strlen(o->name) > 1 ? "--" : "-", o->name, text, size ? "size" : "number",
                      (unsigned long long)o->min, (unsigned long long)o->max);
}

/* One element of a list option. */
static int option_add(const struct bench_option *o, const char *text, void *at, char *why) {
  struct bench_texts *texts = at;
  struct bench_numbers *numbers = at;
  unsigned count = o->kind == BENCH_TEXTS ? texts->count : numbers->count;
  if (count == BENCH_LIST_MAX || !text[0])
    return bench_refuse(why, "--%s: %s", o->name, text[0] ? "too many values" : "an empty value");
  if (o->kind == BENCH_TEXTS) {
    texts->at[texts->count++] = text;
    return 0;
  }
  int err = option_number(o, text, &numbers->at[count], why);
  if (err == 0) numbers->count++;
  return err;
}

static int option_set(const struct bench_option *o, char *text, void *into, char *why) {
  uint8_t *at = (uint8_t *)into + o->offset;
  switch (o->kind) {
    case BENCH_FLAG:
      *(bool *)(void *)at = true;
      return 0;
    case BENCH_NUMBER:
    case BENCH_SIZE:
      return option_number(o, text, (uint64_t *)(void *)at, why);
    case BENCH_TEXT:
      *(const char **)(void *)at = text;
      return 0;
    default: /* a list */
      break;
  }
  int err = 0;
  while (err == 0 && text) err = option_add(o, strsep(&text, ","), at, why);
  return err;
}

/* "--name", "--name=value" or "-x". */
static const struct bench_option *option_find(const struct bench_option *table, char *arg,
                                              char **ret_value) {
  if (arg[0] != '-' || !arg[1]) return nullptr;
  const bool letter = arg[1] != '-';
  char *end = strchrnul(arg + 2, '=');
  const struct slice name = slice_of(arg + 2, (size_t)(end - arg - 2));
  *ret_value = *end ? end + 1 : nullptr;
  for (const struct bench_option *o = table; o->name; o++)
    if (letter ? o->letter == arg[1] && !arg[2] : slice_eq(name, slice_str(o->name))) return o;
  return nullptr;
}

int bench_options_parse(const struct bench_option *table, int argc, char **argv, void *into,
                        char why[BENCH_WHY_BYTES]) {
  for (int i = 1; i < argc; i++) {
    char *value;
    const struct bench_option *o = option_find(table, argv[i], &value);
    if (!o) return bench_refuse(why, "there is no option `%.100s`", argv[i]);
    if (o->kind == BENCH_FLAG ? value != nullptr : !value && i + 1 == argc)
      return bench_refuse(why, "--%s needs %s", o->name,
                          o->kind == BENCH_FLAG ? "no value" : "a value");
    if (o->kind != BENCH_FLAG && !value) value = argv[++i];
    int err = option_set(o, value, into, why);
    if (err < 0) return err;
  }
  return 0;
}

bool bench_texts_has(const struct bench_texts *list, const char *name) {
  for (unsigned i = 0; i < list->count; i++)
    if (strcmp(list->at[i], name) == 0) return true;
  return false;
}

const char *bench_texts_stranger(const struct bench_texts *list,
                                 const struct bench_texts *allowed) {
  for (unsigned i = 0; i < list->count; i++)
    if (!bench_texts_has(allowed, list->at[i])) return list->at[i];
  return nullptr;
}
