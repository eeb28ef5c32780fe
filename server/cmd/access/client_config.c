/* client_config.c: prints a new key as a client's configuration, for `kofn key create --for`. */

#include <stdio.h>
#include <strings.h>

#include "config/url.h"
#include "server/cmd/access/ask.h"

#define USUAL_ENDPOINT "http://127.0.0.1:9000"
#define USUAL_REGION "us-east-1"

/* Each has what stands before the access key, the secret, the endpoint and the region. */
static const struct client {
  const char *name, *head, *before[4], *note;
  bool shell;
} clients[] = {
    {"aws",
     "[profile kofn]\n",
     {"aws_access_key_id = ", "aws_secret_access_key = ", "endpoint_url = ", "region = "},
     "Add it to ~/.aws/config, and try `aws --profile kofn s3 ls`; before 2.13, give "
     "--endpoint-url "
     "too."},
    {"rclone",
     "[kofn]\ntype = s3\nprovider = Other\n",
     {"access_key_id = ", "secret_access_key = ", "endpoint = ", "region = "},
     "Add it to the file that `rclone config file` names, and try `rclone lsd kofn:`."},
    {"env",
     "",
     {"export AWS_ACCESS_KEY_ID=", "export AWS_SECRET_ACCESS_KEY=", "export AWS_ENDPOINT_URL=",
      "export AWS_DEFAULT_REGION="},
     "Run these lines in a shell. The aws cli before 2.13 ignores AWS_ENDPOINT_URL, so the last "
     "line\ngives it --endpoint-url; a script must do the same.",
     true},
};

static const struct client *client_find(const char *name) {
  for (size_t i = 0; i < ARRAY_LEN(clients); i++)
    if (strcasecmp(name, clients[i].name) == 0) return &clients[i];
  return nullptr;
}

int client_config_check(const struct cmd_args *a) {
  struct url url;
  if (!a->client) return a->endpoint ? cmd_misused("key", "--endpoint needs --for") : CMD_OK;
  if (!client_find(a->client))
    return cmd_misused("key", "--for takes aws, rclone or env, and not `%s`", a->client);
  if (a->json) return cmd_misused("key", "takes either --for or --json, not both");
  const char *fault = a->endpoint ? url_parse(a->endpoint, &url) : nullptr;
  if (fault) return cmd_misused("key", "--endpoint `%s`: %s", a->endpoint, fault);
  return CMD_OK;
}

void client_config_print(const struct cmd_args *a, const char *access_key, const char *secret_key) {
  const struct client *c = client_find(a->client);
  json_auto_t *doc = nullptr;
  const json_t *s3 = cmd_ask(a->address, "GET", "/admin/v1/cluster", nullptr, &doc) == 200
                         ? json_object_get(doc, "s3")
                         : nullptr;
  const char *values[] = {access_key, secret_key,
                          a->endpoint ? a->endpoint
                          : s3        ? text_of(s3, "url")
                                      : USUAL_ENDPOINT,
                          s3 ? text_of(s3, "region") : USUAL_REGION};
  fputs(c->head, stdout);
  for (size_t i = 0; i < ARRAY_LEN(values); i++) {
    fputs(c->before[i], stdout);
    if (c->shell)
      print_shell_word(stdout, values[i]);
    else
      fputs(values[i], stdout);
    putchar('\n');
  }
  if (c->shell) { /* The SDKs differ in which of the two they read. */
    fputs("export AWS_REGION=", stdout);
    print_shell_word(stdout, values[3]);
    puts(
        "\naws() { command aws ${AWS_ENDPOINT_URL:+\"--endpoint-url=$AWS_ENDPOINT_URL\"} \"$@\"; "
        "}");
  }
  fflush(stdout);
  if (!s3 && !a->endpoint)
    fprintf(stderr, "kofn: the host does not report its S3 address, so the endpoint is a guess.\n");
  fprintf(stderr, "The secret is shown only once.\n%s\n", c->note);
}
