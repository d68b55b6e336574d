/* chronik_topic_create, _alter, _delete and _describe within the limits of a user. `user` NULL: without limits. */
#ifndef CNK_CLIENT_CALL_TOPICS_H
#define CNK_CLIENT_CALL_TOPICS_H

#include "node/client/call.h"

/* Creates a topic like chronik_topic_create, within the user's limits. */
int cnk_client_topic_create_for(chronik_node *node, const cnk_context *user, const char *topic,
                                const chronik_topic_options *options, chronik_queue *queue, void *opaque);
/* Changes a topic's options and partitions like chronik_topic_alter, within the user's limits. `id`: only the topic
 * that has it; NULL: whichever has the name. */
int cnk_client_topic_alter_for(chronik_node *node, const cnk_context *user, const char *topic, const cnk_uuid *id,
                               const chronik_topic_options *options, chronik_queue *queue, void *opaque);
/* Creates a topic like cnk_client_topic_create_for; the options may have CNK_TOPIC_MAPPINGS. */
int cnk_client_topic_create_as_index(chronik_node *node, const cnk_context *user, const char *topic,
                                     const chronik_topic_options *options, chronik_queue *queue, void *opaque);
/* Deletes a topic. `id`: only the topic that has it; NULL: whichever has the name. `purge`: it cannot be restored. */
int cnk_client_topic_delete_for(chronik_node *node, const cnk_context *user, const char *topic, const cnk_uuid *id,
                                bool purge, chronik_queue *queue, void *opaque);
/* Describes topics, and leaves out the topics that the user may not describe, but never the settings. See
 * cnk_client_description_send. */
int cnk_client_topic_describe_for(chronik_node *node, const cnk_context *user, uint32_t patience_ms, const char *topic,
                                  chronik_queue *queue, void *opaque);

#endif
