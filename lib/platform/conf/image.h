/* Options from the variables of Kafka's container images. chronik-compose(7) has the rules. */
#ifndef CNK_CONF_IMAGE_H
#define CNK_CONF_IMAGE_H

#include "platform/conf/references.h"

/* The node's place within Kafka's log directory. Kafka refuses to start beside a folder that is no partition, and deletes a partition
 * that it does not know. It passes over the partitions of its metadata, and reads only number 0. */
#define CNK_CONF_VOLUME_FOLDER "/__cluster_metadata-9092/chronik"

/* The contents of a directory. One that is missing holds nothing. */
typedef struct cnk_conf_sight {
    bool node, kafka; /* a node's files, and Kafka's */
    bool writable;    /* it, or the nearest directory above it that exists */
    unsigned owner;   /* the user id of that directory */
} cnk_conf_sight;

typedef struct cnk_conf_container {
    const char *mounts; /* the text of /proc/self/mountinfo */
    cnk_conf_sight (*look)(const char *dir);
} cnk_conf_container;

/* Moves data.dir from the image's /data into a volume that is mounted for Kafka, or notes why that volume is not used. Call it before
 * cnk_conf_load_image. EINVAL with the remedy: the volume is not writable, or the choice would leave a node behind. ENOMEM. */
int cnk_conf_choose_volume(cnk_conf *conf, char *const *environment, const cnk_conf_container *container,
                           chronik_error *err);

/* The data directory, as far as it decides which variables apply. All zero: it is empty. */
typedef struct cnk_conf_directory {
    bool earlier;     /* its records may come from a release that ignored the variables */
    bool began_alone; /* it has served as a single node, so the variables must not make it found a cluster */
    bool has_id;
    int32_t node_id;
    cnk_conf_file_reader *read_file; /* reads the files that variables name; NULL: there are none */
} cnk_conf_directory;

/* Takes the variables as the source AMBIENT if kafka.environment is set, and otherwise names them in a note. Call it
 * after all other sources. EINVAL and EUNSUPPORTED with the variable and the remedy; ENOMEM. */
int cnk_conf_load_image(cnk_conf *conf, char *const *environment, const cnk_conf_directory *directory,
                        chronik_error *err);

#endif
