/* The messages by which a node copies another node's splits. They travel as questions of a search (query/rpc.c). Little-endian.
 *
 *   question  u8 16 · uuid topic · i32 partition · i64 offset
 *   answer    an offer for each split that begins below the offset, the newest first, COPY_OFFERS_MAX at most
 *
 *   question  u8 17 · uuid topic · i32 partition · u64 position · offer
 *   answer    the split's bytes from the position on, COPY_PIECE_BYTES at most
 *
 *   offer     i64 from, to, last offset, newest ms, made ms · u64 text, bytes · u32 last CRC, tail */
#ifndef CNK_INDEXER_COPY_WIRE_H
#define CNK_INDEXER_COPY_WIRE_H

#include "search/indexer/indexer.h"

enum { COPY_LIST = 16, COPY_READ, COPY_OFFERS_MAX = 256, COPY_PIECE_BYTES = 256 << 10 };

typedef struct copy_question {
    uint8_t type;
    index_key key;
    uint64_t at;       /* the offset or the position */
    index_split offer; /* its place, bytes and tail */
} copy_question;

/* The readers return false for bytes that are cut or make no sense. */
void cnk_indexer_offer_write(const index_split *split, cnk_writer *w);
bool cnk_indexer_offer_read(cnk_reader *r, const index_key *key, index_split *ret_offer);
void cnk_indexer_question_write(const copy_question *question, cnk_writer *w);
bool cnk_indexer_question_read(cnk_reader *r, copy_question *ret_question);
size_t cnk_indexer_piece_bytes(const copy_question *question); /* of the answer to COPY_READ */

#endif
