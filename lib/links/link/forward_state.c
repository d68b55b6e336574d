/* See forward_state.h. */
#include "links/link/forward_state.h"

#include "storage/log/link.h"

enum { VERSION = 1, FIXED_BYTES = 1 + 8 * 8 + 2 * 4 + 2 * 46 };
_Static_assert(FIXED_BYTES + CNK_FORWARD_ID_MAX <= CNK_LOG_LINK_BYTES_MAX, "a state fits a LINK entry");

static void write_receipt(cnk_writer *w, const cnk_link_receipt *receipt) {
    cnk_write_uuid(w, &receipt->token);
    cnk_write_le64(w, (uint64_t)receipt->producer_id);
    cnk_write_le16(w, (uint16_t)receipt->epoch);
    cnk_write_le32(w, (uint32_t)receipt->partition);
    cnk_write_le64(w, (uint64_t)receipt->offset);
    cnk_write_le64(w, receipt->nonce);
}

void cnk_forward_state_write(const cnk_forward_state *state, cnk_writer *out) {
    cnk_write_u8(out, VERSION);
    cnk_write_le64(out, (uint64_t)state->lost);
    cnk_write_le64(out, (uint64_t)state->unreported);
    cnk_write_le64(out, (uint64_t)state->resent);
    cnk_write_text(out, cnk_text_of(state->id));
    write_receipt(out, &state->last);
    cnk_write_le64(out, (uint64_t)state->doubt.end);
    cnk_write_le64(out, (uint64_t)state->doubt.records);
    cnk_write_le64(out, (uint64_t)state->doubt.left_out);
    write_receipt(out, &state->doubt.receipt);
    if (state->recoveries) {
        cnk_write_le32(out, state->recoveries);
        cnk_write_le64(out, (uint64_t)state->recovered_end);
    }
    if (state->cluster) cnk_write_le64(out, state->cluster);
}

static int64_t read_count(cnk_reader *r) {
    const int64_t count = (int64_t)cnk_read_le64(r);
    if (count < 0) cnk_reader_fail(r);
    return count;
}

static void read_receipt(cnk_reader *r, cnk_link_receipt *ret_receipt) {
    ret_receipt->token = cnk_read_uuid(r);
    ret_receipt->producer_id = read_count(r);
    ret_receipt->epoch = (int16_t)cnk_read_le16(r);
    ret_receipt->partition = (int32_t)cnk_read_le32(r);
    ret_receipt->offset = read_count(r);
    ret_receipt->nonce = cnk_read_le64(r);
    if (ret_receipt->partition < 0) cnk_reader_fail(r);
}

int cnk_forward_state_read(int64_t confirmed, const void *bytes, size_t len, cnk_forward_state *ret_state) {
    cnk_reader r = cnk_reader_of(bytes, len);
    cnk_forward_state state = {.confirmed = confirmed};
    const uint8_t version = cnk_read_u8(&r);
    if (version != VERSION) return version > VERSION ? CHRONIK_EUNSUPPORTED : CHRONIK_ECORRUPT;
    state.lost = read_count(&r);
    state.unreported = read_count(&r);
    state.resent = read_count(&r);
    const cnk_text id = cnk_read_text(&r);
    read_receipt(&r, &state.last);
    state.doubt.end = read_count(&r);
    state.doubt.records = read_count(&r);
    state.doubt.left_out = read_count(&r);
    read_receipt(&r, &state.doubt.receipt);
    if (cnk_reader_left(&r) > sizeof state.cluster) {
        state.recoveries = cnk_read_le32(&r);
        state.recovered_end = read_count(&r);
        if (state.recoveries == 0) return CHRONIK_ECORRUPT;
    }
    if (cnk_reader_left(&r)) {
        state.cluster = cnk_read_le64(&r);
        if (state.cluster == 0) return CHRONIK_ECORRUPT;
    }
    if (r.error || cnk_reader_left(&r) || !id.p || id.len >= sizeof state.id || memchr(id.p, 0, id.len))
        return CHRONIK_ECORRUPT;
    if (state.doubt.end && (state.doubt.end <= confirmed || id.len == 0)) return CHRONIK_ECORRUPT;
    memcpy(state.id, id.p, id.len);
    *ret_state = state;
    return 0;
}

cnk_uuid cnk_forward_state_token(const cnk_forward_state *state) {
    const char *dot = strrchr(state->id, '.');
    cnk_uuid token;
    return dot && cnk_uuid_parse(dot + 1, &token) == 0 ? token : (cnk_uuid){{0}};
}
