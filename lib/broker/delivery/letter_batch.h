/* Builds a batch of dead letters (KIP-1191). It may decompress, so it runs in a job. */
#ifndef CNK_DELIVERY_LETTER_BATCH_H
#define CNK_DELIVERY_LETTER_BATCH_H

#include "broker/delivery/block.h"

#define CNK_LETTERS_MAX 500 /* in one batch */

typedef struct cnk_letter {
    int64_t offset;
    int16_t deliveries;
    uint8_t cause;
    cnk_text reason; /* the worker's; p NULL: none */
} cnk_letter;

typedef struct cnk_letter_batch {
    cnk_text group;
    char topic[CNK_TOPIC_NAME_MAX + 1]; /* the source */
    char topic_id[CNK_UUID_TEXT_SIZE];
    int32_t partition;
    int64_t now_ms;
    uint32_t bytes_max;
    cnk_block *block; /* read from the first letter's offset, perhaps with an error; NULL: records are not copied */
    cnk_letter letters[CNK_LETTERS_MAX]; /* by offset */
    size_t count;
    uint32_t uncopied_bytes; /* answered: the stored batch of the first letter's record, if that is too large; else 0 */
} cnk_letter_batch;

/* Appends a batch of the first letters, one at least, and cuts `count` to these. Returns 0, ENOMEM, or ETOOLARGE if not
 * even a letter's own headers fit. */
int cnk_delivery_letter_batch_build(cnk_letter_batch *batch, cnk_writer *out);

#endif
