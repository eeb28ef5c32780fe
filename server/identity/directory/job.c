/* job.c: see job.h. job_advance is the only place where work starts. */
#include "server/identity/directory/job.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "server/identity/builtin.h"
#include "server/identity/rights.h"

#define RUN_READS_MAX 16 /* at once */
#define RUN_PAGE 500
#define RUN_TRIES_MAX 8
#define RUN_SCANS_MAX 16 /* of one user in the queue */

static job_handler *const handlers[][4] = {
    [DIRECTORY_USERS] = {users_list, users_change, users_change, users_remove},
    [DIRECTORY_KEYS] = {keys_list, keys_create, keys_change, keys_remove},
    [DIRECTORY_GROUPS] = {groups_list, groups_change, groups_change, groups_remove},
    [DIRECTORY_POLICIES] = {policies_list, policies_change, policies_change, policies_remove}};

/* The job, with what handlers do not see. */
struct run {
  struct job job;
  char name[USERS_LINK_NAME_BYTES_MAX + 2], user[CONFIG_NAME_BYTES_MAX + 2];
  struct env_timer begin;
  struct list scan_link; /* in users_scans, whose first runs */
  bool queued;
  json_t *docs;   /* key -> [text, ETag], or null if it is absent or not read yet */
  json_t *ids;    /* key -> id, of groups and policies */
  json_t *names;  /* prefix -> the names under it */
  json_t *wanted; /* keys; those before `asked` have been started */
  size_t asked;
  const char *prefix; /* that is wanted or being listed, or NULL */
  bool listing, truncated;
  bool unsure; /* One of its writes may or may not have taken effect. */
  unsigned reading, tries;
  int err;
  directory_cb cb;
  void *arg;
};

struct run_read {
  struct run *run;
  const char *key;
};

static void job_advance(struct run *r);

static struct run *run_of(struct job *j) {
  return container_of(j, struct run, job);
}

static void run_check(struct run *r, int json_result) {
  if (json_result < 0) r->err = -ENOMEM;
}

/* ---- for handlers ---- */

struct slice job_read(struct job *j, const char *prefix, const char *name) {
  struct run *r = run_of(j);
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  const json_t *doc = json_object_get(r->docs, key), *text = json_array_get(doc, 0);
  if (!doc) {
    run_check(r, json_object_set_new_nocheck(r->docs, key, json_null()));
    run_check(r, json_array_append_new(r->wanted, json_string_nocheck(key)));
  }
  return slice_of(json_string_value(text), json_string_length(text));
}

const json_t *job_names(struct job *j, const char *prefix) {
  struct run *r = run_of(j);
  const json_t *names = json_object_get(r->names, prefix);
  if (!names && !r->prefix) r->prefix = prefix;
  return names;
}

/* The two kinds of record have their id in the same field, and nothing else is needed here. */
bool job_find_id(struct job *j, const char *prefix, const char *name, uint64_t *ret_id) {
  struct run *r = run_of(j);
  char key[USERS_KEY_BYTES_MAX];
  *ret_id = 0;
  if (strcmp(prefix, POLICY_KEY_PREFIX) == 0 && builtin_policy_find(name) >= 0) return true;
  const struct slice text = job_read(j, prefix, name);
  if (!text.data) return false;
  users_key(prefix, name, key);
  if (!json_object_get(r->ids, key)) {
    json_t *doc = json_loadb((const char *)text.data, text.len, 0, NULL);
    json_t *id = json_object_get(doc, "id");
    run_check(r, json_object_set(r->ids, key, id ? id : json_null()));
    json_decref(doc);
  }
  const json_t *id = json_object_get(r->ids, key);
  *ret_id = json_is_integer(id) ? (uint64_t)json_integer_value(id) : RIGHTS_ANY_ID;
  return true;
}

bool job_refuse(struct job *j, int status, const char *fmt, ...) {
  if (j->status != 0) return false;
  va_list args;
  va_start(args, fmt);
  vsnprintf(j->words, sizeof j->words, fmt, args);
  va_end(args);
  j->status = status;
  return false;
}

void job_append(struct job *j, json_t *list, json_t *entry) {
  if (json_array_append_new(list, entry) < 0) job_refuse(j, 503, "out of memory");
}

void job_answer_list(struct job *j, const char *field, json_t *entries) {
  j->answer = json_pack("{s:o, s:b}", field, entries, "truncated", (int)run_of(j)->truncated);
}

void job_write(struct job *j, const char *prefix, const char *name, const char *done,
               json_t *answer) {
  users_key(prefix, name, j->write_key);
  j->done = done;
  j->answer = answer ? answer : json_pack("{s:s}", "status", done);
}

void job_audit(struct job *j, const char *operation, const char *subject, const char *of_user,
               const char *document) {
  json_decref(j->audit);
  j->audit = json_pack("[s, s, s?, s?]", operation, subject, of_user, document);
  if (!j->audit) job_refuse(j, 503, "out of memory");
}

/* ---- the end ---- */

static void conclusion_drop(struct job *j) {
  json_decref(TAKE(j->answer));
  if (j->text.data) explicit_bzero(j->text.data, j->text.len);
  byte_writer_free(&j->text);
  j->text = (struct byte_writer){.max = DOC_BYTES_MAX};
  j->write_key[0] = 0;
  j->status = 0;
}

static void knowledge_drop(struct run *r) {
  const char *key;
  json_t *doc;
  json_object_foreach(r->docs, key, doc) {
    const json_t *text = json_array_get(doc, 0);
    if (text) explicit_bzero((char *)(uintptr_t)json_string_value(text), json_string_length(text));
  }
  json_object_clear(r->docs);
  json_object_clear(r->ids);
  json_object_clear(r->names);
}

static void run_dequeue(struct run *r) {
  struct list *scans = users_scans(r->job.users);
  list_remove(&r->scan_link);
  if (list_empty(scans)) return;
  env_timer_start(r->job.o->env, &container_of(scans->next, struct run, scan_link)->begin, 0);
}

static void run_free(struct run *r) {
  if (r->queued) run_dequeue(r);
  json_decref(r->job.audit);
  conclusion_drop(&r->job);
  knowledge_drop(r);
  json_decref(r->docs);
  json_decref(r->ids);
  json_decref(r->names);
  json_decref(r->wanted);
  json_decref(r->job.r.in);
  s3_identity_unref((struct s3_identity *)(uintptr_t)r->job.r.caller);
  r->job.o->running--;
  free(r);
}

/* `message` is for the audit line, or NULL if none is due. */
static void run_end(struct run *r, const char *message) {
  struct job *j = &r->job;
  if (r->unsure && j->status != 0) {
    j->status = 0;
    job_refuse(j, 503, "too few drives answered: it may or may not have been done");
    message = "perhaps changed";
  }
  struct directory_result result = {.status = j->status ? j->status : 200};
  if (j->status)
    result.words = j->words;
  else
    result.doc = j->answer;
  if (message && json_array_size(j->audit) > 0) {
    result.message = message;
    result.operation = json_string_value(json_array_get(j->audit, 0));
    result.subject = json_string_value(json_array_get(j->audit, 1));
    result.of_user = json_string_value(json_array_get(j->audit, 2));
    result.document = json_string_value(json_array_get(j->audit, 3));
  }
  r->cb(r->arg, &result);
  run_free(r);
}

/* ---- reading and writing ---- */

static void run_written(void *arg, int err) {
  struct run *r = arg;
  struct job *j = &r->job;
  const bool lost = err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_NO_SUCH_KEY;
  /* Writers that meet may not learn who has won. A change does no harm if it is made twice. */
  const bool again = lost || (err == ERR_UNKNOWN_OUTCOME && j->r.verb == DIRECTORY_CHANGE);
  r->unsure |= err == ERR_UNKNOWN_OUTCOME;
  if (again && ++r->tries < RUN_TRIES_MAX) {
    knowledge_drop(r);
    env_timer_start(j->o->env, &r->begin, job_new_id(j) % (4u << r->tries));
    return;
  }
  if (lost)
    job_refuse(j, 409, "another request is changing it; try again");
  else if (err < 0)
    job_refuse(j, 503, "%s", err_words(err));
  else
    log_info("admin", "%.*s %s: %s", (int)strcspn(j->write_key, "/"), j->write_key,
             strchr(j->write_key, '/') + 1, j->done);
  run_end(r, err == 0 ? "changed" : NULL);
}

static void run_conclude(struct run *r) {
  struct job *j = &r->job;
  if (!j->answer || j->text.failed) job_refuse(j, 503, "out of memory");
  if (j->status != 0 || !j->write_key[0]) {
    run_end(r, j->status ? NULL : "shown");
    return;
  }
  const char *etag = json_string_value(json_array_get(json_object_get(r->docs, j->write_key), 1));
  int err = doc_write_start(j->o, &users_set, slice_str(j->write_key),
                            slice_of(j->text.data, j->text.len), etag, run_written, r);
  if (err < 0) run_written(r, err);
}

static void run_doc_read(void *arg, int err, struct slice text, const char *etag) {
  struct run_read *read = arg;
  struct run *r = read->run;
  if (err == 0) {
    json_t *doc =
        json_pack("[o, s]", json_stringn_nocheck((const char *)text.data, text.len), etag);
    run_check(r, json_object_set_new_nocheck(r->docs, read->key, doc));
  } else if (err != ERR_NO_SUCH_KEY) {
    r->err = err;
  }
  free(read);
  r->reading--;
  job_advance(r);
}

static void run_read_next(struct run *r) {
  struct run_read *read = malloc(sizeof *read);
  if (read) *read = (struct run_read){r, json_string_value(json_array_get(r->wanted, r->asked++))};
  int err = read ? doc_read_start(r->job.o, &users_set, slice_str(read->key), run_doc_read, read)
                 : -ENOMEM;
  if (err == 0) {
    r->reading++;
    return;
  }
  free(read);
  r->err = err;
}

static void run_listed(void *arg, const struct object_list_result *result) {
  struct run *r = arg;
  json_t *names = json_object_get(r->names, r->prefix);
  const size_t skip = strlen(r->prefix);
  r->listing = false;
  if (result->err < 0) r->err = result->err;
  for (unsigned i = 0; result->err == 0 && i < result->count; i++) {
    const struct slice key = result->items[i].key;
    if (key.len <= skip || key.len >= USERS_KEY_BYTES_MAX) continue;
    json_t *name = json_stringn_nocheck((const char *)key.data + skip, key.len - skip);
    if (name) (void)job_read(&r->job, r->prefix, json_string_value(name));
    run_check(r, json_array_append_new(names, name));
  }
  const bool full = json_array_size(names) >= DIRECTORY_LIST_MAX;
  r->truncated |= full && result->truncated;
  if (full || !result->truncated) r->prefix = NULL;
  job_advance(r);
}

static void run_list_next(struct run *r) {
  char from[USERS_KEY_BYTES_MAX] = "";
  struct object_list *list;
  if (!json_object_get(r->names, r->prefix))
    run_check(r, json_object_set_new(r->names, r->prefix, json_array()));
  const json_t *names = json_object_get(r->names, r->prefix);
  const size_t count = json_array_size(names);
  if (count > 0) users_key(r->prefix, json_string_value(json_array_get(names, count - 1)), from);
  if (r->err == 0)
    r->err = doc_list_start(r->job.o, &users_set, slice_str(r->prefix),
                            slice_str(count ? from : NULL), RUN_PAGE, run_listed, r, &list);
  r->listing = r->err == 0;
}

static bool run_wants(const struct run *r) {
  return r->err == 0 && (r->prefix || r->asked < json_array_size(r->wanted));
}

static void job_advance(struct run *r) {
  struct job *j = &r->job;
  if (r->reading == 0 && !r->listing && r->err == 0 && !run_wants(r)) {
    conclusion_drop(j);
    handlers[j->r.kind][j->r.verb](j);
    if (r->err == 0 && !run_wants(r)) {
      run_conclude(r);
      return;
    }
  }
  if (r->err == 0 && r->prefix && !r->listing) run_list_next(r);
  while (r->err == 0 && r->reading < RUN_READS_MAX && r->asked < json_array_size(r->wanted))
    run_read_next(r);
  if (r->reading > 0 || r->listing) return;
  conclusion_drop(j);
  job_refuse(j, 503, "%s", err_words(r->err));
  run_end(r, NULL);
}

/* Ordinary users' requests that read all keys take turns. Otherwise each would hold all keys in
 * memory, and each would find room for one more key. Returns whether `r` may go on now. */
static bool run_enqueue(struct run *r) {
  struct list *scans = users_scans(r->job.users);
  const char *user = r->job.r.caller->principal->name;
  unsigned own = 0;
  for (struct list *at = scans->next; at != scans; at = at->next)
    own +=
        strcmp(container_of(at, struct run, scan_link)->job.r.caller->principal->name, user) == 0;
  if (own >= RUN_SCANS_MAX) {
    job_refuse(&r->job, 503, "%d of your requests about keys are waiting; try again",
               RUN_SCANS_MAX);
    run_end(r, NULL);
    return false;
  }
  r->queued = true;
  list_push_back(scans, &r->scan_link);
  return scans->next == &r->scan_link;
}

static void run_begin(struct env_timer *t) {
  struct run *r = container_of(t, struct run, begin);
  if (r->queued || !keys_scans_for_own(&r->job) || run_enqueue(r)) job_advance(r);
}

/* A name that does not fit stays one byte too long, so that the handler refuses it. */
static const char *name_copy(const char *name, char *out, size_t cap) {
  if (name) snprintf(out, cap, "%s", name);
  return name ? out : NULL;
}

int directory_start(struct users *users, const struct directory_request *request, directory_cb cb,
                    void *arg) {
  _Static_assert(CONFIG_ACCESS_KEY_BYTES_MAX <= USERS_LINK_NAME_BYTES_MAX, "both fit `name`");
  struct run *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  *r = (struct run){.job = {*request, users, users_layer(users)},
                    .begin.fire = run_begin,
                    .docs = json_object(),
                    .ids = json_object(),
                    .names = json_object(),
                    .wanted = json_array(),
                    .cb = cb,
                    .arg = arg};
  r->job.r.name = name_copy(request->name, r->name, sizeof r->name);
  r->job.r.user = name_copy(request->user, r->user, sizeof r->user);
  json_incref(request->in);
  if (request->caller) s3_identity_ref((struct s3_identity *)(uintptr_t)request->caller);
  r->job.o->running++;
  if (!r->docs || !r->ids || !r->names || !r->wanted) {
    run_free(r);
    return -ENOMEM;
  }
  env_timer_start(r->job.o->env, &r->begin, 0);
  return 0;
}

void directory_result_free(struct directory_result *result) {
  json_decref(TAKE(result->doc));
  json_decref(TAKE(result->texts));
}

static void call_done(void *wait, const struct directory_result *result) {
  struct directory_result *r = ((struct fiber_wait *)wait)->result;
  const char **texts[] = {&r->words, &r->operation, &r->subject, &r->of_user, &r->document};
  *r = *result;
  json_incref(r->doc);
  r->texts = json_array();
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    json_t *copy = json_string_nocheck(*texts[i]);
    *texts[i] = json_string_value(copy);
    json_array_append_new(r->texts, copy);
  }
  fiber_done(wait, 0);
}

_waits_ int directory_call(struct users *users, const struct directory_request *request,
                           struct directory_result *ret_result) {
  struct fiber_wait wait = FIBER_WAIT(ret_result);
  *ret_result = (struct directory_result){.status = 503, .words = "out of memory"};
  fiber_await(&wait, directory_start(users, request, call_done, &wait));
  return ret_result->status;
}
