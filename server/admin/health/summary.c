/* summary.c: the verdict, and the losses that the weakest object survives. See summary.h. */
#include "server/admin/health/summary.h"

static const char *const verdicts[] = {[STATUS_HEALTHY] = "healthy",
                                       [STATUS_DEGRADED] = "degraded",
                                       [STATUS_READ_ONLY] = "read-only",
                                       [STATUS_UNAVAILABLE] = "data unavailable"};

json_t *admin_summary(const struct worker *w, const struct health *health, const struct moves *m,
                      const struct space *space) {
  const struct survived s = protection_of_cluster(&health->evidence, health->pools);
  json_t *out = admin_problem(w, health, m);
  const char *verdict = verdicts[protection_verdict(s, out != nullptr)];
  if (!out)
    out = json_pack("{s:n, s:n, s:n, s:n, s:n, s:[]}", "problem", "code", "risk", "action", "next",
                    "steps");
  json_object_set_new(out, "verdict", json_string(verdict));
  json_object_set_new(out, "hosts_may_fail", json_integer(s.reads.hosts));
  json_object_set_new(out, "drives_may_fail", json_integer(MAX(s.reads.drives, 0)));
  json_object_set_new(out, "hosts_may_fail_writes", json_integer(s.writes.hosts));
  json_object_set_new(out, "drives_may_fail_writes", json_integer(MAX(s.writes.drives, 0)));
  space_describe(health, &space->all, out);
  return out;
}
