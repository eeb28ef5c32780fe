/* owner.c: see owner.h. */
#include "server/s3/request/owner.h"

#include "server/s3/request/op.h"

/* Old buckets name their owner; newer ones have a canonical id. */
static const struct s3_identity *owner_known(const struct s3_op *op, const char *owner) {
  const struct s3_identity *i = op->identity;
  if (i && (strcmp(i->canonical_id, owner) == 0 || strcmp(i->name, owner) == 0)) return i;
  return op->s3->users ? users_configured(op->s3->users, owner) : NULL;
}

void s3_owner_id(const struct s3_op *op, const char *owner, char id[CONFIG_CANONICAL_ID_LEN + 1]) {
  const struct s3_identity *who = owner_known(op, owner);
  if (who || strlen(owner) == CONFIG_CANONICAL_ID_LEN)
    memcpy(id, who ? who->canonical_id : owner, CONFIG_CANONICAL_ID_LEN + 1);
  else
    s3_canonical_id_of(owner, id);
}

void s3_owner_fields(struct byte_writer *w, const struct s3_op *op, const char *owner) {
  const struct s3_identity *who = owner_known(op, owner);
  char id[CONFIG_CANONICAL_ID_LEN + 1];
  s3_owner_id(op, owner, id);
  xml_text(w, "ID", slice_str(id));
  xml_text(w, "DisplayName", slice_str(who ? who->display_name : owner));
}

void s3_owner_write(struct byte_writer *w, const struct s3_op *op, const char *element,
                    const char *owner) {
  xml_open(w, element, NULL);
  s3_owner_fields(w, op, owner);
  xml_close(w, element);
}
