/* catalog_job.c: follows a job of the catalog until it ends. See admin_client.h.
 *
 * It stands apart from cmd_ask, which the simulator of sites can replace only for other files. */
#include <unistd.h>

#include "server/client/admin_client.h"
#include "server/json/member.h"

json_t *cmd_catalog_job(const char *address, const char *method, const char *path,
                        const char *body) {
  json_auto_t *report = nullptr;
  int status = cmd_ask(address, method, path, body, &report);
  while (status == 202) {
    char again[128];
    snprintf(again, sizeof again, "/admin/v1/catalog/job?id=%.32s", text_of(report, "job"));
    if (number_of(report, "made") && isatty(STDERR_FILENO))
      fprintf(stderr, "%lld changes so far\n", number_of(report, "made"));
    json_decref(TAKE(report));
    status = cmd_ask(address, "GET", again, nullptr, &report);
  }
  if (status < 0 || text_of(report, "state")[0]) return TAKE(report);
  cmd_answer_fail_at(address, status, report);
  return nullptr;
}
