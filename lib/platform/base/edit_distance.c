#include "platform/base/edit_distance.h"

#include <string.h>

/* Two lower bounds end the work early: the difference of the lengths, and the smallest number of each row. */
size_t cnk_edit_distance(const char *a, const char *b, size_t limit) {
    size_t row[CNK_EDIT_DISTANCE_BYTES_MAX + 1], m = strlen(a), n = strlen(b);
    if (n > CNK_EDIT_DISTANCE_BYTES_MAX || (m > n ? m - n : n - m) >= limit) return limit;
    for (size_t j = 0; j <= n; j++) row[j] = j;
    for (size_t i = 1; i <= m; i++) {
        size_t diagonal = row[0], least = i;
        row[0] = i;
        for (size_t j = 1; j <= n; j++) {
            size_t here = diagonal + (a[i - 1] != b[j - 1]);
            diagonal = row[j];
            if (row[j] + 1 < here) here = row[j] + 1;
            if (row[j - 1] + 1 < here) here = row[j - 1] + 1;
            row[j] = here;
            if (here < least) least = here;
        }
        if (least >= limit) return limit;
    }
    return row[n] < limit ? row[n] : limit;
}
