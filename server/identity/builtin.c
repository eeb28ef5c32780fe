/* builtin.c: see builtin.h. */
#include "server/identity/builtin.h"

#include <string.h>

#define POLICY(statements) "{\"Version\":\"2012-10-17\",\"Statement\":[" statements "]}"
#define ALLOW(action) "{\"Effect\":\"Allow\",\"Action\":[\"" action "\"]}"
#define ALLOW_ON_ALL(actions) \
  "{\"Effect\":\"Allow\",\"Action\":[\"" actions "\"],\"Resource\":[\"arn:aws:s3:::*\"]}"
#define AND "\",\""

const struct builtin_policy builtin_policies[BUILTIN_POLICIES] = {
    {"consoleAdmin", POLICY(ALLOW("admin:*") "," ALLOW("kms:*") "," ALLOW_ON_ALL("s3:*"))},
    {"diagnostics",
     POLICY(ALLOW_ON_ALL("admin:BandwidthMonitor" AND "admin:ConsoleLog" AND "admin:OBDInfo" AND
                         "admin:Profiling" AND "admin:Prometheus" AND "admin:ServerInfo" AND
                         "admin:ServerTrace" AND "admin:TopLocksInfo"))},
    {"readonly", POLICY(ALLOW_ON_ALL("s3:GetBucketLocation" AND "s3:GetObject"))},
    {"readwrite", POLICY(ALLOW_ON_ALL("s3:*"))},
    {"writeonly", POLICY(ALLOW_ON_ALL("s3:PutObject"))},
};

int builtin_policy_find(const char *name) {
  for (int i = 0; i < BUILTIN_POLICIES; i++)
    if (strcmp(builtin_policies[i].name, name) == 0) return i;
  return -1;
}
