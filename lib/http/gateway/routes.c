/* The routes for records and jobs, and those of Confluent's REST Proxy (N11, N19, N20). */
#include "http/gateway/gateway.h"
#include "http/gateway/handlers.h"
#include "http/gateway/proxy.h"
#include "platform/http/text.h"

#define PROXY "/_rest"
#define PRODUCES (CNK_API_TAKES_RECORDS | CNK_API_IDEMPOTENCY_KEY | CNK_API_PATIENT | CNK_API_PRODUCE_QUOTA)

/* A topic may be named _topics, so paths like /_topics/_search stay with Elasticsearch's API. */
static bool is_no_search(const cnk_http_request *r, const cnk_api_match *m) {
    return m->port || !strstr(r->path + 1, "/_");
}

static int refuse_path(cnk_http_request *r) {
    return cnk_http_refuse(r, 404,
                           "there is no such path; try /_topics/TOPIC/records, /_queues/GROUP/take, /admin/topics "
                           "or /admin/groups, or see chronik-http(7)");
}

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("POST", "/_topics/{topic}/records", WRITING, APPENDS, TOPIC, WRITE),
     .handler = &cnk_gateway_produce_handler, .flags = PRODUCES, .parameters = cnk_gateway_produce_parameters,
     .summary = "Append the body as one record, whatever its type. With application/x-ndjson, each line is a record",
     .body = "{\"example\":{\"id\":7}}", .type = "Produced",
     .example =
         "{\"topic\":\"orders\",\"partitions\":[{\"partition\":0,\"offset\":0,\"count\":1,\"state\":\"stored\"}]}"},

    /* A stream pauses for its quota, and a poll is refused. */
    {CNK_API_ROUTE("GET", "/_topics/{topic}/records", READING, READS, TOPIC, READ),
     .handler = &cnk_gateway_read_handler, .flags = CNK_API_EVENT_STREAM, .parameters = cnk_gateway_read_parameters,
     .summary = "Reads committed records. With Accept: text/event-stream, they come as server-sent events.",
     .type = "ReadRecords",
     .example =
         "{\"records\":[{\"partition\":0,\"offset\":7,\"timestamp\":1798133400250,\"key\":null,"
         "\"value\":\"hello\",\"headers\":[]}],\"more\":false,\"next\":\"cAXN2Zm9yZGVyc29yZGVycyEBAQAIJ3cL0A\"}"},

    {CNK_API_ROUTE("POST", "/_queues/{group}/take", TAKING, APPENDS, GROUP, READ), .handler = &cnk_gateway_take_handler,
     .flags = CNK_API_FETCH_QUOTA, .parameters = cnk_gateway_take_parameters,
     .summary = "Locks jobs of a share group. Each has a receipt for its acknowledgement.", .type = "Jobs",
     .example = "{\"jobs\":[{\"receipt\":\"AW1Zy0vUQkOUq8W1rH0cV6wAAAAAAAAAAAAAAAfJ3n0qYx5R8u2kT4hB\",\"deliveries\":1,"
                "\"partition\":0,\"offset\":7,\"timestamp\":1798133400250,\"key\":null,\"value\":\"hello\","
                "\"headers\":[]}],\"lock_ms\":30000}"},

    {CNK_API_ROUTE("POST", "/_queues/{group}/ack", WRITING, APPENDS, GROUP, READ), .handler = &cnk_gateway_ack_handler,
     .flags = CNK_API_PATIENT, .parameters = cnk_gateway_ack_parameters,
     .summary = "Accepts, releases, rejects or renews jobs.", .body = "{\"$ref\":\"#/components/schemas/Receipts\"}",
     .type = "Acknowledged", .example = "{\"acknowledged\":1}"},

    {CNK_API_REFUSAL("*", "/_topics/*", OPEN, refuse_path), .applies = is_no_search},
    {CNK_API_REFUSAL("*", "/_queues/*", OPEN, refuse_path), .applies = is_no_search},
    {0}};

const cnk_api_table cnk_gateway_routes = {.routes = routes,
                                          .title = "Records",
                                          .flags = CNK_API_ANY_SHARD | CNK_API_CORS,
                                          .finish = cnk_gateway_events_put_off,
                                          .bad_name_status = 400};

/* ---- the REST Proxy ------------------------------------------------------------------------------------------------- */

static bool enter_proxy(cnk_api_match *m) {
    if (m->port) m->implied = strlen(PROXY);
    return true;
}

static void proxy_style(cnk_http_request *r) {
    r->style = (cnk_http_style){.put_error = cnk_gateway_proxy_error_put, .type = CNK_GATEWAY_PROXY_TYPE};
}

static int refuse_proxy_path(cnk_http_request *r) {
    return cnk_http_refuse(r, 404,
                           "of the REST Proxy's API, only /topics, /topics/TOPIC and "
                           "/topics/TOPIC/partitions/NUMBER are offered; see chronik-http(7)");
}

static const cnk_api_route proxy_routes[] = {
    {CNK_API_ROUTE("GET", PROXY "/topics", READING, READS, ANY, NONE), .handler = &cnk_gateway_proxy_topics_handler},
    {CNK_API_ROUTE("GET", PROXY "/topics/{topic}", READING, READS, TOPIC, DESCRIBE),
     .handler = &cnk_gateway_proxy_topics_handler},
    {CNK_API_ROUTE("POST", PROXY "/topics/{topic}", WRITING, APPENDS, TOPIC, WRITE),
     .handler = &cnk_gateway_proxy_produce_handler, .flags = PRODUCES},
    {CNK_API_ROUTE("POST", PROXY "/topics/{topic}/partitions/{partition}", WRITING, APPENDS, TOPIC, WRITE),
     .handler = &cnk_gateway_proxy_produce_handler, .flags = PRODUCES},
    {CNK_API_REFUSAL("*", PROXY "/*", OPEN, refuse_proxy_path), .applies = is_no_search},
    {0}};

const cnk_api_table cnk_gateway_proxy_routes = {.routes = proxy_routes,
                                                .title = "Records",
                                                .flags = CNK_API_ANY_SHARD,
                                                .input = CNK_API_STRICT_QUERY,
                                                .ports = CNK_API_PROXY_PORT,
                                                .enter = enter_proxy,
                                                .style = proxy_style,
                                                .bad_name_status = 400};
