/* codec: every codec there and back, at every level; what other writers send; bombs, cuts, garbage and lies about
 * sizes; writers' limits; each allocation failing. What Kafka's Java client compresses is read in test_record.c. */
#include <check.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>
#include <zstd.h>

#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "platform/codec/format.h"

enum { PLAIN_MAX = 300000 };
static uint8_t plain[PLAIN_MAX];

static void setup(void) {
    cnk_rng rng;
    cnk_rng_seed(&rng, 31);
    for (size_t i = 0; i < PLAIN_MAX;) { /* random stretches and repeated ones, of all lengths */
        size_t n = 1 + cnk_rng_below(&rng, 400);
        if (n > PLAIN_MAX - i) n = PLAIN_MAX - i;
        if (i > 800 && cnk_rng_chance(&rng, 3, 4))
            memcpy(plain + i, plain + i - n - cnk_rng_below(&rng, 400), n);
        else
            cnk_rng_fill(&rng, plain + i, n);
        i += n;
    }
}

typedef struct pieces {
    const uint8_t *expected;
    size_t len, at;
    int stop_after; /* pieces; 0: never */
} pieces;

static int take(void *arg, const uint8_t *piece, size_t len) {
    pieces *p = arg;
    if (p->expected) {
        ck_assert_uint_le(len, p->len - p->at);
        ck_assert(memcmp(p->expected + p->at, piece, len) == 0);
    }
    p->at += len;
    return p->stop_after && --p->stop_after == 0 ? CHRONIK_ECANCELED : 0;
}

static void no_more_at_once(uint32_t bytes) {
#ifdef CNK_TEST_HOOKS
    cnk_codec_whole_bytes = bytes;
#else
    (void)bytes;
#endif
}

/* Piece by piece the same comes out, or an error where there is one. */
static void stream(unsigned codec, const void *src, size_t len, uint64_t max, int whole, const uint8_t *expected,
                   size_t expected_len) {
    for (int i = 0; i < 2; i++) {
        pieces p = {.expected = expected, .len = expected_len};
        no_more_at_once(i ? 1000 : CNK_CODEC_WHOLE_BYTES);
        int rc = cnk_codec_stream(codec, src, len, max, take, &p);
        ck_assert_msg((rc == 0) == (whole == 0), "%s: %d, not %d", cnk_codec_name(codec), rc, whole);
        if (rc == 0) ck_assert_uint_eq(p.at, expected_len);
        ck_assert_uint_le(p.at, max);
    }
    no_more_at_once(CNK_CODEC_WHOLE_BYTES);
}

/* From an exact-size copy, so that the address sanitizer sees a read past the end. */
static int open_up(unsigned codec, const void *src, size_t len, uint64_t max, cnk_writer *out) {
    uint8_t *copy = malloc(len ? len : 1);
    if (len) memcpy(copy, src, len);
    size_t before = out->len;
    int rc = cnk_codec_decompress(codec, copy, len, max, out);
    if (rc != CHRONIK_ENOMEM && rc != CHRONIK_ETOOLARGE && rc != CHRONIK_EUNSUPPORTEDCODEC)
        stream(codec, copy, len, max, rc, rc ? NULL : out->data + before, out->len - before);
    free(copy);
    if (rc) ck_assert_uint_eq(out->len, before);
    ck_assert_int_eq(out->error, 0);
    return rc;
}

static void expect(unsigned codec, const void *src, size_t len, const void *expected, size_t expected_len) {
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(open_up(codec, src, len, expected_len, &out), 0);
    ck_assert_uint_eq(out.len, expected_len);
    ck_assert(expected_len == 0 || memcmp(out.data, expected, expected_len) == 0);
    cnk_writer_free(&out);
}

static void expect_error(unsigned codec, const void *src, size_t len, int error) {
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    cnk_write_u8(&out, 'x');
    int rc = open_up(codec, src, len, PLAIN_MAX, &out);
    ck_assert_msg(rc == error, "%s: %d, not %d", cnk_codec_name(codec), rc, error);
    ck_assert_uint_eq(out.data[0], 'x');
    cnk_writer_free(&out);
}

static cnk_writer pack(unsigned codec, int level, const void *src, size_t len) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_codec_compress(codec, level, src, len, &w), 0);
    return w;
}

START_TEST(there_and_back) {
    static const size_t sizes[] = {0, 1, 2, 15, 64, 1000, 32767, 32768, 32769, 65536, 65537, 131073, PLAIN_MAX};
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++)
        for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
            cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, sizes[i]);
            expect(codec, w.data, w.len, plain, sizes[i]);
            if (codec && sizes[i] > 1000) ck_assert_uint_lt(w.len, sizes[i]);
            cnk_writer_free(&w);
        }
}
END_TEST

START_TEST(output_is_appended) {
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w, out;
        cnk_writer_growing(&w, 0), cnk_writer_growing(&out, 0);
        cnk_write_bytes(&w, "abc", 3), cnk_write_bytes(&out, "def", 3);
        ck_assert_int_eq(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 5000, &w), 0);
        ck_assert_mem_eq(w.data, "abc", 3);
        ck_assert_int_eq(open_up(codec, w.data + 3, w.len - 3, 5000, &out), 0);
        ck_assert_mem_eq(out.data, "def", 3);
        ck_assert_uint_eq(out.len, 5003);
        ck_assert_int_eq(memcmp(out.data + 3, plain, 5000), 0);
        cnk_writer_free(&w), cnk_writer_free(&out);
    }
}
END_TEST

START_TEST(levels_are_kafkas) {
    static const struct {
        unsigned codec;
        int low, high;
    } ranges[] = {{CNK_CODEC_GZIP, 1, 9}, {CNK_CODEC_LZ4, 1, 17}, {CNK_CODEC_ZSTD, -131072, 22}};
    for (size_t i = 0; i < 3; i++) {
        unsigned codec = ranges[i].codec;
        ck_assert(!cnk_codec_level_valid(codec, ranges[i].low - 1 == 0 ? 0 : ranges[i].low - 1));
        ck_assert(!cnk_codec_level_valid(codec, ranges[i].high + 1));
        int levels[] = {ranges[i].low, ranges[i].low + 1, 5, ranges[i].high - 1, ranges[i].high};
        for (size_t j = 0; j < 5; j++) {
            cnk_writer w = pack(codec, levels[j], plain, 70000);
            expect(codec, w.data, w.len, plain, 70000);
            cnk_writer_free(&w);
        }
    }
    ck_assert(cnk_codec_level_valid(CNK_CODEC_GZIP, -1) && !cnk_codec_level_valid(CNK_CODEC_GZIP, -2));
    ck_assert(cnk_codec_level_valid(CNK_CODEC_ZSTD, 0));
    ck_assert(cnk_codec_level_valid(CNK_CODEC_SNAPPY, CNK_CODEC_LEVEL_DEFAULT) &&
              !cnk_codec_level_valid(CNK_CODEC_SNAPPY, 1));
    ck_assert(cnk_codec_level_valid(CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT) && !cnk_codec_level_valid(5, 1));
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_codec_compress(CNK_CODEC_GZIP, 10, plain, 10, &w), CHRONIK_EINVAL);
    ck_assert_int_eq(cnk_codec_compress(5, CNK_CODEC_LEVEL_DEFAULT, plain, 10, &w), CHRONIK_EUNSUPPORTEDCODEC);
    ck_assert_int_eq(cnk_codec_decompress(7, plain, 10, 10, &w), CHRONIK_EUNSUPPORTEDCODEC);
    ck_assert_uint_eq(w.len, 0);
    cnk_writer_free(&w);
    ck_assert_str_eq(cnk_codec_name(3), "lz4");
    ck_assert_ptr_null(cnk_codec_name(5));
}
END_TEST

/* Kafka's Lz4BlockOutputStream takes the fast compressor for level 9, its default, set or not. */
START_TEST(lz4s_default_is_the_fast_compressor) {
    static uint8_t fast[2 * PLAIN_MAX];
    const LZ4F_preferences_t prefs = {.frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent}};
    const size_t n = LZ4F_compressFrame(fast, sizeof fast, plain, PLAIN_MAX, &prefs);
    static const int levels[] = {CNK_CODEC_LEVEL_DEFAULT, 9, 8, 10};
    for (size_t i = 0; i < 4; i++) {
        cnk_writer w = pack(CNK_CODEC_LZ4, levels[i], plain, PLAIN_MAX);
        ck_assert_int_eq(w.len == n && memcmp(w.data, fast, n) == 0, i < 2);
        ck_assert_uint_le(w.len, n);
        cnk_writer_free(&w);
    }
}
END_TEST

START_TEST(the_limit_is_exact) {
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++)
        for (size_t len = 1; len <= PLAIN_MAX; len = len * 3 + 1) {
            cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, len), out;
            cnk_writer_growing(&out, 0);
            ck_assert_int_eq(open_up(codec, w.data, w.len, len - 1, &out), CHRONIK_EBOMB);
            ck_assert_int_eq(open_up(codec, w.data, w.len, 0, &out), CHRONIK_EBOMB);
            ck_assert_int_eq(open_up(codec, w.data, w.len, len, &out), 0);
            ck_assert_int_eq(open_up(codec, w.data, w.len, UINT64_MAX, &out), 0);
            ck_assert_uint_eq(out.len, 2 * len);
            cnk_writer_free(&w), cnk_writer_free(&out);
        }
}
END_TEST

START_TEST(bombs_cost_no_more_than_the_limit) {
    size_t bomb_len = (size_t)100 << 20;
    uint8_t *zeros = calloc(1, bomb_len);
    for (unsigned codec = 1; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, zeros, bomb_len), out;
        cnk_writer_growing(&out, 0);
        ck_assert_int_eq(open_up(codec, w.data, w.len, 1 << 20, &out), CHRONIK_EBOMB);
        ck_assert_uint_le(out.capacity, (size_t)4 << 20);
        cnk_writer_free(&w), cnk_writer_free(&out);
    }
    free(zeros);
}
END_TEST

START_TEST(pieces_end_where_the_caller_says) {
    no_more_at_once(CNK_CODEC_PIECE_BYTES);
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, PLAIN_MAX);
        pieces p = {.expected = plain, .len = PLAIN_MAX, .stop_after = 2};
        int rc = cnk_codec_stream(codec, w.data, w.len, UINT64_MAX, take, &p);
        ck_assert_int_eq(rc, codec == CNK_CODEC_NONE ? 0 : CHRONIK_ECANCELED); /* it comes in one */
        ck_assert_uint_le(p.at, codec == CNK_CODEC_NONE ? PLAIN_MAX : 2 * CNK_CODEC_PIECE_BYTES);
        ck_assert_int_eq(cnk_codec_stream(5, w.data, w.len, UINT64_MAX, take, &p), CHRONIK_EUNSUPPORTEDCODEC);
        cnk_writer_free(&w);
    }
    no_more_at_once(CNK_CODEC_WHOLE_BYTES);
}
END_TEST

START_TEST(raw_snappy_comes_in_pieces) {
    static char raw[PLAIN_MAX * 2];
    size_t raw_len = sizeof raw;
    ck_assert_int_eq(snappy_compress((const char *)plain, PLAIN_MAX, raw, &raw_len), SNAPPY_OK);
    expect(CNK_CODEC_SNAPPY, raw, raw_len, plain, PLAIN_MAX);
    for (size_t len = raw_len - 1; len > raw_len / 2; len -= len / 17)
        expect_error(CNK_CODEC_SNAPPY, raw, len, CHRONIK_ECORRUPTMESSAGE);

    /* By hand: a literal of 100,000 bytes, "ab" repeated from 1 and 2 back, and copies with each length of offset. */
    cnk_writer w, copied;
    cnk_writer_growing(&w, 0), cnk_writer_growing(&copied, 0);
    cnk_writer_reserve(&copied, 200000); /* it is copied from itself */
    cnk_write_bytes(&copied, plain, 100000);
    cnk_write_bytes(&copied, plain + 99999, 1), cnk_write_bytes(&copied, plain + 99999, 1);
    for (int i = 0; i < 2; i++) cnk_write_bytes(&copied, plain + 99999, 1);
    cnk_write_bytes(&copied, copied.data + copied.len - 2000, 11);
    cnk_write_bytes(&copied, copied.data + copied.len - 65535, 64);
    cnk_write_bytes(&copied, copied.data + copied.len - 65536, 64);
    cnk_write_uvarint(&w, copied.len);
    cnk_write_u8(&w, 62 << 2), cnk_write_le16(&w, 99999 & 0xFFFF), cnk_write_u8(&w, 99999 >> 16);
    cnk_write_bytes(&w, plain, 100000);
    cnk_write_u8(&w, 1 | 0 << 2), cnk_write_u8(&w, 1);                                       /* 4 bytes from 1 back */
    cnk_write_u8(&w, (uint8_t)(1 | 7 << 2 | 2000 >> 8 << 5)), cnk_write_u8(&w, 2000 & 0xFF); /* 11 from 2000 back */
    cnk_write_u8(&w, 2 | 63 << 2), cnk_write_le16(&w, 65535);
    cnk_write_u8(&w, 3 | 63 << 2), cnk_write_le32(&w, 65536);
    expect(CNK_CODEC_SNAPPY, w.data, w.len, copied.data, copied.len);
    cnk_store_le32(w.data + w.len - 4, 65537); /* beyond the history */
    memcpy(copied.data + copied.len - 64, copied.data + copied.len - 64 - 65537, 64);
    expect(CNK_CODEC_SNAPPY, w.data, w.len, copied.data, copied.len);
    pieces p = {NULL, 0, 0, 0};
    no_more_at_once(CNK_CODEC_PIECE_BYTES);
    cnk_store_le32(w.data + w.len - 4, 200000); /* before the beginning */
    ck_assert_int_eq(cnk_codec_stream(CNK_CODEC_SNAPPY, w.data, w.len, UINT64_MAX, take, &p), CHRONIK_ECORRUPTMESSAGE);
    no_more_at_once(CNK_CODEC_WHOLE_BYTES);
    cnk_store_le32(w.data + w.len - 4, 0);
    expect_error(CNK_CODEC_SNAPPY, w.data, w.len, CHRONIK_ECORRUPTMESSAGE);
    cnk_writer_free(&w), cnk_writer_free(&copied);
}
END_TEST

START_TEST(the_writers_own_limit_holds) {
    static uint8_t buf[5000];
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 5000), out;
        cnk_writer_growing(&out, 4999);
        ck_assert_int_eq(open_up(codec, w.data, w.len, 10000, &out), CHRONIK_ETOOLARGE);
        cnk_writer_free(&out);
        cnk_writer_growing(&out, 5001); /* some libraries want a byte more than they use */
        ck_assert_int_eq(open_up(codec, w.data, w.len, 10000, &out), 0);
        cnk_writer_free(&out);
        cnk_writer_fixed(&out, buf, 100);
        ck_assert_int_eq(open_up(codec, w.data, w.len, 10000, &out), CHRONIK_ETOOLARGE);
        ck_assert_int_eq(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 5000, &out), CHRONIK_ETOOLARGE);
        ck_assert_uint_eq(out.len, 0);
        ck_assert_int_eq(out.error, 0);
        cnk_writer_free(&w);
    }
}
END_TEST

START_TEST(what_is_cut_short_is_corrupt) {
    for (unsigned codec = 1; codec < CNK_CODEC_COUNT; codec++) {
        if (codec == CNK_CODEC_SNAPPY) continue; /* xerial's stream has no end mark; see below */
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 700);
        for (size_t len = 0; len < w.len; len++) expect_error(codec, w.data, len, CHRONIK_ECORRUPTMESSAGE);
        cnk_writer_free(&w);
    }
    char raw[1000];
    size_t raw_len = sizeof raw;
    ck_assert_int_eq(snappy_compress((const char *)plain, 700, raw, &raw_len), SNAPPY_OK);
    for (size_t len = 0; len < raw_len; len++) expect_error(CNK_CODEC_SNAPPY, raw, len, CHRONIK_ECORRUPTMESSAGE);
    cnk_writer w = pack(CNK_CODEC_SNAPPY, CNK_CODEC_LEVEL_DEFAULT, plain, 700);
    for (size_t len = 0; len < w.len; len++)
        if (len != 16) expect_error(CNK_CODEC_SNAPPY, w.data, len, CHRONIK_ECORRUPTMESSAGE);
    expect(CNK_CODEC_SNAPPY, w.data, 16, NULL, 0); /* a header alone is an empty stream */
    cnk_writer_free(&w);
}
END_TEST

START_TEST(bytes_behind_gzip_and_lz4_are_ignored) {
    for (unsigned codec = 1; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 700), out;
        cnk_write_u8(&w, 0);
        if (codec == CNK_CODEC_GZIP || codec == CNK_CODEC_LZ4)
            expect(codec, w.data, w.len, plain, 700);
        else
            expect_error(codec, w.data, w.len, CHRONIK_ECORRUPTMESSAGE);

        cnk_writer_growing(&out, 0);
        if (codec == CNK_CODEC_GZIP) /* but not in HTTP */
            ck_assert_int_eq(cnk_codec_gzip_decompress(w.data, w.len, 700, &out), CHRONIK_ECORRUPTMESSAGE);
        cnk_writer_free(&w), cnk_writer_free(&out);
    }
}
END_TEST

START_TEST(gzip_members_follow_each_other) {
    cnk_writer w = pack(CNK_CODEC_GZIP, 9, plain, 1000);
    ck_assert_int_eq(cnk_codec_compress(CNK_CODEC_GZIP, 1, plain + 1000, 2000, &w), 0);
    expect(CNK_CODEC_GZIP, w.data, w.len, plain, 3000);
    w.data[w.len - 8] ^= 1; /* its CRC */
    expect_error(CNK_CODEC_GZIP, w.data, w.len, CHRONIK_ECORRUPTMESSAGE);
    cnk_writer_free(&w);
    uint8_t z[2000];
    uLongf z_len = sizeof z;
    ck_assert_int_eq(compress(z, &z_len, plain, 500), Z_OK); /* zlib's own format is not gzip */
    expect_error(CNK_CODEC_GZIP, z, z_len, CHRONIK_ECORRUPTMESSAGE);
}
END_TEST

START_TEST(snappy_is_read_raw_and_framed) {
    char raw[100000];
    size_t raw_len = sizeof raw;
    ck_assert_int_eq(snappy_compress((const char *)plain, 60000, raw, &raw_len), SNAPPY_OK);
    expect(CNK_CODEC_SNAPPY, raw, raw_len, plain, 60000); /* as librdkafka sends it */
    cnk_writer w = pack(CNK_CODEC_SNAPPY, CNK_CODEC_LEVEL_DEFAULT, plain, 40000);
    ck_assert_mem_eq(w.data, "\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
    ck_assert_int_eq(cnk_codec_compress(CNK_CODEC_SNAPPY, CNK_CODEC_LEVEL_DEFAULT, plain + 40000, 1000, &w), 0);
    expect(CNK_CODEC_SNAPPY, w.data, w.len, plain, 41000); /* a header in the middle */
    cnk_store_be32(w.data + 16, 0);
    expect_error(CNK_CODEC_SNAPPY, w.data, w.len, CHRONIK_ECORRUPTMESSAGE);
    cnk_store_be32(w.data + 16, UINT32_MAX);
    expect_error(CNK_CODEC_SNAPPY, w.data, w.len, CHRONIK_ECORRUPTMESSAGE);
    cnk_writer_free(&w);
    /* A stated length that the input cannot hold is no reason to allocate, nor a bomb. */
    expect_error(CNK_CODEC_SNAPPY, "\xFF\xFF\xFF\xFF\x0F\x00\x00", 7, CHRONIK_ECORRUPTMESSAGE);
}
END_TEST

START_TEST(lz4_frames_of_other_writers_are_read) {
    static uint8_t frame[400000];
    LZ4F_preferences_t prefs[] = {
        {.frameInfo = {.blockSizeID = LZ4F_max4MB, .blockMode = LZ4F_blockLinked}},
        {.frameInfo = {.blockSizeID = LZ4F_max64KB,
                       .blockMode = LZ4F_blockLinked,
                       .contentChecksumFlag = 1,
                       .blockChecksumFlag = 1}},
        {.frameInfo = {.blockSizeID = LZ4F_max256KB, .blockMode = LZ4F_blockIndependent, .contentSize = PLAIN_MAX}},
        {.frameInfo = {.blockSizeID = LZ4F_max64KB}, .compressionLevel = 12}};
    for (size_t i = 0; i < 4; i++) {
        size_t n = LZ4F_compressFrame(frame, sizeof frame, plain, PLAIN_MAX, &prefs[i]);
        ck_assert(!LZ4F_isError(n));
        expect(CNK_CODEC_LZ4, frame, n, plain, PLAIN_MAX);
        frame[5] ^= 0x10; /* the header's checksum, or what it covers */
        expect_error(CNK_CODEC_LZ4, frame, n, CHRONIK_ECORRUPTMESSAGE);
    }
    /* Kafka's Java client demands these of what we write. */
    cnk_writer w = pack(CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, plain, 100000);
    ck_assert_uint_eq(cnk_load_le32(w.data), 0x184D2204);
    ck_assert_uint_eq(w.data[4], 0x60); /* version 1, independent blocks, no checksums, no size */
    ck_assert_uint_eq(w.data[5], 0x40); /* 64 KiB */
    cnk_writer_free(&w);
}
END_TEST

/* Kafka's message format 0: the header's checksum covers the magic, too. */
START_TEST(lz4_with_the_mistake_of_old) {
    static uint8_t frame[400000];
    cnk_writer w, out;
    cnk_writer_growing(&w, 0);
    cnk_write_u8(&w, 'x');
    ck_assert_int_eq(cnk_codec_lz4_old_compress(plain, 100000, &w), 0);
    ck_assert_uint_eq(w.data[1 + 6], 0x1A); /* as Kafka's client has it for 0x60 0x40; rightly 0x82 */
    expect_error(CNK_CODEC_LZ4, w.data + 1, w.len - 1, CHRONIK_ECORRUPTMESSAGE);
    for (int i = 0; i < 3; i++) {
        cnk_writer_growing(&out, 0);
        w.data[1 + 6] = (uint8_t)(0x1A + i); /* whatever it is */
        ck_assert_int_eq(cnk_codec_lz4_old_decompress(w.data + 1, w.len - 1, 100000, &out), 0);
        ck_assert_uint_eq(out.len, 100000);
        ck_assert_int_eq(memcmp(out.data, plain, 100000), 0);
        cnk_writer_free(&out);
    }
    cnk_writer_growing(&out, 0);
    ck_assert_int_eq(cnk_codec_lz4_old_decompress(w.data + 1, w.len - 1, 99999, &out), CHRONIK_EBOMB);
    for (size_t len = 0; len < 12; len++)
        ck_assert_int_eq(cnk_codec_lz4_old_decompress(w.data + 1, len, 100000, &out), CHRONIK_ECORRUPTMESSAGE);
    LZ4F_preferences_t sized = {.frameInfo = {.contentSize = PLAIN_MAX}};
    const size_t n = LZ4F_compressFrame(frame, sizeof frame, plain, PLAIN_MAX, &sized);
    frame[14] ^= 0xFF;
    ck_assert_int_eq(cnk_codec_lz4_old_decompress(frame, n, PLAIN_MAX, &out), 0);
    ck_assert_uint_eq(out.len, PLAIN_MAX);
    cnk_writer_free(&out);
    cnk_writer_free(&w);
}
END_TEST

/* The second half repeats the first. The frame states its size, and a window of 128 KiB. */
START_TEST(zstd_matches_beyond_the_window_are_rewritten) {
    enum { HALF = 500000, SIZE_BYTES = 4, WINDOW_LOG = 17 };
    static uint8_t text[2 * HALF], frame[3 * HALF];
    uint64_t state = 1;
    for (size_t i = 0; i < HALF; i++) {
        state = state * 6364136223846793005u + 1;
        text[i] = text[HALF + i] = (uint8_t)(state >> 56);
    }

    ZSTD_CCtx *ctx = ZSTD_createCCtx();
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_contentSizeFlag, 0);
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_windowLog, _i ? 20 : WINDOW_LOG);
    const size_t len =
        SIZE_BYTES + ZSTD_compress2(ctx, frame + SIZE_BYTES, sizeof frame - SIZE_BYTES, text, sizeof text);
    ZSTD_freeCCtx(ctx);

    cnk_store_le32(frame, ZSTD_MAGICNUMBER);
    frame[4] = 0x80;
    frame[5] = (WINDOW_LOG - 10) << 3;
    cnk_store_le32(frame + 6, sizeof text);
    ck_assert_int_eq(cnk_codec_needs_rewrite(CNK_CODEC_ZSTD, frame, len), _i);

    cnk_writer portable, back;
    cnk_writer_growing(&portable, 0);
    cnk_writer_growing(&back, 0);
    ck_assert_int_eq(cnk_codec_rewrite(CNK_CODEC_ZSTD, frame, len, sizeof text, &portable), 0);
    ck_assert(!cnk_codec_needs_rewrite(CNK_CODEC_ZSTD, portable.data, portable.len));
    ck_assert_int_eq(cnk_codec_decompress(CNK_CODEC_ZSTD, portable.data, portable.len, sizeof text, &back), 0);
    ck_assert(back.len == sizeof text && memcmp(back.data, text, sizeof text) == 0);

    cnk_writer_free(&portable);
    cnk_writer_free(&back);
}
END_TEST

START_TEST(zstd_frames_follow_each_other_and_may_hide_their_size) {
    cnk_writer w = pack(CNK_CODEC_ZSTD, 3, plain, 1000);
    ck_assert_int_eq(cnk_codec_compress(CNK_CODEC_ZSTD, 19, plain + 1000, 100000, &w), 0);
    expect(CNK_CODEC_ZSTD, w.data, w.len, plain, 101000);
    cnk_write_bytes(&w, "\x50\x2A\x4D\x18\x03\0\0\0abc", 11); /* a skippable frame */
    expect(CNK_CODEC_ZSTD, w.data, w.len, plain, 101000);
    cnk_writer_free(&w);
    /* Streamed, as Java does it: no size in the header. */
    static uint8_t frame[400000];
    ZSTD_CCtx *ctx = ZSTD_createCCtx();
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_contentSizeFlag, 0);
    ZSTD_CCtx_setParameter(ctx, ZSTD_c_checksumFlag, 1);
    size_t n = ZSTD_compress2(ctx, frame, sizeof frame, plain, PLAIN_MAX);
    ck_assert(!ZSTD_isError(n));
    ZSTD_freeCCtx(ctx);
    ck_assert(ZSTD_getFrameContentSize(frame, n) == ZSTD_CONTENTSIZE_UNKNOWN);
    expect(CNK_CODEC_ZSTD, frame, n, plain, PLAIN_MAX);
    frame[n - 1] ^= 1; /* its checksum */
    expect_error(CNK_CODEC_ZSTD, frame, n, CHRONIK_ECORRUPTMESSAGE);
    /* A frame that claims 2^60 bytes. */
    static const uint8_t lie[] = {0x28, 0xB5, 0x2F, 0xFD, 0xE0, 0, 0, 0, 0, 0, 0, 0, 0x10, 1, 0, 0};
    expect_error(CNK_CODEC_ZSTD, lie, sizeof lie, CHRONIK_EBOMB);
    /* One that claims what the limit allows and holds one byte. */
    static const uint8_t small_lie[] = {0x28, 0xB5, 0x2F, 0xFD, 0xA0, 0xE0, 0x93, 0x04, 0, 9, 0, 0, 'x'};
    expect_error(CNK_CODEC_ZSTD, small_lie, sizeof small_lie, CHRONIK_ECORRUPTMESSAGE);
}
END_TEST

START_TEST(damage_is_survived) {
    cnk_rng rng;
    cnk_rng_seed(&rng, 8);
    for (unsigned codec = 1; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 3000);
        unsigned refused = 0;
        for (int i = 0; i < 3000; i++) {
            uint8_t copy[4000];
            cnk_writer out;
            memcpy(copy, w.data, w.len);
            for (uint64_t n = 1 + cnk_rng_below(&rng, 4); n; n--)
                copy[cnk_rng_below(&rng, cnk_rng_chance(&rng, 1, 2) ? 24 : w.len)] = (uint8_t)cnk_rng_next(&rng);
            cnk_writer_growing(&out, 0);
            int rc = open_up(codec, copy, w.len, 10000, &out);
            ck_assert(rc == 0 || rc == CHRONIK_ECORRUPTMESSAGE || rc == CHRONIK_EBOMB);
            ck_assert_uint_le(out.len, 10000);
            refused += rc != 0;
            cnk_writer_free(&out);
        }
        ck_assert_uint_gt(refused, 500);
        cnk_writer_free(&w);
    }
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(a_failed_rewrite_leaves_nothing) {
    for (unsigned codec = 1; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w = pack(codec, CNK_CODEC_LEVEL_DEFAULT, plain, 1000), out;
        ck_assert_int_eq(cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, plain + 1000, PLAIN_MAX - 1000, &w), 0);

        cnk_writer_growing(&out, 5000);
        ck_assert_int_eq(cnk_codec_rewrite(codec, w.data, w.len, PLAIN_MAX, &out), CHRONIK_ETOOLARGE);
        ck_assert(out.len == 0 && out.error == 0);
        cnk_writer_free(&out);

        cnk_writer_growing(&out, 0);
        for (int n = 0, rc = CHRONIK_ENOMEM; rc; n++) {
            cnk_mem_fail_at(n);
            rc = cnk_codec_rewrite(codec, w.data, w.len, PLAIN_MAX, &out);
            cnk_mem_fail_at(-1);
            ck_assert(rc == 0 || (rc == CHRONIK_ENOMEM && out.len == 0 && out.error == 0));
            ck_assert_int_lt(n, 50);
        }
        expect(codec, out.data, out.len, plain, PLAIN_MAX);
        cnk_writer_free(&w), cnk_writer_free(&out);
    }
}
END_TEST

START_TEST(each_allocation_may_fail) {
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        cnk_writer w, out;
        int rc = CHRONIK_ENOMEM;
        cnk_writer_growing(&w, 0), cnk_writer_growing(&out, 0);
        for (long n = 0; rc; n++) {
            cnk_mem_fail_at(n);
            rc = cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, plain, PLAIN_MAX, &w);
            cnk_mem_fail_at(-1);
            ck_assert(rc == 0 || (rc == CHRONIK_ENOMEM && w.len == 0 && w.error == 0));
            ck_assert_int_lt(n, 50);
        }
        rc = CHRONIK_ENOMEM;
        for (long n = 0; rc; n++) {
            cnk_mem_fail_at(n);
            rc = cnk_codec_decompress(codec, w.data, w.len, PLAIN_MAX, &out);
            cnk_mem_fail_at(-1);
            ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
            ck_assert_int_lt(n, 50);
        }
        ck_assert_uint_eq(out.len, PLAIN_MAX);
        rc = CHRONIK_ENOMEM;
        for (long n = 0; rc; n++) {
            pieces p = {.expected = plain, .len = PLAIN_MAX};
            cnk_mem_fail_at(n);
            rc = cnk_codec_stream(codec, w.data, w.len, PLAIN_MAX, take, &p);
            cnk_mem_fail_at(-1);
            ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
            ck_assert_int_lt(n, 50);
        }
        cnk_writer_free(&w), cnk_writer_free(&out);
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("codec");
    TCase *t = tcase_create("codec");
    setup();
    tcase_set_timeout(t, 0);
    tcase_add_test(t, there_and_back);
    tcase_add_test(t, output_is_appended);
    tcase_add_test(t, levels_are_kafkas);
    tcase_add_test(t, lz4s_default_is_the_fast_compressor);
    tcase_add_test(t, the_limit_is_exact);
    tcase_add_test(t, bombs_cost_no_more_than_the_limit);
    tcase_add_test(t, pieces_end_where_the_caller_says);
    tcase_add_test(t, raw_snappy_comes_in_pieces);
    tcase_add_test(t, the_writers_own_limit_holds);
    tcase_add_test(t, what_is_cut_short_is_corrupt);
    tcase_add_test(t, bytes_behind_gzip_and_lz4_are_ignored);
    tcase_add_test(t, gzip_members_follow_each_other);
    tcase_add_test(t, snappy_is_read_raw_and_framed);
    tcase_add_test(t, lz4_frames_of_other_writers_are_read);
    tcase_add_test(t, lz4_with_the_mistake_of_old);
    tcase_add_loop_test(t, zstd_matches_beyond_the_window_are_rewritten, 0, 2);
    tcase_add_test(t, zstd_frames_follow_each_other_and_may_hide_their_size);
    tcase_add_test(t, damage_is_survived);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, a_failed_rewrite_leaves_nothing);
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
