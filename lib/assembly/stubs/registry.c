/* Stands in for the registry, the decoding of records and their validation, after `configure --without-registry`. The broker gets no
 * guard, so a topic with validation takes no records. */
#include "schemas/registry/registry.h"

#include <chronik/admin.h>

#include "assembly/stubs/refuse.h"
#include "platform/base/error.h"
#include "schemas/decode/guard.h"
#include "schemas/routes/routes.h"

int chronik_schemas_check_move(const chronik_record *(*next)(void *arg),
                               void (*finding)(void *arg, const char *subject, int32_t version, const char *text),
                               void *arg, chronik_error *err) {
    (void)next, (void)finding, (void)arg;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s", cnk_part_refusal(CNK_PART_REGISTRY));
}

/* ---- HTTP ----------------------------------------------------------------------------------------------------------- */

const cnk_api_table cnk_schemas_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/registry", REGISTRY)}, {CNK_ABSENT_ROUTE("/registry/*", REGISTRY)});
const cnk_api_table cnk_schemas_encode_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/admin/topics/{topic}/encode", REGISTRY)});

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
