/* The mark of a promoted topic, as text and back. No state; any thread. */
#include "replication/meta/promotion.h"

#include <stdio.h>
#include <stdlib.h>

#define PRODUCER_MARGIN (INT64_C(1) << 20) /* for the source's producers that have not written to the topic */
#define ENDS " ends"
#define CUT " ..." /* the other ends did not fit */
enum { HEAD_BYTES = 128, END_BYTES = 21 };

size_t cnk_meta_promotion_text_size(int32_t partitions) {
    const size_t size = HEAD_BYTES + (size_t)partitions * END_BYTES;
    return size < CNK_META_CONFIG_VALUE_MAX ? size : CNK_META_CONFIG_VALUE_MAX;
}

void cnk_meta_promotion_format(const cnk_meta_promotion *p, const int64_t *ends, int32_t partitions, char *ret_text) {
    const size_t size = cnk_meta_promotion_text_size(partitions);
    size_t len = (size_t)snprintf(ret_text, size, "%d %lld %d %lld %lld" ENDS, (int)p->forced, (long long)p->time_ms,
                                  (int)p->partitions, (long long)p->ends, (long long)p->producer_id);

    int32_t i = 0;
    for (; i < partitions && len + END_BYTES + sizeof CUT <= size; i++)
        len += (size_t)snprintf(ret_text + len, size - len, " %lld", (long long)ends[i]);
    if (i < partitions) memcpy(ret_text + len, CUT, sizeof CUT);
}

int64_t cnk_meta_promotion_end(const cnk_meta_topic *topic, int32_t partition) {
    const char *mark = cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED);
    const char *text = mark ? strstr(mark, ENDS) : NULL;
    if (text == NULL) return -1;

    text += strlen(ENDS);
    for (int32_t i = 0; *text != '\0'; i++) {
        char *next;
        const long long end = strtoll(text, &next, 10);
        if (next == text) return -1;
        if (i == partition) return end;
        text = next;
    }
    return 0; /* it had no copy */
}

cnk_meta_promotion cnk_meta_promotion_parse(const char *text) {
    long long n[] = {1, 0, CNK_TOPIC_PARTITIONS_MAX, 0, 0};
    for (size_t i = 0; text && i < sizeof n / sizeof *n; i++) {
        char *end;
        const long long number = strtoll(text, &end, 10);
        if (end != text && number >= 0) n[i] = number;
        text = end;
    }
    return (cnk_meta_promotion){n[0] != 0, n[1], (int32_t)n[2], n[3], n[4]};
}

cnk_meta_promotion cnk_meta_promotion_of(const cnk_meta_topic *topic) {
    return cnk_meta_promotion_parse(cnk_meta_topic_config(topic, CNK_LINK_MARK_PROMOTED));
}

/* The counter's upper bits record recoveries (producer_floor.h), so a leap stays well within the lower ones. */
int64_t cnk_meta_promotion_next_producer(int64_t next, int64_t copied_id) {
    const int64_t base = next - next % CNK_META_PRODUCER_LEAP;
    if (copied_id < base || copied_id - base > CNK_META_PRODUCER_LEAP / 2) return next;
    return copied_id + PRODUCER_MARGIN > next ? copied_id + PRODUCER_MARGIN : next;
}
