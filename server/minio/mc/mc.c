/* mc.c: the tables of commands and flags, and the parser of the command line; see mc.h. */
#include "server/minio/mc/mc.h"

#include <limits.h>
#include <signal.h>

#include "config/words.h"
#include "server/minio/mc/run.h"
#include "server/minio/settings/minio_value.h"
#include "storage/loop/env_uv_fiber.h"

#define FLAG(name) (1u << MC_##name)
#define OTHER_CLIENT "an S3 client such as rclone, aws or MinIO's mc"

static const struct {
  const char *name, *other_name;
  bool has_value;
} flags[MC_FLAGS] = {
    [MC_QUIET] = {"quiet", "q"},
    [MC_NO_COLOR] = {"no-color"},
    [MC_NO_PAGER] = {"disable-pager", "dp"},
    [MC_INSECURE] = {"insecure"},
    [MC_CONFIG_DIR] = {"config-dir", "C", true},
    [MC_HELP] = {"help", "h"},
    [MC_VERSION] = {"version", "v"},
    [MC_API] = {"api", nullptr, true},
    [MC_PATH] = {"path", "lookup", true},
    [MC_CLUSTER_READ] = {"cluster-read"},
    [MC_IGNORE_EXISTING] = {"ignore-existing", "p"},
    [MC_WITH_LOCK] = {"with-lock", "l"},
    [MC_WITH_VERSIONING] = {"with-versioning"},
    [MC_REGION] = {"region", nullptr, true},
    [MC_RECURSIVE] = {"recursive", "r"},
    [MC_ATTR] = {"attr", nullptr, true},
    [MC_USER] = {"user", "u", true},
    [MC_GROUP] = {"group", "g", true},
};

static const struct command {
  const char *name, *usage;
  mc_command *run;
  int words_min, words_max;
  unsigned flags;
} commands[] = {
    {"alias set", "ALIAS URL [KEY SECRET]", mc_alias_set, 2, 4, FLAG(API) | FLAG(PATH)},
    {"config host add", "ALIAS URL [KEY SECRET [API]]", mc_alias_set, 2, 5, FLAG(API) | FLAG(PATH)},
    {"ready", "ALIAS", mc_ready, 1, 1, FLAG(CLUSTER_READ)},
    {"mb", "ALIAS/BUCKET[/FOLDER]...", mc_mb, 1, INT_MAX,
     FLAG(IGNORE_EXISTING) | FLAG(WITH_LOCK) | FLAG(WITH_VERSIONING) | FLAG(REGION)},
    {"ls", "ALIAS[/BUCKET[/PREFIX]]...", mc_ls, 1, INT_MAX, FLAG(RECURSIVE)},
    {"cp", "FILE... ALIAS/BUCKET[/KEY]", mc_cp, 2, INT_MAX, FLAG(RECURSIVE) | FLAG(ATTR)},
    {"anonymous set", "PERMISSION ALIAS/BUCKET[/PREFIX]", mc_anonymous_set, 2, 2},
    {"anonymous set-json", "FILE ALIAS/BUCKET", mc_anonymous_set_json, 2, 2},
    {"anonymous get", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_get, 1, 1},
    {"policy set", "PERMISSION ALIAS/BUCKET[/PREFIX]", mc_anonymous_set, 2, 2},
    {"policy set-json", "FILE ALIAS/BUCKET", mc_anonymous_set_json, 2, 2},
    {"policy get", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_get, 1, 1},
    {"policy none", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_set_named, 1, 1},
    {"policy download", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_set_named, 1, 1},
    {"policy upload", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_set_named, 1, 1},
    {"policy public", "ALIAS/BUCKET[/PREFIX]", mc_anonymous_set_named, 1, 1},
    {"cors set", "ALIAS/BUCKET FILE", mc_cors_set, 2, 2},
    {"version enable", "ALIAS/BUCKET", mc_version_enable, 1, 1},
    {"version suspend", "ALIAS/BUCKET", mc_version_suspend, 1, 1},
    {"admin user add", "ALIAS USER SECRET", mc_user_add, 1, 3},
    {"admin policy create", "ALIAS POLICY FILE", mc_policy_create, 3, 3},
    {"admin policy add", "ALIAS POLICY FILE", mc_policy_create, 3, 3},
    {"admin policy set", "ALIAS POLICY[,...] user=NAME|group=NAME", mc_policy_set, 3, 3},
    {"admin policy attach", "ALIAS POLICY...", mc_policy_attach, 2, INT_MAX,
     FLAG(USER) | FLAG(GROUP)},
};

/* The first row that matches applies. */
static const char *const alternatives[][2] = {
    {"admin policy", "`kofn policy` in the server's container"},
    {"admin user svcacct", "`kofn key` in the server's container"},
    {"admin accesskey", "`kofn key` in the server's container"},
    {"admin user", "`kofn user` in the server's container"},
    {"admin group", "`kofn group` in the server's container"},
    {"admin trace", "`kofn trace` in the server's container"},
    {"admin info", "`mc ready`, or `kofn status` in the server's container"},
    {"admin", "one that `kofn help` lists"},
    {"quota", "`kofn quota` in the server's container"},
    {"replicate", "`kofn replicate` in the server's container"},
    {"ping", "`mc ready`"},
    {"policy", "`mc anonymous set`"},
    {"stat", "`mc ls`, or " OTHER_CLIENT},
    {"mirror", "`mc cp --recursive DIRECTORY/`, or " OTHER_CLIENT},
    {"", OTHER_CLIENT},
};

struct run {
  struct mc mc;
  const struct command *command;
  struct slice unknown_flag; /* the first one */
  bool ok;
};

/* Returns how many words the name has, or -1 if the command line does not begin with it. */
static int name_match(const struct mc *m, const char *name) {
  int count = 0;
  for (struct slice word; words_next(&name, &word); count++)
    if (!slice_eq(word, slice_str(m->words[count]))) return -1;
  return count;
}

static enum mc_flag flag_find(struct slice name) {
  for (enum mc_flag f = 0; name.len && f < MC_FLAGS; f++)
    if (slice_eq(name, slice_str(flags[f].name)) || slice_eq(name, slice_str(flags[f].other_name)))
      return f;
  return MC_FLAGS;
}

static bool flag_set(struct mc *m, enum mc_flag f, const char *value) {
  bool on = true;
  if (!value) return mc_fail("--%s needs a value", flags[f].name);
  if (!flags[f].has_value && minio_parse_bool(value, &on) < 0)
    return mc_fail("--%s is true or false", flags[f].name);
  m->flags[f] = on && value[0] ? value : nullptr;
  return true;
}

/* A flag has one dash or two, and may stand anywhere before "--". */
static bool line_parse(struct run *r, int argc, char **argv) {
  struct mc *m = &r->mc;
  const char *insecure = minio_env_text("MC_INSECURE");
  if (insecure && !flag_set(m, MC_INSECURE, insecure)) return false;
  m->flags[MC_CONFIG_DIR] = minio_env_text("MC_CONFIG_DIR");
  bool only_words = false;
  for (int i = 0; i < argc; i++) {
    const char *word = argv[i];
    if (only_words || word[0] != '-' || !word[1]) {
      m->words[m->word_count++] = word;
      continue;
    }
    only_words = strcmp(word, "--") == 0;
    if (only_words) continue;
    const char *name = word + 1 + (word[1] == '-'), *end = strchrnul(name, '=');
    const enum mc_flag f = flag_find(slice_of(name, (size_t)(end - name)));
    if (f == MC_FLAGS) {
      if (!r->unknown_flag.len) r->unknown_flag = slice_of(word, (size_t)(end - word));
    } else if (!flag_set(m, f, *end ? end + 1 : flags[f].has_value ? argv[++i] : "true")) {
      return false;
    }
  }
  return true;
}

static void usage_print(FILE *to, const struct command *c) {
  fprintf(to, "  mc %s %s", c->name, c->usage);
  for (enum mc_flag f = 0; f < MC_FLAGS; f++)
    if (c->flags & 1u << f)
      fprintf(to, " [--%s%s]", flags[f].name, flags[f].has_value ? " VALUE" : "");
  fputc('\n', to);
}

static bool help_print(void) {
  puts("kofn " KOFN_VERSION " provides these commands of mc, for init jobs and health checks:");
  for (size_t i = 0; i < ARRAY_LEN(commands); i++) usage_print(stdout, &commands[i]);
  return mc_say("All take --config-dir DIR, --insecure, --quiet, --no-color and --disable-pager.");
}

static bool command_refuse(const struct mc *m) {
  size_t i = 0;
  while (name_match(m, alternatives[i][0]) < 0) i++;
  return mc_fail("the mc of kofn's image does not have this command (see `mc --help`); use %s",
                 alternatives[i][1]);
}

static bool command_check(const struct run *r) {
  const struct command *c = r->command;
  struct slice flag = r->unknown_flag;
  if (flag.len && (c->run == mc_alias_set || c->run == mc_user_add))
    flag = SLICE_LIT("that was given (put `--` before a secret that begins with a dash)");
  for (enum mc_flag f = MC_VERSION; f < MC_FLAGS; f++)
    if (r->mc.flags[f] && !(c->flags & 1u << f)) flag = slice_str(flags[f].name);
  if (flag.len)
    return mc_fail(
        "in kofn's image, `mc %s` does not have the flag %.*s; use " OTHER_CLIENT ", or:", c->name,
        (int)flag.len, flag.data);
  return (r->mc.word_count >= c->words_min && r->mc.word_count <= c->words_max) ||
         mc_fail("wrong number of arguments; use:");
}

static _waits_ void command_fiber(void *arg) {
  struct run *r = arg;
  r->ok = r->command->run(&r->mc);
  mc_close(&r->mc);
}

static bool command_run(struct run *r) {
  uv_loop_t loop;
  struct env_uv *env = nullptr;
  signal(SIGPIPE, SIG_IGN);
  int err = uv_loop_init(&loop);
  if (err == 0) err = env_uv_open(&loop, nullptr, 0, &env);
  if (err < 0) return mc_fail("%s", err_words(err));
  env_uv_run_fiber(env, command_fiber, r);
  env_uv_close(env);
  uv_run(&loop, UV_RUN_DEFAULT);
  uv_loop_close(&loop);
  return r->ok;
}

static bool line_run(struct run *r) {
  struct mc *m = &r->mc;
  if (!m->word_count && !r->unknown_flag.len)
    return m->flags[MC_VERSION] ? mc_say("mc version kofn-" KOFN_VERSION)
                                : help_print() && m->flags[MC_HELP];
  for (const struct command *c = commands; c < commands + ARRAY_LEN(commands); c++) {
    const int count = name_match(m, c->name);
    if (count < 0) continue;
    r->command = c;
    m->words += count;
    m->word_count -= count;
    if (m->flags[MC_HELP]) return help_print();
    if (command_check(r)) return command_run(r);
    usage_print(stderr, c);
    return false;
  }
  return command_refuse(m);
}

int mc_main(int argc, char **argv) {
  _cleanup_free_ const char **words = xcalloc((size_t)argc + 1, sizeof *words);
  struct run r = {.mc.words = words};
  const bool ok = line_parse(&r, argc, argv) && line_run(&r);
  return ok && fflush(stdout) == 0 && !ferror(stdout) ? EXIT_SUCCESS : EXIT_FAILURE;
}
