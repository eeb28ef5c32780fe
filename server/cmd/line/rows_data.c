/* rows_data.c: the commands that manage, import and replicate buckets. See table.h. */
#include "server/cmd/import/import.h"
#include "server/cmd/line/rows.h"

/* clang-format off */
const struct cmd cmd_rows_data[] = {
  {"bucket", "list, create, remove, restore and move buckets",
   FORMS({"list", cmd_bucket_list, .options = {AT(scan), AT(json)},
          "also shows which buckets anonymous callers can reach, by policy or by ACL."},
         {"create", cmd_bucket_create, {{"BUCKET", WORD_NO_COLON}},
          {AT(owner), AT(pool), AT(versioning), AT(lock), AT(dialect), AT(json)}},
         {"info", cmd_bucket_info, {{"BUCKET", WORD_NO_COLON}}, {AT(scan), AT(prefix), AT(json)},
          "shows a bucket's size, largest folders, quota, policy, encryption, lifecycle rules, "
          "object lock and replication. With --prefix it counts every version there, and shows "
          "only the size and the largest folders."},
         {"set", cmd_bucket_set, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "changes the dialect, the handling of leading slashes, the owner or the compression. "
          "With the dialect minio, a Deny of the bucket's policy no longer applies to "
          "authenticated users. With aws, stored ACLs take effect again.", NEEDS(AT(dialect))},
         {"set", cmd_bucket_set, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          NEEDS(AT(leading_slashes))},
         {"set", cmd_bucket_set, {{"BUCKET", WORD_NO_COLON}}, {AT(json)}, NEEDS(AT(owner))},
         {"set", cmd_bucket_set, {{"BUCKET", WORD_NO_COLON}}, {AT(json)}, NEEDS(AT(compression))},
         {"rm", cmd_bucket_remove, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "removes a bucket that has no objects or versions, and aborts its incomplete uploads."},
         {"restore", cmd_bucket_restore,
          {{"BUCKET", WORD_NO_COLON}, {"", WORD_OPTIONAL | WORD_MANY | WORD_NO_COLON}},
          {AT(prefix), AT(key), AT(dry_run), AT(json)},
          "restores a versioned bucket to its state at TIME. It only adds versions and delete "
          "markers, so another restore undoes it. It lists the keys that it cannot restore or that "
          "a client writes meanwhile, and then exits 1. It is safe to repeat.", NEEDS(AT(at))},
         {"move", cmd_bucket_move, {{"BUCKET", WORD_NO_COLON}, {"POOL", WORD_NO_COLON}},
          {AT(wait), AT(force), AT(json)},
          "starts moving the bucket to POOL. To cancel a move that is still copying, give the "
          "bucket's current pool."},
         {"move", cmd_bucket_move, {{"POOL", WORD_NO_COLON}}, {AT(wait), AT(force), AT(json)},
          NEEDS(AT(all))},
         {"status", cmd_bucket_status, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(wait), AT(json)},
          "shows each bucket's pool, the progress of its move, and what blocks the move."}),
   OPTIONS({AT(owner), "--owner", "USER", "the bucket's owner; for a new one, root unless given"},
           {AT(pool), "--pool", "POOL", "the default pool unless given"},
           {AT(versioning), "--versioning", nullptr, "keeps what is overwritten or deleted."},
           {AT(lock), "--lock", nullptr,
            "enables object lock, which also enables versioning permanently."},
           {AT(dialect), "--dialect", "DIALECT", "aws or minio: whose access rules apply"},
           {AT(compression), "--compression", "MODE",
            "which new objects are compressed: on (the unencrypted ones, the default), all or off"},
           {AT(leading_slashes), "--leading-slashes", "MODE",
            "drop or keep: whether the key /x means x in a bucket of the dialect minio"},
           {AT(scan), "--scan", nullptr,
            "reads the ACL and size of every version, not only of the first ones. It exits 1 if a "
            "check is incomplete."},
           {AT(at), "--at", "TIME",
            "such as \"2h ago\", \"yesterday 18:00\", \"2026-03-01 14:30\" in local time, or "
            "2026-03-01T13:30:00Z"},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT, such as reports/"},
           {AT(key), "--key", "KEY", "only this key, and no other that begins with it"},
           {AT(dry_run), "--dry-run", nullptr, "says what it would do, and changes nothing."},
           {AT(all), "--all", nullptr,
            "moves every bucket, one after the other. It names those that it cannot move, and then "
            "exits 1. You can repeat it at any time."},
           {AT(wait), "--wait", nullptr,
            "returns when the move has ended. It exits 1 if that was cancelled."},
           {AT(force), "--force", nullptr,
            "starts the move even if the data does not seem to fit."}, JSON),
   "A move rewrites a bucket in another pool while clients use it, including its versions, locks "
   "and incomplete uploads. At the end, writes pause for a few seconds. A move resumes after a "
   "restart.",
   .admin = "any host, with its port"},

  {"quota", "show usage, and set quotas for buckets and users",
   FORMS({"set", cmd_quota, .options = {AT(bytes), AT(objects), AT(json)},
          "sets a limit such as 500GiB or 1.5TB, or removes it with `none`. A limit that is not "
          "given stays unchanged.",
          NEEDS(AT(bucket), AT(user))},
         {"clear", cmd_quota, .options = {AT(json)}, "removes both limits.",
          NEEDS(AT(bucket), AT(user))},
         {"list", cmd_quota, .options = {AT(json)},
          "shows the usage and quota of each bucket, and of each user that has a quota.",
          .either = {AT(bucket), AT(user)}}),
   OPTIONS({AT(bucket), "--bucket", "NAME"}, {AT(user), "--user", "NAME"},
           {AT(bytes), "--bytes", "SIZE"}, {AT(objects), "--objects", "N"}, JSON),
   "A write that would exceed a quota gets 403 QuotaExceeded. The quota of a user covers all "
   "buckets that the user owns. Older versions and incomplete uploads count too.",
   .admin = ANY_HOST},

  {"catalog", "export and apply users, access keys, policies and bucket settings",
   FORMS({"export", cmd_catalog_export, .options = {AT(secrets), AT(output), AT(json)}, AS_YAML,
          .help =
          "writes policies, groups, users, keys, and buckets with all their settings as YAML.",
          .surplus = "--output FILE names the file to write"},
         {"plan", cmd_catalog_change, {{"FILE"}},
          {AT(prune), AT(before_import), AT(key_file), AT(json)},
          "says what apply would do. It exits 2 if apply would refuse the file."},
         {"apply", cmd_catalog_change, {{"FILE"}},
          {AT(prune), AT(before_import), AT(key_file), AT(json)},
          "validates the whole file, and then changes the cluster to match it. It is safe to "
          "repeat."}),
   OPTIONS({AT(secrets), "--secrets", nullptr, "writes the secret keys too."},
           {AT(output), "--output", "FILE",
            "writes to FILE instead of standard output. FILE is replaced, and only you can read "
            "it."},
           {AT(prune), "--prune", nullptr,
            "also deletes what FILE does not name, but never root or a bucket that holds objects."},
           {AT(before_import), "--before-import", nullptr,
            "ignores the lifecycle rules, notifications and quotas in FILE, and treats suspended "
            "versioning as enabled."},
           {AT(key_file), "--key-file", "FILE",
            "the file with the catalog_key, to decrypt a replicated catalog"},
           JSON),
   "A setting that an entry omits is reset to its default. Only settings that cannot be reset are "
   "kept, such as a secret, an owner, a pool, versioning and object lock. FILE may be - for "
   "standard input. A host applies server.catalog_file at its start.",
   {"An export shows the fields, and so does the error for an unknown one. A small file:"},
   .example =
     "  users:\n"
     "    app: {policies: [readonly], quota: 500GiB}\n"
     "  keys:\n"
     "    app-key: {user: app, secret_key_file: app.secret}\n"
     "  buckets:\n"
     "    photos: {owner: app, versioning: enabled, lifecycle: [{noncurrent_days: 30}]}\n",
   .admin = OWN_HOST},

  {"minio", "prepare an in-place migration, or remove MinIO's files after it",
   FORMS({"check", cmd_minio_check, {{"DIR", WORD_MANY, "a directory of MinIO"}}, {AT(json)},
          AS_TEXT, OWN_STATUS, .help =
          "says whether `kofn server DIR...` would start without a question, how much space it "
          "needs, and about how long S3 would be down. It only reads, and MinIO may be running."},
         {"remove", cmd_minio_remove, .options = {AT(force), AT(endpoint), AT(json)}, AS_TEXT,
          OWN_STATUS, .help =
          "removes the files of every object that was migrated and verified, and names all that "
          "it keeps. MinIO cannot start on the volume again. If it is interrupted, run it again."}),
   OPTIONS({AT(force), "--force", nullptr,
            "also removes leftovers that MinIO would not serve, and users, settings and locks "
            "that were not migrated. It never removes an object that kofn did not get."},
           {AT(endpoint), "--endpoint", "URL",
            "kofn's S3 address (default: that of the host at ADMIN)"}, JSON),
   .notes = {"Run both with the MINIO_* variables of the server, and `remove` where the host runs. "
             "Exit status of `check`: 0 ready, 1 the start would stop, 2 nothing could be checked. "
             "Of `remove`: 0 all is removed, 1 something is kept or has failed, 2 refused before "
             "any change."},
   .admin = OWN_HOST},

  {"import", "migrate from MinIO or another S3 store",
   FORMS({"", cmd_import, .options = {AT(bucket), AT(profile), AT(plan), AT(verify),
          AT(verify_bytes), AT(deletes), AT(yes), AT(force), AT(objects_only), AT(bandwidth),
          AT(finish), AT(reopen), AT(listed_only), AT(from_cacert), AT(endpoint), AT(json)},
          NEEDS(AT(from)), OWN_STATUS},
         {"", cmd_import, {{"DIR", WORD_MANY | WORD_NO_COLON}},
          {AT(bucket), AT(plan), AT(verify), AT(verify_bytes), AT(deletes), AT(yes), AT(force),
           AT(repair), AT(objects_only), AT(reopen), AT(bandwidth), AT(endpoint), AT(json)},
          NEEDS(AT(from_drives)), OWN_STATUS}),
   OPTIONS({AT(from), "--from", "URL", "the source, such as http://minio:9000, or an alias of mc"},
           {AT(from_drives), "--from-drives", nullptr,
            "reads the drives DIR... of a stopped MinIO. Set MinIO's own variables, such as "
            "MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY."},
           {AT(bucket), "--bucket", "NAME", "only this bucket; may be repeated", true},
           {AT(profile), "--profile", "NAME",
            "takes the source's key pair from this profile of the aws cli, or this alias of mc."},
           {AT(plan), "--plan", nullptr,
            "copies nothing, and shows how much data there is, whether it fits, and what cannot be "
            "imported. On MinIO's own disks, it also gives an order of the buckets."},
           {AT(verify), "--verify", nullptr,
            "copies nothing, and compares users, settings, read access and every version."},
           {AT(verify_bytes), "--verify=bytes", nullptr, "also reads every version on both sides."},
           {AT(deletes), "--delete", nullptr,
            "also deletes the imported versions, users, keys, groups and policies that the source "
            "no longer has. It asks before it erases most of a bucket or top-level folder."},
           {AT(finish), "--finish", nullptr,
            "ends the import of one bucket whose writers have stopped. It copies, deletes what "
            "the source has deleted unless that is most of the bucket, and compares. If nothing "
            "differs, all later imports leave the bucket alone."},
           {AT(reopen), "--reopen", nullptr, "imports a finished bucket again."},
           {AT(yes), "--yes", nullptr, "skips the questions."},
           {AT(force), "--force", nullptr,
            "gives users and settings the source's values, even if they were changed in kofn."},
           {AT(repair), "--repair", nullptr,
            "only replaces or adds the versions that release 0.4.0 has misread from the drives."},
           {AT(listed_only), "--listed-only", nullptr,
            "skips the search of --plan and --verify for keys that MinIO does not list."},
           {AT(objects_only), "--objects-only", nullptr,
            "imports no users or settings, only objects into buckets that exist in kofn. A bucket "
            "without object lock gets no locks, and one without versioning gets only the newest "
            "versions."},
           {AT(bandwidth), "--bandwidth", "SIZE", "reads at most SIZE per second, such as 100MiB."},
           {AT(from_cacert), "--from-cacert", "FILE",
            "the source's CA certificates (default: AWS_CA_BUNDLE, or the system's)"},
           {AT(endpoint), "--endpoint", "URL",
            "kofn's S3 address (default: that of the host at ADMIN)"},
           JSON),
   "Copies buckets with their settings, and every version with its id, time, ETag, tags and locks. "
   "From MinIO it also imports users, keys, groups and policies. It never writes to the source. A "
   "later run copies what has changed, and keeps what was written to kofn.",
   {"The source's key pair comes from KOFN_IMPORT_ACCESS_KEY and KOFN_IMPORT_SECRET_KEY, unless a "
    "profile or alias is named.",
    "Exit status: 0 nothing that was checked differs, 1 something differs or has failed, 2 "
    "refused before any change."},
   .example =
     "  kofn import --from http://minio:9000 --plan\n"
     "  kofn import --from http://minio:9000\n"
     "  kofn import --from http://minio:9000 --verify\n"
     "  kofn import --from-drives /mnt/drive1 /mnt/drive2\n",
   .admin = OWN_HOST},

  {"replicate", "replicate buckets to a second site",
   FORMS({"add", cmd_replicate_add, {{"BUCKET", WORD_NO_COLON}, {"REMOTE/BUCKET", WORD_NO_COLON}},
          {AT(prefix), AT(new_only), AT(no_deletes), AT(json)},
          "creates the remote's bucket if it is missing, and replicates all versions there from "
          "now on. It replaces the rules that BUCKET has for this target, and refuses a target to "
          "which another bucket may replicate the same keys."},
         {"add", cmd_replicate_add_all, {{"REMOTE", WORD_NO_COLON}},
          {AT(bucket_prefix), AT(force), AT(dry_run), AT(json)},
          "with --all, checks that REMOTE supports what this cluster uses, and then replicates "
          "the catalog (users and settings) and every bucket, present and future. It creates the "
          "buckets there.", NEEDS(AT(all))},
         {"status", cmd_replicate_status, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}}, {AT(json)},
          "shows the targets and their replication lag, and lists what cannot be replicated."},
         {"failed", cmd_replicate_failed, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}}, {AT(json)},
          "lists every key that failed to replicate, with the reason."},
         {"wait", cmd_replicate_wait, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(timeout), AT(json)}, AS_TEXT, .help =
          "waits until all earlier writes are replicated, and without BUCKET the catalog too. It "
          "exits 1 if something cannot be replicated, or if a backup gets no recovery point."},
         {"verify", cmd_replicate_verify, {{"BUCKET", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(deep), AT(json)},
          "compares every version with its replica, and changes nothing. It exits 1 if one "
          "differs."},
         {"resync", cmd_replicate_resync, {{"BUCKET", WORD_NO_COLON}}, {AT(json)},
          "starts a full scan of BUCKET, and replicates what its targets are missing. The rules "
          "are unchanged."},
         {"rm", cmd_replicate_remove, {{"BUCKET", WORD_NO_COLON}, {"REMOTE/BUCKET", WORD_NO_COLON}},
          {AT(json)}, "stops replication to this target. Existing replicas are kept."},
         {"rm", cmd_replicate_remove_all, {{"REMOTE", WORD_NO_COLON}}, {AT(json)},
          "with --all, stops the backup that `add --all` started. Existing replicas are "
          "kept.", NEEDS(AT(all)), AS_TEXT}),
   OPTIONS({AT(all), "--all", nullptr, "the whole site in place of one bucket"},
           {AT(bucket_prefix), "--bucket-prefix", "TEXT",
            "a prefix for the name of each bucket at the remote, such as acme-"},
           {AT(force), "--force", nullptr, "accepts the problems that the check finds."},
           {AT(dry_run), "--dry-run", nullptr, "only checks the remote."},
           {AT(prefix), "--prefix", "TEXT", "only keys that begin with TEXT, such as reports/"},
           {AT(new_only), "--new-only", nullptr, "does not replicate existing objects."},
           {AT(no_deletes), "--no-deletes", nullptr, "does not replicate delete markers."},
           {AT(timeout), "--timeout", "TIME",
            "gives up after this time, such as 90s, and exits 1."},
           {AT(deep), "--deep", nullptr, "also compares the contents of the objects."}, JSON),
   "REMOTE is a name from `remotes` in the configuration: another kofn, or any S3 store. Without "
   "/BUCKET, the target bucket has the same name as the source. The permanent deletion of a "
   "version is never replicated.",
   .admin = ANY_HOST},

  {"site", "back up the whole cluster to a second site, and restore it",
   FORMS({"prepare", cmd_site_prepare, {{"NAME", WORD_NO_COLON}},
          {AT(keep), AT(encryption), AT(key_file), AT(output), AT(config), AT(json)},
          "prepares this cluster to store the backup of the site NAME. It writes NAME.site, with "
          "an access key that can add buckets and versions but delete none.", NEEDS(AT(url)),
          AS_TEXT},
         {"connect", cmd_site_connect, {{"REMOTE", WORD_NO_COLON}, {"FILE"}},
          {AT(key_file), AT(ca_file), AT(config), AT(json)},
          "adds the FILE that `prepare` wrote, or - for standard input, to the "
          "configuration as REMOTE.", AS_TEXT},
         {"restore", cmd_site_restore, .options = {AT(key_file), AT(bucket), AT(at), AT(plan),
          AT(new_secrets), AT(catalog), AT(prefix), AT(deletes), AT(yes), AT(force), AT(profile),
          AT(bandwidth), AT(from_cacert), AT(endpoint), AT(config), AT(latest), AT(json)},
          "restores users, access keys, settings and objects into an empty cluster. With --bucket "
          "it repairs a bucket of a cluster that is in use. It only reads the backup. It uses the "
          "keys of the configured remote with that URL, unless KOFN_IMPORT_ACCESS_KEY, "
          "KOFN_IMPORT_SECRET_KEY and --key-file give others. If it is interrupted, run it again.",
          NEEDS(AT(from)), OWN_STATUS},
         {"resume", cmd_site_resume, {{"REMOTE", WORD_NO_COLON}}, {AT(yes), AT(force), AT(json)},
          "makes a restored cluster the writer of the backup at REMOTE. The previous writer's "
          "access key must have been replaced there."}),
   OPTIONS({AT(url), "--url", "URL", "this cluster's S3 address, as the other site reaches it"},
           {AT(keep), "--keep", "TIME",
            "how long a version is kept after the other site has deleted or overwritten it "
            "(initially 30d)"},
           {AT(encryption), "--encryption", nullptr,
            "adds an encryption key to the configuration if it has none."},
           {AT(output), "--output", "FILE", "the file to write (default: NAME.site)"},
           {AT(from), "--from", "URL", "the store that has the backup"},
           {AT(key_file), "--key-file", "FILE",
            "for restore, the file with the lost cluster's catalog_key; for prepare and connect, "
            "the key file that the same command created on the first host"},
           {AT(bucket), "--bucket", "NAME", "only this bucket; may be repeated", true},
           {AT(at), "--at", "TIME", "restores the state at this time, such as \"2h ago\" or 14:30"},
           {AT(plan), "--plan", nullptr, "only shows what would be restored."},
           {AT(latest), "--latest", nullptr, "also takes what arrived after the recovery point."},
           {AT(new_secrets), "--new-secrets", "FILE",
            "replaces every restored secret key and password, and writes the new ones to FILE."},
           {AT(catalog), "--catalog", "NAME", "BUCKET[/CLUSTER[/COPY]] of the catalog to restore"},
           {AT(prefix), "--prefix", "TEXT", "repairs only the keys that begin with TEXT."},
           {AT(deletes), "--delete", nullptr,
            "in a repair, also deletes the keys that are not in the backup."},
           {AT(yes), "--yes", nullptr, "goes on without asking."},
           {AT(force), "--force", nullptr,
            "finishes a restore even if parts have failed or expired. With resume, it takes your "
            "word that the previous writer's access key is dead."},
           {AT(profile), "--profile", "NAME", "takes the key pair from the aws cli or mc."},
           {AT(bandwidth), "--bandwidth", "SIZE", "reads at most SIZE per second, such as 100MiB."},
           {AT(from_cacert), "--from-cacert", "FILE", "the certificates to trust for --from"},
           {AT(endpoint), "--endpoint", "URL",
            "kofn's S3 address (default: that of the host at ADMIN)"},
           {AT(ca_file), "--ca-file", "FILE", "the certificates to trust for the remote"},
           {AT(config), "--config", "FILE",
            "this host's configuration (default: /etc/kofn/kofn.yaml)"}, JSON),
   "After `prepare` at the second site and `connect` at the first, `kofn replicate add --all "
   "REMOTE` starts the backup.",
   .admin = OWN_HOST},
  {0},
};
/* clang-format on */
