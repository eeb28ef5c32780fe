/* params.c: what the routes of replication read and answer alike; see handlers.h. */
#include "server/s3/request/params.h"

#include "server/admin/replicate/handlers.h"

void replication_refuse(struct http_request *req, int status, json_t *words) {
  admin_answer_json(req, status, json_pack("{s:o}", "error", words));
}

void replication_refuse_bucket(struct http_request *req, int err, const char *bucket) {
  if (err == ERR_NO_SUCH_BUCKET)
    replication_refuse(
        req, 404,
        admin_words("no such bucket in this cluster: %s; `kofn bucket list` names them", bucket));
  else
    replication_refuse(req, 503, admin_text(err_words(err)));
}

bool replication_params(struct http_request *req, char bucket[CONFIG_NAME_BYTES_MAX + 1],
                        struct s3_replication_target *ret_to) {
  uint8_t to[sizeof S3_REPLICATION_ARN + S3_REPLICATION_TARGET_BYTES];
  size_t len = 0;
  if (admin_param(req, "bucket", (uint8_t *)bucket, CONFIG_NAME_BYTES_MAX + 1, &len) < 0) {
    replication_refuse(req, 404, admin_text("no such bucket; `kofn bucket list` names them"));
    return false;
  }
  if (!s3_bucket_name_valid(slice_of(bucket, len))) {
    replication_refuse_bucket(req, ERR_NO_SUCH_BUCKET, bucket);
    return false;
  }
  if (!ret_to) return true;
  if (admin_param(req, "to", to, sizeof to, &len) < 0) len = 0;
  const size_t skip = slice_starts_with(slice_of(to, len), SLICE_LIT(S3_REPLICATION_ARN))
                          ? strlen(S3_REPLICATION_ARN)
                          : 0;
  if (len > skip && to[len - 1] == '/') len--;
  if (s3_replication_target_parse(slice_of(to + skip, len - skip), ret_to) == 0) return true;
  replication_refuse(
      req, 400,
      admin_text("a target is REMOTE/BUCKET without a folder, with a name from `remotes` in the "
                 "configuration; `kofn replicate status` lists them"));
  return false;
}

int replication_flag(const struct http_request *req, const char *name, bool *ret) {
  char text[sizeof "false"];
  size_t len;
  const int err = admin_param(req, name, (uint8_t *)text, sizeof text, &len);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  *ret = strcmp(text, "true") == 0;
  return *ret || strcmp(text, "false") == 0 ? 0 : ERR_INVALID;
}

json_t *replication_key(struct slice key) {
  return admin_words("%.*s", (int)key.len, key.len ? (const char *)key.data : "");
}

json_t *replication_rules(const struct s3_replication *all, const char *target) {
  const int index = s3_replication_target_find(all, target);
  json_t *list = json_array();
  for (unsigned i = 0; index >= 0 && i < all->rule_count; i++) {
    const struct s3_replication_rule *rule = &all->rules[i];
    if (!rule->enabled || (int)rule->target != index) continue;
    json_t *tags = json_array();
    for (const struct s3_tag *tag = rule->tags; tag < rule->tags + rule->tag_count; tag++)
      json_array_append_new(tags, json_pack("{s:o, s:o}", "key", replication_key(tag->key), "value",
                                            replication_key(tag->value)));
    json_array_append_new(
        list, json_pack("{s:o, s:o, s:b, s:b}", "prefix", replication_key(rule->prefix), "tags",
                        tags, "delete_markers", rule->markers && !rule->tag_count,
                        "existing_objects", rule->existing));
  }
  return list;
}
