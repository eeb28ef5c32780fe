/* digests.h: encrypts the ETag and checksums of an encrypted object, which would confirm a guess
 * of its content. It does no I/O.
 *
 *   stored ETag = head | ETag      head = ' ' | form | key id, 16 digits | nonce, 24 digits
 *
 * No other ETag has a space. The form 'e' encrypts the ETag and the checksums, 'c' only the
 * checksums, and 'k' only the checksums, with a key that follows from an SSE-C client's. A list
 * carries the stored ETag, so it needs nothing else to decrypt it. An imported ETag that leaves no
 * room for the head is packed with it into bytes from 1 to 255, and its form is a capital letter.
 *
 * The cipher is HMAC-SHA256 in counter mode. Its stream is XORed into the values of the hex or
 * base64 digits, so checksums and parts keep their stored form, and drives, heal and moves need no
 * key. It does not authenticate. A part's nonce is its blob id, and its key is named by the
 * upload's register or the object's ETag.
 *
 * GET, lists, conditions and the feed decrypt rows. If the key is missing, the nonce stands in for
 * the ETag and there is no checksum, so the object can still be listed and deleted. */
#ifndef KOFN_STORAGE_OBJECT_DIGESTS_H
#define KOFN_STORAGE_OBJECT_DIGESTS_H

#include "storage/object/object.h"

#define DIGESTS_UPLOAD_ATTR "upload-digests" /* of a register: the id of the key of its parts */
#define DIGESTS_HEAD_LEN 42

struct digests_head {
  char text[DIGESTS_HEAD_LEN + 1]; /* empty: nothing is encrypted */
};

/* The memory of what digests_encrypt has replaced. */
struct digests_text {
  char etag[ETAG_BYTES_MAX + 1];
  char sums[2 * ATTR_SUM_BYTES_MAX];
};

/* Finds the key with this id. An empty id gives the key that encrypts nothing. */
_must_check_ bool digest_key_find(const struct digest_keys *keys, struct slice id,
                                  struct digest_key *ret_key);
/* Derives the key of the form 'k' from the key of an SSE-C object. */
void digest_key_of_client(const struct object_key *object, struct digest_key *ret_key);
/* Returns the id of the server's key in a head. It is empty if there is none. */
struct slice digests_key_id(const struct digests_head *head);
struct digests_head digests_head_of(const struct row *stored);
bool digests_is_checksum(struct slice attr_name);

/* Writes the stored ETag, and points the checksums among `attrs` at encrypted values. `unique`
 * names the content. The errors are ERR_TOO_LARGE, and ERR_INVALID for an unprintable ETag. */
_must_check_ int digests_encrypt(const struct digest_key *key, const struct id128 *unique,
                                 const char *etag, struct attr *attrs, unsigned count,
                                 struct digests_text *out);
/* Returns the ETag that clients know, which borrows from `stored` or `room`. */
struct slice digests_etag(const struct digest_keys *keys, struct slice stored,
                          char room[ETAG_BYTES_MAX]);
/* These return whether digests_etag would return a stand-in. */
bool digests_etag_is_unknown(const struct digest_keys *keys, struct slice stored);
bool digests_head_is_locked(const struct digest_keys *keys, const struct digests_head *head);
/* Decrypts a row in place. The caller must own the bytes that it borrows from. */
void digests_open_row(const struct digest_keys *keys, struct row *row);
/* Does the same, but keeps checksums of the form 'k', still encrypted, for digests_unlock_row. */
struct digests_head digests_open_found(const struct digest_keys *keys, struct row *row);
/* Decrypts those, and then clears `head`. It does nothing for another form. */
void digests_unlock_row(const struct object_key *object, struct digests_head *head,
                        struct row *row);
/* Encrypts or decrypts, which is the same, a part's `md5` and `note`. */
void digests_toggle_part(const struct digest_key *key, struct upload_part *part);

/* These tell the same as digests_key_id and digests_etag_is_unknown about what a GET has found. */
struct slice object_get_digest_key_id(const struct object_get *get);
bool object_get_etag_is_unknown(const struct object_get *get);

#endif
