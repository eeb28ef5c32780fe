/* rescue.c: the arguments of `kofn rescue`. */
#include "server/rescue/rescue.h"

#include <signal.h>
#include <stdio.h>

#include "codec/codec.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/schema.h"
#include "server/client/advice.h"
#include "server/cmd/cmd.h"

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
    return cmd_misused("rescue", "%s: users other than its owner can read it (chmod 600)", path);
  if (err == ERR_INVALID)
    return cmd_misused("rescue", "%s: holds no key (32 bytes, as base64 or 64 hex digits)", path);
  return err < 0 ? cmd_misused("rescue", "%s: %s", path, err_words(err)) : key_add(opt, key);
}

static int config_read(struct rescue_options *opt, const char *path) {
  _cleanup_(config_freep) struct config *config = nullptr;
  struct config_error error = {""};
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  int err = config_read_text(path, &text, &len, &error);
  if (err == 0) {
    err = config_from_shared_text(path, slice_of(text, len), &config, &error);
    explicit_bzero(text, len);
  }
  if (err != 0) return cmd_misused("rescue", "%s\n--key-file needs no configuration.", error.text);
  int status = CMD_OK;
  for (unsigned i = 0; i < config->encryption.key_count && status == CMD_OK; i++)
    status = key_add(opt, config->encryption.keys[i].key);
  return status;
}

int cmd_rescue(const struct cmd_args *a) {
  struct rescue_options opt = {.to = a->to,
                               .bucket = a->bucket,
                               .prefix = a->prefix,
                               .versions = a->versions || a->leftovers,
                               .leftovers = a->leftovers,
                               .secrets = a->secrets,
                               .catalog_only = a->catalog_only};
  if (!a->to[0]) return cmd_misused("rescue", "--to DIR is missing");
  if (a->word_count > ARRAY_LEN(opt.dirs))
    return cmd_misused("rescue", "more than %zu directories", ARRAY_LEN(opt.dirs));
  for (; opt.dir_count < a->word_count; opt.dir_count++)
    opt.dirs[opt.dir_count] = a->words[opt.dir_count];
  for (const struct cmd_given *g = a->given; g < a->given + a->given_count; g++) {
    if (g->option == CMD_AT(config) && config_read(&opt, g->value) != CMD_OK) return CMD_REFUSED;
    if (g->option == CMD_AT(key_file) && key_file_read(&opt, g->value) != CMD_OK)
      return CMD_REFUSED;
  }
  if (codec_self_test() < 0)
    return cmd_fail(CAUSE_REFUSED,
                    "kofn rescue: the erasure code fails its self-test on this machine");
  if (fd_limit_raise() < 0) fprintf(stderr, "kofn rescue: cannot raise the limit of open files\n");
  (void)signal(SIGXFSZ, SIG_IGN); /* one file beyond `ulimit -f` must not end the rescue */
  int err = rescue_run(&opt);
  if (err == ERR_REFUSED) return advice_help("rescue");
  cmd_report_new(json_pack("{s:I, s:I, s:I}", "rescued", (json_int_t)opt.rescued, "bytes",
                           (json_int_t)opt.bytes, "lost", (json_int_t)opt.lost));
  return err < 0 ? CMD_FAILED : CMD_OK;
}
