/* rescue.c: the arguments of `kofn rescue`. */
#include "server/rescue/rescue.h"

#include <signal.h>
#include <stdio.h>

#include "codec/codec.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/schema.h"
#include "server/cmd/advice.h"
#include "server/cmd/cmd.h"

const char cmd_rescue_help[] =
    "usage: kofn rescue DIR... --to DIR [OPTION...]\n\n"
    "Rebuilds objects from the directories of drives, with no cluster running. An object needs\n"
    "any k of its drives. The drives are only read.\n\n"
    "--to DIR         a new or empty directory; it gets BUCKET/KEY and _report.jsonl\n"
    "--bucket NAME    only this bucket\n"
    "--prefix TEXT    only keys that begin with TEXT\n"
    "--versions       older versions too, into _versions/\n"
    "--leftovers      those, and the data of all other chunk files, into _leftovers/\n"
    "--config FILE    opens encrypted objects with the encryption.keys of a configuration\n"
    "--key-file FILE  a key of the server or of a client (SSE-C), in hex or base64; repeatable\n\n"
    "Exit status: 0 nothing was lost, 1 something was or may be lost, 2 refused to start.\n";

static int key_add(struct rescue_options *opt, const uint8_t key[CONFIG_CIPHER_KEY_LEN]) {
  static char no_name[] = ""; /* an object recognises its key by a hash */
  if (opt->key_count == ARRAY_LEN(opt->keys))
    return cmd_misused("rescue", "more than %u keys", opt->key_count);
  opt->keys[opt->key_count].name = no_name;
  memcpy(opt->keys[opt->key_count++].key, key, CONFIG_CIPHER_KEY_LEN);
  return CMD_OK;
}

static int key_file_read(struct rescue_options *opt, const char *path) {
  uint8_t key[CONFIG_CIPHER_KEY_LEN];
  int err = value_read_cipher_key(path, key);
  if (err == ERR_REFUSED)
    return cmd_misused("rescue", "%s: others than its owner may read it (chmod 600)", path);
  if (err == ERR_INVALID)
    return cmd_misused("rescue", "%s: holds no key (32 bytes, as base64 or 64 hex digits)", path);
  return err < 0 ? cmd_misused("rescue", "%s: %s", path, err_words(err)) : key_add(opt, key);
}

static int config_read(struct rescue_options *opt, const char *path) {
  struct config *config;
  struct config_error error = {""};
  if (config_load(path, &config, &error) < 0)
    return cmd_misused("rescue", "%s\n--key-file needs no configuration.", error.text);
  int status = CMD_OK;
  for (unsigned i = 0; i < config->encryption.key_count && status == CMD_OK; i++)
    status = key_add(opt, config->encryption.keys[i].key);
  config_free(config);
  return status;
}

/* Takes `--name VALUE` or `--name=VALUE` at argv[*at], and leaves *at on the value. */
static int option_take(struct rescue_options *opt, char **argv, int *at) {
  const struct {
    const char *name, **text;
    int (*read)(struct rescue_options *opt, const char *path);
  } options[] = {{"--to", &opt->to, NULL},
                 {"--bucket", &opt->bucket, NULL},
                 {"--prefix", &opt->prefix, NULL},
                 {"--config", NULL, config_read},
                 {"--key-file", NULL, key_file_read}};
  const char *arg = argv[*at];
  size_t len = strcspn(arg, "=");
  for (size_t i = 0; i < ARRAY_LEN(options); i++) {
    if (!slice_eq(slice_of(arg, len), slice_str(options[i].name))) continue;
    const char *value = arg[len] ? arg + len + 1 : argv[++*at];
    if (!value) return cmd_misused("rescue", "%s needs a value", arg);
    if (!options[i].text) return options[i].read(opt, value);
    if (*options[i].text) return cmd_misused("rescue", "%s is given twice", options[i].name);
    *options[i].text = value;
    return CMD_OK;
  }
  return cmd_misused("rescue", "there is no option `%s`", arg);
}

int cmd_rescue(int argc, char **argv) {
  struct rescue_options opt = {0};
  int status = CMD_OK;
  for (int i = 1; i < argc && status == CMD_OK; i++) {
    if (strcmp(argv[i], "--versions") == 0)
      opt.versions = true;
    else if (strcmp(argv[i], "--leftovers") == 0)
      opt.versions = opt.leftovers = true;
    else if (argv[i][0] == '-')
      status = option_take(&opt, argv, &i);
    else if (opt.dir_count == ARRAY_LEN(opt.dirs))
      status = cmd_misused("rescue", "more than %u directories", opt.dir_count);
    else
      opt.dirs[opt.dir_count++] = argv[i];
  }
  if (status != CMD_OK) return status;
  if (opt.dir_count == 0) return cmd_misused("rescue", "name the directories of the drives");
  if (!opt.to || !*opt.to) return cmd_misused("rescue", "--to DIR is missing");
  if (codec_self_test() < 0) {
    fprintf(stderr, "kofn rescue: the erasure code fails its self-test on this machine\n");
    return CMD_REFUSED;
  }
  if (fd_limit_raise() < 0) fprintf(stderr, "kofn rescue: cannot raise the limit of open files\n");
  (void)signal(SIGXFSZ, SIG_IGN); /* one file beyond `ulimit -f` must not end the rescue */
  int err = rescue_run(&opt);
  if (err == ERR_REFUSED) return advice_help("rescue");
  return err < 0 ? CMD_FAILED : CMD_OK;
}
