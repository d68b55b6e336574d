/* The variables KAFKA_* and KAFKA_CFG_* as the lines of a server.properties. Private to conf. */
#ifndef CNK_CONF_VARIABLES_H
#define CNK_CONF_VARIABLES_H

#include "platform/conf/references.h"

#define CNK_CONF_SECRETS_DIR "/etc/kafka/secrets/"
#define CNK_CONF_JAAS_PROPERTY "java.security.auth.login.config"

enum { CNK_CONF_VARIABLE_BYTES = 200 };

typedef struct cnk_conf_variable {
    char name[CNK_CONF_VARIABLE_BYTES];    /* KAFKA_CFG_NUM_PARTITIONS, or the line of a file that it was made of */
    char key[2 * CNK_CONF_VARIABLE_BYTES]; /* num.partitions; "": it has been dealt with */
    char *value;
} cnk_conf_variable;

typedef struct cnk_conf_variables {
    cnk_conf_variable *items;
    size_t count, capacity;
    bool of_bitnami; /* the environment has a variable that only Bitnami's image reads */
    bool has_bitnamis_keystore;
    const char *mounted_dir;         /* KAFKA_MOUNTED_CONF_DIR; NULL: the default */
    cnk_conf_file_reader *read_file; /* NULL: there are no files */
} cnk_conf_variables;

/* Collects those that may be options of a broker, and have a value. `list` starts as zeros, and is freed also after a failure. ENOMEM. */
int cnk_conf_variables_read(cnk_conf_variables *list, char *const *environment);
/* Drops the notes that call these variables unread. With `tells_empty`, it adds one for each empty value that is ignored though
 * it could mean something. ENOMEM. */
int cnk_conf_variables_note(cnk_conf *conf, char *const *environment, bool tells_empty);
/* Does the work of the images' start scripts: their own variables become Kafka's options. EINVAL with the remedy, ENOMEM. */
int cnk_conf_variables_translate(cnk_conf_variables *list, cnk_conf *conf, chronik_error *err);
/* Copies the texts. Pointers to the list's items are void afterwards. ENOMEM. */
int cnk_conf_variables_add(cnk_conf_variables *list, const char *name, const char *key, const char *value, size_t len);
void cnk_conf_variables_free(cnk_conf_variables *list);

cnk_conf_variable *cnk_conf_variables_find(const cnk_conf_variables *list, const char *key); /* NULL: none */
const char *cnk_conf_variables_value(const cnk_conf_variables *list, const char *key);       /* "": none */
/* Finds a variable, and marks it as dealt with. */
const cnk_conf_variable *cnk_conf_variables_take(cnk_conf_variables *list, const char *key);

#endif
