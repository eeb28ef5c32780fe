/* guard_test.c: how long a destroyed drive that is back keeps that status. */
#include "storage/maintain/task/guard.h"

#include <criterion/criterion.h>

#include "config/base/alloc.h"

Test(guard, holds_from_the_move_until_the_eviction) {
  static struct cluster_map map = {.drive_count = 1};
  static struct slot_move moves[PARTITIONS_USUAL];
  static struct placement p = {.pool_count = 2, .moves = {nullptr, moves}};
  _cleanup_free_ struct state_poll *c = xcalloc(1, sizeof *c + sizeof c->drives[0]);
  c->map = &map;
  c->drives[0].heard = true;
  c->drives[0].state.vote_state = VOTE_STATE_VOTING;
  p.drives[0].status = PLACED_DESTROYED;
  moves[3] = (struct slot_move){.runs = true, .former = 1};
  cr_assert(!guard_holds_destroyed(c, &p, 0));
  moves[3].former = 0;
  cr_assert(guard_holds_destroyed(c, &p, 0));
  p.moves[1] = nullptr;
  p.drives[0].left = 1;
  cr_assert(guard_holds_destroyed(c, &p, 0));
  c->drives[0].state.evicted = 1;
  cr_assert(!guard_holds_destroyed(c, &p, 0));
}
