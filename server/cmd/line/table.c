/* table.c: every command of kofn, with its forms, options and help. See table.h. */
#include "server/cmd/line/table.h"

#include "server/bench/codec.h"
#include "server/bench/system.h"
#include "server/cmd/bucket/commands.h"
#include "server/cmd/import/import.h"
#include "server/cmd/replicate/commands.h"
#include "server/cmd/setup/commands.h"
#include "server/cmd/site/commands.h"

#define AT CMD_AT
#define FORMS(...) ((const struct cmd_form[]){__VA_ARGS__, {0}})
#define OPTIONS(...) ((const struct cmd_option[]){__VA_ARGS__, {0}})
#define NEEDS(...) .either = {__VA_ARGS__}, .needed = true
#define JSON \
  { AT(json), "--json", NULL, "prints JSON" }
#define DRIVE \
  { "DRIVE", WORD_DASHED, "a name that `kofn status` shows, such as n3/data/d1" }
#define CONFIG_FILE \
  { "FILE", WORD_OPTIONAL | WORD_DASHED, CMD_CONFIG_PATH " unless given" }
#define IGNORED \
  { "", WORD_OPTIONAL | WORD_MANY | WORD_LITERAL }
#define ANY_HOST "any host"
#define OWN_HOST "a host on this machine; run the command as kofn's user or as root"

const struct cmd_option cmd_admin_options[] = {
    {AT(host), "--host", "H",
     "in place of ADMIN, asks a host on another machine over TLS: NAME or NAME:PORT of its admin "
     "port (" CMD_ADMIN_PORT " unless given)"},
    {AT(cacert), "--cacert", "FILE",
     "the certificates to trust (AWS_CA_BUNDLE, or the system's, unless given)"},
    {0},
};
const char cmd_admin_note[] =
    "Over TLS, a key of root or of an operator comes from KOFN_ROOT_ACCESS_KEY and "
    "KOFN_ROOT_SECRET_KEY, or else "
    "from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.";

static const struct cmd_option account_options[] = {
    {AT(display_name), "--display-name", "TEXT", .repeats = true},
    {AT(email), "--email", "TEXT", .repeats = true},
    {AT(canonical_id), "--canonical-id", "HEX", .repeats = true},
    {AT(policy), "--policy", "POLICY",
     "readwrite (whatever the user may; the default), readonly, or buckets: "
     "photos=readwrite,logs=readonly makes a key for these alone, of any owner. An IAM policy in "
     "JSON, as \"$(cat FILE)\", takes away whatever it does not allow.",
     true},
    {AT(dialect), "--dialect", "DIALECT",
     "aws or minio: whose rules the user, or the key's policy in JSON, follows"},
    {AT(key_name), "--name", "TEXT", "says what the key is for"},
    {AT(expires), "--expires", "WHEN",
     "ends the key: after a span such as 30d, 2w or 1y, at a UTC date or time such as "
     "\"2030-01-31 12:00\", or never"},
    {AT(access_key), "--access-key", "KEY", "with --secret-file, stores a key that you have", true},
    {AT(secret_file), "--secret-file", "FILE", .repeats = true},
    {AT(user), "--user", "USER", .repeats = true},
    {AT(client), "--for", "CLIENT", "prints the key as the configuration for aws, rclone or env"},
    {AT(endpoint), "--endpoint", "URL", "with --for, where clients reach S3, if not at this host"},
    JSON,
    {0},
};

/* clang-format off */
const struct cmd cmd_table[] = {
  {"server", "run one host",
   FORMS({"", cmd_server, NEEDS(AT(config))},
         {"", cmd_server, {{"DIR", WORD_MANY,
          "runs one host on these local drives, with no file: 1 directory has no redundancy, 2 are "
          "1+1, 3 are 2+1, 4 are 2+2, 5 are 3+2, 6 and more are 4+2. An access key pair is "
          "generated at the first start and printed once. S3 on 127.0.0.1:9000, admin on "
          "127.0.0.1:9002, the console on 127.0.0.1:9003; KOFN_SERVER_S3_LISTEN and other "
          "KOFN_SECTION_FIELD variables change that. /data{1...4} stands for four directories."}},
          {AT(s3_address), AT(console_address), AT(certs_dir), AT(quiet), AT(json)}}),
   OPTIONS({AT(config), "--config", "FILE",
            "runs the host that FILE (server.host) or KOFN_SERVER_HOST names."},
           {AT(s3_address), "--address", "ADDRESS", "of S3; :9000 means all addresses."},
           {AT(console_address), "--console-address", "ADDRESS", "of the console."},
           {AT(certs_dir), "--certs-dir", "DIR",
            "serves HTTPS if DIR has public.crt and private.key."},
           {AT(quiet), "--quiet", NULL, "logs only warnings and errors."},
           {AT(json), "--json", NULL, "logs JSON."}),
   .minio_options = true,
   .notes = {"In a container, S3 and the console listen on all addresses, and the host keeps its "
             "state in a DIR. MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and other variables of MinIO "
             "work with DIR too, and so do its options. One that asks for a protection that "
             "kofn lacks stops the start. If MinIO has used the directories, the host copies and "
             "verifies its data before it serves, and leaves MinIO's files as they are.",
             "SIGTERM stops accepting, finishes what runs within server.shutdown_grace, and exits "
             "0. SIGHUP does what `kofn reload` does. Exit status: 0 stopped, 1 "
             "failed while running, 2 refused to start.",
             "To add a directory to a host without a file, start it from now on with a FILE like "
             "this, which has its present directories and pool. Then add the new one, and run "
             "`kofn cluster apply FILE`. STATE is the directory of the file `keys`, which each "
             "start names."},
   .example =
     "  hosts: [{id: local, address: \"127.0.0.1:9001\", drives: [/data/d1, /data/d2, /data/d3]}]\n"
     "  pools: [{name: default, k: 2, m: 1}]\n"
     "  server: {state_dir: STATE, s3_listen: \"127.0.0.1:9000\"}\n"},

  {"init", "write the configuration and secrets of a new cluster",
   FORMS({"", cmd_init, {{"HOST|DRIVE", WORD_OPTIONAL | WORD_MANY,
          "A HOST is the name or address at which the others reach it, as [ID=]NAME[:PORT]. A "
          "DRIVE is a path from /, which every host has. HOST:/PATH gives a host drives of its own "
          "instead. Both may have a range such as {1..4}."}},
          {AT(hosts), AT(drives), AT(pool), AT(cluster_name), AT(dir), AT(force), AT(dry_run)}}),
   OPTIONS({AT(hosts), "--hosts", "LIST", "hosts, separated by commas; this machine unless given",
            true},
           {AT(drives), "--drives", "LIST", "drives, separated by commas", true},
           {AT(pool), "--pool", "K+M", "takes this pool in place of the recommended one."},
           {AT(cluster_name), "--name", "NAME", "the cluster's name (kofn unless given)"},
           {AT(dir), "--dir", "DIR", "where the files go (/etc/kofn unless given)"},
           {AT(force), "--force", NULL, "replaces a configuration, and keeps it as kofn.yaml.old."},
           {AT(dry_run), "--dry-run", NULL, "prints the pools and the file, and writes nothing."}),
   "Recommends a pool, and writes kofn.yaml, secret and root.key, which are the same for all "
   "hosts. On a terminal it asks for what is missing. It keeps secrets that are there.",
   .example = "  kofn init n1 n2 n3 /srv/kofn/d1\n"},

  {"config", "check or print a configuration",
   FORMS({"check", cmd_config, {CONFIG_FILE}, {AT(user)},
          "reads FILE as `kofn server` would and says what it describes, with the losses that each "
          "pool survives; or the first error with file, line, field and allowed range (exit status "
          "2). The losses are those of the layout that this host has stored, or of a first start. "
          "On the host's machine it also tries directories, logs and addresses."},
         {"print", cmd_config, {CONFIG_FILE}, .help =
          "writes the whole configuration with defaults filled in; secrets are shown as "
          "\"(set)\"."},
         {"fields", cmd_config_fields, {{"WORD", WORD_OPTIONAL}}, {AT(json)},
          "lists the fields with default, range and meaning; with WORD, those named so."}),
   OPTIONS({AT(user), "--user", "NAME",
            "Root checks as the user NAME, or else as the owner of server.state_dir."}, JSON)},

  {"reload", "apply a changed configuration without a restart",
   FORMS({"", cmd_reload, .options = {AT(drop_key), AT(pid), AT(json)}}),
   OPTIONS({AT(drop_key), "--drop-key", "NAME",
            "confirms that nothing needs this encryption key any more. It may be repeated.",
            .repeats = true},
           {AT(pid), "--pid", "PID", "asks that process by SIGHUP, and not by its admin port."},
           JSON),
   "One host reads its remotes, webhooks, OpenID providers, encryption keys and certificates "
   "again, and names the changed fields that need a restart. If it refuses the file, the old "
   "configuration stays and the exit status is 1. `kofn status` says if the hosts differ.",
   .admin = "the host"},

  {"status", "say how a cluster is",
   FORMS({"", cmd_status, .options = {AT(check), AT(verbose), AT(json)}}),
   OPTIONS({AT(check), "--check", NULL,
            "prints one line for a monitor. It exits 0 if the cluster is healthy, 1 if it is "
            "degraded or has a warning, and 2 if reads or writes fail or the host is silent."},
           {AT(verbose), "--verbose", NULL,
            "has the details of every drive, pool, release, certificate and background task."},
           JSON),
   "Says whether the cluster is healthy, degraded, read-only or has data unavailable, what it can "
   "still lose, and what to do next. It then shows the space, the work under way, and every host "
   "and drive. Without --check it exits 0 whenever the host answers.",
   .admin = ANY_HOST},

  {"ready", "say whether a host can serve now",
   FORMS({"read", cmd_ready, .help =
          "exits 0 if the host sees enough drives to read every object."},
         {"write", cmd_ready, .help = "exits 0 if it sees enough drives to write every object."},
         {"stop", cmd_ready, .help =
          "exits 1 while drives of other hosts are away and writes could not do without this "
          "one."}),
   .about = "For health checks and scripts that wait. With exit status 1 it says what is lacking.",
   .admin = "the host"},

  {"heal", "list, watch and pace what is being healed",
   FORMS({"list", cmd_heal_list, .options = {AT(json)},
          "names every key that a drive lacks, and why it cannot be healed if it was set aside."},
         {"status", cmd_heal_status, .options = {AT(json)}, "says how much is left to repair."},
         {"watch", cmd_heal_watch, .options = {AT(timeout)},
          "shows the progress, and exits 0 when every drive has all its rows and chunks."},
         {"bandwidth", cmd_heal_bandwidth, {{"SIZE|auto|0", WORD_DASHED}}, .help =
          "limits heal and scrub on each host to SIZE a second, until that host starts again. "
          "`auto` takes what clients leave, and 0 pauses both."}),
   OPTIONS({AT(timeout), "--timeout", "TIME", "exits 1 after this time, such as 90s or 2h."}, JSON),
   "Drives rebuild what they lack by themselves. These commands show and pace that work.",
   .admin = ANY_HOST},

  {"scrub", "read every chunk again, or say how far that is",
   FORMS({"start", cmd_scrub_start, .options = {AT(drive), AT(wait)},
          "scrubs all drives now. It exits 1 if a drive does not answer."},
         {"status", cmd_scrub_status, .options = {AT(json)},
          "says how far each drive is, and what its latest scrub has found."}),
   OPTIONS({AT(drive), "--drive", "DRIVE", "only the drive that `kofn status` calls DRIVE"},
           {AT(wait), "--wait", NULL, "returns when the drives have finished."}, JSON),
   "A scrub reads every chunk and row of a drive again, compares the rows with the other drives, "
   "and has what is damaged or missing rebuilt. Each drive does so by itself within "
   "repair.scrub_every.",
   .admin = ANY_HOST},

  {"drive", "list, check, replace or give up a drive, or compact its index",
   FORMS({"check", cmd_drive_job, {DRIVE}, {AT(yes)}, .either = {AT(rebuild), AT(trust)}, .help =
          "reads the drive's index from its disk, takes the drive back into service and scrubs it. "
          "A drive that has lost anything first copies its rows from its peers. If its log is "
          "damaged, the check lists what is lost."},
         {"compact", cmd_drive_job, {DRIVE}, .help =
          "gives the free pages of the drive's index back to the file system. It needs room for a "
          "copy of the pages that are in use."},
         {"replace", cmd_replace, {{"DRIVE"}}, {AT(wait), AT(force)},
          "lets the drive's host format the empty directory that it finds in the drive's place "
          "within a day, and fill it from the other drives. The host may be down now. The old disk "
          "serves until then, and never afterwards."},
         {"replace", cmd_replace, {{"DRIVE"}}, NEEDS(AT(cancel))},
         {"destroyed", cmd_drive_destroyed, {DRIVE}, {AT(wait), AT(yes)},
          "declares that the drive will never answer again, so that its data moves to other drives "
          "even where too few answer for that to be safe by itself. It names the risks and asks "
          "first, unless --yes is given."},
         {"list", cmd_drive_list, .options = {AT(json)},
          "shows every host and drive with its state and space."}),
   OPTIONS({AT(rebuild), "--rebuild", NULL,
            "also replaces an index that cannot be read for bad sectors, and makes the missing "
            "directories of chunks."},
           {AT(trust), "--trust", NULL,
            "lets a drive that has lost writes serve what it has. Use it only if the other drives "
            "cannot rebuild it: deleted objects can come back. After damage in its log, it first "
            "lists what is lost, and may ask unless --yes is given. Other drives that "
            "were restored or damaged then erase what no serving drive knows. Run `kofn rescue` "
            "first."},
           {AT(wait), "--wait", NULL,
            "returns when the drive is replaced and every drive has all its rows and chunks, or "
            "when the data of a destroyed drive has moved."},
           {AT(force), "--force", NULL,
            "takes the directory even if no disk is mounted where the old one was."},
           {AT(cancel), "--cancel", NULL, "takes the order back."}, {AT(yes), "--yes"}, JSON),
   "The drive is out of service during check and compact, and heals what it has missed afterwards.",
   .admin = ANY_HOST},

  {"host", "put a new machine in a lost one's place",
   FORMS({"replace", cmd_replace, {{"HOST"}}, {AT(wait), AT(peer_address), AT(force)}},
         {"replace", cmd_replace, {{"HOST"}}, NEEDS(AT(cancel))}),
   OPTIONS({AT(wait), "--wait", NULL, "returns when every drive has all its rows and chunks."},
           {AT(peer_address), "--address", "NAME:PORT",
            "tells the running hosts the new machine's peer address, if it has another."},
           {AT(force), "--force", NULL,
            "takes its directories even if no disks are mounted where the old ones were."},
           {AT(cancel), "--cancel", NULL, "takes the order back."}),
   "Lets a new machine take the place of HOST, which must be out of service. Start it before this "
   "command or within a day, with HOST's configuration, empty drives and an empty state directory. "
   "The other hosts fill its drives, and the old machine's never serve again.",
   .admin = "a host that runs"},

  {"cluster", "add, drain and remove hosts and drives",
   FORMS({"plan", cmd_cluster_change, {{"FILE"}}, {AT(json)},
          "says what would move, how long that takes, and which losses are survived before, during "
          "and after. It exits 2 if apply would refuse the file. A new host must answer, unless "
          "the file gives the sizes of its drives."},
         {"plan", cmd_cluster_change, .options = {AT(json)}, NEEDS(AT(own))},
         {"apply", cmd_cluster_change, {{"FILE"}}, {AT(wait), AT(force), AT(json)},
          "begins the change, which goes on after any restart. The old file turns it round."},
         {"apply", cmd_cluster_change, .options = {AT(wait), AT(force), AT(json)}, NEEDS(AT(own))},
         {"show", cmd_cluster_show, .help =
          "prints the hosts and pools that run, as a FILE to change and apply."},
         {"status", cmd_cluster_status, .options = {AT(wait), AT(json)},
          "says how much has yet to move, and what it waits for."}),
   OPTIONS({AT(own), "--own", NULL,
            "takes the configuration that the asked host was started with."},
           {AT(wait), "--wait", NULL, "returns when everything has moved."},
           {AT(force), "--force", NULL,
            "applies the file although the data does not seem to fit, a new drive is missing, a "
            "host is away or changes wait while a pool is removed, or too few drives are up for a "
            "higher write_quorum."}, JSON),
   "Adds and removes hosts, drives and empty pools, and changes a pool's write_quorum, while "
   "clients work. Start new hosts with the new file first. Only its hosts and pools are read, with "
   "the overrides of the environment, and none of its secrets. FILE may be - for standard input.",
   .admin = "a host that stays"},

  {"lost", "list and give up what can never be read again",
   FORMS({"list", cmd_lost_list, .options = {AT(json)},
          "names the objects, versions and open uploads that have too few chunks. One is `lost` if "
          "it can never be read again, and `waiting` while a drive that is away and not declared "
          "destroyed may have what it lacks. It also names keys whose last write cannot be decided "
          "now, and buckets and users whose records are gone."},
         {"forget", cmd_lost_forget, .options = {AT(yes)},
          "deletes those that are lost, and none that are waiting. It lists them and asks first."},
         {"accept", cmd_lost_accept, .options = {AT(yes)},
          "lets new disks serve although too few drives are left to fill them with everything. "
          "Replace all destroyed drives before. A drive with a new index then erases the chunks "
          "that no index names, so run `kofn rescue` first. It says how much, and asks first."},
         {"mend", cmd_lost_mend, .help =
          "corrects the records that the list calls `outdated`, which have lost a move of their "
          "bucket to another pool. It deletes no object."}),
   OPTIONS({AT(json), "--json", NULL, "prints each entry as one line of JSON."},
           {AT(yes), "--yes", NULL, "answers in advance."}),
   .admin = ANY_HOST},

  {"where", "show on which drives a key lies",
   FORMS({"", cmd_where, {{"BUCKET"}, {"KEY", WORD_LITERAL}}, {AT(json)}}), OPTIONS(JSON),
   "Shows the partition, and for every slot the drive, whether it holds the newest row, and the "
   "state of its chunk.",
   .admin = ANY_HOST},

  {"log", "change the level and format of a running host's log",
   FORMS({"", cmd_log, .options = {AT(level), AT(format), AT(access_format)}}),
   OPTIONS({AT(level), "--level", "LEVEL", "debug, info, warn or error"},
           {AT(format), "--format", "FORMAT", "text or json, for the log on standard error"},
           {AT(access_format), "--access-format", "FORMAT", "text or json, for server.access_log"}),
   "Changes how one host logs until it stops, and prints what holds now.",
   .admin = "the host"},

  {"trace", "show the S3 requests of all hosts live",
   FORMS({"", cmd_trace, .options = {AT(bucket), AT(user), AT(status), AT(min_duration),
          AT(timeout), AT(json)}}),
   OPTIONS({AT(bucket), "--bucket", "NAME", "only requests for this bucket"},
           {AT(user), "--user", "NAME", "only requests with an access key of this user"},
           {AT(status), "--status", "LIST", "only these HTTP statuses, such as 403 or 4xx,5xx"},
           {AT(min_duration), "--min-duration", "TIME",
            "only requests that took at least this long, such as 500ms"},
           {AT(timeout), "--timeout", "TIME", "stops after this time, such as 30s."},
           {AT(json), "--json", NULL, "prints all fields of the access log, one object a line."}),
   "Prints each request when it ends, with the reason for each 403, until you press Ctrl-C. "
   "Standard error names the hosts that are not traced and counts dropped records. The exit status "
   "is 1 if anything may be missing.",
   .admin = OWN_HOST},

  {"support", "pack status, settings, log and metrics into one file",
   FORMS({"", cmd_support, .options = {AT(output)}}),
   OPTIONS({AT(output), "--output", "FILE",
            "a new file, or - for standard output; kofn-support-HOST-TIME.tar unless given"}),
   "Packs one host's status, settings, recent log and metrics into a tar file. It holds no "
   "secrets, but it does name users, access keys, addresses, buckets and objects.",
   .admin = "the host"},

  {"rescue", "rebuild objects from drives, without a cluster",
   FORMS({"", cmd_rescue, {{"DIR", WORD_MANY}},
          {AT(bucket), AT(prefix), AT(versions), AT(leftovers), AT(config), AT(key_file),
           AT(secrets), AT(catalog_only)},
          NEEDS(AT(to))}),
   OPTIONS({AT(to), "--to", "DIR",
            "a new or empty directory; it gets BUCKET/KEY, _report.jsonl and _catalog.yaml"},
           {AT(bucket), "--bucket", "NAME", "only this bucket"},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT"},
           {AT(versions), "--versions", NULL, "older versions too, into _versions/"},
           {AT(leftovers), "--leftovers", NULL,
            "those, and the data of all other chunk files, into _leftovers/"},
           {AT(secrets), "--secrets", NULL, "the secret keys too, into the catalog"},
           {AT(catalog_only), "--catalog-only", NULL,
            "no objects, but only the catalog of users and buckets"},
           {AT(config), "--config", "FILE",
            "opens encrypted objects with the encryption.keys of a configuration", true},
           {AT(key_file), "--key-file", "FILE",
            "a key of the server or of a client (SSE-C), in hex or base64; repeatable", true}),
   "Rebuilds objects from the directories of drives, with no cluster running. An object needs any "
   "k of its drives. The drives are only read.",
   {"Exit status: 0 nothing was lost, 1 something was or may be lost, 2 refused to start."},
   .any_values = true},

  {"user", "add, list, disable, enable and remove users",
   FORMS({"add", cmd_user_add, {{"NAME"}},
          {AT(display_name), AT(email), AT(canonical_id), AT(dialect), AT(json)}},
         {"list", cmd_user_list, .options = {AT(json)}},
         {"set", cmd_user_set, {{"NAME"}}, {AT(json)}, NEEDS(AT(dialect))},
         {"disable", cmd_user_change, {{"NAME"}}, {AT(json)},
          "stops the user's keys within about a second, at every host."},
         {"enable", cmd_user_change, {{"NAME"}}, {AT(json)}},
         {"rm", cmd_user_change, {{"NAME"}}, {AT(json)},
          "removes the user's keys too; its buckets stay, and are root's to deal with."}),
   account_options, "Users own buckets; `root` may do everything.",
   .admin = OWN_HOST, .any_values = true, .lenient = true},

  {"key", "make, list, change and remove access keys",
   FORMS({"create", cmd_key_create, {{"USER"}},
          {AT(key_name), AT(expires), AT(policy), AT(dialect), AT(access_key), AT(secret_file),
           AT(client), AT(endpoint), AT(json)},
          "prints the secret, this once."},
         {"list", cmd_key_list, .options = {AT(user), AT(json)}},
         {"set", cmd_key_set, {{"ACCESS-KEY"}},
          {AT(key_name), AT(expires), AT(policy), AT(dialect), AT(secret_file), AT(json)}},
         {"disable", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}},
         {"enable", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}},
         {"rm", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}}),
   account_options, "A key that is disabled or removed stops within about a second, at every host.",
   .admin = OWN_HOST, .any_values = true, .lenient = true},

  {"group", "put users into groups, which share policies",
   FORMS({"add", cmd_group_add, {{"GROUP"}, {"USER", WORD_OPTIONAL | WORD_MANY | WORD_NO_COLON}},
          {AT(json)}, "makes the group if there is none, and puts the users into it."},
         {"remove", cmd_group_leave, {{"GROUP"}, {"USER", WORD_MANY | WORD_NO_COLON}}, {AT(json)},
          "takes the users out of the group.",
          .missing = "`kofn group rm GROUP` removes the group itself."},
         {"list", cmd_group_list, .options = {AT(json)}},
         {"show", cmd_group_list, {{"GROUP"}}, {AT(json)}, "also lists the members."},
         {"disable", cmd_group_change, {{"GROUP"}}, {AT(json)},
          "keeps the members, but its policies neither allow nor deny."},
         {"enable", cmd_group_change, {{"GROUP"}}, {AT(json)}},
         {"rm", cmd_group_change, {{"GROUP"}}, {AT(json)},
          "removes the group. A new one of that name has no members.",
          .surplus = "`kofn group remove GROUP USER` takes a user out of a group"}),
   OPTIONS(JSON), "`kofn policy attach POLICY --group GROUP` gives a group its rights.",
   .admin = OWN_HOST},

  {"policy", "say who may do what, and explain why",
   FORMS({"create", cmd_policy_create, {{"NAME"}, {"FILE", .help = "an IAM policy in JSON, or -"}},
          {AT(dialect), AT(json)}, "stores the policy, or replaces it for all who have it."},
         {"list", cmd_policy_list, .options = {AT(json)}},
         {"show", cmd_policy_show, {{"NAME"}}, {AT(json)}},
         {"set", cmd_policy_set, {{"NAME"}}, {AT(json)}, NEEDS(AT(dialect))},
         {"attach", cmd_policy_attach, {{"POLICY", WORD_MANY}}, {AT(json)},
          NEEDS(AT(user), AT(group))},
         {"detach", cmd_policy_attach, {{"POLICY", WORD_MANY}}, {AT(json)},
          NEEDS(AT(user), AT(group))},
         {"rm", cmd_policy_rm, {{"NAME"}}, {AT(force), AT(json)},
          "removes a policy that no user or group has."},
         {"explain", cmd_policy_explain,
          {{"USER"}, {"ACTION"}, {"ARN", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(access_key), AT(context), AT(json)},
          "says allowed or denied, and by which statement."}),
   OPTIONS({AT(user), "--user", "USER"}, {AT(group), "--group", "GROUP"},
           {AT(access_key), "--access-key", "KEY", "adds the limit of this key of the user"},
           {AT(dialect), "--dialect", "DIALECT",
            "aws or minio: by whose rules the policy is read. Without it, a new policy gets "
            "server.dialect, and a replaced one keeps its own."},
           {AT(context), "--context", "KEY=VALUE",
            "gives a condition key a value, such as aws:SourceIp=192.0.2.7; may be repeated", true},
           {AT(force), "--force", NULL,
            "removes the policy from all who have it, and so lifts its Deny statements."},
           JSON),
   "A Deny in any policy outweighs every Allow. readwrite, readonly, writeonly, diagnostics and "
   "consoleAdmin are built in. A change takes effect within about a second, at every host.",
   .example = "  kofn policy create photos photos.json\n"
              "  kofn policy attach photos --user anna\n"
              "  kofn policy explain anna s3:GetObject arn:aws:s3:::photos/a.jpg\n",
   .admin = OWN_HOST},

  {"bucket", "list, make, remove, restore and move buckets",
   FORMS({"list", cmd_bucket_list, .options = {AT(scan), AT(json)},
          "also shows which buckets anonymous callers can reach, by policy or by ACL."},
         {"create", cmd_bucket_create, {{"BUCKET", WORD_NO_COLON}},
          {AT(owner), AT(pool), AT(versioning), AT(lock), AT(dialect), AT(json)}},
         {"info", cmd_bucket_info, {{"BUCKET", WORD_NO_COLON}}, {AT(scan), AT(json)},
          "shows a bucket's size, quota, policy, encryption, lifecycle rules, object lock and "
          "replication."},
         {"set", cmd_bucket_set, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "changes the dialect. With minio, a Deny of the bucket's policy no longer holds for "
          "signed users. With aws, stored ACLs take effect again.", NEEDS(AT(dialect))},
         {"rm", cmd_bucket_remove, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "removes a bucket that is empty."},
         {"restore", cmd_bucket_restore,
          {{"BUCKET", WORD_NO_COLON}, {"", WORD_OPTIONAL | WORD_MANY | WORD_NO_COLON}},
          {AT(prefix), AT(dry_run), AT(json)},
          "brings a bucket with versioning back to TIME. It only adds versions and delete markers, "
          "so another restore undoes it. It names the keys that it cannot restore or that a client "
          "writes meanwhile, and then exits 1. You can repeat it.", NEEDS(AT(at))},
         {"move", cmd_bucket_move, {{"BUCKET", WORD_NO_COLON}, {"POOL", WORD_NO_COLON}},
          {AT(wait), AT(force), AT(json)},
          "begins a move. Naming the bucket's present pool cancels one that still copies."},
         {"move", cmd_bucket_move, {{"POOL", WORD_NO_COLON}}, {AT(wait), AT(force), AT(json)},
          NEEDS(AT(all))},
         {"status", cmd_bucket_status, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(wait), AT(json)},
          "says where each bucket is, how far its move is, and what that waits for."}),
   OPTIONS({AT(owner), "--owner", "USER", "root unless given"},
           {AT(pool), "--pool", "POOL", "the default pool unless given"},
           {AT(versioning), "--versioning", NULL, "keeps what is overwritten or deleted."},
           {AT(lock), "--lock", NULL, "turns on object lock, and with it versioning for good."},
           {AT(dialect), "--dialect", "DIALECT", "aws or minio: whose access rules apply"},
           {AT(scan), "--scan", NULL,
            "reads the ACL of every version, not only of the first ones. It exits 1 if a check is "
            "incomplete."},
           {AT(at), "--at", "TIME",
            "such as \"2h ago\", \"yesterday 18:00\", \"2026-03-01 14:30\" in local time, or "
            "2026-03-01T13:30:00Z"},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT, such as reports/"},
           {AT(dry_run), "--dry-run", NULL, "says what it would do, and changes nothing."},
           {AT(all), "--all", NULL,
            "moves every bucket, one after the other. It names those that it cannot move, and then "
            "exits 1. You can repeat it at any time."},
           {AT(wait), "--wait", NULL,
            "returns when the move has ended. It exits 1 if that was cancelled."},
           {AT(force), "--force", NULL, "begins although the copy does not seem to fit."}, JSON),
   "A move writes a bucket anew in another pool while clients use it, with its versions, locks and "
   "open uploads. At its end, writes wait for a few seconds. It goes on after any restart.",
   .admin = "any host, with its port"},

  {"quota", "say what buckets and users hold, and limit it",
   FORMS({"set", cmd_quota, .options = {AT(bytes), AT(objects), AT(json)},
          "sets a limit such as 500GiB or 1.5TB, or lifts it with `none`. The other stays.",
          NEEDS(AT(bucket), AT(user))},
         {"clear", cmd_quota, .options = {AT(json)}, "lifts both limits.",
          NEEDS(AT(bucket), AT(user))},
         {"list", cmd_quota, .options = {AT(json)},
          "says what each bucket holds and may hold, and each user that has a quota.",
          .either = {AT(bucket), AT(user)}}),
   OPTIONS({AT(bucket), "--bucket", "NAME"}, {AT(user), "--user", "NAME"},
           {AT(bytes), "--bytes", "SIZE"}, {AT(objects), "--objects", "N"}, JSON),
   "A write that would pass a quota gets 403 QuotaExceeded. The quota of a user covers all buckets "
   "that the user owns. Older versions and open uploads count too.",
   .admin = ANY_HOST},

  {"catalog", "back up and declare users, keys, policies and buckets",
   FORMS({"export", cmd_catalog_export, .options = {AT(secrets), AT(output)},
          "writes policies, groups, users, keys, and buckets with all their settings as YAML.",
          .surplus = "--output FILE names the file to write"},
         {"plan", cmd_catalog_change, {{"FILE"}},
          {AT(prune), AT(before_import), AT(key_file), AT(json)},
          "says what apply would do. It exits 2 if apply would refuse the file."},
         {"apply", cmd_catalog_change, {{"FILE"}},
          {AT(prune), AT(before_import), AT(key_file), AT(json)},
          "checks the whole file, and then makes the cluster so. You can repeat it at any time."}),
   OPTIONS({AT(secrets), "--secrets", NULL, "writes the secret keys too."},
           {AT(output), "--output", "FILE",
            "in place of standard output, replaces FILE with one that only you may read."},
           {AT(prune), "--prune", NULL,
            "also deletes what FILE does not name, but never root or a bucket that holds objects."},
           {AT(before_import), "--before-import", NULL,
            "takes FILE without its lifecycle rules, notifications and quotas, and enables "
            "versioning that it suspends."},
           {AT(key_file), "--key-file", "FILE",
            "holds the catalog_key that opens a catalog which replication has copied."},
           JSON),
   "An entry says all about its subject: a setting that it leaves out goes back to its default. "
   "Only what cannot go back stays, such as a secret, an owner, a pool, versioning and object "
   "lock. FILE may be - for standard input. A host applies server.catalog_file at its start.",
   {"An export shows the fields, and so does the error for an unknown one. A small file:"},
   .example =
     "  users:\n"
     "    app: {policies: [readonly], quota: 500GiB}\n"
     "  keys:\n"
     "    app-key: {user: app, secret_key_file: app.secret}\n"
     "  buckets:\n"
     "    photos: {owner: app, versioning: enabled, lifecycle: [{noncurrent_days: 30}]}\n",
   .admin = OWN_HOST},

  {"minio", "remove MinIO's files after a start on its volume",
   FORMS({"remove", cmd_minio_remove, .options = {AT(force), AT(endpoint)},
          .help = "compares every version in MinIO's files with kofn's, byte by byte, and then "
          "removes the files. MinIO cannot start on the volume again, and imports from it are "
          "refused. After a kill, run it again."}),
   OPTIONS({AT(force), "--force", NULL,
            "also gives up the versions that were deleted or replaced in kofn since the move. It "
            "skips no comparison."},
           {AT(endpoint), "--endpoint", "URL", "kofn's S3 address, if not that of the asked host"}),
   .notes = {"Run it where the host runs, with the host's MINIO_* variables. Exit status: "
             "0 removed, 1 failed, 2 refused before any change."},
   .admin = OWN_HOST},

  {"import", "move in from MinIO or another S3 store",
   FORMS({"", cmd_import, .options = {AT(bucket), AT(profile), AT(plan), AT(verify),
          AT(verify_bytes), AT(deletes), AT(force), AT(objects_only), AT(bandwidth),
          AT(from_cacert), AT(endpoint), AT(json)}, NEEDS(AT(from))},
         {"", cmd_import, {{"DIR", WORD_MANY | WORD_NO_COLON}},
          {AT(bucket), AT(plan), AT(verify), AT(verify_bytes), AT(deletes), AT(force),
           AT(objects_only), AT(bandwidth), AT(endpoint), AT(json)}, NEEDS(AT(from_drives))}),
   OPTIONS({AT(from), "--from", "URL", "the source, such as http://minio:9000, or an alias of mc"},
           {AT(from_drives), "--from-drives", NULL,
            "reads the drives DIR... of a stopped MinIO. Set MinIO's own variables, such as "
            "MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY."},
           {AT(bucket), "--bucket", "NAME", "only this bucket; it may be given again", true},
           {AT(profile), "--profile", "NAME",
            "takes the source's key pair from this profile of the aws cli, or this alias of mc."},
           {AT(plan), "--plan", NULL,
            "copies nothing, and says how much there is, whether it fits, and what kofn cannot "
            "take."},
           {AT(verify), "--verify", NULL,
            "copies nothing, and compares users, settings, read access and every version."},
           {AT(verify_bytes), "--verify=bytes", NULL, "also reads every version on both sides."},
           {AT(deletes), "--delete", NULL,
            "also deletes the imported versions, users, keys, groups and policies that the source "
            "no longer has."},
           {AT(force), "--force", NULL,
            "gives users and settings the source's values, even if they were changed in kofn."},
           {AT(objects_only), "--objects-only", NULL,
            "takes no users and no settings, and fills buckets that kofn has already. One without "
            "object lock gets no locks, and one without versioning only the newest versions."},
           {AT(bandwidth), "--bandwidth", "SIZE", "reads at most SIZE a second, such as 100MiB."},
           {AT(from_cacert), "--from-cacert", "FILE",
            "the source's certificates (AWS_CA_BUNDLE, or the system's, unless given)"},
           {AT(endpoint), "--endpoint", "URL", "kofn's S3 address, if not that of the asked host"},
           JSON),
   "Copies buckets with their settings, and every version with its id, time, ETag, tags and locks. "
   "From MinIO it also takes users, keys, groups and policies. It only reads at the source. "
   "A further run copies what has changed, and keeps what was written to kofn.",
   {"The source's key pair comes from KOFN_IMPORT_ACCESS_KEY and KOFN_IMPORT_SECRET_KEY, unless a "
    "profile or alias is named.",
    "Exit status: 0 nothing differs, 1 something differs or has failed, 2 refused before any "
    "change."},
   .example =
     "  kofn import --from http://minio:9000 --plan\n"
     "  kofn import --from http://minio:9000\n"
     "  kofn import --from http://minio:9000 --verify\n"
     "  kofn import --from-drives /mnt/drive1 /mnt/drive2\n",
   .admin = OWN_HOST},

  {"replicate", "copy buckets to a second site",
   FORMS({"add", cmd_replicate_add, {{"BUCKET", WORD_NO_COLON}, {"REMOTE/BUCKET", WORD_NO_COLON}},
          {AT(prefix), AT(new_only), AT(no_deletes), AT(json)},
          "makes the remote's bucket if it is missing, and copies all versions there from now on. "
          "It replaces the rules that BUCKET has for this target, and refuses a target to which "
          "another bucket may copy the same keys."},
         {"add", cmd_replicate_add_all, {{"REMOTE", WORD_NO_COLON}},
          {AT(bucket_prefix), AT(force), AT(dry_run), AT(json)},
          "checks that REMOTE can take what this cluster has, and then copies the catalog and "
          "every bucket, present and future. It creates the buckets there.", NEEDS(AT(all))},
         {"status", cmd_replicate_status, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}}, {AT(json)},
          "says what is copied and how far behind each copy is, and names what cannot be copied."},
         {"failed", cmd_replicate_failed, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}}, {AT(json)},
          "names every key that is not copied, and says why."},
         {"wait", cmd_replicate_wait, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}}, {AT(timeout)},
          "returns when all that was written before it is copied, and without BUCKET the catalog "
          "too. It exits 1 if something cannot be."},
         {"verify", cmd_replicate_verify, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(deep), AT(json)},
          "compares every version with its copy, and changes nothing. It exits 1 if one differs."},
         {"resync", cmd_replicate_resync, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "compares BUCKET with its targets now, and copies what they lack. The rules stay."},
         {"rm", cmd_replicate_remove, {{"BUCKET", WORD_NO_COLON}, {"REMOTE/BUCKET", WORD_NO_COLON}},
          {AT(json)}, "stops copying to this target. What is there stays."},
         {"rm", cmd_replicate_remove_all, {{"REMOTE", WORD_NO_COLON}}, {0},
          "ends what `add --all` has begun. What is there stays.", NEEDS(AT(all))}),
   OPTIONS({AT(all), "--all", NULL, "the whole site in place of one bucket"},
           {AT(bucket_prefix), "--bucket-prefix", "TEXT",
            "begins the name of each bucket at the remote, such as acme-"},
           {AT(force), "--force", NULL, "accepts a remote without encryption or object lock."},
           {AT(dry_run), "--dry-run", NULL, "only checks the remote."},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT, such as reports/"},
           {AT(new_only), "--new-only", NULL, "leaves out the objects that are there already."},
           {AT(no_deletes), "--no-deletes", NULL, "copies no delete markers."},
           {AT(timeout), "--timeout", "TIME", "gives up after so long, such as 90s, and exits 1."},
           {AT(deep), "--deep", NULL, "reads the bytes of both sides too."}, JSON),
   "REMOTE is a name from `remotes` in the configuration: another kofn, or any S3. Alone it stands "
   "for its bucket of the same name. Deleting a version for good is never passed on.",
   .admin = ANY_HOST},

  {"site", "keep a backup of the whole cluster at a second site",
   FORMS({"prepare", cmd_site_prepare, {{"NAME", WORD_NO_COLON}},
          {AT(keep), AT(encryption), AT(key_file), AT(output), AT(config)},
          "lets this cluster keep the backup of the site NAME. It writes NAME.site, with a key "
          "that can add buckets and versions but delete none.", NEEDS(AT(url))},
         {"connect", cmd_site_connect, {{"REMOTE", WORD_NO_COLON}, {"FILE"}},
          {AT(key_file), AT(ca_file), AT(config)},
          "adds that file, or - for standard input, to this host's configuration as REMOTE."},
         {"restore", cmd_site_restore, .options = {AT(key_file), AT(bucket), AT(at), AT(plan),
          AT(new_secrets), AT(catalog), AT(prefix), AT(deletes), AT(yes), AT(force), AT(profile),
          AT(bandwidth), AT(from_cacert), AT(endpoint)},
          "brings users, access keys, settings and objects back into an empty cluster, or repairs "
          "a --bucket of one in use. It takes the backup's key pair from KOFN_IMPORT_ACCESS_KEY "
          "and KOFN_IMPORT_SECRET_KEY. If it stops, repeat it.", NEEDS(AT(from))}),
   OPTIONS({AT(url), "--url", "URL", "this cluster's S3 address, as the other site reaches it"},
           {AT(keep), "--keep", "TIME",
            "how long a version stays after the other site has lost it (30d at first)"},
           {AT(encryption), "--encryption", NULL,
            "adds an encryption key to the configuration if it has none."},
           {AT(output), "--output", "FILE", "in place of NAME.site"},
           {AT(from), "--from", "URL", "the store that has the backup"},
           {AT(key_file), "--key-file", "FILE",
            "has the lost cluster's catalog_key. For prepare and connect, it has the key that "
            "the same command has made on the first host."},
           {AT(bucket), "--bucket", "NAME", "only this bucket; it may be given again", true},
           {AT(at), "--at", "TIME", "the state of that time, such as \"2h ago\" or 14:30"},
           {AT(plan), "--plan", NULL, "only shows what would be restored."},
           {AT(new_secrets), "--new-secrets", "FILE",
            "replaces every restored secret key and password, and writes the new ones to FILE."},
           {AT(catalog), "--catalog", "NAME", "BUCKET[/CLUSTER[/COPY]] of the catalog to restore"},
           {AT(prefix), "--prefix", "TEXT", "repairs only the keys that begin with TEXT."},
           {AT(deletes), "--delete", NULL, "has a repair delete the keys that the copy lacks."},
           {AT(yes), "--yes", NULL, "repairs without asking."},
           {AT(force), "--force", NULL, "finishes a restore without what has failed or expired."},
           {AT(profile), "--profile", "NAME", "takes the key pair from the aws cli or mc."},
           {AT(bandwidth), "--bandwidth", "SIZE", "reads at most SIZE a second, such as 100MiB."},
           {AT(from_cacert), "--from-cacert", "FILE", "the certificates to trust for --from"},
           {AT(endpoint), "--endpoint", "URL", "kofn's S3 address, if not that of the asked host"},
           {AT(ca_file), "--ca-file", "FILE", "the certificates to trust for the remote"},
           {AT(config), "--config", "FILE", "in place of /etc/kofn/kofn.yaml"}),
   "After `prepare` at the second site and `connect` at the first, `kofn replicate add --all "
   "REMOTE` starts the backup.",
   .admin = OWN_HOST},

  {"cert", "make a certificate for trying TLS out",
   FORMS({"self-signed", cmd_cert, {{"NAME", WORD_OPTIONAL | WORD_MANY,
          "a hostname, a wildcard such as '*.s3.example.com', or an IP address; unless given: "
          "localhost, 127.0.0.1, ::1 and the name of this machine"}}, {AT(dir), AT(days)}}),
   OPTIONS({AT(dir), "--dir", "DIR",
            "where the files go (the current directory unless given); none is overwritten"},
           {AT(days), "--days", "N",
            "how long the certificate is valid: 1 to 3650 (365 unless given)"}),
   "Writes cert.pem and key.pem for trying TLS out, and prints the lines that use them."},

  {"bench", "measure the erasure code, or a whole cluster",
   FORMS({"codec", cmd_bench_codec, {{"OPTION", WORD_OPTIONAL | WORD_MANY | WORD_DASHED}},
          .help = "measures the erasure code, in the options and columns of Ceph's benchmark:",
          .bench = bench_codec_table},
         {"system", cmd_bench_system, {{"OPTION", WORD_OPTIONAL | WORD_MANY | WORD_DASHED}},
          .help = "puts a cluster under PUT, GET and degraded GET, once for each XOR kernel and "
                  "pool, and says which differences are more than noise:",
          .bench = bench_system_table}),
   .notes = {"Exit status: 0 done, 1 failed, 2 refused."}},

  {"version", "print the version",
   FORMS({"", cmd_version, {{"", WORD_OPTIONAL | WORD_DASHED}, IGNORED}}),
   .about = "Prints the version."},

  {"help", "say how a command is used",
   FORMS({"", cmd_help, {{"COMMAND", WORD_OPTIONAL}, IGNORED}, {AT(json)}}),
   OPTIONS({AT(json), "--json", NULL, "without COMMAND, describes all commands as JSON."}),
   "Says how a command is used, as --help or -h after the command does."},
  {0},
};
/* clang-format on */
