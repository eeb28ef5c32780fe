/* service_link.c: see service_link.h. */
#include "config/base/service_link.h"

#include <fnmatch.h>
#include <stdio.h>

#include "config/base/base.h"

#define NAME_BYTES 256

/* NAME_PORT is a link only with a URL. With a number, it is a mistyped setting. */
static const struct {
  const char *name, *value;
} links[] = {
    {"*_SERVICE_HOST", "*"},     {"*_SERVICE_PORT", "*"},     {"*_SERVICE_PORT_*", "*"},
    {"*_PORT", "tcp://*"},       {"*_PORT", "udp://*"},       {"*_PORT", "sctp://*"},
    {"*_PORT_[0-9]*_TCP*", "*"}, {"*_PORT_[0-9]*_UDP*", "*"}, {"*_PORT_[0-9]*_SCTP*", "*"}};

bool env_is_service_link(const char *entry) {
  char name[NAME_BYTES];
  const size_t len = strcspn(entry, "=");
  if (!entry[len] || len >= sizeof name) return false;
  snprintf(name, sizeof name, "%.*s", (int)len, entry);
  for (size_t i = 0; i < ARRAY_LEN(links); i++)
    if (fnmatch(links[i].name, name, 0) == 0 && fnmatch(links[i].value, entry + len + 1, 0) == 0)
      return true;
  return false;
}
