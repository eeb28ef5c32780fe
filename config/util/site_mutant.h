/* site_mutant.h: deliberate faults that the simulator of sites must catch
 * (docs/internals/sites.md).
 *
 * In the product a mutant is the constant false. tests/sites/main.c lists their names. */
#ifndef KOFN_CONFIG_UTIL_SITE_MUTANT_H
#define KOFN_CONFIG_UTIL_SITE_MUTANT_H

#include "config/base/base.h"

#ifdef KOFN_SITE_MUTANTS
extern const char *site_mutant;
#define SITE_MUTANT(name) (site_mutant && strcmp(site_mutant, #name) == 0)
#else
#define SITE_MUTANT(name) false
#endif

#endif
