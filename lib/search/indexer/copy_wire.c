/* Writes and reads the messages of a copy. */
#include "search/indexer/copy_wire.h"

void cnk_indexer_offer_write(const index_split *s, cnk_writer *w) {
    const cnk_split_place *p = &s->place;
    const int64_t numbers[] = {p->offsets.from, p->offsets.to, p->last_offset, p->newest_ms, p->made_ms};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) cnk_write_le64(w, (uint64_t)numbers[i]);
    cnk_write_le64(w, p->text);
    cnk_write_le64(w, s->bytes);
    cnk_write_le32(w, p->last_crc);
    cnk_write_le32(w, s->tail);
}

bool cnk_indexer_offer_read(cnk_reader *r, const index_key *key, index_split *s) {
    cnk_split_place *p = &s->place;
    int64_t *const numbers[] = {&p->offsets.from, &p->offsets.to, &p->last_offset, &p->newest_ms, &p->made_ms};
    *s = (index_split){.place = {.topic = key->topic, .partition = key->partition}};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) *numbers[i] = (int64_t)cnk_read_le64(r);
    p->text = cnk_read_le64(r);
    s->bytes = cnk_read_le64(r);
    p->last_crc = cnk_read_le32(r);
    s->tail = cnk_read_le32(r);
    return !r->error && p->offsets.from >= 0 && p->offsets.from < p->offsets.to && p->last_offset >= 0 &&
           p->last_offset < p->offsets.to && s->tail >= CNK_SPLIT_TRAILER_BYTES && s->tail <= s->bytes &&
           s->tail <= CNK_SPLIT_TAIL_MAX;
}

void cnk_indexer_question_write(const copy_question *q, cnk_writer *w) {
    cnk_write_u8(w, q->type);
    cnk_write_uuid(w, &q->key.topic);
    cnk_write_le32(w, (uint32_t)q->key.partition);
    cnk_write_le64(w, q->at);
    if (q->type == COPY_READ) cnk_indexer_offer_write(&q->offer, w);
}

bool cnk_indexer_question_read(cnk_reader *r, copy_question *q) {
    *q = (copy_question){.type = cnk_read_u8(r)};
    q->key.topic = cnk_read_uuid(r);
    q->key.partition = (int32_t)cnk_read_le32(r);
    q->at = cnk_read_le64(r);
    if (q->type == COPY_LIST) return !r->error && q->at <= INT64_MAX;
    return q->type == COPY_READ && cnk_indexer_offer_read(r, &q->key, &q->offer) && q->at < q->offer.bytes;
}

size_t cnk_indexer_piece_bytes(const copy_question *q) {
    return q->offer.bytes - q->at < COPY_PIECE_BYTES ? (size_t)(q->offer.bytes - q->at) : COPY_PIECE_BYTES;
}
