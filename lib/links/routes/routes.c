/* The routes below /admin/links. */
#include "links/routes/links.h"

#define TOPICS CNK_API_TEXT("topics", "only the topics that match these patterns")
#define LINKS                                                                                                          \
    "{\"links\":[{\"link\":\"old\",\"direction\":\"follow\",\"options\":{\"follow\":\"orders*\"},\"warnings\":[],"     \
    "\"notes\":[],\"partitions\":[],\"lag\":0,\"state\":\"idle\"}],\"silent_nodes\":[]}"
#define LINK_OUTCOMES "{\"partitions\":[{\"topic\":\"orders\",\"partition\":0,\"changed\":true,\"outcome\":\"…\"}]}"

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("GET", "/admin/links", ADMIN_READ, READS, CLUSTER, DESCRIBE), .handler = &cnk_links_handler,
     .variant = LINKS_STATUS, CNK_API_PARAMETERS(TOPICS),
     .summary = "All links, with the state and the lag of each partition", .type = "Links", .example = LINKS},

    {CNK_API_ROUTE("GET", "/admin/links/{link}", ADMIN_READ, READS, CLUSTER, DESCRIBE), .handler = &cnk_links_handler,
     .variant = LINKS_STATUS, CNK_API_PARAMETERS(TOPICS), .summary = "The same for one link", .type = "Links",
     .example = LINKS},

    {CNK_API_ROUTE("PATCH", "/admin/links/{link}", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER),
     .handler = &cnk_links_handler, .variant = LINKS_SET,
     .summary = "Change a link's options on all nodes; null takes an option back",
     CNK_API_BODY("LinkChange", "{\"options\":{\"follow\":\"orders*\"}}"), .type = "Empty", .example = "{}"},

    {CNK_API_ROUTE("DELETE", "/admin/links/{link}", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER),
     .handler = &cnk_links_handler, .variant = LINKS_REMOVE,
     CNK_API_PARAMETERS(TOPICS, CNK_API_FLAG("force", "true: also if records are not forwarded yet")),
     .summary = "Remove a link's stored options, and stop forwarding its topics. No record is deleted",
     .type = "LinkRemoval", .example = "{\"released\":[\"readings\"],\"unsent\":0,\"read_only\":[]}"},

    {CNK_API_ROUTE("POST", "/admin/links/{link}/skip", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER),
     .handler = &cnk_links_handler, .variant = LINKS_SKIP,
     .summary = "Leave out the records at which partitions have stopped",
     CNK_API_BODY("LinkSkip", "{\"topics\":\"orders\"}"), .type = "LinkOutcomes", .example = LINK_OUTCOMES},

    {CNK_API_ROUTE("POST", "/admin/links/{link}/reset", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER),
     .handler = &cnk_links_handler, .variant = LINKS_RESET,
     .summary = "Move the position from which partitions are forwarded",
     CNK_API_BODY("LinkReset", "{\"topics\":\"orders\",\"to\":\"earliest\"}"), .type = "LinkOutcomes",
     .example = LINK_OUTCOMES},

    {CNK_API_ROUTE("POST", "/admin/links/{link}/promote", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER),
     .handler = &cnk_links_handler, .variant = LINKS_PROMOTE,
     .summary = "Let following topics take records from clients. Repeat it until `done` is true",
     CNK_API_BODY("LinkPromote", "{\"topics\":\"orders*\"}"), .type = "LinkPromotion", .example = "{\"done\":true}"},

    {0}};

const cnk_api_table cnk_links_routes = {CNK_API_ADMIN_TABLE, .routes = routes};
