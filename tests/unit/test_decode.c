/* Selections against whole records, the lists of schemas in splits, and failed allocations. */
#include <check.h>

#include "schemas/schema/resolve.h"
#include "search/indexer/lookup.h"
#include "unit/decode_fixture.h"

#define BYTES(text) (text), sizeof(text) - 1
#define FRAME "\0\0\0\0\1"
#define EVERY_VALUE                                                                                                    \
    FRAME "\x0e\x16\0\2\1\4\xfe\xff\xff\xff\x0f\6\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\10four\12__eight_"             \
          "\14\4hi\16\2\7\20xy\22\2\24\2\2k\2\0\0\0"

static cnk_record record_of(const void *value, size_t len) {
    return (cnk_record){.key_len = -1, .value = value, .value_len = (int32_t)len};
}

START_TEST(a_selection_accepts_only_whole_records) {
    uint8_t bytes[] = EVERY_VALUE;
    const cnk_record whole = record_of(BYTES(bytes));
    cnk_decode_session session;
    cnk_decoder d = {0};
    size_t accepted = 0, passed_over = 0;
    session_open(&session, EVERY_TYPE);
    cnk_decoder_begin(&d, &session, "t", NULL, CNK_DECODE_ALL);
    ck_assert(check_selection(&d, &whole) && !check_symbols(&d, &whole));
    for (size_t i = 0; i < sizeof bytes - 1; i++) {
        const cnk_record cut = record_of(bytes, i);
        ck_assert(!check_selection(&d, &cut));
        for (int n = 0; n < 256; n++, bytes[i]++) {
            accepted += check_selection(&d, &whole);
            passed_over += check_symbols(&d, &whole);
        }
    }
    ck_assert(accepted > 1000 && passed_over > 0 && d.schemas.undecoded > 1000);
    cnk_decoder_free(&d);
    cnk_decode_session_end(&session);
}
END_TEST

START_TEST(unknown_ids_take_bounded_memory) {
    uint8_t bytes[] = FRAME "\2";
    const cnk_record r = record_of(BYTES(bytes)), *decoded = NULL;
    cnk_decode_session session;
    cnk_decoder d = {0};
    session_open(&session, "\"int\"");
    cnk_decoder_begin(&d, &session, "t", NULL, CNK_DECODE_ALL);
    for (uint32_t id = 2 * CNK_DECODE_SCHEMAS_MAX; id > 0; id--) {
        cnk_store_be32(bytes + 1, id);
        CNK_ASSERT(cnk_decoder_decode(&d, &r, &decoded) == 0 && d.schemas.count <= CNK_DECODE_SCHEMAS_MAX + 1);
    }
    ck_assert_str_eq((const char *)decoded->value, "1");
    ck_assert_uint_ge(d.number_max, CNK_DECODE_KEPT_MAX); /* so a split leaves it to the scan */
    cnk_decoder_free(&d);
    cnk_decode_session_end(&session);
}
END_TEST

START_TEST(a_failed_allocation_never_passes_for_bytes) {
    const cnk_record r = record_of(BYTES(FRAME "\6a\"b")), *decoded = NULL;
    for (long n = 0, rc = CHRONIK_ENOMEM; rc; n++) {
        cnk_decode_session session;
        cnk_decoder d = {0};
        session_open(&session, "\"string\"");
        cnk_decoder_begin(&d, &session, "t", NULL, CNK_DECODE_ALL);
        cnk_mem_fail_at(n);
        rc = cnk_decoder_decode(&d, &r, &decoded);
        cnk_mem_fail_at(-1);
        ck_assert(rc ? rc == CHRONIK_ENOMEM : n > 3 && strcmp((const char *)decoded->value, "a\"b") == 0);
        cnk_decoder_free(&d);
        cnk_decode_session_end(&session);
    }
}
END_TEST

#define RECORD(field) "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{" field "}]}"

START_TEST(a_failed_allocation_never_loses_a_default) {
    static const char *const texts[] = {RECORD("\"name\":\"new\",\"type\":\"bytes\",\"default\":\"\\u00ff\""),
                                        RECORD("\"name\":\"old\",\"type\":\"int\"")};
    cnk_schema *versions[2], *resolved = NULL;
    char text[32] = "";
    cnk_writer json;
    for (size_t i = 0; i < 2; i++)
        ck_assert_int_eq(cnk_schema_parse(CNK_SCHEMA_AVRO, cnk_text_of(texts[i]), NULL, 0, NULL, &versions[i]), 0);

    for (long n = 0; !resolved; n++) {
        cnk_mem_fail_at(n);
        const int changes = cnk_schema_changes(versions[0], versions[1], NULL, "new");
        if (changes >= 0) resolved = cnk_schema_resolve(versions[0], versions[1], true);
        cnk_mem_fail_at(-1);
        ck_assert(changes == CHRONIK_ENOMEM || changes == (CNK_SCHEMA_DIFFERS | CNK_SCHEMA_MISREAD));
    }

    cnk_writer_fixed(&json, text, sizeof text - 1);
    ck_assert_int_eq(cnk_schema_json(resolved, NULL, "\2", 1, &json), 0);
    ck_assert_str_eq(text, "{\"new\":\"/w==\"}");
    cnk_schema_unref(resolved);
    for (size_t i = 0; i < 2; i++) cnk_schema_unref(versions[i]);
}
END_TEST

/* ---- splits --------------------------------------------------------------------------------------------------------- */

typedef struct stored {
    uint8_t bytes[4096];
    cnk_split split;
} stored;

/* The schema of the id 1, and value.schema. */
static const char *const setups[][2] = {{NULL, NULL}, {"\"int\"", NULL}, {"\"long\"", NULL}, {"\"int\"", "t-key"}};
enum { SETUPS = sizeof setups / sizeof setups[0] };

static void keep(stored *s, cnk_text bytes) {
    ck_assert_uint_le(bytes.len, sizeof s->bytes);
    memcpy(s->bytes, bytes.p, bytes.len);
    const uint32_t tail = cnk_split_tail(s->bytes + bytes.len - CNK_SPLIT_TRAILER_BYTES, bytes.len);
    ck_assert_int_eq(cnk_split_open(s->bytes + bytes.len - tail, tail, bytes.len, &s->split), 0);
}

static int read_stored(void *s, uint64_t pos, void *to, size_t len) {
    memcpy(to, ((const stored *)s)->bytes + pos, len);
    return 0;
}

static void build(stored *s, cnk_run *run, cnk_record r, size_t setup, bool listed) {
    uint8_t rows[CNK_RUN_SCHEMAS_MAX * CNK_SPLIT_SCHEMA_BYTES];
    const cnk_record *decoded = &r;
    cnk_decode_session session;
    cnk_decoder d = {0};
    cnk_text bytes;
    session_open(&session, setups[setup][0]);
    cnk_decoder_begin(&d, &session, "t", setups[setup][1], CNK_DECODE_ALL);
    cnk_run_begin(run, r.offset);
    ck_assert(cnk_decoder_decode(&d, &r, &decoded) == 0 && cnk_run_add(run, decoded));
    if (listed) cnk_run_schemas_set(run, cnk_decode_split_list(&d.schemas, rows));
    while (!cnk_run_finish(run, &(cnk_split_place){.offsets.to = r.offset + 1}, &bytes)) continue;
    keep(s, bytes);
    cnk_decoder_free(&d);
    cnk_decode_session_end(&session);
}

/* A bit for each set-up in which searches use the split. */
static unsigned users_of(const stored *s) {
    unsigned users = 0;
    for (size_t i = 0; i < SETUPS; i++) {
        cnk_decode_session session;
        cnk_decode_schemas schemas = {0};
        session_open(&session, setups[i][0]);
        cnk_decode_schemas_begin(&schemas, &session, "t", setups[i][1]);
        if (cnk_decode_split_check(&schemas, &s->split, &(uint32_t){0}) == 0) users |= 1u << i;
        cnk_decode_schemas_free(&schemas);
        cnk_decode_session_end(&session);
    }
    return users;
}

START_TEST(a_split_serves_only_its_own_style) {
    static stored annotated;
    cnk_run *run = cnk_run_new();
    size_t setup = 0;
    while (!setups[setup][0]) setup++;
    build(&annotated, run, record_of(BYTES(FRAME "\2")), setup, true);
    for (unsigned style = 0; style < 4; style++) {
        static const int verdicts[] = {0, CHRONIK_ECONFLICT, CHRONIK_ECONFLICT, CHRONIK_ETIMEDOUT};
        cnk_decode_session session;
        cnk_decode_schemas schemas = {.has_all_types = style == 1, .reads_envelopes = style < 3};
        session_open(&session, setups[setup][0]);
        session.is_plain = style >= 2;
        session.is_for_view = style == 3;
        cnk_decode_schemas_begin(&schemas, &session, "t", setups[setup][1]);
        ck_assert_int_eq(cnk_decode_split_check(&schemas, &annotated.split, &(uint32_t){0}), verdicts[style]);
        cnk_decode_schemas_free(&schemas);
        cnk_decode_session_end(&session);
    }
    cnk_run_free(run);
}
END_TEST

START_TEST(a_merged_split_serves_only_the_schemas_of_all_its_parts) {
    static stored older, newer, both;
    const cnk_merge_input inputs[] = {{&older.split, read_stored, &older}, {&newer.split, read_stored, &newer}};
    cnk_record first = record_of(BYTES(FRAME "\2")), second = first;
    cnk_run *run = cnk_run_new();
    second.offset = 1;
    for (size_t a = 0; a < SETUPS; a++) {
        build(&older, run, first, a, true);
        ck_assert_uint_eq(users_of(&older), 1u << a);
        for (size_t b = 0; b < SETUPS; b++) {
            cnk_merge *merge = NULL;
            cnk_text bytes = {"", 0};
            build(&newer, run, second, b, true);
            ck_assert(cnk_merge_new(inputs, 2, &merge) == 0 && cnk_merge_next(merge, &bytes) == 0);
            keep(&both, bytes);
            cnk_merge_free(merge);
            ck_assert_uint_eq(users_of(&both), a == b ? 1u << a : 0);
            if (a == b) ck_assert_uint_eq(both.split.schemas.count, older.split.schemas.count);
        }
    }
    cnk_run_free(run);
}
END_TEST

START_TEST(a_split_without_a_list_serves_only_without_frames) {
    static stored s;
    cnk_run *run = cnk_run_new();
    build(&s, run, record_of(BYTES(FRAME "\2")), 0, false);
    ck_assert_uint_eq(users_of(&s), 0);
    build(&s, run, record_of(BYTES("{}")), 0, false);
    ck_assert_uint_eq(users_of(&s), 1); /* the others have t-key */
    build(&s, run, record_of(BYTES("{}")), 0, true);
    ck_assert_uint_eq(users_of(&s), 7);
    ck_assert_uint_eq(cnk_load_le32(s.bytes + s.split.size - CNK_SPLIT_TRAILER_BYTES + 12),
                      0); /* earlier releases read it */
    cnk_run_free(run);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("decode");
    TCase *t = tcase_create("all");
    tcase_add_test(t, a_selection_accepts_only_whole_records);
    tcase_add_test(t, unknown_ids_take_bounded_memory);
    tcase_add_test(t, a_failed_allocation_never_passes_for_bytes);
    tcase_add_test(t, a_failed_allocation_never_loses_a_default);
    tcase_add_test(t, a_split_serves_only_its_own_style);
    tcase_add_test(t, a_merged_split_serves_only_the_schemas_of_all_its_parts);
    tcase_add_test(t, a_split_without_a_list_serves_only_without_frames);
    suite_add_tcase(suite, t);
    SRunner *runner = srunner_create(suite);
    srunner_set_fork_status(runner, CK_NOFORK);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
