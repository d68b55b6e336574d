#include "sql/engine/rank.h"

#include "platform/base/rng.h"

/* Hoare's selection: no number before the nth is greater, and none behind it is less. */
static double select_nth(sql_budget *b, double *at, int64_t count, int64_t nth) {
    cnk_rng rng;
    cnk_rng_seed(&rng, (uint64_t)count);
    for (int64_t low = 0, high = count - 1; low < high && cnk_sql_work(b, 3 * (size_t)(high - low));) {
        const double pivot = at[cnk_rng_between(&rng, low, high)];
        int64_t left = low, right = high;
        while (left <= right) {
            while (at[left] < pivot) left++;
            while (at[right] > pivot) right--;
            if (left > right) break;
            const double moved = at[left];
            at[left++] = at[right];
            at[right--] = moved;
        }
        if (right < nth) low = left;
        if (nth < left) high = right;
    }
    return at[nth];
}

double cnk_sql_rank(sql_budget *b, double *at, int64_t count, double place) {
    const int64_t nth = (int64_t)place;
    const double low = select_nth(b, at, count, nth), part = place - (double)nth;
    const double high = part > 0 ? select_nth(b, at + nth + 1, count - nth - 1, 0) : low;
    return high == low ? low : low + (high - low) * part;
}
