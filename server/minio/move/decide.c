/* decide.c: see decide.h. */
#include "server/minio/move/decide.h"

/* ---- a start ---- */

static const char *given_digits(const struct move_options *o) {
  return o->accept[0] == 'k' || o->accept[0] == 'd' ? o->accept + 1 : "";
}

bool code_is_given(const char *code, const struct move_options *o) {
  return strcmp(given_digits(o), code + 1) == 0;
}

bool code_permits_copy(const char *code, const struct move_options *o) {
  return strncmp(given_digits(o), code + 1, MOVE_CODE_EARLY_DIGITS) == 0;
}

bool move_is_accepted(const struct move_record *r, const struct move_options *o) {
  return r->concluded && (!r->code[0] || code_is_given(r->code, o));
}

bool move_is_current(const struct move_record *r, const struct move_options *o,
                     struct move_facts facts) {
  if (!move_is_accepted(r, o) || o->again) return false;
  return r->served && !r->code[0] ? facts.matches_stamps : facts.refusal_stands;
}

enum move_start move_start_decide(const struct move_record *r, const struct move_options *o,
                                  struct move_facts facts) {
  if (facts.state_is_back) return MOVE_ATTEMPT;
  if (!facts.has_source) return r->served || r->serial == 0 ? MOVE_SERVE : MOVE_ATTEMPT;
  if (r->served && !r->code[0] && !r->needs_recheck && move_is_current(r, o, facts))
    return MOVE_SERVE;
  if (!facts.refusal_stands || o->again) return MOVE_ATTEMPT;
  if (!json_object_get(r->refusal, "lines")) return o->later ? MOVE_ATTEMPT : MOVE_MEASURE_SPACE;
  const bool is_answered =
      !r->code[0] || (r->concluded ? code_is_given : code_permits_copy)(r->code, o);
  return is_answered ? MOVE_ATTEMPT : MOVE_REPEAT_QUESTION;
}

enum move_recheck move_recheck_decide(const struct move_record *r, const struct move_options *o,
                                      struct move_facts facts) {
  if (!facts.has_source || !r->needs_recheck) return RECHECK_NONE;
  return o->later && r->served ? RECHECK_LATER : RECHECK_NOW;
}

/* ---- a removal ---- */

/* kofn must have the same bytes or have had them, and something other than the reader must vouch
 * for those bytes. */
enum version_verdict removal_version_decide(struct version_facts v) {
  if (v.was_released && !v.is_fs_file) return VERSION_GOES;
  if (v.is_unreadable) return VERSION_UNREADABLE;
  if (v.is_marker) return VERSION_GOES;
  if (!v.is_equal) {
    if (!v.was_migrated) return v.ledger_is_lost ? VERSION_NOT_RECORDED : VERSION_NEVER_MIGRATED;
    if (v.is_doubted || (v.awaits_recheck && !v.proves_itself)) return VERSION_MISREAD;
  }
  return v.proves_itself ? VERSION_GOES : VERSION_GOES_IF_PARITY_AGREES;
}

enum file_verdict removal_file_decide(struct file_facts f) {
  if (f.is_kept) return FILE_STAYS_WITH_KEY;
  if (f.is_late) return FILE_UNJUDGED;
  if (f.is_released) return FILE_GOES;
  if (f.fs_mode || !f.bucket_is_judged) return FILE_UNJUDGED;
  return f.force ? FILE_GOES : FILE_LEFTOVER;
}

/* A start does not repair from a retired volume. */
const char *removal_objection(const struct move_record *r, const struct removal_tally *t) {
  if (r->needs_recheck && t->keeps_misread)
    return "release 0.4.0 may have misread objects above. First restart `kofn server` with this "
           "release and without " MOVE_LATER ", which repairs them";
  return t->kept_keys && !t->removable_keys ? "every object has to stay; see above" : nullptr;
}

bool removal_keeps_settings(const struct removal_tally *t, bool force) {
  return t->kept_keys || t->leftovers || t->unjudged || (t->has_unmigrated_settings && !force);
}
