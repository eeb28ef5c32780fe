/* spin_up.h: the part of a start that the disks of a host can do side by side.
 *
 * Drives open one after the other, because each is checked against those before it. On a hard disk
 * most of that time would go into measuring it, and into the first look at its directories. */
#ifndef KOFN_STORAGE_DRIVE_STORE_SPIN_UP_H
#define KOFN_STORAGE_DRIVE_STORE_SPIN_UP_H

#include "config/base/config_types.h"

/* Answers for each drive as rotation_find does. A path that is NULL or missing keeps `told`. */
void spin_up_drives(const char *const *paths, unsigned count, enum config_switch told,
                    enum config_switch *ret_rotational);

#endif
