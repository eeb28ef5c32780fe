/* policy_claims.h: the claims of an OpenID token that policies can use as "jwt:CLAIM".
 *
 * They are those that MinIO offers. A session token carries no others. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_CLAIMS_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_CLAIMS_H

/* A session token has these in places of their own. */
#define POLICY_CLAIMS_OF_SOURCE "iss", "sub", "groups"
#define POLICY_CLAIMS_COPIED                                                                     \
  "address", "aud", "birthdate", "client_id", "email", "family_name", "gender", "given_name",    \
      "jti", "middle_name", "name", "nickname", "phone_number", "picture", "preferred_username", \
      "profile", "scope", "upn", "website"

#endif
