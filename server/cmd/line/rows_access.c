/* rows_access.c: the commands for users, access keys, groups and policies. See table.h. */
#include "server/cmd/line/rows.h"

static const struct cmd_option user_options[] = {
    {AT(display_name), "--display-name", "TEXT", .repeats = true},
    {AT(email), "--email", "TEXT", .repeats = true},
    {AT(canonical_id), "--canonical-id", "HEX", .repeats = true},
    {AT(adopt_files), "--adopt-files", nullptr,
     "gives the user the files that are already in its ${aws:username} folders"},
    {AT(dialect), "--dialect", "DIALECT", "aws or minio: the access rules for the user"},
    JSON,
    {0},
};

static const struct cmd_option key_options[] = {
    {AT(policy), "--policy", "POLICY",
     "the key's inline policy: readwrite (all of the user's rights; the default), readonly, or a "
     "list of buckets. photos=readwrite,logs=readonly gives access to only these buckets, of any "
     "owner. An IAM policy in JSON, as \"$(cat FILE)\", restricts the key to what that policy "
     "allows.",
     true},
    {AT(dialect), "--dialect", "DIALECT",
     "aws or minio: the access rules for the key's JSON policy"},
    {AT(key_name), "--name", "TEXT", "a description of the key"},
    {AT(expires), "--expires", "WHEN",
     "the key's expiry: a duration such as 30d, 2w or 1y, a UTC date or time such as \"2030-01-31 "
     "12:00\", or never"},
    {AT(access_key), "--access-key", "KEY", "with --secret-file, imports an existing key pair",
     true},
    {AT(secret_file), "--secret-file", "FILE", .repeats = true},
    {AT(user), "--user", "USER", .repeats = true},
    {AT(client), "--for", "CLIENT", "prints the key as the configuration for aws, rclone or env"},
    {AT(endpoint), "--endpoint", "URL",
     "with --for, the S3 URL for clients (default: this host's)"},
    JSON,
    {0},
};

/* clang-format off */
const struct cmd cmd_rows_access[] = {
  {"user", "add, list, disable, enable and remove users",
   FORMS({"add", cmd_user_add, {{"NAME"}},
          {AT(display_name), AT(email), AT(canonical_id), AT(adopt_files), AT(dialect), AT(json)}},
         {"list", cmd_user_list, .options = {AT(json)}},
         {"info", cmd_user_info, {{"NAME"}}, {AT(json)},
          "shows the user's policies, groups, access keys and buckets."},
         {"set", cmd_user_set, {{"NAME"}}, {AT(json)}, NEEDS(AT(dialect))},
         {"disable", cmd_user_change, {{"NAME"}}, {AT(json)},
          "blocks the user's access keys on every host at once."},
         {"enable", cmd_user_change, {{"NAME"}}, {AT(json)}},
         {"rm", cmd_user_change, {{"NAME"}}, {AT(json)},
          "also removes the user's access keys. The user's buckets remain, and `kofn bucket set` "
          "can give them a new owner."}),
   user_options, "Users own buckets; `root` may do everything.",
   .admin = OWN_HOST, .any_values = true},

  {"key", "create, list, change and remove access keys",
   FORMS({"create", cmd_key_create, {{"USER"}},
          {AT(key_name), AT(expires), AT(policy), AT(dialect), AT(access_key), AT(secret_file),
           AT(client), AT(endpoint), AT(json)},
          "prints the secret key, which is shown only once."},
         {"list", cmd_key_list, .options = {AT(user), AT(json)}},
         {"set", cmd_key_set, {{"ACCESS-KEY"}},
          {AT(key_name), AT(expires), AT(policy), AT(dialect), AT(secret_file), AT(json)}},
         {"disable", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}},
         {"enable", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}},
         {"rm", cmd_key_change, {{"ACCESS-KEY"}}, {AT(json)}, "also revokes a temporary key."}),
   key_options,
   "A disabled or removed access key stops working on every host at once.",
   .admin = OWN_HOST, .any_values = true},

  {"group", "put users into groups, which share policies",
   FORMS({"add", cmd_group_add, {{"GROUP"}, {"USER", WORD_OPTIONAL | WORD_MANY | WORD_NO_COLON}},
          {AT(json)}, "creates the group if necessary, and adds the users to it."},
         {"remove", cmd_group_leave, {{"GROUP"}, {"USER", WORD_MANY | WORD_NO_COLON}}, {AT(json)},
          "takes the users out of the group.",
          .missing = "`kofn group rm GROUP` removes the group itself."},
         {"list", cmd_group_list, .options = {AT(json)}},
         {"show", cmd_group_list, {{"GROUP"}}, {AT(json)}, "also lists the members."},
         {"disable", cmd_group_change, {{"GROUP"}}, {AT(json)},
          "keeps the members, and its policies still deny but allow nothing."},
         {"enable", cmd_group_change, {{"GROUP"}}, {AT(json)}},
         {"rm", cmd_group_change, {{"GROUP"}}, {AT(json)},
          "removes the group. A new one of that name has no members.",
          .surplus = "`kofn group remove GROUP USER` takes a user out of a group"}),
   OPTIONS(JSON), "`kofn policy attach POLICY --group GROUP` gives a group its rights.",
   .admin = OWN_HOST},

  {"policy", "manage IAM policies, and explain why access is denied",
   FORMS({"create", cmd_policy_create, {{"NAME"}, {"FILE", .help = "an IAM policy in JSON, or -"}},
          {AT(dialect), AT(json)}, "stores the policy, or replaces it wherever it is attached."},
         {"list", cmd_policy_list, .options = {AT(json)}},
         {"show", cmd_policy_show, {{"NAME"}}, {AT(json)}},
         {"set", cmd_policy_set, {{"NAME"}}, {AT(json)}, NEEDS(AT(dialect))},
         {"attach", cmd_policy_attach, {{"POLICY", WORD_MANY}}, {AT(json)},
          NEEDS(AT(user), AT(group))},
         {"detach", cmd_policy_attach, {{"POLICY", WORD_MANY}}, {AT(json)},
          NEEDS(AT(user), AT(group))},
         {"rm", cmd_policy_rm, {{"NAME"}}, {AT(force), AT(json)},
          "removes a policy that is not attached to any user or group."},
         {"explain", cmd_policy_explain,
          {{"USER"}, {"ACTION"}, {"ARN", WORD_OPTIONAL | WORD_NO_COLON}},
          {AT(access_key), AT(context), AT(json)},
          "shows whether the request is allowed or denied, and by which statement."}),
   OPTIONS({AT(user), "--user", "USER"}, {AT(group), "--group", "GROUP"},
           {AT(access_key), "--access-key", "KEY",
            "also applies the inline policy of this access key of the user"},
           {AT(dialect), "--dialect", "DIALECT",
            "aws or minio: the rules by which the policy is evaluated. Without it, a new policy "
            "gets server.dialect, and a replaced one keeps its own."},
           {AT(context), "--context", "KEY=VALUE",
            "gives a condition key a value, such as aws:SourceIp=192.0.2.7; may be repeated", true},
           {AT(force), "--force", nullptr,
            "also detaches the policy everywhere, so its Deny statements no longer apply."},
           JSON),
   "A Deny in any policy overrides every Allow. readwrite, readonly, writeonly, diagnostics and "
   "consoleAdmin are built in. A change takes effect at once, at every host.",
   .example = "  kofn policy create photos photos.json\n"
              "  kofn policy attach photos --user anna\n"
              "  kofn policy explain anna s3:GetObject arn:aws:s3:::photos/a.jpg\n",
   .admin = OWN_HOST},
  {0},
};
/* clang-format on */
