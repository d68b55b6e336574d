/* Frames as bytes. Pure. */
#include "replication/cluster/frame.h"

#include "platform/base/crc32c.h"

void cnk_frame_begin(cnk_writer *w) { (void)cnk_write_space(w, CNK_FRAME_HEADER_BYTES); }

void cnk_frame_end(cnk_writer *w, uint8_t type, uint16_t items, size_t payload) {
    if (w->error != 0) return;
    const size_t head = w->len - CNK_FRAME_HEADER_BYTES;
    cnk_store_le32(w->data, (uint32_t)(w->len + payload - 4));
    w->data[4] = type;
    w->data[5] = 0;
    cnk_store_le16(w->data + 6, items);
    cnk_store_le32(w->data + 8, (uint32_t)head);
    const uint32_t crc = cnk_crc32c(0, w->data, 12);
    cnk_store_le32(w->data + 12, cnk_crc32c(crc, w->data + CNK_FRAME_HEADER_BYTES, head));
}

int cnk_frame_read(const uint8_t *p, size_t len, cnk_frame *ret, size_t *ret_len) {
    *ret_len = CNK_FRAME_HEADER_BYTES;
    if (len < CNK_FRAME_HEADER_BYTES) return CHRONIK_EAGAIN;
    const uint32_t all = cnk_load_le32(p), head = cnk_load_le32(p + 8);
    if (all < CNK_FRAME_HEADER_BYTES - 4 || all > CNK_CLUSTER_FRAME_BYTES_MAX || p[5] != 0 ||
        head > all - (CNK_FRAME_HEADER_BYTES - 4))
        return CHRONIK_EPROTO;
    *ret_len = all + 4u;
    if (len < *ret_len) return CHRONIK_EAGAIN;
    const uint32_t crc = cnk_crc32c(0, p, 12);
    if (cnk_crc32c(crc, p + CNK_FRAME_HEADER_BYTES, head) != cnk_load_le32(p + 12)) return CHRONIK_EPROTO;
    const uint8_t *payload = p + CNK_FRAME_HEADER_BYTES + head;
    *ret = (cnk_frame){.type = p[4],
                       .items = cnk_load_le16(p + 6),
                       .head = cnk_reader_of(p + CNK_FRAME_HEADER_BYTES, head),
                       .payload = cnk_reader_of(payload, *ret_len - CNK_FRAME_HEADER_BYTES - head),
                       .len = *ret_len};
    return 0;
}

void cnk_frame_message_write(cnk_writer *w, uint64_t stream, const chronik_raft_message *m) {
    cnk_write_le64(w, stream);
    cnk_write_u8(w, m->type);
    cnk_write_u8(w, m->flags);
    cnk_write_le16(w, 0);
    cnk_write_le32(w, m->term);
    cnk_write_le64(w, m->index);
    cnk_write_le64(w, m->commit);
    cnk_write_le64(w, m->hint);
    cnk_write_le32(w, m->log_term);
    cnk_write_le32(w, m->round);
    cnk_write_le32(w, m->count);
}

uint64_t cnk_frame_message_read(cnk_reader *r, chronik_raft_message *m) {
    *m = (chronik_raft_message){0};
    const uint64_t stream = cnk_read_le64(r);
    m->type = cnk_read_u8(r);
    m->flags = cnk_read_u8(r);
    (void)cnk_read_le16(r);
    m->term = cnk_read_le32(r);
    m->index = cnk_read_le64(r);
    m->commit = cnk_read_le64(r);
    m->hint = cnk_read_le64(r);
    m->log_term = cnk_read_le32(r);
    m->round = cnk_read_le32(r);
    m->count = cnk_read_le32(r);
    return stream;
}

void cnk_frame_row_write(cnk_writer *w, const cnk_wal_place *p) {
    const cnk_wal_entry *e = &p->entry;
    cnk_write_le32(w, e->term);
    cnk_write_le16(w, e->kind);
    cnk_write_le16(w, 0);
    cnk_write_le32(w, e->count);
    cnk_write_le64(w, (uint64_t)e->base_offset);
    cnk_write_le64(w, (uint64_t)e->max_timestamp);
    cnk_write_bytes(w, e->aux, sizeof e->aux);
    cnk_write_le32(w, e->len);
    cnk_write_le32(w, p->crc);
}

int cnk_frame_row_read(cnk_reader *r, cnk_reader *payload, uint64_t index, cnk_replica_entry *ret) {
    cnk_wal_entry e = {.index = index};
    e.term = cnk_read_le32(r);
    e.kind = cnk_read_le16(r);
    (void)cnk_read_le16(r);
    e.count = cnk_read_le32(r);
    e.base_offset = (int64_t)cnk_read_le64(r);
    e.max_timestamp = (int64_t)cnk_read_le64(r);
    const uint8_t *aux = cnk_read_bytes(r, sizeof e.aux);
    if (aux) memcpy(e.aux, aux, sizeof e.aux);
    e.len = cnk_read_le32(r);
    const uint32_t crc = cnk_read_le32(r);
    const uint8_t *bytes = cnk_read_bytes(payload, e.len);
    if (r->error != 0 || payload->error != 0) return CHRONIK_EPROTO;
    *ret = (cnk_replica_entry){.entry = e, .payload = {.iov_count = e.len > 0, .crc = crc}};
    ret->payload.iov[0] = (struct iovec){(void *)(uintptr_t)bytes, e.len};
    return 0;
}
