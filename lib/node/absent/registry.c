/* Stands in for the registry, the decoding of records and their validation, after `configure --without-registry`. The broker gets no
 * guard, so a topic with validation takes no records. Records over HTTP are encoded by their schemas, so they are left out too. */
#include "schemas/registry/registry.h"

#include <chronik/admin.h>

#include "http/gateway/gateway.h"
#include "node/absent/refuse.h"
#include "platform/base/error.h"
#include "schemas/decode/guard.h"
#include "schemas/routes/encode.h"
#include "schemas/routes/registry.h"

int chronik_schemas_check_move(const chronik_record *(*next)(void *arg),
                               void (*finding)(void *arg, const char *subject, int32_t version, const char *text),
                               void *arg, chronik_error *err) {
    (void)next, (void)finding, (void)arg;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s", cnk_part_refusal(CNK_PART_REGISTRY));
}

/* ---- HTTP ----------------------------------------------------------------------------------------------------------- */

static int refuse(cnk_http_request *r) { return cnk_absent_refuse(r, CNK_PART_REGISTRY); }

bool cnk_rest_registry_has(const cnk_http_request *r) {
    return strcmp(r->path, "/registry") == 0 || cnk_absent_path_begins(r, "/registry/");
}
void cnk_rest_registry_style(cnk_http_request *r) { (void)r; }
int cnk_rest_registry(cnk_http_request *r) { return cnk_rest_registry_has(r) ? refuse(r) : CNK_HTTP_ELSEWHERE; }
int cnk_rest_registry_port(cnk_http_request *r) { return refuse(r); }
int cnk_rest_encode_post(cnk_http_request *r) { return refuse(r); }

bool cnk_gateway_has(const cnk_http_request *r) {
    return cnk_absent_path_begins(r, "/_topics/") || cnk_absent_path_begins(r, "/_queues/") ||
           cnk_absent_path_begins(r, "/_rest/");
}
void cnk_gateway_style(cnk_http_request *r) { (void)r; }
int cnk_gateway_admit(cnk_http_request *r) { return refuse(r); }
int cnk_gateway_serve(cnk_http_request *r) { return refuse(r); }
bool cnk_gateway_events_are_wanted(const cnk_http_request *r) { return (void)r, false; }
int cnk_gateway_events_put_off(cnk_http_request *r, int status) { return (void)r, status; }
bool cnk_gateway_describe(size_t *it, cnk_writer *parameters, cnk_rest_route_doc *ret_doc) {
    return (void)it, (void)parameters, (void)ret_doc, false;
}

/* ---- the node ------------------------------------------------------------------------------------------------------- */

int cnk_registry_open(cnk_shard *shard, const chronik_io *io, _Atomic uint64_t *calls_open,
                      cnk_registry **ret_registry) {
    *ret_registry = NULL;
    return (void)shard, (void)io, (void)calls_open, 0;
}
void cnk_registry_stop(cnk_registry *registry) { (void)registry; }
void cnk_registry_free(cnk_registry *registry) { (void)registry; }
void cnk_registry_metrics_put(cnk_registry *registry, cnk_writer *to) { (void)registry, (void)to; }

int cnk_decode_open(const cnk_decode *given, const cnk_conf *conf, chronik_error *err, cnk_decode **ret_decode) {
    *ret_decode = NULL;
    return (void)given, (void)conf, (void)err, 0;
}
void cnk_decode_stop(cnk_decode *decode) { (void)decode; }
void cnk_decode_free(cnk_decode *decode) { (void)decode; }
void cnk_decode_metrics_put(cnk_decode *decode, cnk_writer *to) { (void)decode, (void)to; }

int cnk_guard_open(cnk_decode *decode, cnk_guard **ret_guard) {
    *ret_guard = NULL;
    return (void)decode, 0;
}
void cnk_guard_free(cnk_guard *guard) { (void)guard; }
void cnk_guard_metrics_put(cnk_guard *guard, cnk_writer *to) { (void)guard, (void)to; }
