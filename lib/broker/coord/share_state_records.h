/* The records of __share_group_state. share_state_records.c has the byte table. Any thread. */
#ifndef CNK_COORD_SHARE_STATE_RECORDS_H
#define CNK_COORD_SHARE_STATE_RECORDS_H

#include "broker/coord/share_state_request.h"

typedef enum cnk_share_record_type { CNK_SHARE_SNAPSHOT, CNK_SHARE_UPDATE } cnk_share_record_type;

typedef struct cnk_share_value {
    int32_t snapshot_epoch, leader_epoch;
    int64_t start;
    uint64_t number;
    const cnk_share_range *ranges;
    size_t range_count;
    /* only in a snapshot */
    int32_t state_epoch;
    int64_t created_ms, written_ms, stamp;
    uint64_t opener;
} cnk_share_value;

/* A share-partition's name is its key without the record's type. */
void cnk_share_name_write(cnk_writer *w, cnk_text group, const cnk_uuid *topic_id, int32_t partition);
cnk_uuid cnk_share_name_topic(cnk_text name);
void cnk_share_key_write(cnk_writer *w, cnk_share_record_type type, cnk_text name);
/* Returns 0 or ECORRUPT. The name is borrowed. */
int cnk_share_key_read(const void *p, size_t len, cnk_share_record_type *ret_type, cnk_text *ret_name);

void cnk_share_value_write(cnk_writer *w, cnk_share_record_type type, const cnk_share_value *value);
/* Returns 0, ECORRUPT or ENOMEM. */
int cnk_share_value_read(const void *p, size_t len, cnk_share_record_type type, cnk_share_value *ret_value);
void cnk_share_value_free(cnk_share_value *value); /* one that was read, or is zeroed */

/* Lays the update's ranges over the snapshot's, from the update's start on. `to` has room for the snapshot's ranges and
 * twice the update's. Returns their count. */
size_t cnk_share_ranges_merge(const cnk_share_value *snapshot, const cnk_share_value *update, cnk_share_range *to);
/* The number of offsets that are ACKNOWLEDGED or ARCHIVED. */
int64_t cnk_share_ranges_finished(const cnk_share_range *ranges, size_t count);

#endif
