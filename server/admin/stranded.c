/* stranded.c: takes the operator's word that what the empty drives had is lost, so that they may
 * serve. Each drive checks the rule again. */
#include "server/admin/handlers.h"

static void accept_answer(struct worker *w, struct http_request *req, const struct health *p) {
  json_t *obstacle = admin_stranded_obstacle(p->poll), *names = admin_stranded_drives(p->poll);
  if (obstacle)
    admin_answer_words(req, 409, json_string_value(obstacle));
  else if (req->method == HTTP_M_POST)
    admin_order(w, req, (struct operator_order){OPERATOR_WRITE_OFF});
  else
    admin_answer_json(
        req, 200,
        json_pack("{s:O, s:i}", "drives", names, "partitions", (int)admin_stranded_count(p->poll)));
  json_decref(obstacle);
  json_decref(names);
}

void admin_lost_accept(struct worker *w, struct http_request *req) {
  if (admin_drive_param(w, req) >= 0) admin_health_query(w, req, POLL_PROBING, accept_answer);
}
