/* owner.c: see owner.h. */
#include "server/s3/request/owner.h"

static const struct principal *owner_known(const struct s3_op *op, const char *owner) {
  const struct principal *i = op->identity ? op->identity->principal : nullptr;
  if (i && strcmp(i->canonical_id, owner) == 0) return i;
  return op->s3->users ? users_configured(op->s3->users, owner) : nullptr;
}

void s3_owner_fields(struct byte_writer *w, const struct s3_op *op, const char *owner) {
  const struct principal *who = owner_known(op, owner);
  xml_text(w, "ID", slice_str(owner));
  xml_text(w, "DisplayName", slice_str(who ? who->display_name : owner));
}

void s3_owner_write(struct byte_writer *w, const struct s3_op *op, const char *element,
                    const char *owner) {
  xml_open(w, element, nullptr);
  s3_owner_fields(w, op, owner);
  xml_close(w, element);
}
