/* config_bed.h: a directory of its own for each test, and settings loaded from text. */
#ifndef KOFN_TESTS_UNIT_CONFIG_CONFIG_BED_H
#define KOFN_TESTS_UNIT_CONFIG_CONFIG_BED_H

#include "config/config.h"

extern char config_dir[64];

void config_bed_setup(void);
void config_bed_teardown(void);
/* Writes config_dir/name and returns its path, until the next call. */
const char *write_file(const char *name, const char *text);
/* The same, readable by its owner alone. */
const char *write_key(const char *name, const char *text);
/* The refusal of a text without the directory in front: "kofn.yaml:3: ..." Until the next call. */
const char *refusal(const char *text);
/* The settings of a text that must be allowed. */
struct config *accept_settings(const char *text);

#endif
