/* survey.c: see survey.h. It is a table of questions, which are asked one after the other. */
#include "server/copy/survey.h"

#include <stdlib.h>

#include "server/copy/lister.h"
#include "server/http/http.h"
#include "server/http/token.h"
#include "server/xml/read.h"

#define SURVEY_GOOD_MS 60000
#define SURVEY_IN_DOUBT_MS 2000
#define CLOCK_SLACK_MS 2000 /* Date and Last-Modified may have whole seconds. */
#define SETTING_ELEMENTS_MAX 256

enum question { ASK_LIST, ASK_VERSIONING, ASK_OWNERSHIP, ASK_LOCK, ASK_END };

struct survey {
  struct ask ask;
  struct copy *copy;
  enum side side;
  enum question question;
  struct store_traits traits[2];
};

static const char *const resources[] = {[ASK_VERSIONING] = "versioning",
                                        [ASK_OWNERSHIP] = "ownershipControls",
                                        [ASK_LOCK] = "object-lock"};

static void survey_end(struct survey *v, const char *fault) {
  struct copy_state *s = v->copy->state;
  struct list waiters;
  if (fault) {
    copy_report_bucket(v->copy, fault, ask_is_denied(&v->ask));
  } else {
    memcpy(s->traits, v->traits, sizeof s->traits);
    s->survey_in_doubt = false;
    s->surveyed_ms = env_now_ms(s->env) + 1;
  }
  remote_call_reset(&v->ask.call);
  free(v);
  list_init(&waiters);
  list_splice_back(&waiters, &s->survey_waiters);
  for (struct list *link; (link = list_pop_front(&waiters));) {
    struct waiter *w = container_of(link, struct waiter, link);
    w->go(w, !fault);
  }
}

static const char *survey_fault(const struct survey *v) {
  const struct copy *copy = v->copy;
  if (copy->mode == COPY_COUNT || copy->replica) return NULL;
  if (!v->traits[TARGET].exact)
    return "the target takes no imports: all its hosts must run a release that does, and the key "
           "needs kofn:ImportObject";
  if (v->traits[SOURCE].versioned && !v->traits[TARGET].versioned && !copy->fits_target)
    return "the bucket has versioning at the source, but not at the target";
  return NULL;
}

static bool is_unknown_to_it(const struct remote_call *call) {
  return call->err == 0 && (call->status == 400 || call->status == 405 || call->status == 501);
}

/* Returns false if the list has to be asked for in a simpler form. */
static bool survey_take_list(struct survey *v) {
  const struct remote_call *call = &v->ask.call;
  struct store_traits *traits = &v->traits[v->side];
  struct copy_state *s = v->copy->state;
  const struct slice server = remote_call_answer(call, "server");
  struct page page;
  uint64_t date_ms = 0;
  if (!remote_call_ok(call)) return false;
  if (page_parse(written(&call->answer), true, &page) == 0) {
    const bool of_objects = page.of_objects;
    traits->minio = !list_empty(&page.versions) && version_of(page.versions.next)->facts.data;
    page_free(&page);
    if (of_objects != (traits->form == LIST_OBJECTS)) return false;
  }
  traits->minio = traits->minio || http_slice_is(server, "minio");
  traits->exact = remote_call_answer(call, "x-kofn-import-list").data != NULL;
  traits->kofn = traits->exact || slice_starts_with(server, SLICE_LIT("kofn"));
  if (v->side == SOURCE) return true;
  s->clock_slack_ms = CLOCK_SLACK_MS;
  if (http_date_parse(remote_call_answer(call, "date"), &date_ms) == 0)
    s->clock_slack_ms += env_wall_ms(s->env) - MIN(date_ms, env_wall_ms(s->env));
  return true;
}

static bool survey_take_setting(struct survey *v) {
  const struct remote_call *call = &v->ask.call;
  struct store_traits *traits = &v->traits[v->side];
  struct xml_doc doc = {NULL};
  if (v->question == ASK_OWNERSHIP) {
    traits->acls = !remote_call_ok(call) || !call->answer.len ||
                   !memmem(call->answer.data, call->answer.len, "BucketOwnerEnforced", 19);
    return !remote_call_may_pass(call);
  }
  if (!remote_call_ok(call)) return is_unknown_to_it(call) || (call->status == 404 && !call->err);
  if (xml_read(written(&call->answer), SETTING_ELEMENTS_MAX, &doc) < 0) return false;
  const struct slice status = xml_child_text(doc.root, "Status");
  if (v->question == ASK_LOCK)
    traits->locks = xml_child_text(doc.root, "ObjectLockEnabled").len > 0;
  else /* While versioning is suspended, only the import path can add a version. */
    traits->versioned = slice_eq(status, SLICE_LIT("Enabled")) ||
                        (status.len && (v->side == SOURCE || traits->exact));
  xml_doc_free(&doc);
  return true;
}

static bool survey_needs(const struct survey *v) {
  const struct store_traits *traits = &v->traits[v->side];
  if (v->question == ASK_VERSIONING) return traits->form != LIST_OBJECTS;
  if (v->question == ASK_OWNERSHIP) return v->side == SOURCE && !v->copy->replica && !traits->minio;
  return v->side == TARGET && (v->copy->replica || v->copy->fits_target) && traits->versioned;
}

static void survey_ask(struct survey *v, void (*next)(struct ask *ask)) {
  if (v->question == ASK_LIST)
    list_prepare(&v->ask, v->copy, v->side, v->traits[v->side].form, 1);
  else
    remote_call_param(ask_prepare(&v->ask, v->copy, v->side, SLICE_LIT("")), resources[v->question],
                      SLICE_LIT(""));
  if (v->question == ASK_LIST && v->copy->prefix.len)
    remote_call_param(&v->ask.call, "prefix", v->copy->prefix);
  ask_send(&v->ask, REMOTE_GET, next);
}

static void survey_answered(struct ask *ask) {
  struct survey *v = container_of(ask, struct survey, ask);
  struct store_traits *traits = &v->traits[v->side];
  char words[WORDS_BYTES];
  if (v->question == ASK_LIST ? survey_take_list(v) : survey_take_setting(v)) {
    do v->question++;
    while (v->question < ASK_END && !survey_needs(v));
  } else if (v->question == ASK_LIST && traits->form != LIST_OBJECTS &&
             (remote_call_ok(&ask->call) || is_unknown_to_it(&ask->call))) {
    traits->form++;
  } else {
    ask_words(ask, words);
    survey_end(v, words);
    return;
  }
  if (v->question == ASK_END && v->side == SOURCE && v->copy->mode != COPY_COUNT) {
    v->side = TARGET;
    v->question = ASK_LIST;
  }
  if (v->question == ASK_END)
    survey_end(v, survey_fault(v));
  else
    survey_ask(v, survey_answered);
}

bool survey_known(struct copy *copy, struct waiter *w) {
  struct copy_state *s = copy->state;
  const uint64_t good_ms = s->survey_in_doubt ? SURVEY_IN_DOUBT_MS : SURVEY_GOOD_MS;
  if (s->surveyed_ms && env_now_ms(s->env) + 1 - s->surveyed_ms < good_ms) return true;
  const bool running = !list_empty(&s->survey_waiters);
  struct survey *v = running ? NULL : calloc(1, sizeof *v);
  if (!running && !v) {
    w->go(w, false);
    return false;
  }
  list_push_back(&s->survey_waiters, &w->link);
  if (running) return false;
  v->copy = copy;
  v->traits[TARGET].form = LIST_VERSIONS;
  survey_ask(v, survey_answered);
  return false;
}
