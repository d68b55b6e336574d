/* The rows of options.h for OAuth and for delegation tokens. OAuth's run from OAUTH_KEYS to OAUTH_AUTHORITIES. */
#ifndef CNK_CONF_OPTIONS_TOKENS_H
#define CNK_CONF_OPTIONS_TOKENS_H

/* clang-format off */
#define CNK_CONF_TOKEN_OPTIONS(X)                                                                                     \
    X(OAUTH_KEYS, SECURITY, "sasl.oauthbearer.jwks.endpoint.url",                                                     \
      TEXT, "", 0, 4000, "URL", LISTENER, "",                                                                         \
      "The public keys that sign tokens: file:PATH, https://, or http:// on this machine. See chronik-tokens(7).")    \
    X(OAUTH_ISSUER, SECURITY, "sasl.oauthbearer.expected.issuer",                                                     \
      TEXT, "", 0, 2000, "", LISTENER, "",                                                                            \
      "The claim iss that a token must have. Without a URL for the keys, OIDC discovery finds them at this "          \
      "issuer.")                                                                                                      \
    X(OAUTH_AUDIENCE, SECURITY, "sasl.oauthbearer.expected.audience",                                                 \
      TEXT, "", 0, 4000, "name,…", LISTENER, "",                                                                      \
      "A token's claim aud must have one of these names.")                                                            \
    X(OAUTH_ANY_ISSUER, SECURITY, "sasl.oauthbearer.allow.unverified.issuer",                                         \
      BOOL, "false", 0, 0, "", LISTENER, "",                                                                          \
      "Whether the expected issuer may be left unset, which admits any issuer.")                                      \
    X(OAUTH_ANY_AUDIENCE, SECURITY, "sasl.oauthbearer.allow.unverified.audience",                                     \
      BOOL, "false", 0, 0, "", LISTENER, "",                                                                          \
      "Whether the expected audience may be left unset, which admits tokens that are meant for other services.")      \
    X(OAUTH_SUBJECT, SECURITY, "sasl.oauthbearer.sub.claim.name",                                                     \
      TEXT, "sub", 1, 255, "", LISTENER, "",                                                                          \
      "The claim that names the user.")                                                                               \
    X(OAUTH_PREFIX, SECURITY, "sasl.oauthbearer.principal.prefix",                                                    \
      TEXT, "", 0, 64, "", LISTENER, "",                                                                              \
      "A prefix for the user names from tokens, which keeps them apart from users with passwords.")                   \
    X(OAUTH_SKEW, SECURITY, "sasl.oauthbearer.clock.skew.seconds",                                                    \
      INT, "30", 0, CNK_INT32_MAX, "", LISTENER, "",                                                                  \
      "How far the issuer's clock may differ from this node's.")                                                      \
    X(OAUTH_REFRESH, SECURITY, "sasl.oauthbearer.jwks.endpoint.refresh.ms",                                           \
      MS, "5m", 1, CNK_INT64_MAX, "", LISTENER, "",                                                                   \
      "How often the keys are fetched, at least every 12 hours. A file is read at least every second.")               \
    X(OAUTH_BACKOFF, SECURITY, "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",                                 \
      MS, "10s", 0, CNK_INT32_MAX, "", LISTENER, "",                                                                  \
      "The longest pause after a failed fetch of the keys, and the shortest between two fetches that tokens "         \
      "cause.")                                                                                                       \
    X(OAUTH_TOKEN_FILE, SECURITY, "sasl.oauthbearer.jwks.endpoint.token.file",                                        \
      TEXT, "", 0, 4000, "path", LISTENER, "",                                                                        \
      "A file with a bearer token, which each fetch of the keys reads and sends. Kubernetes asks for one.")           \
    X(OAUTH_AUTHORITIES, SECURITY, "sasl.oauthbearer.jwks.endpoint.ca.location",                                      \
      TEXT, "", 0, 4000, "path", LISTENER, "",                                                                        \
      "The PEM file with the CA of the provider's certificate. Unset: the system's CAs, and those "    \
      "that SSL_CERT_FILE names, unless s3.ca.file is set.")                                                          \
    X(DELEGATION_SECRET, SECURITY, "delegation.token.secret.key",                                                     \
      TEXT, "", 0, 4000, "", SECRET, "",                                                                              \
      "The secret that the passwords of delegation tokens are made from, the same on all nodes. Unset: there are "    \
      "no such tokens.")                                                                                              \
    X(DELEGATION_EXPIRY, SECURITY, "delegation.token.expiry.time.ms",                                                 \
      MS, "86400000", 1, CNK_INT64_MAX, "", 0, "",                                                                    \
      "How long a delegation token is valid after its creation or renewal.")                                          \
    X(DELEGATION_LIFETIME, SECURITY, "delegation.token.max.lifetime.ms",                                              \
      MS, "604800000", 1, CNK_INT64_MAX, "", 0, "",                                                                   \
      "The longest life of a delegation token, renewals included.")                                                   \
    X(DELEGATION_SWEEP, SECURITY, "delegation.token.expiry.check.interval.ms",                                        \
      MS, "3600000", 1, CNK_INT64_MAX, "", 0, "",                                                                     \
      "How often expired delegation tokens are deleted.")
/* clang-format on */

#endif
