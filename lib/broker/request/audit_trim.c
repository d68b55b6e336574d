/* Writes a deletion of records to the audit log. The caller's shard. */
#include "broker/request/op_partitions.h"
#include "broker/shard/rights.h"
#include "platform/base/put.h"

/* The line says "changed" if any partition has a new start, and then has the error of another one, too. */
void cnk_broker_delete_records_audit(const cnk_shard *shard, const cnk_context *context, cnk_text topic,
                                     const cnk_delete_records_part *parts, size_t count) {
    cnk_audit entry = {.action = "DeleteRecords", .resource = "topic", .name = topic};
    bool has_changed = false;
    cnk_writer change;
    cnk_writer_growing(&change, 0);

    for (size_t i = 0; i < count; i++) {
        if (parts[i].error) {
            cnk_shard_audit_outcome(parts[i].error, &entry);
            continue;
        }
        cnk_putf(&change, "%spartition %d starts at %lld", has_changed ? ", " : "", (int)parts[i].route.partition,
                 (long long)parts[i].low_watermark);
        has_changed = true;
    }

    if (has_changed) entry.event = "changed";
    entry.change = (cnk_text){(const char *)change.data, change.len};
    if (count > 0) cnk_shard_audit(shard, context, entry);
    cnk_writer_free(&change);
}
