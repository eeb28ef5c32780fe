/* networks.c: reads and prints the value of a FIELD_NETWORKS (schema.h). */
#include <stdio.h>

#include "config/schema.h"

#define SEPARATORS ", \t\n"

int networks_parse(struct raw *raw, const struct place *p, const char *text,
                   struct ip_nets *ret_nets) {
  struct ip_nets nets = {0};
  const char *end = text + strlen(text);
  if (text == end && !p->env)
    return schema_refuse(raw, p, "is empty (" NETWORKS_RANGE ")", IP_NETS_MAX);
  if (text[0] == '[' && end[-1] == ']') text++, end--; /* a list in a variable */
  while ((text += strspn(text, SEPARATORS)) < end) {
    struct slice item = slice_of(text, MIN(strcspn(text, SEPARATORS), (size_t)(end - text)));
    text += item.len;
    if (item.len > 2 && item.data[0] == '"' && item.data[item.len - 1] == '"')
      item = slice_of(item.data + 1, item.len - 2);
    if (nets.count == IP_NETS_MAX)
      return schema_refuse(raw, p, "is too long (" NETWORKS_RANGE ")", IP_NETS_MAX);
    if (ip_net_parse(item, &nets.items[nets.count++]) < 0)
      return schema_refuse(raw, p, "\"%.*s\" is not an IP address or network (" NETWORKS_RANGE ")",
                           (int)MIN(item.len, 64), (const char *)item.data, IP_NETS_MAX);
  }
  *ret_nets = nets;
  return 0;
}

void networks_print(const struct ip_nets *nets, void *stdio_file) {
  fputc('[', stdio_file);
  for (unsigned i = 0; i < nets->count; i++) {
    const struct ip_net *net = &nets->items[i];
    bool v4 = ip_is_v4(&net->ip) && net->bits >= 96;
    char text[IP_TEXT_BYTES];
    bool zeros = !ip_is_known(&net->ip) || (ip_is_v4(&net->ip) && !v4);
    fprintf(stdio_file, "%s\"%s/%u\"", i ? ", " : "", zeros ? "::" : ip_format(&net->ip, text),
            v4 ? net->bits - 96 : net->bits);
  }
  fputc(']', stdio_file);
}
