/* schema.c: see schema.h. Source: Amazon S3 API reference. */
#include "server/s3/format/schema.h"

#include <errno.h>
#include <stdio.h>

#include "config/util/format.h"

#define NAME_SHOWN(node) (int)MIN((node)->name.len, (size_t)64), (const char *)(node)->name.data

/* An element that holds others. Those without a row hold only text. */
struct container {
  const char *name;
  /* Each name ends with a blank. Before that, "*" allows it to repeat, and "?" leaves what it holds
   * to the parser. A lone "?" does that for all names that are not listed. */
  const char *children;
};

#define CONDITIONS "Prefix Tag* ObjectSizeGreaterThan ObjectSizeLessThan "
#define EVENT_RULE "Id Event* Filter "
/* Each document begins with its root, and ends with an empty row. */
#define DOCUMENT(...) ((const struct container[]){__VA_ARGS__, {nullptr, nullptr}})

static const struct container *const documents[] = {
    DOCUMENT({"Delete", "Object* Quiet "}, {"Object", "Key VersionId ETag LastModifiedTime Size "}),
    /* Some clients send the parts back as ListParts gave them. */
    DOCUMENT({"CompleteMultipartUpload", "Part* "},
             {"Part",
              "PartNumber ETag ChecksumCRC32 ChecksumCRC32C ChecksumCRC64NVME ChecksumSHA1 "
              "ChecksumSHA256 ChecksumSHA512 ChecksumMD5 ChecksumXXHASH64 ChecksumXXHASH3 "
              "ChecksumXXHASH128 Size LastModified "}),
    DOCUMENT({"Tagging", "TagSet "}, {"TagSet", "Tag* "}, {"Tag", "Key Value "}),
    /* Some clients write the attribute xsi:type as an element. */
    DOCUMENT({"AccessControlPolicy", "Owner AccessControlList "}, {"Owner", "ID DisplayName "},
             {"AccessControlList", "Grant* "}, {"Grant", "Grantee Permission "},
             {"Grantee", "ID DisplayName EmailAddress URI Type type "}),
    DOCUMENT({"Retention", "Mode RetainUntilDate "}),
    DOCUMENT({"LegalHold", "Status "}),
    DOCUMENT({"CreateBucketConfiguration", "LocationConstraint Tags ? "}, {"Tags", "Tag* "},
             {"Tag", "Key Value "}),
    /* The last two are MinIO's. The parser refuses them unless they exclude nothing. */
    DOCUMENT({"VersioningConfiguration",
              "Status MfaDelete MFADelete ExcludedPrefixes*? ExcludeFolders "}),
    DOCUMENT({"LifecycleConfiguration", "Rule* "},
             {"Rule",
              "ID Status Prefix Filter Expiration NoncurrentVersionExpiration "
              "AbortIncompleteMultipartUpload Transition*? NoncurrentVersionTransition*? "},
             {"Filter", CONDITIONS "And "}, {"And", CONDITIONS}, {"Tag", "Key Value "},
             {"Expiration", "Days Date ExpiredObjectDeleteMarker "},
             {"NoncurrentVersionExpiration", "NoncurrentDays NewerNoncurrentVersions "},
             {"AbortIncompleteMultipartUpload", "DaysAfterInitiation "}),
    DOCUMENT({"ObjectLockConfiguration", "ObjectLockEnabled Rule "}, {"Rule", "DefaultRetention "},
             {"DefaultRetention", "Mode Days Years "}),
    DOCUMENT(
        {"ServerSideEncryptionConfiguration", "Rule "},
        {"Rule", "ApplyServerSideEncryptionByDefault BucketKeyEnabled BlockedEncryptionTypes "},
        {"ApplyServerSideEncryptionByDefault", "SSEAlgorithm KMSMasterKeyID "},
        {"BlockedEncryptionTypes", "EncryptionType* "}),
    DOCUMENT({"CORSConfiguration", "CORSRule* "},
             {"CORSRule",
              "ID AllowedOrigin* AllowedMethod* AllowedHeader* ExposeHeader* MaxAgeSeconds "}),
    DOCUMENT({"NotificationConfiguration",
              "QueueConfiguration* TopicConfiguration* CloudFunctionConfiguration* "
              "EventBridgeConfiguration? "},
             {"QueueConfiguration", EVENT_RULE "Queue "},
             {"TopicConfiguration", EVENT_RULE "Topic "},
             {"CloudFunctionConfiguration", EVENT_RULE "CloudFunction "}, {"Filter", "S3Key "},
             {"S3Key", "FilterRule* "}, {"FilterRule", "Name Value "}),
    DOCUMENT({"BucketLoggingStatus", "LoggingEnabled "},
             {"LoggingEnabled", "TargetBucket TargetPrefix TargetGrants? TargetObjectKeyFormat "},
             {"TargetObjectKeyFormat", "SimplePrefix PartitionedPrefix "}, {"SimplePrefix", ""},
             {"PartitionedPrefix", "PartitionDateSource "}),
    DOCUMENT({"OwnershipControls", "Rule "}, {"Rule", "ObjectOwnership "}),
    DOCUMENT({"PublicAccessBlockConfiguration",
              "BlockPublicAcls IgnorePublicAcls BlockPublicPolicy RestrictPublicBuckets "}),
    DOCUMENT({"AccelerateConfiguration", "Status "}),
    DOCUMENT({"RequestPaymentConfiguration", "Payer "}),
};

/* What a container allows of one name. */
struct allowance {
  bool known, repeats, unchecked;
};

/* Returns NULL for an element that holds only text. */
static const char *children_of(const struct container *document, const struct xml_node *node) {
  while (document->name && !xml_is(node, document->name)) document++;
  return document->children;
}

static struct allowance allowance_of(const char *children, struct slice name) {
  while (children && *children) {
    size_t len = strcspn(children, "*? "), whole = strcspn(children, " ");
    if (len == 0 || slice_eq(name, slice_of(children, len)))
      return (struct allowance){true, len == 0 || children[len] == '*', children[whole - 1] == '?'};
    children += whole + 1;
  }
  return (struct allowance){.known = false};
}

/* Only an element that may not repeat gets here, so few of them search their siblings. */
static bool is_repeated(const struct xml_node *node) {
  for (const struct xml_node *n = node->next; n; n = n->next)
    if (slice_eq(n->name, node->name)) return true;
  return false;
}

/* Returns the next element in the document's order that is not inside this one. */
static const struct xml_node *node_after(const struct xml_node *node) {
  while (node && !node->next) node = node->parent;
  return node ? node->next : nullptr;
}

static bool document_fits(const struct container *document, const struct xml_node *node,
                          char words[S3_SCHEMA_WORDS_BYTES]) {
  while (node) {
    struct allowance a = {.known = true};
    if (node->parent) a = allowance_of(children_of(document, node->parent), node->name);
    if (node->parent && (!a.known || (!a.repeats && is_repeated(node))))
      return reason_write(
          false, words, S3_SCHEMA_WORDS_BYTES, "The element %.*s %s %.*s.", NAME_SHOWN(node),
          a.known ? "may stand only once in" : "is not expected in", NAME_SHOWN(node->parent));
    if (xml_trimmed(node).len > 0 && children_of(document, node))
      return reason_write(false, words, S3_SCHEMA_WORDS_BYTES,
                          "The element %.*s holds other elements, not text.", NAME_SHOWN(node));
    node = node->child && !a.unchecked ? node->child : node_after(node);
  }
  return true;
}

enum s3_error s3_schema_check_tree(const struct xml_node *root, char words[S3_SCHEMA_WORDS_BYTES]) {
  for (size_t i = 0; i < ARRAY_LEN(documents); i++)
    if (xml_is(root, documents[i]->name) && !document_fits(documents[i], root, words))
      return xml_is(root, "AccessControlPolicy") ? S3E_MALFORMED_ACL : S3E_MALFORMED_XML;
  return S3E_NONE;
}

enum s3_error s3_schema_check(struct slice body, char words[S3_SCHEMA_WORDS_BYTES]) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  int err = xml_read(body, S3_SCHEMA_ELEMENTS_MAX, &doc);
  if (err == 0) return s3_schema_check_tree(doc.root, words);
  if (err != -ENOMEM) return S3E_NONE;
  return reason_write(S3E_SLOW_DOWN, words, S3_SCHEMA_WORDS_BYTES, "%s",
                      s3_error_message(S3E_SLOW_DOWN));
}

enum s3_error s3_xml_read(struct slice xml, unsigned elements_max, const char *root,
                          struct xml_doc *doc) {
  const int err = xml_read_root(xml, elements_max, root, doc);
  if (err == -ENOMEM) return S3E_SLOW_DOWN;
  return err < 0 ? S3E_MALFORMED_XML : S3E_NONE;
}
