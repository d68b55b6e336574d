/* The records of consumer, share and streams groups, in Kafka's formats. part_records.c has the bytes. Any thread. */
#ifndef CNK_COORD_PART_RECORDS_H
#define CNK_COORD_PART_RECORDS_H

#include "broker/coord/group_request.h"

typedef enum cnk_part_role {
    CNK_PART_EPOCH,
    CNK_PART_TARGET_EPOCH,
    CNK_PART_EXTRA,  /* an expression, a share group's initialized topics, or a topology */
    CNK_PART_MEMBER, /* the keys of this role and the next two name a member */
    CNK_PART_TARGET,
    CNK_PART_CURRENT,
    CNK_PART_ROLES
} cnk_part_role;

/* The newest record of a key. Its decoded fields point into its arena. */
typedef struct cnk_part_record {
    cnk_arena arena;
    cnk_copier memory; /* of the arena */
    cnk_group_type type;
    cnk_part_role role;
    cnk_text name;  /* the key's member id or expression; "" where it has none */
    cnk_text value; /* bytes */
    union {
        struct {
            int32_t number;
            uint64_t topics_hash;
            int64_t written_ms;
        } epoch; /* EPOCH, TARGET_EPOCH */
        struct {
            cnk_names topics;
            uint64_t checked_version, checked_ns; /* in memory only */
        } expression;
        cnk_member_info info;
        cnk_assignment target;
        cnk_member_current current;
    } as;
    void *more; /* further fields of the group's type */
} cnk_part_record;

/* Decodes a value behind its version: the two epochs of all types, and the other records of consumer and share groups,
 * except a share group's EXTRA. Errors stay in the reader and in record->memory. */
void cnk_part_record_read(cnk_part_record *record, cnk_reader *r);

/* Values of consumer and share groups, behind their version. */
void cnk_part_info_write(cnk_writer *w, cnk_group_type type, const cnk_member_info *info);
void cnk_part_target_write(cnk_writer *w, cnk_assignment target);
void cnk_part_current_write(cnk_writer *w, cnk_group_type type, const cnk_member_current *current);

/* Pieces of Kafka's flexible versions. */
size_t cnk_compact_count(cnk_reader *r, size_t item_bytes_min); /* a null array has none */
cnk_text cnk_compact_text(cnk_reader *r);
cnk_text cnk_compact_required(cnk_reader *r); /* a text that must not be null */
cnk_assignment cnk_compact_assignment(cnk_reader *r, cnk_uuid (*read_key)(cnk_reader *r), int32_t epoch,
                                      cnk_copier *memory);
cnk_names cnk_compact_names(cnk_reader *r, cnk_copier *memory); /* sorted */
cnk_reader cnk_compact_tag(cnk_reader *r, uint32_t tag);        /* reads all tags; returns that one's bytes, or none */
void cnk_compact_text_write(cnk_writer *w, cnk_text text);
void cnk_compact_required_write(cnk_writer *w, cnk_text text); /* null becomes "" */
void cnk_compact_numbers_write(cnk_writer *w, const cnk_assigned *at, size_t count, bool with_epochs); /* of one key */
void cnk_compact_names_write(cnk_writer *w, cnk_names names);
void cnk_compact_tag64_write(cnk_writer *w, uint32_t tag, uint64_t value);

#define CNK_PART_TAG_WRITTEN 1000 /* ours, in an EPOCH record: i64, its time */

#endif
