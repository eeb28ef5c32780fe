/* minio_options.c: the options of `minio server`, as `kofn server` takes them.
 *
 * MinIO accepts one dash or two before any name, and =true or =false after a flag. Each option is
 * obeyed, has no effect, or stops the start. */
#include "server/cmd/line/table.h"
#include "server/minio/settings/minio_value.h"

#define NO_FTP "kofn has no FTP or SFTP server; remove the option once its clients use S3"

static const struct minio_option {
  const char *name;
  size_t at; /* 0: it has no effect */
  bool flag;
  const char *refusal;
} options[] = {
    {"address", CMD_AT(s3_address)},
    {"console-address", CMD_AT(console_address)},
    {"certs-dir", CMD_AT(certs_dir)},
    {"S", CMD_AT(certs_dir)},
    {"config", CMD_AT(config)},
    {"quiet", CMD_AT(quiet), .flag = true},
    {"json", CMD_AT(json), .flag = true},

    {"ftp", .refusal = NO_FTP},
    {"sftp", .refusal = NO_FTP},
    {"interface",
     .refusal =
         "kofn cannot bind to a device; give its IP address to --address and --console-address"},

    {"anonymous", .flag = true},
    {"compat", .flag = true},
    {"no-compat", .flag = true},
    {"log-compress", .flag = true},
    {"C"},
    {"config-dir"},
    {"conn-client-read-deadline"},
    {"conn-client-write-deadline"},
    {"conn-read-deadline"},
    {"conn-user-timeout"},
    {"conn-write-deadline"},
    {"crossdomain-xml"},
    {"dns-cache-ttl"},
    {"idle-timeout"},
    {"listeners"},
    {"log-dir"},
    {"log-prefix"},
    {"log-size"},
    {"max-idle-conns-per-host"},
    {"memlimit"},
    {"read-header-timeout"},
    {"recv-buf-size"},
    {"send-buf-size"},
    {"shutdown-timeout"},
};

static const struct minio_option *option_find(const char *word) {
  const size_t dashes = strspn(word, "-");
  const struct slice name = slice_of(word + dashes, strcspn(word + dashes, "="));
  for (size_t i = 0; (dashes == 1 || dashes == 2) && i < ARRAY_LEN(options); i++)
    if (slice_eq(name, slice_str(options[i].name))) return &options[i];
  return nullptr;
}

static int option_take(const struct minio_option *o, const char *value, struct cmd_args *a) {
  bool on = true;
  if (o->refusal) return cmd_misused(a->command, "--%s: %s", o->name, o->refusal);
  if (!o->flag && !value) return cmd_misused(a->command, "--%s needs a value", o->name);
  if (o->flag && value && minio_parse_bool(value, &on) < 0)
    return cmd_misused(a->command, "--%s takes true or false, not `%s`", o->name, value);
  if (!o->at) {
    a->given[a->given_count++] = (struct cmd_given){CMD_AT(without_effect), o->name};
    return CMD_OK;
  }
  const char **member = cmd_member_of(a, o->at);
  if (!o->flag && *member) return cmd_misused(a->command, "--%s is given twice", o->name);
  if (!on) return CMD_OK;
  *member = o->flag ? o->name : value;
  a->given[a->given_count++] = (struct cmd_given){o->at, *member};
  return CMD_OK;
}

int cmd_minio_options_take(struct cmd_args *a) {
  a->word_count = 0;
  for (char **word = a->words; *word; word++) {
    const struct minio_option *o = option_find(*word);
    if (!o) {
      a->words[a->word_count++] = *word;
      continue;
    }
    const char *equals = strchr(*word, '='), *value = equals ? equals + 1 : nullptr;
    if (!value && !o->flag && word[1] && !option_find(word[1])) value = *++word;
    if (option_take(o, value, a) != CMD_OK) return CMD_REFUSED;
  }
  a->words[a->word_count] = nullptr;
  return CMD_OK;
}
