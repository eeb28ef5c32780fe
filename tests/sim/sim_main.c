/* sim_main.c: campaigns of seeds, one seed with its trace, and the mutants.
 *
 *   kofn-sim --seeds N [--from S] [--jobs J]   the first failing seed is printed; exit 1
 *   kofn-sim --seed S [--trace] [--twice]      one seed; twice: two runs must agree
 *   kofn-sim --mutants [--mutant NAME] [--seeds N] [--record]   see MUTANTS.md
 */
#include <getopt.h>
#include <signal.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "config/base/log.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_progress.h"
#include "tests/sim/sim_record.h"

#ifdef KOFN_SIM_MUTANTS
enum sim_mutant sim_mutant;
#endif

#define CAMPAIGN_SEEDS 10000
#define MUTANT_SEEDS 20000 /* at most */

struct totals {
  uint64_t seeds, ops, acked, reads, unavailable, events, crashes, cuts, broken, unjudged;
  uint64_t failed_seed;
  bool failed;
  bool died; /* The failure is the end of the process, not the finding of a check. */
  char why[2048];
};

static struct {
  uint64_t seeds, from, seed;
  unsigned jobs;
  bool one, trace, twice, mutants, record, keep_going;
  const char *mutant, *bias;
} opts = {.from = 1};

static const struct {
  const char *name, *bias, *what;
} mutants[MUTANT_COUNT] = {
    [MUTANT_NONE] = {"none", "", "the code as it is"},
#define M(id, name, bias, what) [MUTANT_##id] = {name, bias, what}
    M(NAIVE_READ, "naive_read", "", "a read takes the newest version with k visible chunks"),
    M(WALL_CLOCK, "wall_clock", "", "versions come from the local clock alone"),
    M(CHECK_THEN_PUT, "check_then_put", "", "conditional writes without a promise round"),
    M(UNSETTLED_412, "unsettled_412", "race", "412 on a base that is not yet chosen"),
    M(W_IS_K, "w_is_k", "", "W = k"),
    M(RETRY_AFTER_NACK, "retry_after_nack", "race", "a partly accepted PUT goes again, blindly"),
    M(ROLL_FORWARD_BLIND, "roll_forward_blind", "reader_after_promise",
      "roll-forward ignores promises"),
    M(CHUNKS_VOTE, "chunks_vote", "rot race", "healthy chunks counted as votes"),
    M(SAME_VERSION, "same_version", "race clock", "equal versions are made and accepted"),
    M(EARLY_COMMIT, "early_commit", "crash", "COMMIT before W acknowledgements"),
    M(FLAG_WITHOUT_COUNT, "flag_without_count", "", "a drive flags a row when it accepts it"),
    M(STALE_ROUND, "stale_round", "race", "grants of an earlier promise round are counted"),
    M(ROLL_BACK, "roll_back", "", "what might be chosen is passed over"),
    M(ABSENT_BELOW_R, "absent_below_r", "", "404 from fewer than R drives"),
    M(NO_HOLDERS, "no_holders", "pull", "rows name no holders, and are judged by counting"),
    M(FEW_HOLDERS, "few_holders", "pull", "a row names fewer than Q holders"),
    M(HOLDERS_COUNTED, "holders_counted", "pull",
      "readers count Q rows where a holder lacks the row"),
    M(ACK_AT_W, "ack_at_w", "", "a PUT is answered at W acks although a holder is silent"),
    M(ADMIT_AT_Q, "admit_at_q", "write_reaches_q", "a write is answered before W drives have it"),
    M(CONFIRM_AT_W, "confirm_at_w", "pull", "a PUT confirms without waiting for its holders"),
    M(CONFIRM_OUTBID, "confirm_outbid", "holder_has_promised",
      "a PUT confirms although a holder has promised more"),
    M(SHORT_REPLIES, "short_replies", "many_writes_in_flight",
      "a read gets only eight rows from each drive"),
    M(FORWARD_REREADS, "forward_rereads", "stream_of_deletes",
      "a read starts over after it has rolled a row forward"),
    M(FORWARD_UNCHECKED, "forward_unchecked", "forward_fails",
      "a read returns a row that it has failed to roll forward"),
    M(CHUNKS_CHASED, "chunks_chased", "replaced_between_replies",
      "a GET looks only for the chunks of the newest version"),
    M(THINNED_IS_WHOLE, "thinned_is_whole", "mark_is_left_out",
      "a reply that leaves out marks is taken to have none there"),
    M(THINNED_IS_KILLED, "thinned_is_killed", "thinned_reply_lacks_row",
      "a version that a thinned reply lacks is taken to be killed"),
    M(MARK_UNASKED, "mark_unasked", "thinned_reply_lacks_row",
      "a gateway never probes for a mark that was left out"),
    M(MARKS_COUNTED, "marks_counted", "many_missed_kills",
      "a read passes on only a few marks before it fails"),
    M(RAISE_OVER_DEAD, "raise_over_dead", "dead_row_above_marks",
      "RESOLVE proposes above marks and leaves dead rows below"),
    M(DISCARD_OLDER, "discard_older", "slow_list_counts_older_row",
      "RESOLVE discards an undecided row below the chosen one"),
    M(OUTBID_CHUNK_DROPPED, "outbid_chunk_dropped", "promise_overtakes_chunk",
      "a drive keeps no chunk of a row that a promise refuses"),
    M(RECOVER_THIN, "recover_thin", "outbid_put_keeps_chunks",
      "a PUT settles its row without the chunk that a drive refused"),
    M(REFUSAL_IS_SILENCE, "refusal_is_silence", "holder_refuses_promise",
      "RESOLVE settles a row without a holder that has refused"),
    M(CONFIRM_HASTY, "confirm_hasty", "slow_holder_lacks_row",
      "a reader confirms without waiting for a slow holder"),
    M(LIST_HASTY, "list_hasty", "slow_survivors",
      "a list waits for a slow drive only before a confirmation"),
    M(CONFIRM_BLIND, "confirm_blind", "too_few_answer_for_a_while",
      "a reader confirms a row that it cannot decode"),
    M(CONFIRM_FORGOTTEN, "confirm_forgotten", "", "a drive acks a confirmation without storing it"),
    M(CONFIRM_BELOW_PROMISE, "confirm_below_promise", "confirmation_after_promise",
      "a drive confirms a row below its promise"),
    M(CONFIRM_DELETING, "confirm_deleting", "confirmation_after_delete",
      "a drive confirms a row of a DELETING bucket"),
    M(CONFIRMED_UNCOUNTED, "confirmed_uncounted", "holder_was_passed_over",
      "a holder that lacks a row disproves its confirmations"),
    M(HELD_IS_CONFIRMED, "held_is_confirmed", "reader_passes_holder_over",
      "a reader counts rows that are not confirmed towards Q"),
    M(DOUBT_DISPROVES, "doubt_disproves", "holder_rejoins",
      "a holder that has rejoined disproves a row"),
    M(DOUBT_UNCONFIRMED, "doubt_unconfirmed", "confirmer_rejoins",
      "a drive that has rejoined is taken not to have confirmed"),
    M(READ_BY_W, "read_by_w", "row_is_chosen_on_q", "a read asks N - W + 1 drives"),
    M(OLD_ROWS_BY_Q, "old_rows_by_q", "old_row_on_q",
      "a row without holders or confirmation is judged by Q, not by its pool's first W"),
    M(ACCEPT_BELOW_PROMISE, "accept_below_promise", "race", "ACCEPT ignores promises"),
    M(PROMISE_BELOW_PROMISE, "promise_below_promise", "race", "PROMISE ignores promises"),
    M(UNKNOWN_IS_NOTHING, "unknown_is_nothing", "", "503 \"nothing happened\" after an accept"),
    M(NO_FILE_SYNC, "no_file_sync", "power", "chunk files are not synced"),
    M(NO_DIR_SYNC, "no_dir_sync", "power", "chunk directories are not synced"),
    M(NO_SEGMENT_SYNC, "no_segment_sync", "power", "segments are not synced"),
    M(NO_SEGMENT_NAME, "no_segment_name", "power", "a new segment's directory is not synced"),
    M(APPENDED_UNSYNCED, "appended_unsynced", "power appended",
      "what a reader lane has appended is not synced"),
    M(APPENDED_UNNAMED, "appended_unnamed", "power appended",
      "the directory of a reader lane's segment is not synced"),
    M(PENDING_UNLINKED, "pending_unlinked", "race appended",
      "a segment is unlinked while entries are pending in it"),
    M(FULL_SEGMENT_UNSYNCED, "full_segment_unsynced", "power segments",
      "a batch syncs only the last of its segments"),
    M(GATHERED_AFTER_SYNC, "gathered_after_sync", "power",
      "gathered entries are written after the sync"),
    M(SEGMENT_GOES_EARLY, "segment_goes_early", "power", "a segment goes with its hindmost entry"),
    M(SWEEP_TAKES_NEW, "sweep_takes_new", "power", "the sweep frees what is being written"),
    M(GAPS_STAY, "gaps_stay", "power", "a start leaves the entries that no record names"),
    M(DROP_ACCEPTED, "drop_accepted", "", "an accepted row drops the older ones"),
    M(SUPERSEDED_BY_ACCEPTED, "superseded_by_accepted", "race",
      "\"superseded\" by a row that is only accepted"),
    M(CORRUPT_IS_ABSENT, "corrupt_is_absent", "rot", "a row that fails its CRC is no row"),
    M(UNIT_UNCHECKED, "unit_unchecked", "rot", "GET does not check the units' CRCs"),
    M(TRASH_NAMED, "trash_named", "crash", "a chunk goes with the first row that named it"),
    M(LIST_FLAGS_ONLY, "list_flags_only", "", "LIST believes flags alone"),
    M(PROMISE_FORGOTTEN, "promise_forgotten", "race", "promises are not stored"),
    M(BUCKET_UNCHECKED, "bucket_unchecked", "bucket", "drives accept rows of a DELETING bucket"),
    M(KILLED_COMES_BACK, "killed_comes_back", "version kill crash",
      "a drive accepts rows of a version that was killed there"),
    M(KILL_LEAVES_ROWS, "kill_leaves_rows", "version kill",
      "a drive keeps the rows of a version that is killed"),
    M(KILL_UNTOLD, "kill_untold", "version kill",
      "a reader believes a mark that W drives may not have"),
    M(KILL_ENDS_REPLY, "kill_ends_reply", "version_below_a_kill",
      "a reply that ended with a killed version counts below it"),
    M(DEAD_UNPROMISED, "dead_unpromised", "accept_without_promise",
      "a version is discarded that drives without the promise may yet accept"),
    M(STORED_IS_ACKED, "stored_is_acked", "accept_of_revived_row",
      "a drive acks a row that it has, below its promise"),
    M(KEEP_DROPPED, "keep_dropped", "version", "a later write drops versions that are to be kept"),
    M(PARTS_WITH_DEAD, "parts_with_dead", "dead_object_keeps_parts",
      "an object's row that was never chosen takes its parts along"),
    M(PARTS_LATE, "parts_late", "upload contest", "a drive takes parts of an upload that is over"),
    M(COMPLETE_TWICE, "complete_twice", "complete_after_overwrite",
      "an overtaken complete is proposed again above the later write"),
    M(ABORT_BLIND, "abort_blind", "upload contest",
      "an abort does not look whether a client completes the upload"),
    M(PENDING_UNNAMED, "pending_unnamed", "gateway_dies_before_straggler",
      "COMMIT leaves out the slots that have not answered yet"),
    M(SILENT_UNNAMED, "silent_unnamed", "only_flag_is_lost",
      "RESOLVE leaves out silent slots if a flag is in sight"),
    M(HEALED_EARLY, "healed_early", "", "a healer clears its slot whether or not REPAIR succeeded"),
    M(HEAL_UNCHOSEN, "heal_unchosen", "forget race", "a healer copies a row that is only accepted"),
    M(HEAL_UNVERIFIED, "heal_unverified", "rot", "a chunk counts as whole because it has a record"),
    M(HEAL_FROM_ONE, "heal_from_one", "delete late", "a healer copies whatever one drive has"),
    M(NO_TICKET, "no_ticket", "repair_after_purge", "REPAIR needs no ticket"),
    M(SURVEY_KEEPS_TICKETS, "survey_keeps_tickets", "repair_after_survey",
      "a quiet drive leaves tickets alone"),
    M(REPAIR_ENDED, "repair_ended", "upload late",
      "REPAIR ignores the ends of uploads and buckets"),
    M(OLD_CHUNK_STAYS, "old_chunk_stays", "rot",
      "a rebuilt chunk is thrown away where a record exists"),
    M(FLOOR_BY_DATE, "floor_by_date", "purge_after_leap", "a floor never passes the wall clock"),
    M(FLOOR_AT_ONCE, "floor_at_once", "slow_put_across_leap",
      "a floor does not wait for purge_after"),
    M(FUTURE_REFUSED, "future_refused", "lone_row_of_leap",
      "a drive refuses versions ahead of its clock"),
    M(SENTINEL_ADOPTED, "sentinel_adopted", "end_of_upload_is_read",
      "a gateway adopts the promise of an upload's end"),
    M(CLIENT_ID_ADOPTED, "client_id_adopted", "absent_version_far_ahead",
      "a drive adopts a client's version id"),
    M(UPLOAD_ID_BY_DATE, "upload_id_by_date", "upload_after_leap",
      "an upload's id begins with the date"),
    M(PONG_WITHOUT_VERSION, "pong_without_version", "floor_out_of_sight",
      "a PONG lacks the version clock"),
    M(WALL_UNBOUNDED, "wall_unbounded", "leap_to_last_version", "versions follow any wall clock"),
    M(SWEEP_BY_DATE, "sweep_by_date", "sweep_after_leap",
      "the sweep reads a row's age from its version"),
    M(FORGET_ABOVE_FLOOR, "forget_above_floor", "young_row_rots",
      "the heal drops a young unreadable row"),
    M(PROMISES_WITHOUT_FLOOR, "promises_without_floor", "accepts_after_tidy",
      "promises go although no floor covers them"),
    M(BELOW_BY_ROW, "below_by_row", "version crash",
      "the floor refuses BELOW by the row's version"),
    M(PURGE_LOW_FLOOR, "purge_low_floor", "promise_across_purge",
      "PURGE raises the floor only to the tombstone"),
    M(PURGE_WITHOUT_ONE, "purge_without_one", "delete crash", "N-1 quiet drives are enough"),
    M(PURGE_MARKERS, "purge_markers", "version", "delete markers are purged like tombstones"),
    M(PURGE_OVER_NULL, "purge_over_null", "null_killed_behind_a_drive",
      "the mark of a null version goes above an older null row"),
    M(SLOW_ROUND, "slow_round", "read_across_purge", "a round may outlast a purge"),
    M(BURIED_IS_ABSENT, "buried_is_absent", "crash", "a list takes a buried tombstone for no row"),
    M(NO_FENCE, "no_fence", "part_after_purge",
      "a drive takes parts of an upload that it has purged"),
    M(DELETED_FORGOTTEN, "deleted_forgotten", "bucket",
      "the record of a deleted bucket goes with its rows"),
    M(DELETING_IS_DELETED, "deleting_is_deleted", "bucket",
      "a drive drops the rows of a bucket that may be revived"),
    M(VOTES_WHILE_SYNCING, "votes_while_syncing", "forget race",
      "a drive that lost something votes before it has synced"),
    M(MOVE_WITHOUT_SYNC, "move_without_sync", "move race",
      "a slot's new drive votes before it has the rows"),
    M(NO_TRANCHE, "no_tranche", "old_layout_reads", "INSTALL retires no tranche"),
    M(FENCE_ON_R, "fence_on_r", "former_drive_is_cut_off",
      "R others fence a former drive that lives"),
    M(FENCE_WITH_NEWCOMER, "fence_with_newcomer", "former_drive_is_cut_off",
      "the new drive counts among the W that fence the former one"),
    M(ARRIVING_LISTS, "arriving_lists", "list_before_arrival",
      "a list counts a drive in a slot where it has not arrived"),
    M(REFUSED_CHUNK_DROPPED, "refused_chunk_dropped", "write_before_arrival",
      "a drive keeps no chunk of a slot in which it cannot vote"),
    M(PUT_STAYS_BEHIND, "put_stays_behind", "write_across_tranche",
      "a PUT leaves its chunk at a slot's former drive"),
    M(ACK_LEFT_BEHIND, "ack_left_behind", "gateway_stalls_in_move",
      "a PUT counts on a chunk that only a former drive has"),
    M(REPEAT_UNCHECKED, "repeat_unchecked", "gateway_stalls_in_move",
      "a repeated completion succeeds with fewer than W chunks"),
    M(EVICT_EARLY, "evict_early", "chunk_stays_behind",
      "a tranche ends before its new drives have the chunks"),
    M(EVICT_KEEPS_ENDS, "evict_keeps_ends", "told_end_is_evicted",
      "a former drive keeps the ends that it was told of"),
    M(END_IN_GONE_INSTANCE, "end_in_gone_instance", "end_comes_late",
      "an upload's end is copied into an instance that is gone"),
    M(GUARD_SPARES_OFFLINE, "guard_spares_offline", "offline_drive_is_guarded",
      "a drive that was offline evicts without comparing"),
    M(GUARD_IGNORES_CHUNKS, "guard_ignores_chunks", "last_chunk_is_guarded",
      "a drive evicts a chunk that the others need"),
    M(GUARD_SPARES_RESTORED, "guard_spares_restored", "restored_drive_is_guarded",
      "a restored drive wipes its rows after a trust"),
    M(GUARD_DROPS_UNCLAIMED, "guard_drops_unclaimed", "unclaimed_chunk_is_guarded",
      "a new index drops unclaimed chunks after a trust"),
    M(CHANGE_UNTOLD, "change_untold", "change_is_told", "a change tells no other host"),
    M(SILENT_HOST_IGNORED, "silent_host_ignored", "change_misses_a_host",
      "a change does not wait for a silent host"),
    M(READ_DATED_AT_END, "read_dated_at_end", "change_is_told",
      "a cache counts from the end of a read"),
    M(TRASH_TRUSTED, "trash_trusted", "slot_returns_to_rot",
      "a slot that comes back takes its old chunk unread"),
    M(SCRUB_SKIPS_UNFLAGGED, "scrub_skips_unflagged", "scrub_before_flag",
      "the scrub skips the chunk of an undecided row"),
    M(SCRUB_SKIPS_ENDED, "scrub_skips_ended", "proposal_during_scrub",
      "the scrub skips the chunk of a superseded row"),
    M(SCRUB_SKIPS_SUCCESSOR, "scrub_skips_successor", "proposal_after_sort",
      "the scrub skips a chunk whose sorted row was replaced"),
    M(DAMAGE_NOT_INHERITED, "damage_not_inherited", "proposal_before_heal",
      "a new proposal forgets that its chunk is damaged"),
    M(ROT_COPIED_EARLY, "rot_copied_early", "rot_beside_silent_former",
      "a move copies an unreadable row without waiting"),
    M(REJOIN_AWAITS_ITSELF, "rejoin_awaits_itself", "index_lost_in_layout_change",
      "a rejoin waits for a register that needs its own vote"),
    M(ROT_OUTLIVES_PUT, "rot_outlives_put", "rot_is_overwritten",
      "W unreadable rows stay below a newer write"),
    M(INSTANCE_REVIVED, "instance_revived", "register_goes_back",
      "a newer state revives an instance that was dropped"),
    M(CLONE_OF_LOST, "clone_of_lost", "former_drive_forgets",
      "a former drive that has lost its rows is taken at its word"),
    M(LOSS_UNASKED, "loss_unasked", "two_of_three_lost",
      "an empty drive is written off without a person's word"),
    M(AWAY_IS_LOST, "away_is_lost", "survivor_is_away",
      "a drive that is only away counts as written off"),
    M(NO_EVICT, "no_evict", "move", "a drive keeps the rows of slots that it has given away"),
    M(RESIZE_UNCOPIED, "resize_uncopied", "copies",
      "the system pool changes its N without copying rows"),
    M(GAIN_ON_OLD_R, "gain_on_old_r", "gain_behind_a_reader", "a gained slot copies the old N's R"),
    M(DROP_ON_R, "drop_on_r", "drop_behind_a_reader", "R drives fence the old N in a drop"),
    M(ODD_WITNESS, "odd_witness", "ack_of_leaving_slot", "the last of an odd N votes as it leaves"),
    M(WITNESS_IS_READ, "witness_is_read", "witness_is_read", "a witness counts among the R"),
    M(WITNESS_IS_BASE, "witness_is_base", "witness_promises", "a witness's rows are classified"),
    M(WITNESS_UNHEARD, "witness_unheard", "one_copy_gains_a_second", "a witness's row is no vote"),
    M(WITNESS_HEALS, "witness_heals", "purge_behind_a_copy", "a witness answers a purger"),
    M(OLD_N_IN_NEW_TRANCHE, "old_n_in_new_tranche", "put_sleeps_through_gains",
      "an operation takes the new tranche, and keeps its quorums"),
    M(DROP_KEEPS_TRANCHE, "drop_keeps_tranche", "write_after_eviction",
      "a dropped slot's drive takes writes after it has evicted"),
    M(DROPPED_STAYS_QUEUED, "dropped_stays_queued", "copies",
      "the heal queues go on naming a dropped slot"),
    M(ROT_STOPS_DROP, "rot_stops_drop", "rot_in_drop", "an unreadable row stops a drop"),
    M(NO_EPOCH, "no_epoch", "ack_of_former_life", "INSTALL retires no epoch"),
    M(NO_EPOCH_GRACE, "no_epoch_grace", "late_rejoin",
      "an epoch is retired before the gateways know the next"),
    M(SYNC_KEEPS_ROWS, "sync_keeps_rows", "snapshot delete", "a restored drive keeps its old rows"),
    M(SYNC_TAKES_VOTES, "sync_takes_votes", "dead_row_is_copied",
      "a syncing drive takes undecided rows as its own votes"),
    M(SYNC_FLAGS_ONLY, "sync_flags_only", "chosen_without_flag",
      "a syncing drive leaves undecided rows out"),
    M(SYNC_WITHOUT_FLOOR, "sync_without_floor", "promise_of_former_life",
      "a drive that has synced has forgotten its promises"),
    M(TRUST_WITHOUT_FLOOR, "trust_without_floor", "promise_before_trust",
      "a trusted drive has forgotten its promises"),
    M(COPY_UNNOTICED, "copy_unnoticed", "copy_dies_before_commit",
      "a drive votes although a copy has served in its place"),
    M(COPY_FORGOTTEN, "copy_forgotten", "original_dies_after_hello",
      "a host forgets a copy when the original greets it"),
    M(LOSS_TELLS_SERIAL, "loss_tells_serial", "original_dies_after_pong",
      "a drive tells its serial before it has recorded its loss"),
    M(SWEEP_EMPTY_INDEX, "sweep_empty_index", "forget race",
      "a drive that lost its index deletes its chunk files"),
    M(NO_TRACE, "no_trace", "trace_after_rejoin",
      "a drive that has synced says that it has no trace of an older upload"),
    M(USAGE_DROPS_UNFLAGGED, "usage_drops_unflagged", "",
      "a row that was never counted is taken off the counters"),
    M(USAGE_COUNTS_TWICE, "usage_counts_twice", "version amend",
      "a version that was proposed again counts twice"),
    M(QUOTA_IGNORES_CLAIMS, "quota_ignores_claims", "quota_race",
      "a loop takes room that another has claimed"),
    M(QUOTA_IGNORES_UNDECIDED, "quota_ignores_undecided", "quota_race",
      "a write is forgotten between its ack and its flag"),
    M(UNDECIDED_IS_WHOLE, "undecided_is_whole", "poll_before_commit",
      "the poll takes undecided rows for whole ones"),
    M(DAMAGED_IS_GONE, "damaged_is_gone", "two_damaged_chunks",
      "a damaged chunk is given up before it is rebuilt"),
    M(TWO_HEALERS, "two_healers", "version amend rot", "two rebuilds of one chunk run at once"),
    M(DELETING_ON_R, "deleting_on_r", "deleting_is_forgotten", "DELETING needs only R drives"),
    M(DIGEST_UNCOMPARED, "digest_uncompared", "source_is_forged",
      "a rebuilt chunk counts before its digest was compared"),
    M(OLDER_CHUNK, "older_chunk", "overwrite_is_missed",
      "the chunk of an older version stands for the new one"),
    M(PEERS_WORD, "peers_word", "false_report_of_damage",
      "a peer's word is enough to call a chunk damaged"),
    M(PURGE_ON_ONE_WORD, "purge_on_one_word", "tombstone_is_unqueued",
      "one quiet drive speaks for all"),
    M(REGISTER_FIRST, "register_first", "kill_of_locked_version",
      "a version's register goes before its mark is stored"),
    M(NO_JOURNAL, "no_journal", "rehome", "a mirror misses what is written behind its scan"),
    M(JOURNAL_GAP, "journal_gap", "rehome crash",
      "a mirror goes on after a drive has lost its journal"),
    M(ONE_READER, "one_reader", "rehome crash", "a mirror reads one drive of each partition"),
    M(SILENT_READER, "silent_reader", "rehome crash",
      "a drive that had nothing more once need not say so again"),
    M(IMPORT_UNCHOSEN, "import_unchosen", "dead_row_in_move",
      "a mirror copies rows that are only accepted"),
    M(SWITCH_UNDECIDED, "switch_undecided", "rehome",
      "a bucket changes its instance while a row is undecided"),
    M(NO_FREEZE, "no_freeze", "rehome", "a frozen instance takes writes"),
    M(OLD_INSTANCE_ANSWERS, "old_instance_answers", "read_of_old_instance",
      "the old instance answers reads after the switch"),
    M(PURGE_IN_MOVE, "purge_in_move", "rehome delete crash",
      "tombstones are purged while a bucket moves"),
    M(FEED_SUPERSEDED_UNNOTED, "feed_superseded_unnoted", "feed",
      "a vote for a superseded row leaves no entry"),
    M(FEED_CONFIRM_UNNOTED, "feed_confirm_unnoted", "feed pull",
      "an entry does not hear of its confirmation"),
    M(FEED_NOTE_LOST, "feed_note_lost", "feed race", "a row that is proposed again loses its note"),
    M(FEED_UNCOPIED, "feed_uncopied", "feed move forget", "a drive that syncs copies no entries"),
    M(FEED_UNCOUNTED, "feed_uncounted", "feed race", "a consumer gets every entry that it sees"),
    M(FEED_SILENCE_DISPROVES, "feed_silence_disproves", "feed pull",
      "a silent drive counts as lacking an entry"),
    M(FEED_DROP_UNFENCED, "feed_drop_unfenced", "feed stall",
      "an entry goes while its row may gain votes"),
    M(FEED_KEY_UNORDERED, "feed_key_unordered", "feed", "a key's next change does not wait"),
    M(FEED_GAP_UNNOTED, "feed_gap_unnoted", "feed", "a drive drops entries without a gap"),
    M(FOREIGN_UNLOOKED, "foreign_unlooked", "foreign",
      "an import looks for its version only in what the key holds"),
    M(FOREIGN_TWIN_CONFIRMED, "foreign_twin_confirmed", "foreign",
      "a dead attempt at a foreign version rolls forward"),
    M(BENEATH_ANYWHERE, "beneath_anywhere", "beneath",
      "a version beneath another ignores the rows below that"),
    M(BENEATH_UNNOTICED, "beneath_unnoticed", "beneath race",
      "a recovery trusts its earlier look for a twin"),
    M(BENEATH_FENCED, "beneath_fenced", "beneath feed late",
      "the feed takes its place for its promise"),
    M(BENEATH_AT_W, "beneath_at_w", "twin_on_a_silent_drive",
      "its place is chosen without the silent drives"),
    M(LATCH_NOT_SHARED, "latch_not_shared", "progress", "a write without a promise takes no latch"),
    M(LATCH_MINORITY, "latch_minority", "progress", "one drive too few grants a latch"),
    M(LATCH_PREEMPTED, "latch_preempted", "progress", "an older waiter gets a latch that is held"),
    M(LATCH_OLD_GRANT, "latch_old_grant", "progress",
      "a waiter counts the grants of earlier polls"),
    M(LATCH_NEVER_EXPIRES, "latch_never_expires", "latch pull", "a dead gateway keeps its latch"),
    M(RESOLVE_UNLATCHED, "resolve_unlatched", "progress",
      "RESOLVE takes its promises without the latch"),
    M(AMNESIA, "amnesia", "crash", "a drive that lost everything votes at once"),
    M(DISK_LIES, "disk_lies", "crash", "a crash takes acknowledged rows away"),
    M(OLD_SNAPSHOT, "old_snapshot", "snapshot", "a restored snapshot votes"),
#undef M
};

static double seconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void on_abort(int sig) {
  char line[64];
  /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c): the process ends right after this. */
  int n = snprintf(line, sizeof line, "seed %llu ends with signal %d\n",
                   sim_current ? (unsigned long long)sim_current->seed : 0ull, sig);
  if (write(STDERR_FILENO, line, (size_t)n) < 0) _exit(3);
  signal(sig, SIG_DFL);
  raise(sig);
}

static void total_add(struct totals *t, const struct sim_result *r) {
  t->seeds++;
  t->ops += r->ops;
  t->acked += r->acked;
  t->reads += r->reads;
  t->unavailable += r->unavailable;
  t->events += r->events;
  t->crashes += r->crashes;
  t->cuts += r->cuts;
  t->broken += r->broken;
  t->unjudged += r->unjudged;
}

static void run_one(uint64_t seed, bool trace, struct sim_result *r) {
  struct sim_options opt = {.trace = trace, .out = stdout, .print_history = trace};
  sim_seed(seed, &opt, r);
}

static int run_seed(void) {
  struct sim_result r, again;
  run_one(opts.seed, opts.trace, &r);
  printf("seed %llu: %s%s (%u operations, %u acknowledged, %u reads, %u events, hash %016llx)\n",
         (unsigned long long)opts.seed, r.failed ? "FAILED: " : "passed", r.why, r.ops, r.acked,
         r.reads, r.events, (unsigned long long)r.hash);
  if (opts.twice) {
    run_one(opts.seed, false, &again);
    if (again.hash != r.hash || again.failed != r.failed) {
      printf("the second run differs: hash %016llx\n", (unsigned long long)again.hash);
      return 1;
    }
  }
  return r.failed;
}

/* Seeds from, from + step, ... of this process. */
static void run_stripe(uint64_t from, uint64_t step, uint64_t count, struct totals *t) {
  for (uint64_t i = 0; i < count; i++) {
    struct sim_result r;
    run_one(from + i * step, false, &r);
    total_add(t, &r);
    if (!r.failed) continue;
    if (!t->failed) {
      t->failed = true;
      t->failed_seed = from + i * step;
      memcpy(t->why, r.why, sizeof t->why);
    }
    if (!opts.keep_going) return;
    printf("seed %llu FAILED: %s\n", (unsigned long long)from + i * step, r.why);
    fflush(stdout);
  }
}

/* In a process of its own, so that a failed assertion is a result too. */
static pid_t child_start(uint64_t from, uint64_t step, uint64_t count, int *ret_fd) {
  int fds[2];
  fflush(stdout);
  if (pipe(fds) < 0) abort();
  pid_t pid = fork();
  if (pid < 0) abort();
  if (pid == 0) {
    struct totals t = {0};
    close(fds[0]);
    run_stripe(from, step, count, &t);
    if (write(fds[1], &t, sizeof t) != (ssize_t)sizeof t) _exit(3);
    fflush(stdout);
    if (t.failed) _exit(0); /* A failed seed frees nothing, which LeakSanitizer would report. */
    exit(0);
  }
  close(fds[1]);
  *ret_fd = fds[0];
  return pid;
}

static void child_end(pid_t pid, int fd, struct totals *t) {
  int status;
  memset(t, 0, sizeof *t);
  size_t got = 0;
  for (ssize_t n; got < sizeof *t && (n = read(fd, (char *)t + got, sizeof *t - got)) > 0;)
    got += (size_t)n;
  close(fd);
  waitpid(pid, &status, 0);
  if (got == sizeof *t && WIFEXITED(status) && WEXITSTATUS(status) == 0) return;
  memset(t, 0, sizeof *t);
  t->failed = t->died = true;
  snprintf(t->why, sizeof t->why, "the process ended with status %#x (see above)", status);
}

static int run_campaign(void) {
  pid_t pids[64];
  int fds[64];
  struct totals all = {0};
  double began = seconds();
  unsigned jobs = MIN(MAX(opts.jobs, 1u), 64u);
  for (unsigned j = 0; j < jobs; j++) {
    uint64_t count = opts.seeds / jobs + (j < opts.seeds % jobs);
    pids[j] = child_start(opts.from + j, jobs, count, &fds[j]);
  }
  for (unsigned j = 0; j < jobs; j++) {
    struct totals t;
    child_end(pids[j], fds[j], &t);
    if (t.failed) printf("FAILED: seed %llu: %s\n", (unsigned long long)t.failed_seed, t.why);
    all.failed |= t.failed;
    uint64_t *to = &all.seeds, *from = &t.seeds;
    for (unsigned i = 0; i < 10; i++) to[i] += from[i];
  }
  double took = seconds() - began;
  printf(
      "%llu seeds in %.1f s (%.0f a second and process): %llu operations, %llu writes "
      "acknowledged, %llu reads checked, %llu times 503, %llu crashes, %llu cuts, %llu broken "
      "chunks or drives, %llu events, %llu histories too long to judge\n",
      (unsigned long long)all.seeds, took, (double)all.seeds / took / jobs,
      (unsigned long long)all.ops, (unsigned long long)all.acked, (unsigned long long)all.reads,
      (unsigned long long)all.unavailable, (unsigned long long)all.crashes,
      (unsigned long long)all.cuts, (unsigned long long)all.broken, (unsigned long long)all.events,
      (unsigned long long)all.unjudged);
  printf(all.failed ? "FAILED\n" : "passed\n");
  return all.failed;
}

#ifdef KOFN_SIM_MUTANTS
static struct totals mutant_play(enum sim_mutant m, uint64_t from, uint64_t count) {
  struct totals t;
  int fd;
  sim_mutant = m;
  pid_t pid = child_start(from, 1, count, &fd);
  child_end(pid, fd, &t);
  return t;
}

/* A seed has caught a mutant only if a check fails with it, and the seed passes without it. */
static bool mutant_catch(enum sim_mutant m, struct catching_seed *known) {
  struct totals t = {0};
  sim_bias = opts.bias ? opts.bias : mutants[m].bias;
  if (!opts.bias && opts.from == 1) {
    if (known->seed) t = mutant_play(m, known->seed, 1);
    if (!t.failed) catching_seed_warn_stale(known);
  }
  if (!t.failed) t = mutant_play(m, opts.from, opts.seeds);
  const bool caught = t.failed && !t.died && !mutant_play(MUTANT_NONE, t.failed_seed, 1).failed;
  printf("| %s | %s | %s | ", mutants[m].name, mutants[m].what, sim_bias);
  if (caught)
    printf("%llu", (unsigned long long)t.failed_seed);
  else if (t.died)
    printf("**the simulator died**");
  else if (t.failed)
    printf("**seed %llu fails without it too**", (unsigned long long)t.failed_seed);
  else
    printf("**not in %llu**", (unsigned long long)t.seeds);
  printf(" | %s |\n", t.why);
  fflush(stdout);
  if (caught && !opts.bias) known->seed = t.failed_seed;
  return caught;
}

static int run_mutants(enum sim_mutant only) {
  struct catching_seed known[MUTANT_COUNT] = {{0}};
  bool passed = true;
  puts("| mutant | what is wrong | bias of the seeds | seed | seen as |\n|---|---|---|---|---|");
  for (enum sim_mutant m = MUTANT_NONE + 1; m < MUTANT_COUNT; m++) {
    known[m] = catching_seed_load(CATCHING_SEEDS_PATH, mutants[m].name);
    if (only == MUTANT_NONE || only == m) passed &= mutant_catch(m, &known[m]);
  }
  if (opts.record) catching_seeds_store(CATCHING_SEEDS_PATH, known, ARRAY_LEN(known));
  return !passed;
}

static enum sim_mutant mutant_find(const char *name) {
  for (enum sim_mutant m = MUTANT_NONE + 1; m < MUTANT_COUNT; m++)
    if (strcmp(name, mutants[m].name) == 0) return m;
  fprintf(stderr, "kofn-sim: %s is no mutant\n", name);
  exit(2);
}
#endif

static uint64_t number(const char *text) {
  char *end;
  uint64_t n = strtoull(text, &end, 10);
  if (*text && !*end) return n;
  fprintf(stderr, "kofn-sim: %s is no number\n", text);
  exit(2);
}

static void parse(int argc, char **argv) {
  static const struct option options[] = {
      {"seeds", 1, nullptr, 'n'},   {"from", 1, nullptr, 'f'},   {"jobs", 1, nullptr, 'j'},
      {"seed", 1, nullptr, 's'},    {"trace", 0, nullptr, 't'},  {"twice", 0, nullptr, '2'},
      {"mutants", 0, nullptr, 'm'}, {"mutant", 1, nullptr, 'M'}, {"keep-going", 0, nullptr, 'k'},
      {"bias", 1, nullptr, 'b'},    {"record", 0, nullptr, 'r'}, {nullptr, 0, nullptr, 0}};
  for (int c; (c = getopt_long(argc, argv, "", options, nullptr)) != -1;) {
    if (c == 'n')
      opts.seeds = number(optarg);
    else if (c == 'f')
      opts.from = number(optarg);
    else if (c == 'j')
      opts.jobs = (unsigned)number(optarg);
    else if (c == 's')
      opts.seed = number(optarg), opts.one = true;
    else if (c == 't')
      opts.trace = true;
    else if (c == '2')
      opts.twice = true;
    else if (c == 'm')
      opts.mutants = true;
    else if (c == 'M')
      opts.mutant = optarg;
    else if (c == 'r')
      opts.record = true;
    else if (c == 'k')
      opts.keep_going = true;
    else if (c == 'b')
      opts.bias = optarg;
    else
      exit(2);
  }
}

int main(int argc, char **argv) {
  log_setup(LOG_ERROR, nullptr);
  parse(argc, argv);
  signal(SIGABRT, on_abort);
  signal(SIGSEGV, on_abort);
  if (opts.bias) sim_bias = opts.bias;
  sim_prefers_races = opts.mutants || opts.mutant;
  if (opts.seeds == 0) opts.seeds = opts.mutants ? MUTANT_SEEDS : CAMPAIGN_SEEDS;
  if (opts.jobs == 0) opts.jobs = (unsigned)MAX(sysconf(_SC_NPROCESSORS_ONLN), 1L);
#ifdef KOFN_SIM_MUTANTS
  if (opts.mutant) sim_mutant = mutant_find(opts.mutant);
  if (opts.mutants) return run_mutants(sim_mutant);
  if (!opts.bias) sim_bias = mutants[sim_mutant].bias;
#endif
  return opts.one ? run_seed() : run_campaign();
}
