/* Numbers and bytes as JSON, and back. The locale of the host has no effect.
 *
 * A real is passed as its IEEE 754 bits: those of a float if `single`, otherwise those of a double. */
#ifndef CNK_SCHEMA_SCALAR_H
#define CNK_SCHEMA_SCALAR_H

#include "schemas/schema/walk.h"

enum { CNK_SCHEMA_SCALE_MAX = 1000, CNK_SCHEMA_REAL_BYTES = 40 };

void cnk_schema_put_unsigned(cnk_writer *to, uint64_t value);
void cnk_schema_put_signed(cnk_writer *to, int64_t value);
/* Writes a number with a point or an exponent, or "NaN", "Infinity" or "-Infinity". */
void cnk_schema_put_real(cnk_writer *to, uint64_t bits, bool single);
void cnk_schema_put_hex(cnk_writer *to, cnk_text bytes);

/* Spells a real as protoc does: with 15 digits or 17, a float with 6 or 9; or as inf, -inf or nan. */
void cnk_schema_spell_real(uint64_t bits, bool single, char ret_text[CNK_SCHEMA_REAL_BYTES]);
uint64_t cnk_schema_real_bits(double value, bool single);
bool cnk_schema_read_real(cnk_text text, double *ret_value);
unsigned cnk_schema_digit(char c); /* 16: no hexadecimal digit */

/* The following take a value for an encoder. If it does not fit, the walk fails and says which value would. */

bool cnk_schema_take_bool(cnk_schema_walk *w, const cnk_json_value *value);
uint64_t cnk_schema_take_integer(cnk_schema_walk *w, const cnk_json_value *value, unsigned bits, bool is_signed);
uint64_t cnk_schema_take_real(cnk_schema_walk *w, const cnk_json_value *value, bool single);
void cnk_schema_take_string(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to);
void cnk_schema_take_bytes(cnk_schema_walk *w, const cnk_json_value *value, cnk_writer *to);
/* Appends the bytes of hexadecimal digits. Returns false if the text has others, or an odd number. */
bool cnk_schema_read_hex(cnk_text digits, cnk_writer *to);

typedef struct cnk_schema_decimal {
    int32_t precision, scale;
} cnk_schema_decimal;

/* Appends the unscaled number in `size` bytes, or with size 0 in the fewest. With `type` NULL the number keeps its own
 * scale. Returns its precision and scale. */
cnk_schema_decimal cnk_schema_take_decimal(cnk_schema_walk *w, const cnk_json_value *value,
                                           const cnk_schema_decimal *type, size_t size, cnk_writer *to);

/* Inserts an unsigned varint before the bytes from `start` on. */
void cnk_schema_insert_varint(cnk_writer *to, size_t start, uint64_t value);

#endif
