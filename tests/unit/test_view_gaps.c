/* The text in which a view's checkpoint has its gaps and warnings. */
#include <check.h>

#include "sql/view/counts.h"
#include "sql/view/gaps.h"

/* _i has a bit for each gap. The warnings of runs take each length. */
START_TEST(no_warning_displaces_a_gap) {
    static char filler[VIEW_WARNINGS_BYTES];
    char text[VIEW_WARNINGS_BYTES];
    view_counts written = {.query_crc = 0xfedcba98};

    memset(filler, 'x', sizeof filler - 1);
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (_i >> gap & 1) cnk_view_gap_note(&written, gap, "%d\n%.*s", (int)gap, gap % 2 ? 20 : 500, filler);

    for (size_t len = 1; len < sizeof filler; len++) {
        view_counts read = {0};
        written.warnings[0] = 0;
        cnk_view_counts_note_warning(&written, "a run", filler + sizeof filler - 1 - len);
        cnk_view_gaps_write(&written, text);
        cnk_view_gaps_read(&read, cnk_text_of(text));

        const bool is_cut = strcmp(read.warnings, VIEW_MORE_WARNINGS) == 0;
        bool good = read.query_crc == written.query_crc && (is_cut || strcmp(read.warnings, written.warnings) == 0);
        for (view_gap gap = 0; gap < VIEW_GAPS; gap++) good &= strncmp(read.gaps[gap], written.gaps[gap], 100) == 0;
        if (!good) ck_abort_msg("with a warning of %zu bytes: %s", len, text);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("view gaps");
    TCase *t = tcase_create("all");
    tcase_add_loop_test(t, no_warning_displaces_a_gap, 0, 1 << VIEW_GAPS);
    suite_add_tcase(s, t);

    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
