/* catalog.c: /admin/v1/catalog and the routes below it (docs/reference/admin.md).
 *
 *   read the body -> start a job -> its report, or after WAIT_MS the id under which it goes on */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/catalog/handlers.h"
#include "server/catalog/cluster/job.h"
#include "server/http/local_user.h"
#include "server/http/query.h"

#define WAIT_MS 5000 /* A proxy's patience, and a stop's, must last longer. */
#define PIECE_BYTES (64u << 10)

struct catalog_op {
  struct worker *worker;
  struct http_request *req;
  struct catalog_order order;
  uint8_t piece[PIECE_BYTES];
};

static void report_send(void *arg, json_t *report) {
  const char *state = catalog_text(report, "state");
  const int status = strcmp(state, "done") == 0      ? 200
                     : strcmp(state, "running") == 0 ? 202
                     : strcmp(state, "refused") == 0 ? 400
                                                     : 503;
  http_header_add(arg, "Cache-Control", "no-store");
  admin_answer_json(arg, status, report);
}

/* Answers with the words, or starts the job if they are NULL. */
static void op_end(struct catalog_op *op, int status, const char *words) {
  struct catalog_job *job;
  int err = words ? 0 : catalog_job_start(&op->worker->catalog_jobs, &op->order, &job);
  if (words)
    admin_answer_words(op->req, status, words);
  else if (err < 0)
    admin_answer_words(
        op->req, 503,
        err == ERR_BUSY ? "this host works on too many catalogs; try again" : err_words(err));
  else
    catalog_job_wait(job, WAIT_MS, report_send, op->req);
  byte_writer_free(&op->order.text);
  explicit_bzero(op, sizeof *op);
  free(op);
}

static void op_has_piece(void *arg, int err, size_t len) {
  struct catalog_op *op = arg;
  if (err == 0) put_bytes(&op->order.text, slice_of(op->piece, len));
  if (err < 0 || op->order.text.failed) {
    http_close_after(op->req);
    op_end(op, 400, "the body cannot be read, or is longer than 32 MiB");
  } else if (len == sizeof op->piece) {
    op->req->body.ops->read(&op->req->body, op->piece, sizeof op->piece, op_has_piece, op);
  } else {
    op_end(op, 0, NULL);
  }
}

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

static void op_start(struct worker *w, struct http_request *req, enum catalog_verb verb) {
  struct catalog_op *op = calloc(1, sizeof *op);
  const bool exports = verb == CATALOG_EXPORT;
  if (!op) {
    admin_answer_words(req, 503, err_words(-ENOMEM));
    return;
  }
  struct catalog_order *order = &op->order;
  op->worker = w;
  op->req = req;
  *order = (struct catalog_order){verb, .text.max = CATALOG_BYTES_MAX};
  memcpy(order->request, req->id, sizeof order->request);
  memcpy(order->caller, req->caller, sizeof order->caller);
  order->from = req->origin.ip;
  if (!flag_read(req, exports ? "secrets" : "prune", exports ? &order->secrets : &order->prune))
    op_end(op, 400,
           exports ? "the only parameter is secrets=true" : "the only parameter is prune=true");
  else if (exports)
    op_end(op, 0, NULL);
  else if (!req->has_body)
    op_end(op, 400, "the body is a catalog, as YAML or JSON");
  else
    req->body.ops->read(&req->body, op->piece, sizeof op->piece, op_has_piece, op);
}

void admin_catalog_export(struct worker *w, struct http_request *req) {
  bool secrets = false;
  if (flag_read(req, "secrets", &secrets) && secrets) {
    const int uid = req->caller[0] ? -1 : http_peer_uid(req);
    if (uid >= 0) snprintf(req->caller, sizeof req->caller, "uid:%d", uid);
    admin_audit(w, req, "asked", &(struct admin_change){"GET", req->target});
  }
  op_start(w, req, CATALOG_EXPORT);
}

void admin_catalog_plan(struct worker *w, struct http_request *req) {
  op_start(w, req, CATALOG_PLAN);
}

void admin_catalog_apply(struct worker *w, struct http_request *req) {
  op_start(w, req, CATALOG_APPLY);
}

void admin_catalog_job(struct worker *w, struct http_request *req) {
  char id[ID128_HEX_LEN + 1];
  size_t len;
  const bool named = admin_param(req, "id", (uint8_t *)id, sizeof id, &len) == 0;
  struct catalog_job *job = named ? catalog_job_find(&w->catalog_jobs, id) : NULL;
  if (job)
    catalog_job_wait(job, WAIT_MS, report_send, req);
  else
    admin_answer_words(req, 404, "this host has no such job; it may have been restarted");
}
