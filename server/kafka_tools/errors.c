/* The names and sentences under which Kafka's tools print the errors of the protocol. */
#include <stddef.h>

#include "ctl/client.h"
#include "ctl/print.h"
#include "front.h"

static const struct {
    const char *exception, *sentence; /* NULL: brokers send a message with this error */
} errors[] = {
    [3] = {"UnknownTopicOrPartition", "This server does not host this topic-partition."},
    [7] = {"Timeout", "The request timed out."},
    [15] = {"CoordinatorNotAvailable", "The coordinator is not available."},
    [17] = {"InvalidTopic", "The request attempted to perform an operation on an invalid topic."},
    [24] = {"InvalidGroupId", "The group id is invalid."},
    [25] = {"UnknownMemberId", "The coordinator is not aware of this member."},
    [29] = {"TopicAuthorization", "Topic authorization failed."},
    [30] = {"GroupAuthorization", "Group authorization failed."},
    [31] = {"ClusterAuthorization", "Cluster authorization failed."},
    [33] = {"UnsupportedSaslMechanism", NULL},
    [35] = {"UnsupportedVersion", NULL},
    [36] = {"TopicExists", NULL},
    [37] = {"InvalidPartitions", NULL},
    [38] = {"InvalidReplicationFactor", NULL},
    [39] = {"InvalidReplicaAssignment", NULL},
    [40] = {"InvalidConfiguration", NULL},
    [41] = {"NotController", NULL},
    [42] = {"InvalidRequest", NULL},
    [44] = {"PolicyViolation", NULL},
    [54] = {"SecurityDisabled", "Security features are disabled."},
    [58] = {"SaslAuthentication", NULL},
    [68] = {"GroupNotEmpty", "The group is not empty."},
    [69] = {"GroupIdNotFound", "The group id does not exist."},
    [73] = {"TopicDeletionDisabled", "Topic deletion is disabled."},
    [86] = {"GroupSubscribedToTopic",
            "Deleting offsets of a topic is forbidden while the consumer group is actively subscribed to it."},
    [89] = {"ThrottlingQuotaExceeded", "The throttling quota has been exceeded."},
    [91] = {"ResourceNotFound", NULL},
    [92] = {"DuplicateResource", NULL},
    [93] = {"UnacceptableCredential", NULL},
};

static bool is_known(int error) {
    return error > 0 && (size_t)error < sizeof errors / sizeof *errors && errors[error].exception;
}

const char *front_exception(int error) {
    return ctl_text("org.apache.kafka.common.errors.%sException", is_known(error) ? errors[error].exception : "Api");
}

const char *front_message(int error, const char *message) {
    return (!message || !*message) && is_known(error) && errors[error].sentence ? errors[error].sentence
                                                                                : ctl_error(error, message);
}
