/* Options from the variables of Kafka's container images. chronik-compose(7) has the rules. */
#ifndef CNK_CONF_IMAGE_H
#define CNK_CONF_IMAGE_H

#include "conf/conf.h"

/* The data directory, as far as it decides which variables apply. All zero: it is empty. */
typedef struct cnk_conf_directory {
    bool earlier;     /* its records may come from a release that ignored the variables */
    bool began_alone; /* it has served as a single node, so the variables must not make it found a cluster */
    bool has_id;
    int32_t node_id;
} cnk_conf_directory;

/* With kafka.environment, takes the variables as the source AMBIENT; without it, names them in a note. Call it after all other sources.
 * EINVAL and EUNSUPPORTED with the variable and the remedy; ENOMEM. */
int cnk_conf_load_image(cnk_conf *conf, char *const *environment, const cnk_conf_directory *directory,
                        chronik_error *err);

#endif
