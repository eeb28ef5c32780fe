/* rows_tools.c: the commands that need no cluster, such as `help` and `bench`. See table.h. */
#include "server/bench/codec.h"
#include "server/bench/system.h"
#include "server/cmd/line/rows.h"

#define IGNORED {"", WORD_OPTIONAL | WORD_MANY | WORD_LITERAL}

/* clang-format off */
const struct cmd cmd_rows_tools[] = {
  {"cert", "create a self-signed certificate for testing TLS",
   FORMS({"self-signed", cmd_cert, {{"NAME", WORD_OPTIONAL | WORD_MANY,
          "a hostname, a wildcard such as '*.s3.example.com', or an IP address; unless given: "
          "localhost, 127.0.0.1, ::1 and the name of this machine"}}, {AT(dir), AT(days), AT(json)},
          AS_TEXT}),
   OPTIONS({AT(dir), "--dir", "DIR",
            "where the files go (the current directory unless given); none is overwritten"},
           {AT(days), "--days", "N",
            "how long the certificate is valid: 1 to 3650 (365 unless given)"}, JSON),
   "Writes cert.pem and key.pem for testing TLS, and prints the settings that use them."},

  {"bench", "measure the erasure code, or a whole cluster",
   FORMS({"codec", cmd_bench_codec, {{"OPTION", WORD_OPTIONAL | WORD_MANY | WORD_DASHED}},
          .help = "measures the erasure code, with the options and columns of Ceph's benchmark:",
          .bench = bench_codec_table},
         {"system", cmd_bench_system, {{"OPTION", WORD_OPTIONAL | WORD_MANY | WORD_DASHED}},
          .help =
          "measures PUT, GET and degraded GET on a cluster, once for each XOR kernel and pool, and "
          "says which differences are more than noise:",
          .bench = bench_system_table, OWN_STATUS}),
   .notes = {"Exit status: 0 done, 1 failed, 2 refused."}},

  {"version", "print the version",
   FORMS({"", cmd_version, {{"", WORD_OPTIONAL | WORD_DASHED}, IGNORED}, {AT(json)}, AS_TEXT}),
   OPTIONS(JSON), "Prints the version."},

  {"help", "show the usage of a command",
   FORMS({"", cmd_help, {{"COMMAND", WORD_OPTIONAL}, IGNORED}, {AT(json)}}),
   OPTIONS({AT(json), "--json", nullptr, "describes COMMAND, or else all commands, as JSON."}),
   "Shows the usage of a command, as --help or -h after the command does."},
  {0},
};
/* clang-format on */
