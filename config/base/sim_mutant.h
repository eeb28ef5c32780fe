/* sim_mutant.h: rules broken on purpose, to see that the simulator notices (tests/sim/MUTANTS.md).
 *
 * Only the simulator's own build defines KOFN_SIM_MUTANTS. Everywhere else MUTANT() is the constant
 * false, so that no line of a mutant is in any other binary. */
#ifndef KOFN_CONFIG_BASE_SIM_MUTANT_H
#define KOFN_CONFIG_BASE_SIM_MUTANT_H

enum sim_mutant {
  MUTANT_NONE,
  MUTANT_NAIVE_READ,             /* the newest version with k visible chunks wins */
  MUTANT_WALL_CLOCK,             /* versions from the local clock alone */
  MUTANT_CHECK_THEN_PUT,         /* conditional writes without a promise */
  MUTANT_UNSETTLED_412,          /* "condition false" on a base that is not yet chosen */
  MUTANT_W_IS_K,                 /* W = k, not a majority */
  MUTANT_RETRY_AFTER_NACK,       /* a PUT that was partly accepted goes again at a new version */
  MUTANT_ROLL_FORWARD_BLIND,     /* roll-forward ignores promises */
  MUTANT_CHUNKS_VOTE,            /* healthy chunks counted as votes */
  MUTANT_SAME_VERSION,           /* no nonce, and an equal version is accepted */
  MUTANT_EARLY_COMMIT,           /* COMMIT goes out before W drives acknowledged */
  MUTANT_FLAG_WITHOUT_COUNT,     /* a row is flagged as chosen when it is accepted */
  MUTANT_STALE_ROUND,            /* grants of an earlier promise round are counted */
  MUTANT_ROLL_BACK,              /* what might be chosen is passed over */
  MUTANT_ABSENT_BELOW_R,         /* "no such key" from fewer than R drives */
  MUTANT_NO_HOLDERS,             /* rows name no holders, and are judged by counting */
  MUTANT_FEW_HOLDERS,            /* a row names fewer than Q holders */
  MUTANT_HOLDERS_COUNTED,        /* readers count Q rows where a holder lacks the row */
  MUTANT_ACK_AT_W,               /* a PUT is answered at W acks although a holder is silent */
  MUTANT_ADMIT_AT_Q,             /* a write is answered before W drives have it */
  MUTANT_CONFIRM_AT_W,           /* a PUT confirms without waiting for its holders */
  MUTANT_CONFIRM_OUTBID,         /* a PUT confirms although a holder has promised more */
  MUTANT_SHORT_REPLIES,          /* a read gets only eight rows from each drive */
  MUTANT_FORWARD_REREADS,        /* a read starts over after it has rolled a row forward */
  MUTANT_FORWARD_UNCHECKED,      /* a read returns a row that it has failed to roll forward */
  MUTANT_CHUNKS_CHASED,          /* a GET looks only for the chunks of the newest version */
  MUTANT_THINNED_IS_WHOLE,       /* a reply that leaves out marks is taken to have none there */
  MUTANT_THINNED_IS_KILLED,      /* a version that a thinned reply lacks is taken to be killed */
  MUTANT_MARK_UNASKED,           /* a gateway never probes for a mark that was left out */
  MUTANT_MARKS_COUNTED,          /* a read passes on only a few marks before it fails */
  MUTANT_RAISE_OVER_DEAD,        /* RESOLVE proposes above marks and leaves dead rows below */
  MUTANT_DISCARD_OLDER,          /* RESOLVE discards an undecided row below the chosen one */
  MUTANT_OUTBID_CHUNK_DROPPED,   /* a drive keeps no chunk of a row that a promise refuses */
  MUTANT_RECOVER_THIN,           /* a PUT settles its row without the chunk that a drive refused */
  MUTANT_REFUSAL_IS_SILENCE,     /* RESOLVE settles a row without a holder that has refused */
  MUTANT_CONFIRM_HASTY,          /* a reader confirms without waiting for a slow holder */
  MUTANT_LIST_HASTY,             /* a list waits for a slow drive only before a confirmation */
  MUTANT_CONFIRM_BLIND,          /* a reader confirms a row that it cannot decode */
  MUTANT_CONFIRM_FORGOTTEN,      /* a drive acks a confirmation without storing it */
  MUTANT_CONFIRM_BELOW_PROMISE,  /* a drive confirms a row below its promise */
  MUTANT_CONFIRM_DELETING,       /* a drive confirms a row of a DELETING bucket */
  MUTANT_CONFIRMED_UNCOUNTED,    /* a holder that lacks a row disproves its confirmations */
  MUTANT_HELD_IS_CONFIRMED,      /* a reader counts rows that are not confirmed towards Q */
  MUTANT_DOUBT_DISPROVES,        /* a holder that has rejoined disproves a row */
  MUTANT_DOUBT_UNCONFIRMED,      /* a drive that has rejoined is taken not to have confirmed */
  MUTANT_READ_BY_W,              /* a read asks N - W + 1 drives */
  MUTANT_OLD_ROWS_BY_Q,          /* a row of level 2 is judged by Q, not by its pool's first W */
  MUTANT_ACCEPT_BELOW_PROMISE,   /* a drive accepts below its promise */
  MUTANT_PROMISE_BELOW_PROMISE,  /* a drive promises below its promise */
  MUTANT_UNKNOWN_IS_NOTHING,     /* "nothing happened" after some drive accepted */
  MUTANT_NO_FILE_SYNC,           /* the chunk file is not synced before its row */
  MUTANT_NO_DIR_SYNC,            /* the file's directory is not synced before its row */
  MUTANT_NO_SEGMENT_SYNC,        /* a segment is not synced before its rows */
  MUTANT_NO_SEGMENT_NAME,        /* a new segment's directory is not synced */
  MUTANT_FULL_SEGMENT_UNSYNCED,  /* a batch syncs only the last of its segments */
  MUTANT_APPENDED_UNSYNCED,      /* what a reader lane has appended is not synced */
  MUTANT_APPENDED_UNNAMED,       /* the directory of its segment is not synced */
  MUTANT_PENDING_UNLINKED,       /* a segment is unlinked while entries are pending in it */
  MUTANT_GATHERED_AFTER_SYNC,    /* gathered entries are written after the sync */
  MUTANT_SEGMENT_GOES_EARLY,     /* a segment is unlinked with its hindmost entry */
  MUTANT_SWEEP_TAKES_NEW,        /* the sweep frees what is being written */
  MUTANT_GAPS_STAY,              /* a start leaves the entries that no record names */
  MUTANT_DROP_ACCEPTED,          /* an accepted row, not chosen, drops the older ones */
  MUTANT_SUPERSEDED_BY_ACCEPTED, /* "superseded" by a row that is only accepted */
  MUTANT_CORRUPT_IS_ABSENT,      /* a row that cannot be read is no row */
  MUTANT_UNIT_UNCHECKED,         /* GET believes the units it fetched */
  MUTANT_TRASH_NAMED,            /* a chunk goes with the first of the rows that name it */
  MUTANT_LIST_FLAGS_ONLY,        /* LIST shows what is flagged, whatever may be chosen above it */
  MUTANT_PROMISE_FORGOTTEN,      /* the promise is not stored */
  MUTANT_BUCKET_UNCHECKED,       /* a drive accepts rows of a bucket that is being deleted */
  MUTANT_KILLED_COMES_BACK,      /* a drive accepts rows of a version that was killed there */
  MUTANT_KILL_LEAVES_ROWS,       /* a drive keeps the rows of a killed version */
  MUTANT_KILL_UNTOLD,            /* a reader believes a mark that W drives may not have */
  MUTANT_KILL_ENDS_REPLY,        /* a reply that ended with a killed version counts below it */
  MUTANT_DEAD_UNPROMISED,        /* a row counts as dead while a drive can still accept it */
  MUTANT_STORED_IS_ACKED,        /* a drive acks a row that it has, below its promise */
  MUTANT_KEEP_DROPPED,           /* a later write drops versions that were to be kept */
  MUTANT_PARTS_WITH_DEAD,        /* an object's row that was never chosen takes its parts along */
  MUTANT_PARTS_LATE,             /* a drive takes parts of an upload that is over */
  MUTANT_COMPLETE_TWICE,         /* an overtaken complete is proposed again above the later write */
  MUTANT_ABORT_BLIND,            /* an abort ignores a concurrent completion */
  MUTANT_PENDING_UNNAMED,        /* COMMIT leaves out the slots that have not answered yet */
  MUTANT_SILENT_UNNAMED,         /* RESOLVE leaves out silent slots if a flag is in sight */
  MUTANT_HEALED_EARLY,           /* a healer clears its slot whether or not REPAIR succeeded */
  MUTANT_HEAL_UNCHOSEN,          /* a healer copies a row that is only accepted */
  MUTANT_HEAL_UNVERIFIED,        /* a chunk counts as whole because it has a record */
  MUTANT_HEAL_FROM_ONE,          /* a healer copies whatever one drive has */
  MUTANT_NO_TICKET,              /* REPAIR needs no ticket */
  MUTANT_SURVEY_KEEPS_TICKETS,   /* a quiet drive leaves tickets alone */
  MUTANT_REPAIR_ENDED,           /* REPAIR ignores the ends of uploads and buckets */
  MUTANT_OLD_CHUNK_STAYS,        /* a rebuilt chunk is thrown away where a record exists */
  MUTANT_DAMAGED_IS_GONE,        /* a damaged chunk is given up before it is rebuilt */
  MUTANT_TWO_HEALERS,            /* two rebuilds of one chunk run at once */
  MUTANT_DELETING_ON_R,          /* DELETING needs only R drives */
  MUTANT_FLOOR_BY_DATE,          /* a floor never passes the wall clock */
  MUTANT_FLOOR_AT_ONCE,          /* a floor does not wait for purge_after */
  MUTANT_FUTURE_REFUSED,         /* a drive refuses versions ahead of its clock */
  MUTANT_SENTINEL_ADOPTED,       /* a gateway adopts the promise of an upload's end */
  MUTANT_CLIENT_ID_ADOPTED,      /* a drive adopts a client's version id */
  MUTANT_UPLOAD_ID_BY_DATE,      /* an upload's id begins with the date */
  MUTANT_PONG_WITHOUT_VERSION,   /* a PONG lacks the version clock */
  MUTANT_WALL_UNBOUNDED,         /* versions follow any wall clock */
  MUTANT_SWEEP_BY_DATE,          /* the sweep reads a row's age from its version */
  MUTANT_FORGET_ABOVE_FLOOR,     /* the heal drops a young unreadable row */
  MUTANT_PROMISES_WITHOUT_FLOOR, /* promises go although no floor covers them */
  MUTANT_BELOW_BY_ROW,           /* the floor refuses BELOW by the row's version */
  MUTANT_PURGE_LOW_FLOOR,        /* PURGE raises the floor only to the tombstone */
  MUTANT_PURGE_WITHOUT_ONE,      /* N-1 quiet drives are enough */
  MUTANT_PURGE_MARKERS,          /* delete markers are purged like tombstones */
  MUTANT_PURGE_OVER_NULL,        /* the mark of a null version goes above an older null row */
  MUTANT_SLOW_ROUND,             /* a round may outlast a purge */
  MUTANT_BURIED_IS_ABSENT,       /* a list takes a buried tombstone for no row */
  MUTANT_NO_FENCE,               /* a drive takes parts of an upload that it has purged */
  MUTANT_DELETED_FORGOTTEN,      /* the record of a deleted bucket goes with its rows */
  MUTANT_DELETING_IS_DELETED,    /* a drive drops the rows of a bucket that may be revived */
  MUTANT_VOTES_WHILE_SYNCING,    /* a drive that lost something votes before it has synced */
  MUTANT_NO_EPOCH,               /* INSTALL retires no epoch */
  MUTANT_NO_EPOCH_GRACE,         /* an epoch is retired before the gateways know the next */
  MUTANT_SYNC_KEEPS_ROWS,        /* a restored drive keeps its old rows */
  MUTANT_SYNC_TAKES_VOTES,       /* a syncing drive takes undecided rows as its own votes */
  MUTANT_SYNC_FLAGS_ONLY,        /* a syncing drive leaves undecided rows out */
  MUTANT_SYNC_WITHOUT_FLOOR,     /* a drive that has synced has forgotten its promises */
  MUTANT_TRUST_WITHOUT_FLOOR,    /* a trusted drive has forgotten its promises */
  MUTANT_COPY_UNNOTICED,         /* a drive votes although a copy has served in its place */
  MUTANT_COPY_FORGOTTEN,         /* a host forgets a copy when the original greets it */
  MUTANT_LOSS_TELLS_SERIAL,      /* a drive tells its serial before it has recorded its loss */
  MUTANT_SWEEP_EMPTY_INDEX,      /* a drive that lost its index deletes its chunk files */
  MUTANT_NO_TRACE, /* a drive that has synced says that it has no trace of an older upload */
  MUTANT_UNDECIDED_IS_WHOLE,      /* the poll takes undecided rows for whole ones */
  MUTANT_MOVE_WITHOUT_SYNC,       /* a slot's new drive votes before it has the rows */
  MUTANT_NO_TRANCHE,              /* INSTALL retires no tranche */
  MUTANT_FENCE_ON_R,              /* R others fence a former drive that lives */
  MUTANT_FENCE_WITH_NEWCOMER,     /* the new drive counts among the W that fence the former one */
  MUTANT_ARRIVING_LISTS,          /* a list counts a drive in a slot where it has not arrived */
  MUTANT_REFUSED_CHUNK_DROPPED,   /* a drive keeps no chunk of a slot in which it cannot vote */
  MUTANT_PUT_STAYS_BEHIND,        /* a PUT leaves its chunk at a slot's former drive */
  MUTANT_ACK_LEFT_BEHIND,         /* a PUT counts on a chunk that only a former drive has */
  MUTANT_REPEAT_UNCHECKED,        /* a repeated completion succeeds with fewer than W chunks */
  MUTANT_EVICT_EARLY,             /* a tranche ends before its new drives have the chunks */
  MUTANT_EVICT_KEEPS_ENDS,        /* a former drive keeps the ends that it was told of */
  MUTANT_END_IN_GONE_INSTANCE,    /* an upload's end is copied into an instance that is gone */
  MUTANT_TRASH_TRUSTED,           /* a slot that comes back takes its old chunk unread */
  MUTANT_SCRUB_SKIPS_UNFLAGGED,   /* the scrub skips the chunk of an undecided row */
  MUTANT_SCRUB_SKIPS_ENDED,       /* the scrub skips the chunk of a superseded row */
  MUTANT_SCRUB_SKIPS_SUCCESSOR,   /* the scrub skips a chunk whose sorted row was replaced */
  MUTANT_DAMAGE_NOT_INHERITED,    /* a new proposal forgets that its chunk is damaged */
  MUTANT_ROT_COPIED_EARLY,        /* a move copies an unreadable row without waiting */
  MUTANT_REJOIN_AWAITS_ITSELF,    /* a rejoin waits for a register that needs its own vote */
  MUTANT_ROT_OUTLIVES_PUT,        /* W unreadable rows stay below a newer write */
  MUTANT_INSTANCE_REVIVED,        /* a newer state revives an instance that was dropped */
  MUTANT_CLONE_OF_LOST,           /* a former drive that has lost its rows is taken at its word */
  MUTANT_LOSS_UNASKED,            /* an empty drive is written off without a person's word */
  MUTANT_AWAY_IS_LOST,            /* a drive that is only away counts as written off */
  MUTANT_NO_EVICT,                /* a drive keeps the rows of slots that it has given away */
  MUTANT_RESIZE_UNCOPIED,         /* the system pool changes its N without copying rows */
  MUTANT_GAIN_ON_OLD_R,           /* a gained slot copies the R of the old N */
  MUTANT_DROP_ON_R,               /* R drives fence the old N in a drop */
  MUTANT_ODD_WITNESS,             /* the last of an odd number of slots votes as it comes or goes */
  MUTANT_WITNESS_IS_READ,         /* a witness counts among the R of a read */
  MUTANT_WITNESS_IS_BASE,         /* the rows in a witness's promise are classified */
  MUTANT_WITNESS_UNHEARD,         /* a reader does not count a witness's row as a vote */
  MUTANT_WITNESS_HEALS,           /* a witness answers healers and purgers */
  MUTANT_OLD_N_IN_NEW_TRANCHE,    /* an operation takes the new tranche, and keeps its quorums */
  MUTANT_DROP_KEEPS_TRANCHE,      /* a dropped slot's drive takes writes after it has evicted */
  MUTANT_DROPPED_STAYS_QUEUED,    /* the heal queues go on naming a dropped slot */
  MUTANT_ROT_STOPS_DROP,          /* an unreadable row and a drop wait for each other */
  MUTANT_USAGE_DROPS_UNFLAGGED,   /* a row that was never counted is taken off the counters */
  MUTANT_USAGE_COUNTS_TWICE,      /* a version that was proposed again counts twice */
  MUTANT_QUOTA_IGNORES_CLAIMS,    /* a loop takes room that another has claimed */
  MUTANT_QUOTA_IGNORES_UNDECIDED, /* a write is forgotten between its ack and its flag */
  MUTANT_DIGEST_UNCOMPARED,       /* a rebuilt chunk counts before its digest was compared */
  MUTANT_OLDER_CHUNK,             /* the chunk of an older version stands for the new one */
  MUTANT_PEERS_WORD,              /* a peer's word is enough to call a chunk damaged */
  MUTANT_PURGE_ON_ONE_WORD,       /* one quiet drive speaks for all */
  MUTANT_REGISTER_FIRST,          /* a version's register goes before its mark is stored */
  MUTANT_NO_JOURNAL,              /* a mirror misses what is written behind its scan */
  MUTANT_JOURNAL_GAP,             /* a mirror goes on after a drive has lost its journal */
  MUTANT_ONE_READER,              /* a mirror reads one drive of each partition */
  MUTANT_SILENT_READER,           /* a drive that had nothing more once need not say so again */
  MUTANT_IMPORT_UNCHOSEN,         /* a mirror copies rows that are only accepted */
  MUTANT_SWITCH_UNDECIDED,        /* a bucket changes its instance while a row is undecided */
  MUTANT_NO_FREEZE,               /* a frozen instance takes writes */
  MUTANT_OLD_INSTANCE_ANSWERS,    /* the old instance answers reads after the switch */
  MUTANT_PURGE_IN_MOVE,           /* tombstones are purged while a bucket moves */
  MUTANT_FEED_SUPERSEDED_UNNOTED, /* a vote for a superseded row leaves no entry */
  MUTANT_FEED_CONFIRM_UNNOTED,    /* an entry does not hear of its confirmation */
  MUTANT_FEED_NOTE_LOST,          /* a row that is proposed again loses its note */
  MUTANT_FEED_UNCOPIED,           /* a drive that syncs copies no entries */
  MUTANT_FEED_UNCOUNTED,          /* a consumer gets every entry that it sees */
  MUTANT_FEED_SILENCE_DISPROVES,  /* a silent drive counts as lacking an entry */
  MUTANT_FEED_DROP_UNFENCED,      /* an entry goes while its row may gain votes */
  MUTANT_FEED_KEY_UNORDERED,      /* a key's next change does not wait */
  MUTANT_FEED_GAP_UNNOTED,        /* a drive drops entries without a gap */
  MUTANT_FOREIGN_UNLOOKED,        /* an import looks for its version only in what the key holds */
  MUTANT_FOREIGN_TWIN_CONFIRMED,  /* a dead attempt at a foreign version rolls forward */
  MUTANT_BENEATH_ANYWHERE,        /* a version beneath another ignores the rows below that */
  MUTANT_BENEATH_UNNOTICED,       /* a recovery trusts its earlier look for a twin */
  MUTANT_BENEATH_FENCED,          /* the feed takes its place for its promise */
  MUTANT_BENEATH_AT_W,            /* its place is chosen without the silent drives */
  MUTANT_LATCH_NOT_SHARED,        /* a write without a promise takes no latch */
  MUTANT_LATCH_MINORITY,          /* one drive too few grants a latch */
  MUTANT_LATCH_PREEMPTED,         /* an older waiter gets a latch that is held */
  MUTANT_LATCH_OLD_GRANT,         /* a waiter counts the grants of earlier polls */
  MUTANT_LATCH_NEVER_EXPIRES,     /* a dead gateway keeps its latch */
  MUTANT_RESOLVE_UNLATCHED,       /* RESOLVE takes its promises without the latch */
  MUTANT_GUARD_SPARES_OFFLINE,    /* a drive that was offline evicts without comparing */
  MUTANT_GUARD_IGNORES_CHUNKS,    /* a drive evicts a chunk that the others need */
  MUTANT_GUARD_SPARES_RESTORED,   /* a restored drive wipes its rows after a trust */
  MUTANT_GUARD_DROPS_UNCLAIMED,   /* a new index drops unclaimed chunks after a trust */
  MUTANT_CHANGE_UNTOLD,           /* a change is answered without a word to the other hosts */
  MUTANT_SILENT_HOST_IGNORED,     /* a change does not wait for the cache of a silent host */
  MUTANT_READ_DATED_AT_END,       /* a cache entry's age counts from the end of its read */
  /* These mutants break the simulated machines, not the code. */
  MUTANT_AMNESIA,      /* a drive that lost everything votes again at once */
  MUTANT_DISK_LIES,    /* a crash takes acknowledged rows away */
  MUTANT_OLD_SNAPSHOT, /* a restored snapshot votes */
  MUTANT_COUNT
};

#ifdef KOFN_SIM_MUTANTS
extern enum sim_mutant sim_mutant;
#define MUTANT(name) (sim_mutant == MUTANT_##name)
#else
#define MUTANT(name) 0
#endif

#endif
