/* join.c: `kofn host invite` makes a token, and `kofn join` makes a machine that host.
 *
 *   fetch the configuration -> find the host's place -> install -> start
 *     -> a new host: plan, ask, apply;  in place of a lost one: ask, order the replacement
 *
 * Once it has the configuration, the machine needs no token, so the command can be repeated. */
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/util/clock.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/change.h"
#include "server/cmd/setup/install.h"
#include "server/cmd/setup/sketch.h"
#include "server/fetch/connect.h"
#include "server/host/fingerprint.h"
#include "server/managed/invitation.h"
#include "server/managed/serve.h"
#include "storage/cluster/state_dir.h"
#include "storage/loop/listen.h"

#define FETCH_MS 10000
#define START_MS 120000
#define VALID_MS_MAX 86400000

enum role { FOUNDER, NEW_HOST, SUCCESSOR, RETURNING };

struct join {
  struct cmd_args a; /* Its address is the member's peer port. */
  struct files files;
  struct invitation invitation;
  struct sketch sketch;
  struct words id;
  uint8_t secret_bytes[2][CONFIG_SECRET_BYTES_MAX + 1];
  struct hello_secrets secrets;
  json_t *answer, *cluster; /* to the fetch, and to GET /admin/v1/cluster */
  json_t *topology, *host;  /* The second is this host's item in the first. */
  enum role role;
};

static void join_free(struct join *j) {
  json_t *all[] = {j->sketch.hosts, j->sketch.drives, j->answer, j->cluster, j->topology};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  cmd_set_relay(nullptr, nullptr);
}

/* Returns the host that an operator has named, as an item of `hosts`, or NULL. */
static json_t *host_named(struct sketch *s, const char *text) {
  struct ip ip;
  if (!sketch_add_hosts(s, text)) return nullptr;
  const json_t *host = json_array_get(s->hosts, 0);
  const char *name = text_of(host, "name");
  const struct words id = sketch_host_id(s, 0);
  if (json_array_size(s->hosts) != 1 || strchr(text, '/') ||
      !value_is_name(id.text, CONFIG_NAME_BYTES_MAX))
    config_refuse(&s->error, "name one host without its drives, such as n4 or n4=10.0.0.4");
  else if (!strchr(text, '=') && ip_parse(slice_str(name), &ip) == 0)
    config_refuse(&s->error, "give the host a name too, as in n4=%.300s", text);
  else
    return json_pack(
        "{s:s, s:o}", "id", id.text, "address",
        json_sprintf(strchr(name, ':') ? "[%s]:%lld" : "%s:%lld", name, number_of(host, "port")));
  return nullptr;
}

int cmd_host_invite(const struct cmd_args *a) {
  _cleanup_(join_free) struct join j = {.sketch = {"", json_array(), json_array()}};
  json_auto_t *host = host_named(&j.sketch, a->words[0]);
  _cleanup_(config_freep) struct config *s = nullptr;
  uint64_t valid_ms = INVITATION_MS;
  if (!host) return cmd_misused("host", "%s", j.sketch.error.text);
  if (a->expires &&
      (config_parse_time(a->expires, &valid_ms) < 0 || !valid_ms || valid_ms > VALID_MS_MAX))
    return cmd_misused("host", "--expires is a time of at most 24h, such as 10m");
  if (config_load(a->config ? a->config : CMD_CONFIG_PATH, &s, &j.files.error) < 0)
    return cmd_refuse(&j.files.error);
  snprintf(j.files.state_dir, sizeof j.files.state_dir, "%s", s->server.state_dir);
  snprintf(j.files.dir, sizeof j.files.dir, "%s", s->server.state_dir);
  config_refuse(&j.files.error,
                "this host takes its configuration from its file; hand that to the "
                "cluster with `kofn config adopt`, or see `kofn help cluster`");
  _cleanup_free_ char *token =
      s->cluster.managed ? install_invite(&j.files, config_self(s)->address, a->words[0], valid_ms)
                         : nullptr;
  if (!token) return cmd_refuse(&j.files.error);
  const struct words expiry = time_iso(realtime_ms() + valid_ms);
  printf(
      "Run this on %s. A new host needs the directories of its drives; one that takes the place of "
      "a\n"
      "lost host does not. The token works once, until %s.\n"
      "  kofn join %s DRIVE...\n",
      text_of(host, "id"), expiry.text, token);
  cmd_report_new(json_pack("{s:s, s:s}", "token", token, "expires", expiry.text));
  return CMD_OK;
}

/* Catches a token that is pasted on the wrong machine. A name that does not resolve may be only the
 * id of a member, so it passes until the address `is_final`. */
static int address_check(const struct join *j, const char *address, bool is_final) {
  _cleanup_free_ struct http_address *resolved = xcalloc(1, sizeof *resolved);
  char any_port[HTTP_ADDRESS_TEXT_BYTES];
  snprintf(any_port, sizeof any_port, "%.*s:0", (int)(strrchr(address, ':') - address), address);
  if (j->a.force || listen_probe(any_port) == 0 ||
      (!is_final && http_address_parse(address, resolved) < 0))
    return CMD_OK;
  return cmd_fail(CAUSE_CONFLICT,
                  "kofn: the token is for the host %s, but %s is not an address of this machine; "
                  "run the command there, or see `kofn help host`",
                  j->id.text, address);
}

/* ---- the cluster ---- */

/* Reads the cluster's secrets from this machine's copy of the configuration, if it has one. */
static bool secrets_load(struct join *j) {
  static const char *const names[][2] = {{"secret", "secret_file"},
                                         {"second_secret", "second_secret_file"}};
  char path[PATH_MAX + 32];
  struct slice found[2];
  snprintf(path, sizeof path, "%s/" MANAGED_CURRENT "/" MANAGED_FILE, files_state_dir(&j->files));
  json_auto_t *fields = tree_load(path, &j->files.error);
  const json_t *cluster = json_object_get(fields, "cluster");
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    const char *file = text_or_null(cluster, names[i][1]);
    const int len = file ? value_read_secret(file, j->secret_bytes[i])
                         : snprintf((char *)j->secret_bytes[i], sizeof j->secret_bytes[i], "%s",
                                    text_of(cluster, names[i][0]));
    if (len < 0)
      config_refuse(&j->files.error, "%.800s: %s; each host needs this file", file, err_words(len));
    found[i] = slice_of(j->secret_bytes[i], (size_t)MIN(MAX(len, 0), CONFIG_SECRET_BYTES_MAX));
  }
  j->secrets = (struct hello_secrets){found[0], found[1]};
  return found[0].len > 0;
}

static int join_fetch(struct join *j) {
  const struct hello_secrets token = {slice_of(j->invitation.secret, sizeof j->invitation.secret)};
  struct config_error e;
  int err = call_fetch(j->a.address, token, nullptr, FETCH_MS, &j->answer, &e);
  if (err == ERR_REFUSED && secrets_load(j))
    err = call_fetch(j->a.address, j->secrets, nullptr, FETCH_MS, &j->answer, &e);
  if (err == ERR_REFUSED)
    return cmd_fail(CAUSE_DENIED,
                    "kofn: the token is used up, expired or unknown at %s; `kofn host "
                    "invite %s` makes another",
                    j->a.address, j->invitation.host);
  json_t *version = json_object_get(j->answer, "version");
  if (err == 0 && !version)
    err = config_refuse(&e, "the cluster no longer keeps its configuration");
  if (err < 0) return cmd_fail(CAUSE_UNREACHABLE, "kofn: %s; is kofn running there?", e.text);
  struct id128 cluster = {0};
  if (files_have_run(&j->files) && (hex_decode(slice_str(text_of(j->answer, "cluster_id")),
                                               cluster.bytes, sizeof cluster.bytes) < 0 ||
                                    !state_dir_is_of(files_state_dir(&j->files), &cluster)))
    return cmd_fail(
        CAUSE_CONFLICT,
        "kofn: this machine is a host of another cluster; to give that up, stop it, and empty %s",
        files_state_dir(&j->files));
  if (!install_version(&j->files, version) || !secrets_load(j)) return cmd_refuse(&j->files.error);
  printf("Fetched the configuration from %s.\n", j->a.address);
  return CMD_OK;
}

static int relay_ask(void *arg, const char *method, const char *path, const char *body,
                     json_t **ret_doc) {
  const struct join *j = arg;
  struct config_error e;
  const int status =
      call_admin(j->a.address, j->secrets, method, path, body, CALL_ADMIN_MS, ret_doc, &e);
  if (status < 0)
    cmd_fail(CAUSE_UNREACHABLE, "kofn: %s: %s; repeat this command", j->a.address, e.text);
  return status;
}

/* Before its first start, a cluster has only the hosts and pools of the member's file. */
static int topology_ask(struct join *j) {
  if (!text_of(j->answer, "cluster_id")[0]) {
    j->topology = json_copy(json_object_get(j->answer, "file"));
    for (const char *const *own = (const char *[]){"server", "drive", "codec", nullptr}; *own;
         own++)
      json_object_del(j->topology, *own);
    return CMD_OK;
  }
  cmd_set_relay(relay_ask, j);
  j->cluster = cmd_ask_ok(j->a.address, "GET", "/admin/v1/cluster");
  if (!j->cluster) return CMD_FAILED;
  j->topology =
      tree_parse("the cluster", slice_str(text_of(j->cluster, "topology")), &j->files.error);
  return j->topology ? CMD_OK : cmd_refuse(&j->files.error);
}

/* Counts the host's drives that the cluster reaches, or with `away` those that it does not. */
static unsigned drives_count(const json_t *cluster, const char *id, bool away) {
  const json_t *drive;
  unsigned count = 0;
  for (size_t i = 0; (drive = json_array_get(json_object_get(cluster, "drives"), i)); i++) {
    const char *name = text_of(drive, "name"), *state = text_of(drive, "state");
    if (strncmp(name, id, strlen(id)) != 0 || name[strlen(id)] != '/' || strcmp(state, "gone") == 0)
      continue;
    count += away == (strcmp(state, "away") == 0 || strcmp(state, "destroyed") == 0);
  }
  return count;
}

/* ---- this host's place ---- */

static bool has_path(const json_t *paths, const json_t *path) {
  bool found = false;
  for (size_t i = 0; i < json_array_size(paths); i++)
    found |= json_equal(json_array_get(paths, i), path);
  return found;
}

/* A member's drives keep their names. New paths go, in order, to those whose path is not given. */
static int drives_place(struct join *j, bool keeps_names) {
  json_t *drives = json_object_get(j->host, "drives"), *given = j->sketch.drives, *drive;
  json_auto_t *known = json_array();
  size_t i, next = 0;
  json_array_foreach(drives, i, drive) json_array_append(known, json_object_get(drive, "path"));
  if (!json_array_size(given)) return CMD_OK;
  bool fits = json_array_size(given) == json_array_size(drives);
  json_array_foreach(drives, i, drive) {
    if (!fits || has_path(given, json_object_get(drive, "path"))) continue;
    while (has_path(known, json_array_get(given, next))) next++;
    if (keeps_names && !json_object_get(drive, "name"))
      json_object_set(drive, "name", json_object_get(drive, "path"));
    json_object_set(drive, "path", json_array_get(given, next++));
    fits = j->role != FOUNDER;
  }
  if (fits) return CMD_OK;
  return cmd_fail(CAUSE_CONFLICT, "kofn: the cluster knows %s with the drives %s; give %s, or none",
                  j->id.text, labels_join(known).text, j->role == FOUNDER ? "those" : "as many");
}

static void unsafe_allow(const struct join *j) {
  json_object_set_new(json_object_get(j->topology, "cluster"), "allow_unsafe_layout",
                      json_string("true"));
}

static int place_new(struct join *j, json_t *named) {
  json_t *drives = json_array(), *path;
  size_t i;
  json_array_foreach(j->sketch.drives, i, path)
      json_array_append_new(drives, json_pack("{s:O}", "path", path));
  json_object_set_new(named, "zone", json_string(j->a.zone));
  json_object_set_new(named, "drives", drives);
  /* A second host cannot make a pool survive the loss of the first, but it is a step on the way. */
  json_t *hosts = json_object_get(j->topology, "hosts");
  const bool is_second = json_array_size(hosts) == 1;
  if (is_second && json_array_size(json_object_get(json_array_get(hosts, 0), "drives")) == 1 &&
      !j->a.force)
    return cmd_fail(CAUSE_CONFLICT,
                    "kofn: the cluster has one drive and no redundancy, which a join does not "
                    "change; run `kofn cluster grow DIR...` there first");
  if (is_second || j->a.force) unsafe_allow(j);
  json_array_append(hosts, j->host = named);
  j->role = NEW_HOST;
  if (!j->cluster)
    return cmd_fail(CAUSE_CONFLICT,
                    "kofn: the cluster still waits for the hosts of `kofn init`; repeat this "
                    "command when it serves");
  return json_array_size(drives)
             ? CMD_OK
             : cmd_misused("join",
                           "a new host needs a DRIVE: an empty directory on each of its disks");
}

static int place_find(struct join *j, json_t *named, unsigned formatted) {
  json_t *host, *drive;
  size_t i;
  json_array_foreach(json_object_get(j->topology, "hosts"), i, host) {
    if (strcmp(text_of(host, "id"), j->id.text) == 0) j->host = host;
  }
  if (!j->host) return place_new(j, named);
  j->role = j->cluster ? SUCCESSOR : FOUNDER;
  const int result = drives_place(j, formatted == 0);
  if (result != CMD_OK) return result;
  json_array_foreach(json_object_get(j->host, "drives"), i, drive) {
    if (!json_array_size(j->sketch.drives) &&
        !install_drive(&j->files, text_of(drive, "path"), &formatted))
      return cmd_refuse(&j->files.error);
  }
  if (j->cluster && formatted) j->role = RETURNING;
  if (j->role == SUCCESSOR && drives_count(j->cluster, j->id.text, false))
    return cmd_fail(
        CAUSE_CONFLICT,
        "kofn: host %s is online; stop it to replace it, or invite this machine under another name",
        j->id.text);
  if (!j->cluster || !strpbrk(j->invitation.host, "=:.")) return CMD_OK; /* It keeps its address. */
  if (strcmp(text_of(j->host, "address"), text_of(named, "address")) != 0)
    j->a.peer_address = text_of(named, "address");
  json_object_set(j->host, "address", json_object_get(named, "address"));
  return CMD_OK;
}

/* ---- the steps after the start ---- */

/* A host that is no service is started by hand meanwhile. */
static int own_port_await(const struct join *j) {
  struct config_error e;
  for (const uint64_t end_ms = monotonic_ms() + (j->files.for_service ? FETCH_MS : START_MS);;
       usleep(ANSWER_POLL_US)) {
    json_auto_t *answer = nullptr;
    if (call_fetch(text_of(j->host, "address"), j->secrets, nullptr, FETCH_MS, &answer, &e) == 0)
      return CMD_OK;
    if (monotonic_ms() >= end_ms)
      return cmd_fail(CAUSE_TIMEOUT,
                      "kofn: %s; that must be this machine's address, and its host must run",
                      e.text);
  }
}

static int drives_await(const struct join *j) {
  for (const uint64_t end_ms = monotonic_ms() + START_MS / 2;; usleep(ANSWER_POLL_US)) {
    json_auto_t *cluster = cmd_ask_ok(j->a.address, "GET", "/admin/v1/cluster");
    if (!cluster) return CMD_FAILED;
    if (!drives_count(cluster, j->id.text, true)) break;
    if (monotonic_ms() >= end_ms)
      return cmd_fail(CAUSE_TIMEOUT,
                      "kofn: the cluster does not reach all drives of %s; `kofn status` on another "
                      "host says why",
                      j->id.text);
  }
  printf("Host %s has joined the cluster.\n", j->id.text);
  return CMD_OK;
}

static int successor_order(const struct join *j) {
  struct cmd_args order = {"join", .words = (char *[]){(char *)j->id.text, nullptr},
                           .address = j->a.address, .peer_address = j->a.peer_address,
                           .wait = j->a.wait};
  printf(
      "\nThis machine takes the place of %s. Its data is rebuilt from the other hosts, and the "
      "old\n"
      "machine's drives are rejected from then on. If its disks have survived, mount them\n"
      "and repeat the command instead.\n",
      j->id.text);
  return j->a.yes || cmd_confirmed("join") ? cmd_replace(&order) : CMD_REFUSED;
}

static int join_finish(struct join *j) {
  _cleanup_free_ char *topology = tree_print(j->topology);
  if (j->role != FOUNDER) unsafe_allow(j); /* The cluster judges its layout, not this file. */
  if (!install_file(&j->files, j->topology, j->id.text)) return cmd_refuse(&j->files.error);
  if (!install_start(&j->files)) return cmd_fail(CAUSE_FAILED, "kofn: %s", j->files.error.text);
  int result = j->role == FOUNDER && !j->files.for_service ? CMD_OK : own_port_await(j);
  if (result == CMD_OK && j->role == FOUNDER)
    puts("The cluster serves once all its hosts have joined; `kofn status` then shows it.");
  if (result == CMD_OK && j->role == NEW_HOST) result = cmd_plan_and_add(&j->a, topology);
  if (result == CMD_OK && j->role == SUCCESSOR) result = successor_order(j);
  if (result == CMD_REFUSED) puts("This host now waits without data; repeat the command to go on.");
  if (result == CMD_OK && j->role != FOUNDER) result = drives_await(j);
  return result == CMD_OK && j->role == RETURNING && j->a.wait
             ? heal_watch(j->a.address, UINT64_MAX)
             : result;
}

int cmd_join(const struct cmd_args *a) {
  _cleanup_(join_free) struct join j = {*a, .sketch = {"", json_array(), json_array()}};
  unsigned formatted = 0;
  if (!invitation_parse(a->words[0], &j.invitation))
    return cmd_misused(
        "join",
        "that is not a whole token; `kofn host invite NAME` on a host of the cluster makes one");
  json_auto_t *named = host_named(&j.sketch, j.invitation.host);
  for (char **word = a->words + 1; named && *word; word++)
    if (!sketch_add_drives(&j.sketch, *word)) return cmd_misused("join", "%s", j.sketch.error.text);
  if (!named) return cmd_refuse(&j.sketch.error);
  j.a.address = j.invitation.member;
  snprintf(j.id.text, sizeof j.id.text, "%s", text_of(named, "id"));
  if (!install_name(&j.files, a->dir)) return cmd_refuse(&j.files.error);
  json_auto_t *former = tree_load(j.files.config, &j.files.error);
  const char *was = text_of(json_object_get(former, "server"), "host");
  if ((files_have_run(&j.files) || !a->force) && was[0] && strcmp(was, j.id.text) != 0)
    return cmd_fail(CAUSE_CONFLICT,
                    "kofn: this machine is the host %s already, and the token is for %s", was,
                    j.id.text);
  if (!a->force && former && !tree_is_managed(former) && files_need_consent(&j.files))
    return cmd_fail(CAUSE_CONFLICT,
                    "kofn: this machine has its own %s; --force replaces it, and keeps a copy",
                    j.files.config);
  if (address_check(&j, text_of(named, "address"), false) != CMD_OK) return CMD_REFUSED;
  for (size_t i = 0; i < json_array_size(j.sketch.drives); i++)
    if (!install_drive(&j.files, json_string_value(json_array_get(j.sketch.drives, i)), &formatted))
      return cmd_refuse(&j.files.error);
  int result = join_fetch(&j);
  if (result == CMD_OK) result = topology_ask(&j);
  if (result == CMD_OK) result = place_find(&j, named, formatted);
  if (result == CMD_OK) result = address_check(&j, text_of(j.host, "address"), true);
  return result == CMD_OK ? join_finish(&j) : result;
}
