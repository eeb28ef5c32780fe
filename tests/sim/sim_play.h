/* sim_play.h: histories that random seeds hardly ever find, played step by step. See sim.h.
 *
 * A script runs the same hosts as any seed, on a network without faults. Its gates fail or hold the
 * requests of one verb. The usual checks of a run follow, so most scripts only set the scene. The
 * first of the hosts A to F hold the slots of the first key, in this order. The pool is 1+2 unless
 * the table names another, so two drives are both R and W. */
#ifndef KOFN_TESTS_SIM_SIM_PLAY_H
#define KOFN_TESTS_SIM_SIM_PLAY_H

#include "tests/sim/sim.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16, F = 32, ALL = 63 };
#define ANY_VERB 0
#define GATES_MAX 8
#define PURGE_MS 20000 /* enough for a purge where the age is a second */

extern struct play {
  struct sim *s;
  struct sim_host *hosts[SIM_HOSTS_MAX];
  struct gate {
    enum sim_gate does;
    unsigned verb, from, to;
    bool spares_system;       /* It lets the requests of the system pool through. */
    unsigned lets_pass, seen; /* It lets so many through before each that it takes. */
  } gates[GATES_MAX];
  unsigned gate_count;
  uint64_t released_us[SIM_HOSTS_MAX];
  uint64_t hold_ms;     /* If not 0, a gate holds each request only for this long. */
  bool plants_old_rows; /* Drives get the row of each ACCEPT with RULE_FIRST_W. */
  bool answered, maybe;
  int err;
  struct id128 upload;
} play;

struct sim_script {
  const char *name;
  void (*play)(void);
  const char *layout;
  uint64_t purge_after_ms;
};

#define SCRIPT(name, layout, age_ms) {#name, name, layout, .purge_after_ms = (age_ms)}
/* Each ends with a script that has no name. */
extern const struct sim_script scripts_of_keys[], scripts_of_drives[], scripts_of_holders[],
    scripts_of_copies[], scripts_of_scrub[], scripts_of_clocks[], scripts_of_outages[],
    scripts_of_reads[], scripts_of_guard[], scripts_of_caches[];

void gate(enum sim_gate does, unsigned verb, unsigned from, unsigned to);
void fail(unsigned verb, unsigned to);
/* Removes the newest gates. What they hold stays held. */
void ungate(unsigned count);
void pass(uint64_t ms);
/* Lets go what these hosts have sent so far. */
void release(unsigned from);
struct sim_host *host(unsigned name);
struct sim_drive *drive(unsigned name);
struct object_layer *layer(unsigned name);
struct sim_op *prepare(enum op_kind kind, unsigned key, const char *condition);
/* An operation that no gate holds has ended when these return. */
struct sim_op *run(struct sim_op *op, unsigned at);
struct sim_op *ask(enum op_kind kind, unsigned at);
void put_if(const char *condition, unsigned at);
/* A floor cannot pass the highest version that its drive has seen. */
void put_other_key(void);
struct sim_op *get_without(unsigned silent);
void expect(bool holds, const char *otherwise);
void rejoin(unsigned name);
void told(void *arg, int err);
int outcome(int started);
/* Gives the bucket a register, and with it another uuid. */
void make_bucket(void);
/* Begins play.upload, and returns its key. */
struct slice begin_upload(void);
/* Returns whether drives have a trace or the end of play.upload, or cannot tell. */
bool upload_may_have_trace(void);
/* Names the hosts by the slots of the first key. */
void name_hosts(void);

#endif
