/* DescribeCluster: the brokers, as clients reach them, and who takes administrative requests.
 *
 * The tagged field 1000 is Chronik's own, so it is not in the schema. chronik-ctl sends it, with any content. Only then does the response have it: a
 * compact string with this node's HTTP URL, empty if there is none. */
#include <stdio.h>
#include <string.h>

#include "broker/kafka/internal.h"

#define ENDPOINT_BROKERS 1
#define ENDPOINT_CONTROLLERS 2

enum { TAG_HTTP = 1000, URL_BYTES = 300 };

/* The body has been decoded before. Each version adds a field of one byte. */
static bool asks_for_http(cnk_reader body, int version) {
    (void)cnk_read_bytes(&body, (size_t)version + 1);
    for (uint32_t count = cnk_read_uvarint32(&body); count > 0 && !body.error; count--) {
        if (cnk_read_uvarint32(&body) == TAG_HTTP) return true;
        (void)cnk_read_bytes(&body, cnk_read_uvarint32(&body));
    }
    return false;
}

static const char *http_url(const cnk_kafka_request *r, char buf[URL_BYTES]) {
    const cnk_kafka_door *door = r->conn->door;
    cnk_kafka_broker self;
    if (!door || door->http.port == 0) return "";
    if (door->http.url[0]) return door->http.url;
    if (!cnk_kafka_broker_find(r, cnk_kafka_node_id(r), &self)) cnk_kafka_advertised(r, &self.host, &self.port);
    const bool ipv6 = memchr(self.host.data, ':', (size_t)self.host.len) != NULL;
    snprintf(buf, URL_BYTES, ipv6 ? "%s://[%.*s]:%u" : "%s://%.*s:%u", door->http.tls ? "https" : "http",
             (int)self.host.len, self.host.data, (unsigned)door->http.port);
    return buf;
}

static int answer_with_http(cnk_kafka_request *r, const cnk_describe_cluster_response *out) {
    char buf[URL_BYTES];
    const cnk_kafka_string url = cnk_kafka_string_of(http_url(r, buf));
    int code = cnk_kafka_answer_begin(r, 0);
    if (!code) code = cnk_kafka_encode(&cnk_describe_cluster_response_message, r->version, out, &r->out);
    if (code) return code;
    r->out.len--; /* the count of tagged fields, 0 */
    cnk_write_uvarint(&r->out, 1);
    cnk_write_uvarint(&r->out, TAG_HTTP);
    cnk_write_uvarint(&r->out, cnk_uvarint_size((uint64_t)url.len + 1) + (uint64_t)url.len);
    cnk_kafka_write_string(&r->out, url, true);
    return cnk_kafka_answer_end(r);
}

static int answer_error(cnk_kafka_request *r, int16_t error, cnk_kafka_string text) {
    cnk_describe_cluster_response out;
    cnk_kafka_defaults(cnk_describe_cluster_response_message.root, &out);
    out.error_code = error;
    out.error_message = text;
    const int code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}

int cnk_kafka_handle_describe_cluster(cnk_kafka_request *r) {
    cnk_describe_cluster_request in;
    cnk_describe_cluster_response out;
    cnk_kafka_broker brokers[CNK_META_NODES_MAX];
    cnk_describe_cluster_response_describe_cluster_broker rows[CNK_META_NODES_MAX];
    char cluster[CNK_UUID_TEXT_SIZE];
    const cnk_reader body = r->body;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (in.endpoint_type == ENDPOINT_CONTROLLERS)
        return answer_error(r, CNK_KAFKA_MISMATCHED_ENDPOINT_TYPE,
                            CNK_KAFKA_STRING("The request was sent to an endpoint of type BROKER, but we wanted an "
                                             "endpoint of type CONTROLLER"));
    if (in.endpoint_type != ENDPOINT_BROKERS)
        return answer_error(r, CNK_KAFKA_UNSUPPORTED_ENDPOINT_TYPE, CNK_KAFKA_STRING("Unsupported endpoint type"));
    cnk_kafka_defaults(cnk_describe_cluster_response_message.root, &out);
    cnk_uuid_format(&cnk_kafka_request_view(r).image->cluster_id, cluster);
    out.brokers.items = rows;
    const int32_t listed = (int32_t)cnk_kafka_brokers(r, CNK_KAFKA_NO_TOPICS, brokers);
    out.brokers.count =
        listed + (in.include_fenced_brokers ? (int32_t)cnk_kafka_fenced_brokers(r, brokers + listed) : 0);
    for (int32_t i = 0; i < out.brokers.count; i++)
        rows[i] = (cnk_describe_cluster_response_describe_cluster_broker){.broker_id = brokers[i].id,
                                                                          .host = brokers[i].host,
                                                                          .port = brokers[i].port,
                                                                          .rack = brokers[i].rack,
                                                                          .is_fenced = i >= listed};
    out.cluster_id = cnk_kafka_string_of(cluster);
    out.controller_id = cnk_kafka_controller(r);
    if (in.include_cluster_authorized_operations) out.cluster_authorized_operations = cnk_kafka_cluster_operations(r);
    code = asks_for_http(body, r->version) ? answer_with_http(r, &out) : cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
