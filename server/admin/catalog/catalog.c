/* catalog.c: /admin/v1/catalog and the routes below it (docs/reference/admin.md).
 *
 *   read the body -> start a job -> its report, or after WAIT_MS the id under which it goes on */
#include "server/admin/catalog/handlers.h"
#include "server/catalog/cluster/job.h"
#include "server/http/query.h"

#define WAIT_MS 5000 /* The timeouts of a proxy and of a shutdown must be longer. */

/* Reads the one parameter that the route takes, and returns false for any other query. */
static bool flag_read(const struct http_request *req, const char *flag, bool *ret) {
  struct slice left = req->query, name, value;
  while (http_query_next(&left, &name, &value)) {
    if (name.len == 0) continue;
    *ret = slice_eq(value, SLICE_LIT("true"));
    if (!slice_eq(name, slice_str(flag)) || !(*ret || slice_eq(value, SLICE_LIT("false"))))
      return false;
  }
  return true;
}

static _waits_ struct admin_reply job_await(struct worker *w, struct http_request *req,
                                            const char *id) {
  json_t *report = catalog_job_wait(&w->catalog_jobs, id, WAIT_MS);
  if (!report) return admin_message(404, "this host has no such job; it may have been restarted");
  const char *state = text_of(report, "state");
  const int status = strcmp(state, "done") == 0      ? 200
                     : strcmp(state, "running") == 0 ? 202
                     : strcmp(state, "refused") == 0 ? 400
                                                     : 503;
  http_header_add(req, "Cache-Control", "no-store");
  return admin_json(status, report);
}

/* Takes request.text over. */
static _waits_ struct admin_reply job_run(struct worker *w, struct http_request *req,
                                          struct catalog_request request) {
  char id[ID128_HEX_LEN + 1];
  memcpy(request.id, req->id, sizeof request.id);
  memcpy(request.caller, req->caller, sizeof request.caller);
  request.from = req->origin.ip;
  const int err = catalog_job_start(&w->catalog_jobs, &request, id);
  if (err == 0) return job_await(w, req, id);
  admin_body_free(&request.text);
  if (err != ERR_BUSY) return admin_error(503, err);
  return admin_message(503, "this host works on too many catalogs; try again");
}

static _waits_ struct admin_reply job_run_on_body(struct worker *w, struct http_request *req,
                                                  enum catalog_verb verb) {
  struct catalog_request request = {verb};
  if (!flag_read(req, "prune", &request.prune))
    return admin_message(400, "the only parameter is prune=true");
  if (!req->has_body) return admin_message(400, "the body is a catalog, as YAML or JSON");
  if (admin_body_read(req, CATALOG_BYTES_MAX, &request.text) == 0) return job_run(w, req, request);
  admin_body_free(&request.text);
  http_close_after(req);
  return admin_message(400, "the body cannot be read, or is longer than 32 MiB");
}

_waits_ struct admin_reply admin_catalog_export(struct worker *w, struct http_request *req) {
  struct catalog_request request = {CATALOG_EXPORT};
  if (!flag_read(req, "secrets", &request.secrets))
    return admin_message(400, "the only parameter is secrets=true");
  if (request.secrets) admin_audit(w, req, "asked", &(struct admin_change){"GET", req->target});
  return job_run(w, req, request);
}

_waits_ struct admin_reply admin_catalog_plan(struct worker *w, struct http_request *req) {
  return job_run_on_body(w, req, CATALOG_PLAN);
}

_waits_ struct admin_reply admin_catalog_apply(struct worker *w, struct http_request *req) {
  return job_run_on_body(w, req, CATALOG_APPLY);
}

_waits_ struct admin_reply admin_catalog_job(struct worker *w, struct http_request *req) {
  char id[ID128_HEX_LEN + 1];
  return job_await(w, req, admin_param(req, "id", id, sizeof id, nullptr) == 0 ? id : "");
}
