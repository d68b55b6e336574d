/* See forward_state.h. */
#include "links/link/forward_state.h"

#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "storage/log/link.h"

#define ANNEX_SIGN ".~"

enum {
    ANNEX_BYTES = 70,
    SIGN_LEN = sizeof ANNEX_SIGN - 1,
    ID_LEN_MAX = CNK_FORWARD_ID_MAX - 1 - SIGN_LEN - (ANNEX_BYTES + 2) / 3 * 4
};
enum { VERSION = 1, MOVES = 2, FIXED_BYTES = 1 + 8 * 8 + 2 * 4 + 2 * 46 };
_Static_assert(FIXED_BYTES + CNK_FORWARD_ID_MAX <= CNK_LOG_LINK_BYTES_MAX, "a state fits a LINK entry");

static void write_receipt(cnk_writer *w, const cnk_link_receipt *receipt) {
    cnk_write_uuid(w, &receipt->token);
    cnk_write_le64(w, (uint64_t)receipt->producer_id);
    cnk_write_le16(w, (uint16_t)receipt->epoch);
    cnk_write_le32(w, (uint32_t)receipt->partition);
    cnk_write_le64(w, (uint64_t)receipt->offset);
    cnk_write_le64(w, receipt->nonce);
}

static size_t write_annex(const cnk_forward_state *state, char *ret_text) {
    const cnk_forward_annex *annex = &state->annex;
    uint8_t bytes[ANNEX_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le32(&w, annex->tail.name);
    cnk_write_le32(&w, annex->tail.topic);
    cnk_write_le32(&w, annex->tail.receipts);
    cnk_write_le32(&w, (uint32_t)annex->tail.partition);
    cnk_write_le64(&w, (uint64_t)annex->tail.end);
    cnk_write_le64(&w, annex->written);
    const bool moves = annex->moved_end && !annex->diverged_end;
    cnk_write_le64(&w, (uint64_t)(moves ? annex->moved_end : annex->diverged_end));
    cnk_write_u8(&w, moves ? MOVES : annex->located);
    cnk_write_u8(&w, annex->schema_ids);
    cnk_write_le64(&w, annex->directory);
    cnk_write_le64(&w, (uint64_t)state->recovered_end);
    if (annex->tail.origin) cnk_write_le32(&w, annex->tail.origin);
    if (annex->tail.origin && annex->tail.lost_end) cnk_write_le64(&w, (uint64_t)annex->tail.lost_end);
    CNK_ASSERT(!w.error);

    memcpy(ret_text, ANNEX_SIGN, SIGN_LEN);
    return SIGN_LEN + cnk_base64_encode(CNK_BASE64_URL, bytes, w.len, ret_text + SIGN_LEN);
}

void cnk_forward_state_write(const cnk_forward_state *state, cnk_writer *out) {
    char id[CNK_FORWARD_ID_MAX];
    size_t len = strlen(state->id);
    CNK_ASSERT(len <= ID_LEN_MAX);
    memcpy(id, state->id, len);
    if (state->annex.present) len += write_annex(state, id + len);

    cnk_write_u8(out, VERSION);
    cnk_write_le64(out, (uint64_t)state->lost);
    cnk_write_le64(out, (uint64_t)state->unreported);
    cnk_write_le64(out, (uint64_t)state->resent);
    cnk_write_text(out, (cnk_text){id, len});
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

/* Cuts the annex off the id. Returns false if it is damaged. */
static bool read_annex(cnk_forward_state *state) {
    cnk_forward_annex *annex = &state->annex;
    uint8_t bytes[CNK_FORWARD_ID_MAX];
    size_t len = 0;
    char *sign = strrchr(state->id, '.');
    if (!sign || strncmp(sign, ANNEX_SIGN, SIGN_LEN) != 0) return true;
    if (!cnk_base64_decode(CNK_BASE64_URL, cnk_text_of(sign + SIGN_LEN), bytes, &len)) return false;
    *sign = 0;

    cnk_reader r = cnk_reader_of(bytes, len);
    annex->present = true;
    annex->tail.name = cnk_read_le32(&r);
    annex->tail.topic = cnk_read_le32(&r);
    annex->tail.receipts = cnk_read_le32(&r);
    annex->tail.partition = (int32_t)cnk_read_le32(&r);
    annex->tail.end = read_count(&r);
    annex->written = cnk_read_le64(&r);
    const int64_t end = read_count(&r);
    const uint8_t located = cnk_read_u8(&r);
    *(located == MOVES ? &annex->moved_end : &annex->diverged_end) = end;
    annex->located = located == 1;
    annex->schema_ids = cnk_read_u8(&r);
    annex->directory = cnk_read_le64(&r);
    const int64_t copied_end = read_count(&r);
    if (!state->recoveries) state->recovered_end = copied_end;
    if (cnk_reader_left(&r) >= sizeof annex->tail.origin) annex->tail.origin = cnk_read_le32(&r);
    if (annex->diverged_end && cnk_reader_left(&r) >= sizeof annex->tail.lost_end)
        annex->tail.lost_end = read_count(&r);
    return !r.error && annex->tail.partition >= 0;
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

    memcpy(state.id, id.p, id.len);
    if (!read_annex(&state) || strlen(state.id) > ID_LEN_MAX) return CHRONIK_ECORRUPT;
    if (state.doubt.end && (state.doubt.end <= confirmed || !state.id[0])) return CHRONIK_ECORRUPT;
    *ret_state = state;
    return 0;
}

cnk_uuid cnk_forward_state_token(const cnk_forward_state *state) {
    const char *dot = strrchr(state->id, '.');
    cnk_uuid token;
    return dot && cnk_uuid_parse(dot + 1, &token) == 0 ? token : (cnk_uuid){{0}};
}
