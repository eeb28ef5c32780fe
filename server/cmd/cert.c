/* cert.c: `kofn cert self-signed` writes a certificate and its key, and says how to use them. */
#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/next_step.h"
#include "config/config.h"
#include "server/client/advice.h"
#include "server/cmd/cmd.h"
#include "server/tls/self_signed.h"

#define NAMES_MAX 100
#define DAYS_MAX 3650
#define BACKDATE_S 3600 /* for clients whose clock is behind */

struct cert_args {
  const char *dir;
  long days;
  const char *names[NAMES_MAX];
  unsigned count;
  char machine[HOST_NAME_MAX + 1];
};

static int cert_parse(const struct cmd_args *typed, struct cert_args *a) {
  const char *days = typed->days ? typed->days : "365";
  char *end;
  a->days = strtol(days, &end, 10);
  if (*end || a->days < 1 || a->days > DAYS_MAX)
    return cmd_misused("cert", "--days: `%s` is not a number from 1 to %d", days, DAYS_MAX);
  for (char **name = typed->words; *name; name++) {
    if (!tls_name_valid(*name))
      return cmd_misused("cert", "`%s` is not a hostname or an IP address", *name);
    if (a->count == NAMES_MAX) return cmd_misused("cert", "takes %d names at most", NAMES_MAX);
    a->names[a->count++] = *name;
  }
  if (a->count > 0) return CMD_OK;
  a->names[a->count++] = "localhost";
  a->names[a->count++] = "127.0.0.1";
  a->names[a->count++] = "::1";
  if (gethostname(a->machine, sizeof a->machine) == 0 && tls_name_valid(a->machine))
    a->names[a->count++] = a->machine;
  return CMD_OK;
}

/* Prints `path` in single quotes. YAML and the shell differ in how they write a `quote` there. */
static void print_path(const char *before, const char *path, const char *quote) {
  printf("%s'", before);
  for (; *path; path++) {
    if (*path == '\'')
      fputs(quote, stdout);
    else
      putchar(*path);
  }
  putchar('\'');
}

static void cert_explain(const struct cert_args *a, const struct config_tls *files) {
  const char *yaml = "''", *shell = "'\\''", *name = a->names[0];
  printf("Wrote a certificate for");
  for (unsigned i = 0; i < a->count; i++) printf(" %s,", a->names[i]);
  printf(" valid for %ld day%s.\n\n", a->days, a->days == 1 ? "" : "s");
  print_path("For all hosts:\n  kofn config set server.tls.cert_file=", files->cert_file, shell);
  print_path(" server.tls.key_file=", files->key_file, shell);
  print_path("\nIn the configuration:\n  server:\n    tls: [{cert_file: ", files->cert_file, yaml);
  print_path(", key_file: ", files->key_file, yaml);
  printf("}]\nOr in the environment:\n");
  print_path("  export KOFN_SERVER_TLS_0_CERT_FILE=", files->cert_file, shell);
  print_path(" KOFN_SERVER_TLS_0_KEY_FILE=", files->key_file, shell);
  print_path("\nA client that trusts it:\n  curl --cacert ", files->cert_file, shell);
  printf(" -u ACCESS_KEY:SECRET_KEY ");
  if (strchr(name, ':'))
    printf("'https://[%s]:9000/'\n", name);
  else if (name[0] == '*')
    printf("https://BUCKET%s:9000/\n", name + 1);
  else
    printf("https://%s:9000/\n", name);
}

static int cert_fail(const char *what, const char *why) {
  return advice_print("choose another --dir (`kofn help cert`)", "kofn cert: cannot make %s: %s",
                      what, why);
}

int cmd_cert(const struct cmd_args *typed) {
  struct cert_args a = {.dir = typed->dir ? typed->dir : "."};
  char dir[PATH_MAX], cert_file[PATH_MAX + 16], key_file[PATH_MAX + 16];
  int refused = cert_parse(typed, &a);
  if (refused) return refused;
  if ((mkdir(a.dir, 0755) < 0 && errno != EEXIST) || !realpath(a.dir, dir))
    return cert_fail(a.dir, next_file_error(-errno, a.dir).text);
  snprintf(cert_file, sizeof cert_file, "%s/cert.pem", dir);
  snprintf(key_file, sizeof key_file, "%s/key.pem", dir);

  struct tls_pair pair;
  const int64_t now_s = time(nullptr);
  if (tls_self_signed(a.names, a.count, now_s - BACKDATE_S, now_s + a.days * TLS_DAY_S, &pair) < 0)
    return cert_fail("a certificate", tls_error_take());
  const struct config_tls files = {.cert_file = cert_file, .key_file = key_file};
  const char *path;
  int err = tls_pair_store(&pair, &files, &path);
  tls_pair_free(&pair);
  if (err < 0) return cert_fail(path, next_file_error(err, path).text);
  cert_explain(&a, &files);
  return CMD_OK;
}
