/* The rows of the option table that are about object stores. options.h explains them. */
#ifndef CNK_CONF_OPTIONS_STORE_H
#define CNK_CONF_OPTIONS_STORE_H

/* clang-format off */
#define CNK_CONF_STORE_OPTIONS(X)                                                                                     \
    X(STORE_BACKEND, STORAGE, "object.store.backend", CHOICE, "local", 0, 0, "local|s3|gcs|azure", 0, "OBJECT_STORE_BACKEND",\
      "The kind of object store, unless object.store.url is set.")                                                    \
    X(STORE_URL, STORAGE, "object.store.url", TEXT, "", 0, 4000, "url", 0, "",                                        \
      "The object store for tiered storage and backups: s3://bucket/prefix, gs://bucket/prefix, "                     \
      "az://container/prefix, or file:///directory. See chronik-store(7).")                                           \
    X(STORE_TIERING, STORAGE, "object.store.tiering", BOOL, "true", 0, 0, "", 0, "",                                  \
      "Whether old records move to the object store, and stay for ever unless a retention is set. false: the store "  \
      "gets only backups, and retention does not change.")                                                            \
    X(STORE_LOCAL, STORAGE, "object.store.local.bytes", BYTES, "0", 0, CNK_INT64_MAX, "", 0, "",                      \
      "Disk space for old records that are in the object store as well. 0: half of the file system.")                 \
    X(DEBUG_PAGE, STORAGE, "debug.store.page.segments", INT, "1024", 1, 1024, "", HIDDEN, "",                         \
      "For tests: the number of segments in a page.")                                                                 \
    X(DEBUG_ORPHAN, STORAGE, "debug.store.orphan.ms", MS, "86400000", 1, CNK_INT32_MAX, "", HIDDEN, "",               \
      "For tests: the age at which objects go that no list has.")                                                     \
    X(STORE_RATE, STORAGE, "object.store.upload.rate", BYTES, "0", 0, CNK_INT64_MAX, "", 0, "",                       \
      "Bytes that a node uploads in a second, at most; a limit below 100 KB counts as 100 KB. 0: no limit.")          \
    X(STORE_BACKUP, STORAGE, "object.store.backup.ms", MS, "1m", 0, CNK_INT32_MAX, "", 0, "",                         \
      "How often the data directory is backed up to the object store. recover.from restores it. 0: never.")           \
    X(STORE_BACKUP_KEEP, STORAGE, "object.store.backup.keep.ms", MS, "0", 0, CNK_INT64_MAX / 2, "", 0, "",            \
      "How long the first backup of each hour is kept. Deleted records stay in the store that much longer. 0: only "  \
      "the newest backups are kept.")                                                                                 \
    X(RECOVER_FROM, STORAGE, "recover.from", TEXT, "", 0, 4000, "url", 0, "",                                         \
      "An object store whose newest backup is restored into an empty data directory. A directory with data stays as " \
      "it is.")                                                                                                       \
    X(RECOVER_OPTIONAL, STORAGE, "recover.optional", BOOL, "false", 0, 0, "", 0, "",                                  \
      "Whether the node starts empty if recover.from has no backup. So one command serves a first start and a "       \
      "replacement.")                                                                                                 \
    X(LOCAL_STORAGE_PATH, STORAGE, "local.storage.path", TEXT, "./data", 1, 4000, "path", 0, "LOCAL_STORAGE_PATH",    \
      "A directory as object store. Choose another file system than the data directory's. It counts only if you set " \
      "it: the default gives no store.")                                                                              \
    X(S3_ENDPOINT, STORAGE, "s3.endpoint", TEXT, "", 0, 1023, "url", 0,                                            \
      "S3_ENDPOINT AWS_ENDPOINT_URL_S3 AWS_ENDPOINT_URL", "S3: the service's address.")                               \
    X(S3_REGION, STORAGE, "s3.region", TEXT, "us-east-1", 0, 255, "", 0,                                          \
      "S3_REGION AWS_REGION AWS_DEFAULT_REGION", "S3: the region.")                                                   \
    X(S3_BUCKET, STORAGE, "s3.bucket", TEXT, "chronik-storage", 0, 255, "", 0, "S3_BUCKET", "S3: the bucket.")\
    X(S3_ACCESS_KEY, STORAGE, "s3.access.key", TEXT, "", 0, 1023, "", SECRET, "S3_ACCESS_KEY AWS_ACCESS_KEY_ID",\
      "S3: the access key.")                                                                                          \
    X(S3_SECRET_KEY, STORAGE, "s3.secret.key", TEXT, "", 0, 1023, "", SECRET, "S3_SECRET_KEY AWS_SECRET_ACCESS_KEY",\
      "S3: the secret key.")                                                                                          \
    X(S3_SESSION_TOKEN, STORAGE, "s3.session.token", TEXT, "", 0, 4095, "", SECRET, "S3_SESSION_TOKEN AWS_SESSION_TOKEN",\
      "S3: the session token.")                                                                                       \
    X(S3_PATH_STYLE, STORAGE, "s3.path.style", BOOL, "true", 0, 0, "", 0, "S3_PATH_STYLE",                            \
      "S3: whether URLs have the bucket in the path, instead of the host name.")                                      \
    X(S3_DISABLE_SSL, STORAGE, "s3.disable.ssl", BOOL, "false", 0, 0, "", 0, "S3_DISABLE_SSL",                        \
      "S3: whether requests use plain HTTP.")                                                                         \
    X(S3_PREFIX, STORAGE, "s3.prefix", TEXT, "", 0, 1023, "", 0, "S3_PREFIX",                                         \
      "S3: the prefix of all object keys.")                                                                           \
    X(S3_CA_FILE, STORAGE, "s3.ca.file", TEXT, "", 0, 4095, "path", 0, "SSL_CERT_FILE",                               \
      "S3, GCS and Azure: the CA certificates that are trusted instead of the system's.")                             \
    X(S3_CA_BUNDLE, STORAGE, "s3.ca.bundle", TEXT, "", 0, 4095, "path", 0, "AWS_CA_BUNDLE",                           \
      "S3: the trusted CA certificates. It overrides s3.ca.file.")                                                    \
    X(S3_SSE, STORAGE, "s3.sse", CHOICE, "none", 0, 0, "none|aes256|kms", 0, "",                                      \
      "S3: the server-side encryption that each upload asks for. none: the bucket's default.")                        \
    X(S3_SSE_KEY, STORAGE, "s3.sse.kms.key.id", TEXT, "", 0, 1023, "", 0, "",                                         \
      "S3: the id or ARN of the key for s3.sse=kms. Unset: the key that AWS manages.")                                \
    X(S3_CONTENT_MD5, STORAGE, "s3.content.digest", BOOL, "false", 0, 0, "", 0, "",                                   \
      "S3: uploads carry their MD5 too, for services that ignore CRC-32C. It takes one more pass over the bytes.")    \
    X(S3_ROLE_ARN, STORAGE, "s3.role.arn", TEXT, "", 0, 1023, "", 0, "AWS_ROLE_ARN",                                  \
      "S3: the IAM role to assume with s3.identity.file, if there is no access key.")                                 \
    X(S3_ROLE_SESSION, STORAGE, "s3.role.session.name", TEXT, "", 0, 64, "", 0, "AWS_ROLE_SESSION_NAME",              \
      "S3: the session name for that role.")                                                                          \
    X(S3_IDENTITY_FILE, STORAGE, "s3.identity.file", TEXT, "", 0, 4095, "path", 0, "AWS_WEB_IDENTITY_TOKEN_FILE",     \
      "S3: the file with the web identity token, which STS exchanges for credentials.")                               \
    X(S3_STS_ENDPOINT, STORAGE, "s3.sts.endpoint", TEXT, "", 0, 1023, "url", 0, "AWS_ENDPOINT_URL_STS",               \
      "S3: the address of STS. Unset: AWS_ENDPOINT_URL, unless that is at Amazon; or the region's STS.")              \
    X(S3_CONTAINER_URI, STORAGE, "s3.container.uri", TEXT, "", 0, 1023, "url", 0, "AWS_CONTAINER_CREDENTIALS_FULL_URI",\
      "S3: the URL from which a container gets its credentials.")                                                     \
    X(S3_CONTAINER_PATH, STORAGE, "s3.container.path", TEXT, "", 0, 1023, "", 0, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",\
      "S3: the path of a container's credentials, behind s3.container.endpoint.")                                     \
    X(S3_CONTAINER_ENDPOINT, STORAGE, "s3.container.endpoint", TEXT, "http://169.254.170.2", 0, 1023, "url", 0, "",\
      "S3: the container's agent.")                                                                                   \
    X(S3_CONTAINER_TOKEN, STORAGE, "s3.container.token", TEXT, "", 0, 4095, "", SECRET, "AWS_CONTAINER_AUTHORIZATION_TOKEN",\
      "S3: the authorization token for the container's agent.")                                                       \
    X(S3_CONTAINER_TOKEN_FILE, STORAGE, "s3.container.token.file", TEXT, "", 0, 4095, "path", 0,                      \
      "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",                                                                       \
      "S3: a file with the authorization token for the container's agent.")                                           \
    X(S3_METADATA_ENDPOINT, STORAGE, "s3.metadata.endpoint", TEXT, "http://169.254.169.254", 0, 1023, "url", 0,       \
      "AWS_EC2_METADATA_SERVICE_ENDPOINT",                                                                            \
      "S3: the instance metadata service (IMDS), which gives credentials if no others are set.")                      \
    X(S3_METADATA_DISABLED, STORAGE, "s3.metadata.disabled", BOOL, "false", 0, 0, "", 0, "AWS_EC2_METADATA_DISABLED", \
      "S3: never ask the instance metadata service.")                                                                 \
    X(GCS_BUCKET, STORAGE, "gcs.bucket", TEXT, "", 0, 255, "", 0,                                                     \
      "GCS_BUCKET", "GCS: the bucket.")                                                                               \
    X(GCS_PROJECT_ID, STORAGE, "gcs.project.id", TEXT, "", 0, 255, "", NO_EFFECT,                                     \
      "GCS_PROJECT_ID", "GCS: the project. A bucket's name is enough to find it.")                                    \
    X(GCS_ENDPOINT, STORAGE, "gcs.endpoint", TEXT, "", 0, 1023, "url", 0,                                             \
      "GCS_ENDPOINT", "GCS: the service's address. An emulator at http:// needs no credentials.")                     \
    X(GCS_PREFIX, STORAGE, "gcs.prefix", TEXT, "", 0, 1023, "", 0,                                                    \
      "GCS_PREFIX",                                                                                                   \
      "GCS: the prefix of all object keys.")                                                                          \
    X(GCS_CREDENTIALS, STORAGE, "gcs.credentials", TEXT, "", 0, 4000, "path", 0,                                      \
      "GOOGLE_APPLICATION_CREDENTIALS", "GCS: the JSON file of a service account or a user.")                         \
    X(GCS_METADATA_HOST, STORAGE, "gcs.metadata.host", TEXT, "", 0, 1023, "", 0,                                      \
      "GCE_METADATA_HOST", "GCS: the server that gives a machine its token. Unset: Google's.")                        \
    X(GCS_METADATA_DISABLED, STORAGE, "gcs.metadata.disabled", BOOL, "false", 0, 0, "", 0,                            \
      "", "GCS: never ask the metadata server.")                                                                      \
    X(AZURE_ACCOUNT, STORAGE, "azure.account.name", TEXT, "", 0, 255, "", 0,                                          \
      "AZURE_ACCOUNT_NAME AZURE_STORAGE_ACCOUNT", "Azure: the storage account.")                                      \
    X(AZURE_CONTAINER, STORAGE, "azure.container", TEXT, "", 0, 255, "", 0,                                           \
      "AZURE_CONTAINER", "Azure: the container.")                                                                     \
    X(AZURE_KEY, STORAGE, "azure.storage.key", TEXT, "", 0, 1023, "", SECRET,                                         \
      "AZURE_STORAGE_KEY", "Azure: the account's key.")                                                               \
    X(AZURE_SAS, STORAGE, "azure.sas.token", TEXT, "", 0, 4095, "", SECRET,                                           \
      "AZURE_STORAGE_SAS_TOKEN", "Azure: a shared access signature, instead of the key.")                             \
    X(AZURE_ENDPOINT, STORAGE, "azure.endpoint", TEXT, "", 0, 1023, "url", 0,                                         \
      "AZURE_ENDPOINT", "Azure: the address of the account's blob service.")                                          \
    X(AZURE_EMULATOR, STORAGE, "azure.use.emulator", BOOL, "false", 0, 0, "", 0,                                      \
      "AZURE_USE_EMULATOR", "Azure: Azurite's address, account and key are the defaults.")                            \
    X(AZURE_PREFIX, STORAGE, "azure.prefix", TEXT, "", 0, 1023, "", 0,                                                \
      "AZURE_PREFIX",                                                                                                 \
      "Azure: the prefix of all object keys.")                                                                        \
    X(AZURE_TENANT, STORAGE, "azure.tenant.id", TEXT, "", 0, 255, "", 0,                                              \
      "AZURE_TENANT_ID", "Azure: the application's tenant.")                                                          \
    X(AZURE_CLIENT, STORAGE, "azure.client.id", TEXT, "", 0, 255, "", 0,                                              \
      "AZURE_CLIENT_ID", "Azure: the application, or the managed identity.")                                          \
    X(AZURE_CLIENT_SECRET, STORAGE, "azure.client.secret", TEXT, "", 0, 1023, "", SECRET,                             \
      "AZURE_CLIENT_SECRET", "Azure: the application's secret.")                                                      \
    X(AZURE_TOKEN_FILE, STORAGE, "azure.federated.token.file", TEXT, "", 0, 4095, "path", 0,                          \
      "AZURE_FEDERATED_TOKEN_FILE", "Azure: a workload identity's token, instead of the secret.")                     \
    X(AZURE_AUTHORITY, STORAGE, "azure.authority.host", TEXT, "https://login.microsoftonline.com", 0, 1023, "url", 0, \
      "AZURE_AUTHORITY_HOST", "Azure: the service that gives an application its token.")                              \
    X(AZURE_METADATA_ENDPOINT, STORAGE, "azure.metadata.endpoint", TEXT, "http://169.254.169.254", 0, 1023, "url", 0, \
      "", "Azure: the service that gives a machine its token.")                                                       \
    X(AZURE_METADATA_DISABLED, STORAGE, "azure.metadata.disabled", BOOL, "false", 0, 0, "", 0,                        \
      "", "Azure: never ask the metadata service.")
/* clang-format on */

#endif
