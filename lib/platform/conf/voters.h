/* The nodes of a cluster, from Kafka's variables. Private to conf. */
#ifndef CNK_CONF_VOTERS_H
#define CNK_CONF_VOTERS_H

#include "platform/conf/image.h"
#include "platform/conf/variables.h"

/* Sets cluster.peers from controller.quorum.voters, and takes the variables about the quorum out of the list.
 * EUNSUPPORTED with the remedy: the nodes would not form the cluster that the variables describe. EINVAL, ENOMEM. */
int cnk_conf_voters_take(cnk_conf *conf, cnk_conf_variables *list, const cnk_conf_directory *directory,
                         chronik_error *err);

#endif
