/* rows_cluster.c: the commands that set up, run and repair a cluster. See table.h. */
#include "server/cmd/change.h"
#include "server/cmd/line/rows.h"

#define DRIVE {"DRIVE", WORD_DASHED, "a name that `kofn status` shows, such as n3/data/d1"}
#define CONFIG_FILE {"FILE", WORD_OPTIONAL | WORD_DASHED, CMD_CONFIG_PATH " unless given"}

/* clang-format off */
const struct cmd cmd_rows_cluster[] = {
  {"server", "run one host",
   FORMS({"", cmd_server, NEEDS(AT(config))},
         {"", cmd_server, {{"DIR", WORD_MANY,
          "runs one host on these local drives, without a configuration file: 1 directory has no "
          "redundancy, 2 are 1+1, 3 are 2+1, 4 are 2+2, 5 are 3+2, 6 and more are 4+2. With "
          "MinIO's variables or volumes, the pool gets MinIO's parity instead. An access "
          "key pair is generated at the first start and printed once. S3 listens on "
          "127.0.0.1:9000, admin on 127.0.0.1:9002, the console on 127.0.0.1:9003; "
          "KOFN_SERVER_S3_LISTEN and other KOFN_SECTION_FIELD variables change that. /data{1...4} "
          "stands for four directories."}},
          {AT(s3_address), AT(console_address), AT(certs_dir), AT(quiet), AT(json)}}),
   OPTIONS({AT(config), "--config", "FILE",
            "runs the host that FILE (server.host) or KOFN_SERVER_HOST names."},
           {AT(s3_address), "--address", "ADDRESS",
            "the listen address of S3; :9000 means all addresses."},
           {AT(console_address), "--console-address", "ADDRESS",
            "the listen address of the console."},
           {AT(certs_dir), "--certs-dir", "DIR",
            "serves HTTPS if DIR has public.crt and private.key."},
           {AT(quiet), "--quiet", nullptr, "logs only warnings and errors."},
           {AT(json), "--json", nullptr, "logs JSON."}),
   .minio_options = true,
   .notes = {"In a container, S3 and the console listen on all addresses, and the host keeps its "
             "state in a DIR. MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and other variables of MinIO "
             "work with DIR too, and so do its options. The host refuses to start if one of them "
             "requires a security feature that kofn lacks. If MinIO has used the directories, the "
             "host copies and verifies its data before it serves, and leaves MinIO's files as they "
             "are.",
             "On SIGTERM the host stops accepting connections, finishes running requests within "
             "server.shutdown_grace, and exits 0. SIGHUP does what `kofn reload` does. Exit "
             "status: 0 stopped, 1 failed while running, 2 refused to start.",
             "To add directories, and to give a single directory redundancy, run `kofn cluster "
             "grow DIR...` while the host runs."}},

  {"init", "set up a new cluster",
   FORMS({"", cmd_init, {{"HOST|DRIVE", WORD_OPTIONAL | WORD_MANY,
          "A HOST is the name or address at which the other hosts reach it, as [ID=]NAME[:PORT]. A "
          "DRIVE is an absolute path that is used on every host. HOST:/PATH gives a host drives of "
          "its own instead, as in n1=10.0.0.1:/srv/d1. Both may have a range such as {1..4}."}},
          {AT(start), AT(hosts), AT(drives), AT(pool), AT(cluster_name), AT(dir), AT(force),
           AT(dry_run), AT(json)}, AS_TEXT}),
   OPTIONS({AT(start), "--start", nullptr,
            "sets up and starts this host, and prints a `kofn join` command for each other one. "
            "The cluster then keeps its configuration, and `kofn config set` changes it."},
           {AT(hosts), "--hosts", "LIST", "hosts, separated by commas; this machine unless given",
            true},
           {AT(drives), "--drives", "LIST", "drives, separated by commas", true},
           {AT(pool), "--pool", "K+M", "uses this pool instead of the recommended one."},
           {AT(cluster_name), "--name", "NAME", "the cluster's name (kofn unless given)"},
           {AT(dir), "--dir", "DIR", "where the files go (/etc/kofn unless given)"},
           {AT(force), "--force", nullptr,
            "replaces an existing configuration, and keeps it as kofn.yaml.old."},
           {AT(dry_run), "--dry-run", nullptr,
            "prints the pools and the file, and writes nothing."}, JSON),
   "Recommends a pool. On a terminal it asks for what is missing. Without --start it only writes "
   "kofn.yaml, secret and root.key, for you to copy to all hosts. Existing secrets are then kept.",
   .example = "  kofn init --start n1 n2 n3 /srv/kofn/d1\n"
              "  kofn init n1 n2 n3 /srv/kofn/d1\n"},

  {"join", "make this machine a host of a cluster",
   FORMS({"", cmd_join, {{"TOKEN", 0, "from `kofn host invite` or `kofn init --start`"},
          {"DRIVE", WORD_OPTIONAL | WORD_MANY,
           "an empty directory on each disk, which is created if it is missing. A host that the "
           "cluster knows has its former paths unless others are given."}},
          {AT(zone), AT(yes), AT(wait), AT(dir), AT(force), AT(json)}, AS_TEXT}),
   OPTIONS({AT(zone), "--zone", "NAME", "the failure domain of a new host, such as its rack"},
           {AT(yes), "--yes", nullptr, "goes on without asking."},
           {AT(wait), "--wait", nullptr, "returns when the host has all its data."},
           {AT(dir), "--dir", "DIR",
            "keeps the host's file and state in DIR, for a host that is not the service."},
           {AT(force), "--force", nullptr,
            "replaces a configuration file that is there, accepts an address that is forwarded to "
            "this machine, and accepts a pool that does not survive the loss of a host."},
           JSON),
   "Fetches the cluster's configuration and secrets over an encrypted connection, and starts the "
   "service. For a new host, it shows the plan of the rebalance and asks before data moves. Under "
   "the name of a lost host, it asks and replaces that host, or puts its surviving disks back into "
   "service. If the command is interrupted, repeat it with the same token.",
   .example = "  kofn join kofn-x3Jd...9w /srv/kofn/d1\n"},

  {"config", "show, change and check the configuration",
   FORMS({"get", cmd_config_get, {{"FIELD", WORD_OPTIONAL | WORD_NO_COLON,
          "such as server.access_log, server.tls.cert_file or remotes.NAME.url"}}, {AT(json)},
          AS_TEXT, .help =
          "lists the fields that are set, without secrets. With FIELD it prints that value, even "
          "a secret or the content of a file."},
         {"set", cmd_config_set, {{"FIELD=VALUE", WORD_MANY}}, {AT(keep_paths), AT(json)},
          AS_TEXT, .help =
          "changes these fields on all hosts, or on none if one host refuses. Where a field names "
          "a file, the command reads it, and its content goes to all hosts."},
         {"unset", cmd_config_set, {{"FIELD", WORD_MANY}}, {AT(force), AT(json)}, AS_TEXT, .help =
          "removes fields, or items such as remotes.NAME, on all hosts."},
         {"export", cmd_config_export, {{"DIR"}}, {AT(json)}, AS_TEXT, .help =
          "writes the whole configuration with its secrets and files into the new folder DIR."},
         {"import", cmd_config_import, {{"FILE"}}, {AT(yes), AT(force), AT(json)}, AS_TEXT, .help =
          "replaces the configuration of all hosts with FILE and the files in its folder that it "
          "names. Hosts, pools and the cluster secret stay."},
         {"adopt", cmd_config_adopt, {CONFIG_FILE}, {AT(force), AT(json)}, AS_TEXT, LOCAL,
          .help =
          "hands this host's FILE to the cluster. Run it once on each host, and restart that "
          "host."},
         {"check", cmd_config, {CONFIG_FILE}, {AT(user), AT(json)}, AS_TEXT, LOCAL, .help =
          "validates FILE as `kofn server` would. It prints a summary with the failures that each "
          "pool survives, or the first error with file, line, field and allowed range (exit status "
          "2). The figures apply to the layout that this host has stored, or else to a new "
          "cluster. On the host's machine it also checks directories, logs and addresses."},
         {"print", cmd_config, {CONFIG_FILE}, {AT(json)}, AS_YAML, LOCAL, .help =
          "writes the whole configuration with defaults filled in; secrets are shown as "
          "\"(set)\"."},
         {"fields", cmd_config_fields, {{"WORD", WORD_OPTIONAL}}, {AT(json)},
          "lists the fields with default, range and meaning; with WORD, only those whose name "
          "contains it.", LOCAL}),
   OPTIONS({AT(user), "--user", "NAME",
            "when run as root, checks as this user (default: the owner of "
            "server.state_dir)."},
           {AT(keep_paths), "--keep-paths", nullptr,
            "stores the paths of files, so that each host reads its own."},
           {AT(yes), "--yes", nullptr, "removes fields without asking."},
           {AT(force), "--force", nullptr,
            "removes root's last key pair, or an encryption key even if that makes data "
            "unreadable. With adopt, it takes the cluster's configuration although FILE "
            "differs."}, JSON),
   "A host takes its configuration either from the cluster or from its own file, and `kofn status "
   "--verbose` says which. The verbs get, set, unset, export and import are for the first kind, "
   "and need root's rights. For the second, edit the file and run `kofn reload`.",
   .example = "  kofn config set server.access_log=/var/log/kofn/access.log\n"
              "  kofn config set server.tls.cert_file=cert.pem server.tls.key_file=key.pem\n",
   .admin = ANY_HOST},

  {"reload", "apply a changed configuration file without a restart",
   FORMS({"", cmd_reload, .options = {AT(drop_key), AT(force), AT(pid), AT(json)}, OWN_STATUS}),
   OPTIONS({AT(drop_key), "--drop-key", "NAME",
            "confirms the removal of this encryption key, which must be moved or unused. Without "
            "a move, the reload first reads the metadata of every version. It may be repeated.",
            .repeats = true},
           {AT(force), "--force", nullptr, "drops the key even if that makes data unreadable."},
           {AT(pid), "--pid", "PID",
            "sends SIGHUP to this process instead of using the admin port."},
           JSON),
   "One host reads its secrets, remotes, webhooks, OpenID providers, encryption keys, "
   "certificates, logs, limits and trusted proxies again, and names the changed fields that need a "
   "restart. If it refuses the file, the old configuration stays and the exit status is 1. `kofn "
   "status` says if the hosts differ.",
   .admin = "the host"},

  {"encryption", "count what needs each encryption key, and retire keys",
   FORMS({"list", cmd_encryption_list, .options = {AT(json)},
          "counts the versions, unfinished uploads, bucket defaults and stored secrets of each "
          "key. It reads the metadata of every version, and exits 1 if the count is incomplete."},
         {"move", cmd_encryption_move,
          {{"NAME", WORD_DASHED, "a key that `kofn encryption list` shows"}}, {AT(json)},
          "stores the key in the cluster, encrypted with the current key, so that the hosts no "
          "longer need it. No object is encrypted again, so this does not help if the old key has "
          "leaked."}),
   OPTIONS(JSON),
   "To retire a key, add a new one, move the old one, and run `kofn config unset "
   "encryption.keys.NAME`. With configuration files, put the new key first in each, and after the "
   "move remove the old one and run `kofn reload --drop-key NAME` on each host.",
   .admin = ANY_HOST},

  {"status", "show the health of the cluster",
   FORMS({"", cmd_status, .options = {AT(check), AT(verbose), AT(json)}, OWN_STATUS}),
   OPTIONS({AT(check), "--check", nullptr,
            "prints one line for a monitoring system. It exits 0 if the cluster is healthy, 1 if "
            "it is degraded or has a warning, and 2 if reads or writes fail or the host does not "
            "respond."},
           {AT(verbose), "--verbose", nullptr,
            "shows the details of every drive, pool, release, certificate and background task."},
           JSON),
   "Shows whether the cluster is healthy, degraded, read-only or has data unavailable, how many "
   "more failures it survives, and what to do next. It then shows the space, running background "
   "work, and every host and drive. Without --check it exits 0 whenever the host answers.",
   .admin = ANY_HOST},

  {"ready", "check whether a host can serve requests",
   FORMS({"read", cmd_ready, .options = {AT(json)}, AS_TEXT, OWN_STATUS, .help =
          "exits 0 if the host reaches enough drives to read every object."},
         {"write", cmd_ready, .options = {AT(json)}, AS_TEXT, OWN_STATUS, .help =
          "exits 0 if it reaches enough drives to write every object."},
         {"stop", cmd_ready, .options = {AT(strict), AT(json)}, AS_TEXT, OWN_STATUS, .help =
          "exits 1 if reads or writes need this host because another drive is offline, 3 if a "
          "heal or rebalance must finish first, 4 if another drive is full, and 5 if the other "
          "hosts can never read a pool without it. For a single host, or one that only writes "
          "always need, it warns and exits 0. It also exits 1 if only this host has a needed "
          "encryption key, or if its change of the cluster secret is unfinished."},
         {"uninstall", cmd_ready_uninstall, {{"NAME"}}, {AT(json)}, AS_TEXT, .help =
          "exits 0 if DNS answers that NAME does not exist, and 1 if it exists or DNS fails. The "
          "Helm chart uses it to detect that its Services were deleted. It contacts no host."}),
   OPTIONS({AT(strict), "--strict", nullptr, "exits 5 instead of warning."}, JSON),
   .about = "For health checks and scripts that wait. Unless it exits 0, it says what is lacking.",
   .admin = "the host"},

  {"heal", "show the progress of healing, and limit its bandwidth",
   FORMS({"list", cmd_heal_list, .options = {AT(json)},
          "lists every key that is missing on a drive. For a key that was set aside, it shows why "
          "healing failed."},
         {"status", cmd_heal_status, .options = {AT(json)}, "says how much is left to repair."},
         {"watch", cmd_heal_watch, .options = {AT(timeout), AT(json)}, AS_TEXT, .help =
          "shows the progress, and exits 0 when every drive has all its metadata and chunks."},
         {"bandwidth", cmd_heal_bandwidth, {{"SIZE|auto|0", WORD_DASHED}}, {AT(json)}, AS_TEXT,
          .help =
          "limits heal and scrub on each host to SIZE per second, also after a restart. `auto` "
          "uses the bandwidth that clients leave unused, and 0 pauses both."}),
   OPTIONS({AT(timeout), "--timeout", "TIME", "exits 1 after this time, such as 90s or 2h."}, JSON),
   "Drives rebuild missing data automatically. These commands show and throttle that work.",
   .admin = ANY_HOST},

  {"scrub", "check all data for corruption (bit rot)",
   FORMS({"start", cmd_scrub_start, .options = {AT(drive), AT(wait), AT(json)}, AS_TEXT, .help =
          "scrubs all drives now. It exits 1 if a drive does not answer."},
         {"status", cmd_scrub_status, .options = {AT(json)},
          "shows each drive's progress, and the result of its latest scrub."}),
   OPTIONS({AT(drive), "--drive", "DRIVE", "only the drive that `kofn status` calls DRIVE"},
           {AT(wait), "--wait", nullptr, "returns when the drives have finished."}, JSON),
   "A scrub reads all chunks and metadata of a drive, compares the metadata with the other drives, "
   "and repairs what is damaged or missing. Each drive is scrubbed automatically within "
   "repair.scrub_every.",
   .admin = ANY_HOST},

  {"drive", "list, check, replace or compact drives, or declare one destroyed",
   FORMS({"check", cmd_drive_job, {DRIVE}, {AT(yes), AT(force), AT(json)}, AS_TEXT,
          .either = {AT(rebuild), AT(trust)}, .help =
          "reads the drive's index from its disk, returns the drive to service and scrubs it. A "
          "drive that has lost anything first copies its metadata from its peers. If its log is "
          "damaged, the check lists what is lost."},
         {"compact", cmd_drive_job, {DRIVE}, {AT(json)}, AS_TEXT, .help =
          "returns the free pages of the drive's index to the file system. It needs space for a "
          "copy of the pages that are in use."},
         {"replace", cmd_replace, {{"DRIVE"}}, {AT(wait), AT(force), AT(json)}, AS_TEXT, .help =
          "schedules the drive's replacement. If its host finds an empty directory at the drive's "
          "path within a day, it formats the directory and rebuilds the data from the other "
          "drives. The host may be offline now. The old disk stays in use until then, and is "
          "rejected afterwards."},
         {"replace", cmd_replace, {{"DRIVE"}}, {AT(json)}, NEEDS(AT(cancel)), AS_TEXT},
         {"destroyed", cmd_drive_destroyed, {DRIVE}, {AT(wait), AT(yes), AT(json)}, AS_TEXT,
          .help =
          "declares the drive permanently lost. Its data is then rebuilt on other drives, even "
          "where too few drives are online for kofn to do that safely on its own. It lists the "
          "risks and asks for confirmation, unless --yes is given."},
         {"list", cmd_drive_list, .options = {AT(json)},
          "shows every host and drive with its state and space."}),
   OPTIONS({AT(rebuild), "--rebuild", nullptr,
            "also replaces an index that is unreadable because of bad sectors, and creates missing "
            "chunk directories. A returning drive that keeps data which no other drive has then "
            "erases that data."},
           {AT(trust), "--trust", nullptr,
            "returns a drive that has lost writes to service with the data that it still has. Use "
            "it only if the other drives cannot rebuild it: deleted objects can come back. If its "
            "log or index is damaged, the command first lists what is lost, and may ask for "
            "confirmation unless --yes is given. Drives that have lost their indexes then erase "
            "all data that is unknown to the drives in service. Run `kofn rescue` first."},
           {AT(wait), "--wait", nullptr,
            "returns when the drive is replaced and every drive has all its metadata and chunks, "
            "or when the data of a destroyed drive has moved."},
           {AT(force), "--force", nullptr,
            "uses the directory even if no disk is mounted where the old one was. With `check`, it "
            "trusts the drive even if its redundant pools may lose writes too."},
           {AT(cancel), "--cancel", nullptr,
            "cancels the pending replacement."}, {AT(yes), "--yes"}, JSON),
   "The drive is out of service during check and compact, and heals what it has missed afterwards.",
   .admin = ANY_HOST},

  {"host", "invite a new machine, or replace a lost one",
   FORMS({"invite", cmd_host_invite, {{"NAME", 0,
          "the name by which the hosts reach the machine, or ID=ADDRESS[:PORT]"}},
          {AT(expires), AT(config), AT(json)}, AS_TEXT, LOCAL, .help =
          "prints the `kofn join` command for a machine that is to be added, or to take the place "
          "of the lost host of that name. Run it as root on any host. Its token works once, and "
          "gives away all the cluster's secrets."},
         {"replace", cmd_replace, {{"HOST"}}, {AT(wait), AT(peer_address), AT(force), AT(json)},
          AS_TEXT, .help =
          "replaces HOST, which must be out of service, with a machine that you start yourself: "
          "before this command or within a day, with HOST's configuration, empty drives and an "
          "empty state directory. Its data is rebuilt from the other hosts, and the old machine's "
          "drives are rejected from then on."},
         {"replace", cmd_replace, {{"HOST"}}, {AT(json)}, NEEDS(AT(cancel)), AS_TEXT}),
   OPTIONS({AT(wait), "--wait", nullptr,
            "returns when every drive has all its metadata and chunks."},
           {AT(peer_address), "--address", "NAME:PORT",
            "tells the running hosts the new machine's peer address, if it has changed."},
           {AT(force), "--force", nullptr,
            "uses the directories even if no disks are mounted where the old ones were."},
           {AT(cancel), "--cancel", nullptr, "cancels the pending replacement."},
           {AT(expires), "--expires", "TIME", "how long the token is valid (1h unless given)"},
           {AT(config), "--config", "FILE", "this host's file (" CMD_CONFIG_PATH " unless given)"},
           JSON),
   .admin = "a running host"},

  {"cluster", "add, drain and remove hosts and drives",
   FORMS({"plan", cmd_cluster_change, {{"FILE"}}, {AT(json)},
          "says what would move, how long that takes, and which losses are survived before, during "
          "and after. It exits 2 if apply would refuse the file. A new host must answer, unless "
          "the file gives the sizes of its drives."},
         {"plan", cmd_cluster_change, .options = {AT(json)}, NEEDS(AT(own))},
         {"apply", cmd_cluster_change, {{"FILE"}}, {AT(wait), AT(force), AT(json)},
          "starts the change and the rebalancing, which resumes after a restart. To revert it, "
          "apply the old file."},
         {"apply", cmd_cluster_change, .options = {AT(wait), AT(force), AT(json)}, NEEDS(AT(own))},
         {"grow", cmd_cluster_grow, {{"DIR", WORD_MANY | WORD_NO_COLON}}, {AT(force), AT(json)},
          AS_TEXT, .help =
          "adds empty directories to a single host, on its machine. A host without redundancy gets "
          "the pool that `kofn server` chooses for so many directories, and all buckets move "
          "there. Repeat the command if it is interrupted."},
         {"show", cmd_cluster_show, .options = {AT(json)}, AS_YAML, .help =
          "prints the current hosts and pools, as a FILE to edit and apply."},
         {"status", cmd_cluster_status, .options = {AT(wait), AT(json)},
          "shows how much data remains to be rebalanced, and what blocks it."}),
   OPTIONS({AT(own), "--own", nullptr,
            "uses the configuration that the host at ADMIN was started with."},
           {AT(wait), "--wait", nullptr, "returns when everything has moved."},
           {AT(force), "--force", nullptr,
            "applies the file even if the data does not seem to fit, a new drive is missing, too "
            "few drives are online for a higher write_quorum, or a pool is removed while a host is "
            "offline or changes are pending. It also lets data without redundancy spread over more "
            "drives, and lets grow use directories that share a file system."}, JSON),
   "Adds and removes hosts, drives and empty pools, and changes a pool's write_quorum, without "
   "downtime. Start new hosts with the new file first. Only the hosts and pools of FILE are read, "
   "with overrides from the environment; its secrets are not. FILE may be - for standard input.",
   .admin = "a host that stays in the cluster"},

  {"lost", "list and delete unrecoverable objects",
   FORMS({"list", cmd_lost_list, .options = {AT(json)},
          "lists the objects, versions and incomplete uploads that have too few chunks. An entry "
          "is `lost` if it is unrecoverable, and `waiting` if the missing chunks may be on an "
          "offline drive that is not declared destroyed. It is `damaged` if some bytes of a part "
          "cannot be read; replace or delete the object. It also lists keys whose last write has "
          "an unknown outcome, and buckets and users whose records are lost."},
         {"forget", cmd_lost_forget, .options = {AT(yes), AT(json)}, AS_TEXT, .help =
          "deletes the `lost` entries, but not the `waiting` ones. It lists them and asks for "
          "confirmation."},
         {"accept", cmd_lost_accept, .options = {AT(yes), AT(json)}, AS_TEXT, .help =
          "puts new disks into service although too few drives are left to rebuild all their data. "
          "Replace all destroyed drives beforehand. A drive with a new index then erases the "
          "chunks that no index refers to, so run `kofn rescue` first. The command shows how much "
          "would be erased, and asks for confirmation."},
         {"mend", cmd_lost_mend, .options = {AT(json)}, AS_TEXT, .help =
          "repairs the bucket records that are listed as `outdated`, because they missed the "
          "bucket's move to another pool. It deletes no object."}),
   OPTIONS({AT(json), "--json", nullptr, "prints JSON; `list` prints one line for each entry."},
           {AT(yes), "--yes", nullptr, "skips the confirmation."}),
   .admin = ANY_HOST},

  {"where", "show which drives store an object",
   FORMS({"", cmd_where, {{"BUCKET"}, {"KEY", WORD_LITERAL}}, {AT(json)}}), OPTIONS(JSON),
   "Shows the object's partition and, for each of its drives, whether the drive has the newest "
   "metadata and the state of its chunk.",
   .admin = ANY_HOST},

  {"log", "change the level and format of a running host's log",
   FORMS({"", cmd_log, .options = {AT(level), AT(format), AT(access_format), AT(json)}, AS_TEXT}),
   OPTIONS({AT(level), "--level", "LEVEL", "debug, info, warn or error"},
           {AT(format), "--format", "FORMAT", "text or json, for the log on standard error"},
           {AT(access_format), "--access-format", "FORMAT", "text or json, for server.access_log"},
           JSON),
   "Changes how one host logs until it stops, and prints the current settings.",
   .admin = "the host"},

  {"trace", "show the S3 requests of all hosts, live or from the past",
   FORMS({"", cmd_trace, .options = {AT(since), AT(bucket), AT(object), AT(user), AT(access_key),
          AT(status), AT(min_duration), AT(timeout), AT(json)}}),
   OPTIONS({AT(since), "--since", "TIME",
            "searches the hosts' histories from this time on, such as 7d or \"yesterday 18:00\"."},
           {AT(bucket), "--bucket", "NAME", "only requests for this bucket"},
           {AT(object), "--object", "KEY", "only requests for this object: KEY or BUCKET/KEY"},
           {AT(user), "--user", "NAME", "only requests with an access key of this user"},
           {AT(access_key), "--access-key", "KEY",
            "only requests with this access key, or with a temporary key that it has issued"},
           {AT(status), "--status", "LIST", "only these HTTP statuses, such as 403 or 4xx,5xx"},
           {AT(min_duration), "--min-duration", "TIME",
            "only requests that took at least this long, such as 500ms"},
           {AT(timeout), "--timeout", "TIME", "stops after this time, such as 30s."},
           {AT(json), "--json", nullptr,
            "prints all fields of the access log, one object a line."}),
   "Prints each request when it ends, with the reason for each 403, until you press Ctrl-C. "
   "Standard error names the hosts that are not traced and counts dropped records. With --since it "
   "says how far back the history reaches. The exit status is 1 if a host does not answer or has "
   "lost records.",
   .admin = OWN_HOST},

  {"support", "pack status, settings, log and metrics into one file",
   FORMS({"", cmd_support, .options = {AT(output), AT(json)}, AS_TEXT}),
   OPTIONS({AT(output), "--output", "FILE",
            "a new file, or - for standard output; kofn-support-HOST-TIME.tar unless given"}, JSON),
   "Packs one host's status, settings, recent log and metrics into a tar file. It holds no "
   "secrets, but it does name users, access keys, addresses, buckets and objects.",
   .admin = "the host"},

  {"rescue", "rebuild objects from drives, without a cluster",
   FORMS({"", cmd_rescue, {{"DIR", WORD_MANY}},
          {AT(bucket), AT(prefix), AT(versions), AT(leftovers), AT(config), AT(key_file),
           AT(secrets), AT(catalog_only), AT(json)},
          NEEDS(AT(to)), AS_TEXT, OWN_STATUS}),
   OPTIONS({AT(to), "--to", "DIR",
            "a new or empty directory; it gets BUCKET/KEY, _report.jsonl and _catalog.yaml"},
           {AT(bucket), "--bucket", "NAME", "only this bucket"},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT"},
           {AT(versions), "--versions", nullptr, "older versions too, into _versions/"},
           {AT(leftovers), "--leftovers", nullptr,
            "older versions, and the data of all other chunk files, into _leftovers/"},
           {AT(secrets), "--secrets", nullptr, "the secret keys too, into the catalog"},
           {AT(catalog_only), "--catalog-only", nullptr,
            "no objects, but only the catalog of users and buckets"},
           {AT(config), "--config", "FILE",
            "decrypts objects and secrets with the encryption.keys of a configuration", true},
           {AT(key_file), "--key-file", "FILE",
            "a key of the server or of a client (SSE-C), in hex or base64; repeatable", true},
           JSON),
   "Rebuilds objects from the directories of drives, with no cluster running. An object needs any "
   "k of its drives. The drives are only read.",
   {"Exit status: 0 nothing was lost, 1 something was or may be lost, 2 refused to start."},
   .any_values = true},
  {0},
};
/* clang-format on */
