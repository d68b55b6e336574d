/* The value of a promoted topic's mark CNK_LINK_MARK_PROMOTED: the members below, as decimal numbers with spaces between
 * them. Then follow " ends" and the end of each partition, which a stored value may lack. Any thread. */
#ifndef CNK_META_PROMOTION_H
#define CNK_META_PROMOTION_H

#include "replication/meta/link_topic.h"

/* The end of _schemas at the topic's promotion, if the link still followed that afterwards. */
#define CNK_LINK_MARK_SCHEMAS_END "link.schemas.end"

typedef struct cnk_meta_promotion {
    bool forced;
    int64_t time_ms;     /* Unix time */
    int32_t partitions;  /* that have followed */
    int64_t ends;        /* the sum of the copy's ends */
    int64_t producer_id; /* the greatest copied id that this cluster could give out too */
} cnk_meta_promotion;

/* Returns the size of a buffer for the mark of a topic with so many partitions. */
size_t cnk_meta_promotion_text_size(int32_t partitions);
/* Writes the mark's value, with as many of the partitions' ends as an option can hold. */
void cnk_meta_promotion_format(const cnk_meta_promotion *promotion, const int64_t *ends, int32_t partitions,
                               char *ret_text);
/* Returns the end that a partition's copy had at the promotion, or -1 if no mark says so. */
int64_t cnk_meta_promotion_end(const cnk_meta_topic *topic, int32_t partition);
/* Reads a mark's value. NULL gives a forced promotion of all partitions at time 0, which is the safe guess. */
cnk_meta_promotion cnk_meta_promotion_parse(const char *text);
/* Returns the topic's promotion, as cnk_meta_promotion_parse reads it. */
cnk_meta_promotion cnk_meta_promotion_of(const cnk_meta_topic *topic);
/* Returns the counter of producer ids after a leap past a copied id. It stays if it could never reach that id. */
int64_t cnk_meta_promotion_next_producer(int64_t next, int64_t copied_id);

#endif
