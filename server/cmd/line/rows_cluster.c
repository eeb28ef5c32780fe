/* rows_cluster.c: the commands that set up, run and repair a cluster. See table.h. */
#include "server/cmd/line/rows.h"
#include "server/cmd/setup/commands.h"

#define DRIVE \
  { "DRIVE", WORD_DASHED, "a name that `kofn status` shows, such as n3/data/d1" }
#define CONFIG_FILE \
  { "FILE", WORD_OPTIONAL | WORD_DASHED, CMD_CONFIG_PATH " unless given" }

/* clang-format off */
const struct cmd cmd_rows_cluster[] = {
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
  {0},
};
/* clang-format on */
