/* The rows of options.h for schemas and their registry. */
#ifndef CNK_CONF_OPTIONS_SCHEMAS_H
#define CNK_CONF_OPTIONS_SCHEMAS_H

/* clang-format off */
#define CNK_CONF_SCHEMA_OPTIONS(X)                                                                                    \
    X(REGISTRY, NET, "schema.registry", CHOICE, "auto", 0, 0, "auto|on|off", 0, "",                                   \
      "Whether this node serves the schema registry. auto: yes, but without changes if another registry is in use. "  \
      "on: with changes in any case. See chronik-schemas(7).")                                                        \
    X(REGISTRY_PORT, NET, "schema.registry.port", PORT, "", 0, 65535, "", 0, "",                                      \
      "A port for the schema registry alone, such as 8081. Unset: it is served only below /registry at http.port.")   \
    X(REGISTRY_URL, NET, "schema.registry.url", TEXT, "", 0, 4000, "URL", SECRET, "",                                 \
      "A registry elsewhere that has the records' schemas, like https://user:password@host:8081. Commas separate "    \
      "several addresses of one registry. Unset: schemas come from the topic _schemas.")                              \
    X(REGISTRY_AUTHORITIES, NET, "schema.registry.ssl.ca.location", TEXT, "", 0, 4000, "path", 0, "",                 \
      "The PEM file with the CA of the certificate at schema.registry.url. Unset: the file that "              \
      "SSL_CERT_FILE names, unless s3.ca.file is set; or the system's CAs.")                                  \
    X(REGISTRY_CERTIFICATE, NET, "schema.registry.ssl.certificate.location", TEXT, "", 0, 4000, "path", 0, "",        \
      "The PEM file with the certificate that this node shows to schema.registry.url.")                               \
    X(REGISTRY_KEY, NET, "schema.registry.ssl.key.location", TEXT, "", 0, 4000, "path", 0, "",                        \
      "The PEM file with that certificate's key, without a password. Unset: the certificate's file has the key.")     \
    X(REGISTRY_TOKEN, NET, "schema.registry.bearer.auth.token", TEXT, "", 0, 8000, "", SECRET, "",                    \
      "A bearer token for schema.registry.url, in place of a user and password.")
/* clang-format on */

#endif
