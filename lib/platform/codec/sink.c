/* Where a decompression writes, and how much it still may: format.h says what the functions do. */
#include "platform/codec/format.h"

#define ROOM_MIN 1024u

#ifdef CNK_TEST_HOOKS
uint32_t cnk_codec_whole_bytes = CNK_CODEC_WHOLE_BYTES;
#endif

uint64_t cnk_codec_sink_left(const cnk_codec_sink *sink) {
    uint64_t taken = sink->given + (sink->out->len - sink->start);
    return taken < sink->max ? sink->max - taken : 0;
}

int cnk_codec_sink_room(cnk_codec_sink *sink, size_t hint, uint8_t **ret_to, size_t *ret_room) {
    cnk_writer *out = sink->out;
    uint64_t most = cnk_codec_sink_left(sink) + 1;
    size_t want = hint > ROOM_MIN ? hint : ROOM_MIN;
    if (sink->take) want = CNK_CODEC_PIECE_BYTES; /* out is empty */
    if (want > most) want = (size_t)most;
    if (out->capacity - out->len < want || out->data == NULL) {
        int error = cnk_writer_reserve(out, want);
        if (error == CHRONIK_ETOOLARGE && out->len < out->limit) {
            /* The writer ends before the limit does: what room there is may be enough. */
            out->error = 0;
            error = cnk_writer_reserve(out, out->limit - out->len);
        }
        if (error) return error;
    }
    size_t room = out->capacity - out->len;
    *ret_to = out->data + out->len;
    *ret_room = room < most ? room : (size_t)most;
    return 0;
}

int cnk_codec_sink_took(cnk_codec_sink *sink, size_t len) {
    cnk_writer *out = sink->out;
    if (sink->take) return cnk_codec_sink_give(sink, out->data, len);
    out->len += len;
    return out->len - sink->start > sink->max ? CHRONIK_EBOMB : 0;
}

bool cnk_codec_sink_holds(const cnk_codec_sink *sink, uint64_t len) {
    return sink->take == NULL || len <= cnk_codec_whole_bytes;
}

int cnk_codec_sink_give(cnk_codec_sink *sink, const uint8_t *data, size_t len) {
    if (len > cnk_codec_sink_left(sink)) return CHRONIK_EBOMB;
    sink->given += len;
    return len ? sink->take(sink->arg, data, len) : 0;
}
