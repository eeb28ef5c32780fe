/* stranded.c: takes the operator's word that what the empty drives had is lost, so that they may
 * serve. Each drive checks the rule again. */
#include "server/admin/handlers.h"
#include "server/admin/health/advice.h"
#include "storage/cluster/report.h"

static json_t *accept_preview(const struct worker *w, const struct health *p) {
  const uint64_t bytes = advice_bytes_at_stake(p);
  return json_pack("{s:o, s:i, s:o, s:o}", "drives", admin_stranded_drives(p->poll), "partitions",
                   (int)p->stranded, "erases_bytes",
                   count_or_null(bytes != CHUNK_BYTES_UNKNOWN, bytes), "advice",
                   advice_json(w, p, PROBLEM_TOO_FEW_DRIVES, 0));
}

static void accept_answer(struct worker *w, struct http_request *req, const struct health *p) {
  json_t *obstacle = admin_stranded_obstacle(p->poll);
  if (obstacle)
    admin_answer_words(req, 409, json_string_value(obstacle));
  else if (req->method == HTTP_M_POST)
    admin_order(w, req, (struct operator_order){OPERATOR_WRITE_OFF});
  else
    admin_answer_json(req, 200, accept_preview(w, p));
  json_decref(obstacle);
}

void admin_lost_accept(struct worker *w, struct http_request *req) {
  if (admin_drive_param(w, req) >= 0) admin_health_explain(w, req, POLL_PROBING, accept_answer);
}
