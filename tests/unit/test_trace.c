/* lib/platform/trace: parents, sampling, and the limits. A collector judges the encoding (tests/admin/test_tracing.py). */
#include <check.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "platform/trace/trace.h"
#include "storage/record/record.h"
#include "storage/record/trace_parents.h"

#define IDS "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-" /* W3C's example */

static const cnk_tracer_options all = {.sampler = {true, 1000000000}, .service = "", .attributes = "a=b"};
static cnk_tracer *tracer;

static void setup(void) { ck_assert_int_eq(cnk_tracer_new(&all, &tracer), 0); }
static void teardown(void) { cnk_tracer_free(tracer); }

static bool reads(const char *text, cnk_trace_parent *p) {
    return cnk_trace_parent_read((cnk_text){text, strlen(text)}, p);
}

static void make_spans(size_t count) {
    cnk_span span;
    for (size_t i = 0; i < count; i++)
        if (cnk_span_begin(&span, tracer, NULL)) cnk_span_end(&span, "name", 1, 1, "an error");
}

static size_t take(void) {
    cnk_writer w;
    cnk_writer_growing(&w, CNK_TRACE_QUEUE_BYTES + 1000);
    const size_t count = cnk_tracer_take(tracer, &w);
    cnk_writer_free(&w);
    return count;
}

START_TEST(traceparents) {
    static const char *const wrong[] = {"",
                                        "00" IDS "0",
                                        "00" IDS "01-",
                                        "ff" IDS "01",
                                        "01" IDS "01x",
                                        "00" IDS "0A",
                                        "00-00000000000000000000000000000000-b7ad6b7169203331-01",
                                        "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01"};
    cnk_trace_parent p;
    ck_assert(reads("00" IDS "01", &p) && p.sampled && p.trace[0] == 0x0a && p.span[7] == 0x31);
    ck_assert(reads("01" IDS "02-more", &p) && !p.sampled);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) ck_assert_msg(!reads(wrong[i], &p), "%s", wrong[i]);
}
END_TEST

START_TEST(samplers) {
    static const struct {
        const char *name, *ratio;
        size_t least, most; /* of 10,000 new traces */
        bool joins;
    } cases[] = {{"always_on", "", 10000, 10000, true},
                 {"always_off", "", 0, 0, false},
                 {"traceidratio", "0.1", 900, 1100, false},
                 {"parentbased_traceidratio", ".01", 70, 130, true}};
    cnk_tracer_options o = all;
    cnk_trace_parent p;
    ck_assert(reads("00" IDS "01", &p));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        teardown();
        ck_assert_int_eq(cnk_sampler_read(cases[i].name, cases[i].ratio, NULL, &o.sampler), 0);
        ck_assert_int_eq(cnk_tracer_new(&o, &tracer), 0);
        make_spans(10000);
        const size_t count = take();
        ck_assert_msg(count >= cases[i].least && count <= cases[i].most, "%s: %zu", cases[i].name, count);
        ck_assert(cnk_tracer_samples(tracer, &p) == cases[i].joins);
    }
    ck_assert_int_eq(cnk_sampler_read("traceidratio", "1.1", NULL, &o.sampler), CHRONIK_EINVAL);
}
END_TEST

/* In a batch whose records name each parent twice, cut behind its head. */
static cnk_trace_parents find(unsigned codec, unsigned records, int64_t from) {
    cnk_trace_parents found = {0};
    cnk_batch_builder builder;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_batch_builder_init(&builder, codec, CNK_CODEC_LEVEL_DEFAULT, 0);
    int rc = 0;
    for (unsigned i = 0; i < records; i++) {
        char text[64];
        const int len = snprintf(text, sizeof text, "00-%032x-b7ad6b7169203331-01", i / 2 + 1);
        const cnk_record_header h = {(const uint8_t *)"traceparent", (const uint8_t *)text, 11, len};
        rc |= cnk_batch_builder_add(&builder, &(cnk_record_spec){.headers = &h, .header_count = 1});
    }
    ck_assert_int_eq(rc | cnk_batch_builder_finish(&builder, &w), 0);
    cnk_trace_parents_find(&found, tracer, 7, (struct iovec[]){{w.data, 21}, {w.data + 21, w.len - 21}}, 2, from);
    cnk_batch_builder_free(&builder);
    cnk_writer_free(&w);
    return found;
}

START_TEST(parents_in_batches) {
    for (unsigned codec = 0; codec < CNK_CODEC_COUNT; codec++) {
        const cnk_trace_parents found = find(codec, 10, 3);
        ck_assert_uint_eq(found.count, 4);
        ck_assert(found.at[0].offset == 3 && found.at[1].offset == 4 && found.at[3].part == 7);
        ck_assert_uint_eq(find(codec, 200, 0).count, CNK_TRACE_PARENTS_MAX);
    }
    ck_assert(!find(CNK_CODEC_ZSTD, CNK_TRACE_OPENED_BYTES / 64, 0).any);
    ck_assert(!find(CNK_CODEC_NONE, CNK_TRACE_SCAN_BYTES / 64, 0).any);
}
END_TEST

static void *make_many(void *arg) {
    make_spans(30000);
    return arg;
}

START_TEST(every_span_is_taken_or_counted) {
    pthread_t other;
    ck_assert_int_eq(pthread_create(&other, NULL, make_many, NULL), 0);
    size_t taken = take();
    make_spans(60000);
    pthread_join(other, NULL);
    taken += take();
    ck_assert(taken > 30000 && taken < 90000);
    ck_assert_uint_eq(taken + cnk_tracer_dropped(tracer), 90000);
}
END_TEST

START_TEST(each_allocation_fails) {
    for (long n = 0; n < 30; n++) {
        const uint64_t before = cnk_tracer_dropped(tracer);
        cnk_tracer *second = NULL;
        cnk_mem_fail_at(n);
        const int rc = cnk_tracer_new(&all, &second);
        make_spans(100);
        const size_t taken = take();
        cnk_mem_fail_at(-1);
        ck_assert_int_eq(rc, second ? 0 : CHRONIK_ENOMEM);
        ck_assert_uint_eq(taken + cnk_tracer_dropped(tracer) - before, 100);
        ck_assert(n < 29 || taken == 100);
        cnk_tracer_free(second);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("trace");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 60);
    tcase_add_test(t, traceparents);
    tcase_add_test(t, samplers);
    tcase_add_test(t, parents_in_batches);
    tcase_add_test(t, every_span_is_taken_or_counted);
    tcase_add_test(t, each_allocation_fails);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
