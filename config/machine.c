/* machine.c: see machine.h. */
#include "config/machine.h"

#include <ifaddrs.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/base/ip.h"
#include "config/schema.h"

#define STATE_BYTES_MAX (4u << 20)
#define STATE_HOST "\"host_id\":"

enum match { MATCH_NONE, MATCH_ID, MATCH_LABEL, MATCH_STATE, MATCH_NAME, MATCH_IP };

static bool has_ip(const struct ifaddrs *list, const struct ip *ip) {
  for (; list; list = list->ifa_next) {
    if (!list->ifa_addr) continue;
    const struct ip own = ip_of_socket((const struct sockaddr_storage *)(void *)list->ifa_addr);
    if (ip_is_known(&own) && memcmp(&own, ip, sizeof own) == 0) return true;
  }
  return false;
}

static bool same_first_label(const char *a, const char *b) {
  const size_t len = strcspn(a, ".");
  return len == strcspn(b, ".") && strncasecmp(a, b, len) == 0;
}

static enum match match_of(const struct config_host *h, const char *own_name,
                           const struct ifaddrs *own_ips) {
  char name[256];
  uint16_t port;
  struct ip ip;
  if (config_parse_address(h->address, name, &port) < 0) return MATCH_NONE;
  if (ip_parse(slice_str(name), &ip) == 0) {
    if (!ip_is_loopback(&ip) && has_ip(own_ips, &ip)) return MATCH_IP;
  } else if (same_first_label(name, own_name)) {
    return strcasecmp(name, own_name) == 0 ? MATCH_NAME : MATCH_LABEL;
  }
  return same_first_label(h->id, own_name) ? MATCH_ID : MATCH_NONE;
}

/* Returns the host that storage/cluster/state_dir.c has recorded at an earlier start, or NULL. */
static const struct config_host *host_of_state(const struct config *s, const char *state_dir) {
  char path[PATH_MAX], *text = nullptr;
  size_t len = 0;
  snprintf(path, sizeof path, "%s/state.json", state_dir);
  if (value_read_file(path, STATE_BYTES_MAX, &text, &len) < 0) return nullptr;
  const char *id = strstr(text, STATE_HOST);
  if (id) id = strchr(id + strlen(STATE_HOST), '"');
  const struct config_host *found = nullptr;
  for (const struct config_host *h = s->hosts; id && h < s->hosts + s->host_count; h++)
    if (slice_eq(slice_of(id + 1, strcspn(id + 1, "\"")), slice_str(h->id))) found = h;
  free(text);
  return found;
}

const struct config_host *config_host_of_machine(const struct config *s, const char *state_dir) {
  const struct config_host *former = state_dir ? host_of_state(s, state_dir) : nullptr;
  char own_name[HOST_NAME_MAX + 1] = "";
  struct ifaddrs *own_ips = nullptr;
  const struct config_host *found = nullptr;
  enum match best = MATCH_NONE;
  if (gethostname(own_name, sizeof own_name - 1) < 0) return nullptr;
  if (getifaddrs(&own_ips) < 0) own_ips = nullptr;
  for (const struct config_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
    enum match match = match_of(h, own_name, own_ips);
    if (h == former && match < MATCH_STATE) match = MATCH_STATE;
    if (match >= best) found = match > best ? h : nullptr;
    best = MAX(best, match);
  }
  if (own_ips) freeifaddrs(own_ips);
  return found;
}
