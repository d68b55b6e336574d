/* Numbers and sums for aggregations. A sum is never rounded while it grows, so it does not depend on the order or the grouping of its values. */
#ifndef CNK_SEARCH_EXACT_H
#define CNK_SEARCH_EXACT_H

#include "search/match/text.h"

__extension__ typedef __int128 exact_int;
__extension__ typedef unsigned __int128 exact_uint;

enum { EXACT_PLACES_MAX = 18, EXACT_REAL = EXACT_PLACES_MAX + 1 };
extern const int64_t cnk_exact_powers[EXACT_PLACES_MAX + 1]; /* of ten */

/* digits / 10^places. A number that does not fit is the nearest double, and has EXACT_REAL for its places. */
typedef struct exact_number {
    union {
        int64_t digits;
        double real;
    };
    unsigned places;
} exact_number;

/* Returns the number digits / 10^places. */
static inline exact_number cnk_exact_of(int64_t digits, unsigned places) {
    return (exact_number){.digits = digits, .places = places};
}

/* Returns the number without zeros at the end of its fraction. */
static inline exact_number cnk_exact_shortest(exact_number n) {
    for (; n.places > 0 && n.places != EXACT_REAL && n.digits % 10 == 0; n.places--) n.digits /= 10;
    return n;
}

/* Converts a decimal, to the nearest double if its digits do not fit. Returns false if it is too large for a double. */
bool cnk_exact_of_decimal(const cnk_decimal *decimal, exact_number *ret);
/* Reads a number. Returns false if the text is none by JSON's rules, or is too large for a double. */
bool cnk_exact_parse(cnk_text text, exact_number *ret);
/* Returns the number as a double, which may round it. */
double cnk_exact_real(exact_number n);
/* Returns the double that is nearest to the decimal, or infinity if it is too large. */
double cnk_exact_nearest(const cnk_decimal *decimal);
/* Writes the number with all its places into `room`, and returns the text. It must not be EXACT_REAL. */
cnk_text cnk_exact_text(exact_number n, char room[CNK_DIGITS_MAX]);

/* Returns whether a < b, for the cases that cnk_exact_less cannot decide by the digits alone. */
bool cnk_exact_less_unlike(exact_number a, exact_number b);
/* Returns whether a < b. */
static inline bool cnk_exact_less(exact_number a, exact_number b) {
    return a.places == b.places && a.places != EXACT_REAL ? a.digits < b.digits : cnk_exact_less_unlike(a, b);
}

typedef struct exact_sum {      /* zeroed: 0 */
    exact_uint whole, fraction; /* in two's complement; the fraction counts in 10^-18 */
    uint64_t *reals;            /* the sum of the doubles, with a bit for each power of two (Kulisch); NULL: none */
} exact_sum;

/* Adds digits / 10^places to the sum. */
void cnk_exact_add_digits(exact_sum *sum, exact_int digits, unsigned places);
/* Adds a double so many times, without rounding. Returns 0 or ENOMEM. */
int cnk_exact_add_real(exact_sum *sum, double real, uint32_t times);
/* Returns the sum, rounded to a double. */
double cnk_exact_sum_real(const exact_sum *sum);
/* Frees the sum's memory. The struct stays the caller's. */
void cnk_exact_sum_free(exact_sum *sum);

/* Writes a number as JSON, with all digits. A double that is not finite is null. */
void cnk_exact_put(cnk_writer *to, exact_number n);
/* Writes a sum as JSON: with all digits, or rounded if doubles were added to it. */
void cnk_exact_put_sum(cnk_writer *to, const exact_sum *sum);
/* Writes a double as JSON with up to 17 digits, or null if it is not finite. */
void cnk_exact_put_real(cnk_writer *to, double real);
/* Writes a double as JSON, and rounds a fraction to 15 digits: 3 * 0.1 is 0.3. */
void cnk_exact_put_rounded(cnk_writer *to, double real);

/* Appends a number in the binary form that nodes exchange. */
void cnk_exact_write(cnk_writer *to, exact_number n);
/* Reads such a number. Invalid bytes fail the reader, and give 0. */
exact_number cnk_exact_read(cnk_reader *from);
/* Appends a sum in the binary form that nodes exchange. */
void cnk_exact_write_sum(cnk_writer *to, const exact_sum *sum);
/* Reads such a sum, and adds it to `sum`. Returns 0 or ENOMEM; the caller checks the reader. */
int cnk_exact_take_sum(exact_sum *sum, cnk_reader *from);

#endif
