/* Finds out whether the login of an open connection still counts. See login.h. */
#include "broker/kafka/login.h"

/* A user exists as long as it has a password for any mechanism. A later user of that name is another one. */
static bool check_user_gone(cnk_kafka_conn *c) {
    const cnk_meta_image *image = cnk_shard_view_of(c->kafka->shard, NULL).image;
    if (image->version == c->login_checked) return false;
    const uint64_t created = cnk_meta_user_created(image, cnk_user_of(c->principal));
    if (created == 0 || created != c->login_key) return true;
    c->login_checked = image->version;
    return false;
}

bool cnk_kafka_login_check_withdrawn(cnk_kafka_conn *c) {
    if (c->stored_user && check_user_gone(c)) c->withdrawn = "its user had been deleted";
    if (c->delegated && cnk_kafka_delegated_ended(c)) c->withdrawn = "its delegation token had expired";
    if (c->mechanism == CNK_OAUTHBEARER && cnk_kafka_bearer_ended(c))
        c->withdrawn = "the key of its token had been withdrawn";
    return c->withdrawn != NULL;
}
