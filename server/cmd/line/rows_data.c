/* rows_data.c: the commands that manage, import and replicate buckets. See table.h. */
#include "server/cmd/bucket/commands.h"
#include "server/cmd/import/import.h"
#include "server/cmd/line/rows.h"
#include "server/cmd/replicate/commands.h"
#include "server/cmd/site/commands.h"

/* clang-format off */
const struct cmd cmd_rows_data[] = {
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
  {0},
};
/* clang-format on */
