/* Functions on texts and bytes. They count characters, unless a text is not UTF-8. */
#include <inttypes.h>
#include <mbedtls/md.h>

#include "platform/base/ascii.h"
#include "platform/base/base64.h"
#include "platform/sql_syntax/lexer.h"
#include "search/match/text.h"
#include "sql/engine/call.h"
#include "sql/engine/datum.h"
#include "sql/engine/nested.h"
#include "sql/engine/strings.h"

static bool is_bytes(const sql_call *c) { return c->args[0].type == CNK_SQL_BLOB; }

/* Gives a part of the first argument, which stays text or bytes. */
static void give_part(sql_call *c, cnk_text part) {
    c->result = is_bytes(c) ? cnk_sql_blob(part) : cnk_sql_string(part);
}

static int64_t length_of(const sql_call *c, cnk_text text) {
    return (int64_t)(is_bytes(c) ? text.len : cnk_sql_characters(text));
}

static size_t prefix_of(const sql_call *c, cnk_text text, int64_t count) {
    if (!is_bytes(c)) return cnk_sql_prefix_bytes(text, count);
    return count < 0 ? 0 : (uint64_t)count < text.len ? (size_t)count : text.len;
}

/* No text is longer than this, so sums of such counts cannot overflow. */
static int64_t count_at(const sql_call *c, size_t i) {
    const int64_t n = cnk_sql_integer_at(c, i), most = INT64_C(1) << 40;
    return n < -most ? -most : n > most ? most : n;
}

static cnk_text take_character(cnk_text *text) {
    const cnk_text first = {text->p, cnk_sql_prefix_bytes(*text, 1)};
    *text = cnk_sql_behind(*text, first.len);
    return first;
}

static void add_character(sql_call *c, int32_t character) {
    uint8_t bytes[4];
    cnk_sql_room_add(&c->room, (cnk_text){(const char *)bytes, cnk_utf8_put(character, bytes)});
}

/* ---- parts ---------------------------------------------------------------------------------------------------------- */

/* The variant is 0 for characters, and else the units of a byte. */
static void length(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    c->result = cnk_sql_integer(c->variant ? c->variant * (int64_t)text.len : length_of(c, text));
}

/* In the released dialect a negative start counts from the end, and a negative length goes back from the start.
 * The variant is PostgreSQL's own syntax, which always has its meaning. */
static void substring(sql_call *c) {
    cnk_text text = cnk_sql_text_at(c, 0);
    int64_t start = count_at(c, 1), count = c->count > 2 ? count_at(c, 2) : INT64_MAX / 2;
    const bool is_released = c->shared->is_released && !c->variant;
    if (count < 0 && !is_released) {
        cnk_sql_reject(c, "the length of a substring cannot be negative. Write greatest(n, 0)");
        return;
    }
    if (start < 0 && is_released) start += length_of(c, text) + 1;
    const int64_t from = count < 0 ? start + count : start, to = count < 0 ? start : start + count;
    text.len = prefix_of(c, text, to - 1);
    text = cnk_sql_behind(text, prefix_of(c, text, from - 1));
    give_part(c, text);
}

/* The variant asks for the right side. */
static void side(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    const int64_t n = count_at(c, 1);
    const size_t cut = prefix_of(c, text,
                                 c->variant ? (n < 0 ? -n : length_of(c, text) - n)
                                 : n < 0    ? length_of(c, text) + n
                                            : n);
    give_part(c, c->variant ? cnk_sql_behind(text, cut) : (cnk_text){text.p, cut});
}

static void position(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0), part = cnk_sql_text_at(c, 1);
    const char *at = part.len ? memmem(text.p, text.len, part.p, part.len) : text.p;
    c->result = cnk_sql_integer(at ? 1 + length_of(c, (cnk_text){text.p, (size_t)(at - text.p)}) : 0);
}

/* The variant asks for the end. */
static void starts_with(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0), part = cnk_sql_text_at(c, 1);
    c->result = cnk_sql_integer(part.len <= text.len &&
                                !memcmp(text.p + (c->variant ? text.len - part.len : 0), part.p, part.len));
}

static void trim(sql_call *c) {
    const cnk_text set = c->count > 1 ? cnk_sql_text_at(c, 1) : cnk_text_of(" ");
    give_part(c, cnk_sql_trim(c->budget, cnk_sql_text_at(c, 0), set, c->variant));
}

/* Takes the text before the next separator. Behind the last part, the rest's pointer is NULL. */
static cnk_text take_part(sql_call *c, cnk_text *rest, cnk_text separator) {
    const char *at = separator.len ? memmem(rest->p, rest->len, separator.p, separator.len) : NULL;
    const cnk_text part = {rest->p, at ? (size_t)(at - rest->p) : rest->len};
    *rest = at && cnk_sql_work(c->budget, 30) ? cnk_sql_behind(*rest, part.len + separator.len) : (cnk_text){NULL, 0};
    return part;
}

static void split_part(sql_call *c) {
    int64_t n = count_at(c, 2);
    cnk_text rest = cnk_sql_text_at(c, 0), part = {"", 0};
    if (n == 0) cnk_sql_reject(c, "split_part() counts from 1, or from -1 at the end");
    if (n < 0)
        for (n++; rest.p; n++) (void)take_part(c, &rest, cnk_sql_text_at(c, 1));
    for (rest = cnk_sql_text_at(c, 0); rest.p && n > 0; n--) part = take_part(c, &rest, cnk_sql_text_at(c, 1));
    c->result = cnk_sql_string(n == 0 ? part : (cnk_text){"", 0});
}

static void string_to_array(sql_call *c) {
    cnk_sql_room_put(&c->room, '[');
    for (cnk_text rest = cnk_sql_text_at(c, 0); rest.p && c->args[0].text.len > 0;) {
        if (c->room.buffer->len > 1) cnk_sql_room_put(&c->room, ',');
        cnk_sql_json_add(&c->room, cnk_sql_string(take_part(c, &rest, cnk_sql_text_at(c, 1))));
    }
    cnk_sql_room_put(&c->room, ']');
    cnk_sql_give_text(c);
}

/* ---- new texts ------------------------------------------------------------------------------------------------------ */

/* The keywords are those that PostgreSQL 15 quotes, and ESCAPE, which only our parser reserves. */
static bool needs_quotes(sql_call *c, cnk_text name) {
    static const char keywords[] =
        "all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both "
        "case cast char character check coalesce collate collation column concurrently constraint create cross "
        "current_catalog current_date current_role current_schema current_time current_timestamp current_user dec "
        "decimal default deferrable desc distinct do else end escape except exists extract false fetch float for "
        "foreign freeze from full grant greatest group grouping having ilike in initially inner inout int integer "
        "intersect interval into is isnull join lateral leading least left like limit localtime localtimestamp "
        "national natural nchar none normalize not notnull null nullif numeric offset on only or order out outer "
        "overlaps overlay placing position precision primary real references returning right row select "
        "session_user setof similar smallint some substring symmetric table tablesample then time timestamp to "
        "trailing treat trim true union unique user using values varchar variadic verbose when where window with "
        "xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize "
        "xmltable";
    for (size_t i = 0; i < name.len; i++) {
        const char it = name.p[i];
        const bool is_plain = it == '_' || (it >= 'a' && it <= 'z') || (i > 0 && it >= '0' && it <= '9');
        if (!is_plain) return true;
    }

    (void)cnk_sql_work(c->budget, sizeof keywords);
    return name.len == 0 || cnk_sql_is_among(name, keywords);
}

static void quote_ident(sql_call *c) {
    const cnk_text name = cnk_sql_text_at(c, 0);
    c->result = cnk_sql_string(name);
    if (!needs_quotes(c, name)) return;

    cnk_sql_room_put(&c->room, '"');
    for (size_t i = 0; i < name.len; i++) {
        if (name.p[i] == '"') cnk_sql_room_put(&c->room, '"');
        cnk_sql_room_put(&c->room, name.p[i]);
    }
    cnk_sql_room_put(&c->room, '"');
    cnk_sql_give_text(c);
}

/* The variant tells whether the first argument separates the others. */
static void concat(sql_call *c) {
    bool is_first = true;
    if (c->variant && c->args[0].type == CNK_SQL_NULL) return;
    for (size_t i = (size_t)c->variant; i < c->count; i++) {
        if (c->args[i].type == CNK_SQL_NULL) continue;
        if (c->variant && !is_first) cnk_sql_room_add(&c->room, cnk_sql_text_at(c, 0));
        cnk_sql_room_add(&c->room, cnk_sql_text_at(c, i));
        is_first = false;
    }
    cnk_sql_give_text(c);
}

static void replace(sql_call *c) {
    for (cnk_text rest = cnk_sql_text_at(c, 0); rest.p;) {
        cnk_sql_room_add(&c->room, take_part(c, &rest, cnk_sql_text_at(c, 1)));
        if (rest.p) cnk_sql_room_add(&c->room, cnk_sql_text_at(c, 2));
    }
    cnk_sql_give_text(c);
}

static void overlay(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0), part = cnk_sql_text_at(c, 1);
    const int64_t before = count_at(c, 2) - 1, count = c->count > 3 ? count_at(c, 3) : length_of(c, part);
    if (before < 0) cnk_sql_reject(c, "overlay() counts from 1");
    cnk_sql_room_add(&c->room, (cnk_text){text.p, prefix_of(c, text, before)});
    cnk_sql_room_add(&c->room, part);
    cnk_sql_room_add(&c->room, cnk_sql_behind(text, prefix_of(c, text, before + count)));
    cnk_sql_give_text(c);
}

static void repeat(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    for (int64_t n = count_at(c, 1); n > 0 && text.len > 0 && !c->room.has_failed; n--)
        cnk_sql_room_add(&c->room, text);
    cnk_sql_give_text(c);
}

/* The variant asks for the right side. */
static void pad(sql_call *c) {
    const cnk_text fill = c->count > 2 ? cnk_sql_text_at(c, 2) : cnk_text_of(" ");
    const int64_t fill_length = (int64_t)cnk_sql_characters(fill);
    cnk_text text = cnk_sql_text_at(c, 0);
    text.len = prefix_of(c, text, count_at(c, 1));
    if (c->variant) cnk_sql_room_add(&c->room, text);
    for (int64_t n = count_at(c, 1) - length_of(c, text); n > 0 && fill_length > 0 && !c->room.has_failed;
         n -= fill_length)
        cnk_sql_room_add(&c->room, (cnk_text){fill.p, cnk_sql_prefix_bytes(fill, n)});
    if (!c->variant) cnk_sql_room_add(&c->room, text);
    cnk_sql_give_text(c);
}

static void reverse(sql_call *c) {
    cnk_text rest = cnk_sql_text_at(c, 0);
    for (char *to = cnk_sql_room_take(&c->room, rest.len); to && rest.len > 0;) {
        const cnk_text character = take_character(&rest);
        memcpy(to + rest.len, character.p, character.len);
    }
    cnk_sql_give_text(c);
}

static void translate(sql_call *c) {
    const cnk_text from = cnk_sql_text_at(c, 1), to = cnk_sql_text_at(c, 2);
    for (cnk_text rest = cnk_sql_text_at(c, 0); rest.len > 0 && cnk_sql_work(c->budget, 20 + 3 * from.len);) {
        cnk_text character = take_character(&rest);
        const char *at = memmem(from.p, from.len, character.p, character.len);
        if (at) {
            const size_t place = cnk_sql_characters((cnk_text){from.p, (size_t)(at - from.p)});
            cnk_text others = cnk_sql_behind(to, cnk_sql_prefix_bytes(to, (int64_t)place));
            character = take_character(&others);
        }
        cnk_sql_room_add(&c->room, character);
    }
    cnk_sql_give_text(c);
}

enum { LOWER, UPPER, CAPITALS };

static void change_case(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    bool in_word = false;
    for (const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len; p < end && !c->room.has_failed;) {
        const bool is_upper = c->variant == UPPER || (c->variant == CAPITALS && !in_word);
        const uint8_t *from = p;
        const int32_t character = *p < 128 ? *p++ : cnk_utf8_next(&p, end);
        int32_t forms[CNK_FORMS_MAX];
        if (character < 128) {
            in_word = isalnum(*from);
            cnk_sql_room_put(&c->room, (char)(is_upper ? toupper(*from) : tolower(*from)));
            continue;
        }
        (void)cnk_sql_work(c->budget, 500);
        in_word = cnk_letter_forms(character, forms) > 0;
        add_character(c, cnk_sql_case_of(character, is_upper));
    }
    cnk_sql_give_text(c);
}

/* ---- codes ---------------------------------------------------------------------------------------------------------- */

static void code_point(sql_call *c) {
    const cnk_text text = cnk_sql_text_at(c, 0);
    const uint8_t *p = (const uint8_t *)text.p;
    const int32_t character = text.len ? cnk_utf8_next(&p, p + text.len) : 0;
    c->result = cnk_sql_integer(character < 0 ? 0xfffd : character);
}

static void character_of(sql_call *c) {
    char quoted[SQL_QUOTE_BYTES];
    const int64_t code = cnk_sql_integer_at(c, 0);
    if (code < 1 || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
        cnk_sql_reject(c, "chr() takes the number of a character, from 1 to 1114111, and %s is none",
                       cnk_sql_datum_quote(cnk_sql_integer(code), quoted));
    else
        add_character(c, (int32_t)code);
    cnk_sql_give_text(c);
}

static void add_hex(sql_call *c, cnk_text bytes) {
    char *to = cnk_sql_room_take(&c->room, 2 * bytes.len);
    for (size_t i = 0; to && i < 2 * bytes.len; i++)
        to[i] = "0123456789abcdef"[(uint8_t)bytes.p[i / 2] >> (i % 2 ? 0 : 4) & 15];
}

static void to_hex(sql_call *c) {
    cnk_sql_room_putf(&c->room, "%" PRIx64, (uint64_t)cnk_sql_integer_at(c, 0));
    cnk_sql_give_text(c);
}

/* The variant is the hash of mbedtls. md5() gives its digits, and sha256() its bytes. */
static void hash(sql_call *c) {
    const mbedtls_md_info_t *info = mbedtls_md_info_from_type((mbedtls_md_type_t)c->variant);
    const cnk_text text = cnk_sql_text_at(c, 0);
    unsigned char sum[MBEDTLS_MD_MAX_SIZE];
    if (!info || mbedtls_md(info, (const unsigned char *)text.p, text.len, sum) != 0) {
        cnk_sql_reject(c, "the mbedtls of this broker lacks that hash");
        return;
    }
    const cnk_text bytes = {(const char *)sum, mbedtls_md_get_size(info)};
    if (c->variant == MBEDTLS_MD_MD5)
        add_hex(c, bytes);
    else
        cnk_sql_room_add(&c->room, bytes);
    c->result = cnk_sql_room_value(&c->room, c->variant == MBEDTLS_MD_MD5 ? CNK_SQL_TEXT : CNK_SQL_BLOB);
}

static bool is_hex(sql_call *c) {
    if (!cnk_sql_is_among(cnk_sql_text_at(c, 1), "hex base64"))
        cnk_sql_reject(c, "encode() and decode() take 'hex' or 'base64'");
    return cnk_sql_is_among(cnk_sql_text_at(c, 1), "hex");
}

/* PostgreSQL ends a line of base64 after 76 digits. */
static void encode(sql_call *c) {
    enum { LINE_BYTES = 57 };
    char line[LINE_BYTES / 3 * 4];
    cnk_text rest = cnk_sql_text_at(c, 0);
    if (is_hex(c)) add_hex(c, rest);
    for (size_t len; !is_hex(c) && rest.len > 0 && cnk_sql_ok(c->budget); rest = cnk_sql_behind(rest, len)) {
        len = rest.len < LINE_BYTES ? rest.len : LINE_BYTES;
        cnk_sql_room_add(&c->room, (cnk_text){line, cnk_base64_encode(CNK_BASE64_STANDARD, rest.p, len, line)});
        if (len == LINE_BYTES) cnk_sql_room_put(&c->room, '\n');
    }
    cnk_sql_give_text(c);
}

static bool add_base64(sql_call *c, cnk_text text) {
    char *to = cnk_sql_room_take(&c->room, text.len);
    size_t len = 0;
    for (size_t i = 0; to && i < text.len; i++)
        if (!isspace(text.p[i])) to[len++] = text.p[i];
    return to && cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){to, len}, to, &c->room.buffer->len);
}

static void decode(sql_call *c) {
    char quoted[SQL_QUOTE_BYTES];
    const cnk_text text = cnk_sql_text_at(c, 0);
    if (!(is_hex(c) ? cnk_sql_room_unhex(&c->room, text) : add_base64(c, text)))
        cnk_sql_reject(c, "%s is not %s. Leave such values out with WHERE or CASE",
                       cnk_sql_datum_quote(cnk_sql_string(text), quoted), is_hex(c) ? "hex" : "base64");
    c->result = cnk_sql_room_value(&c->room, CNK_SQL_BLOB);
}

enum { FAILS = SQL_CAN_FAIL, NULLS = SQL_TAKES_NULL, BOTH = SQL_TRIM_LEFT | SQL_TRIM_RIGHT };

/* clang-format off */
static const sql_function rows[] = {
    {"||", "text, text -> text", NULL, 0, 0, "'a' || 1", "a1", "($1||$2)"},
    {"concat", "output, output* -> text", concat, 0, NULLS, "concat('a', NULL, 1)", "a1", NULL},
    {"concat_ws", "text, output, output* -> text", concat, 1, NULLS, "concat_ws('-', 'a', NULL, 1)", "a-1", NULL},
    {"length char_length character_length", "text -> integer", length, 0, 0, "length('abc')", "3", NULL},
    {"length", "bytes -> integer", length, 1, 0, "length(x'00ff')", "2", NULL},
    {"octet_length", "text -> integer", length, 1, 0, "octet_length('abc')", "3", NULL},
    {"bit_length", "text -> integer", length, 8, 0, "bit_length('abc')", "24", NULL},
    {"lower", "text -> text", change_case, LOWER, 0, "lower('AB')", "ab", NULL},
    {"upper", "text -> text", change_case, UPPER, 0, "upper('ab')", "AB", NULL},
    {"initcap", "text -> text", change_case, CAPITALS, 0, "initcap('new YORK')", "New York", NULL},
    {"quote_ident", "text -> text", quote_ident, 0, 0, "quote_ident('a-b')", "\"a-b\"", NULL},
    {"substr substring", "text, integer, integer? -> text", substring, 0, FAILS, "substr('hello', 2, 3)", "ell", NULL},
    {"substr substring", "bytes, integer, integer? -> bytes", substring, 0, FAILS, "hex(substr(x'00ff', 2))", "FF", NULL},
    {" substring", "text, integer, integer? -> text", substring, 1, FAILS, "substring('hello' FROM 2 FOR 3)", "ell", NULL},
    {" substring", "bytes, integer, integer? -> bytes", substring, 1, FAILS, "hex(substring(x'00ff' FROM 2))", "FF", NULL},
    {"left", "text, integer -> text", side, 0, 0, "left('hello', 2)", "he", NULL},
    {"right", "text, integer -> text", side, 1, 0, "right('hello', 2)", "lo", NULL},
    {"strpos instr", "text, text -> integer", position, 0, 0, "strpos('hello', 'l')", "3", NULL},
    {"strpos instr", "bytes, bytes -> integer", position, 0, 0, "instr(x'00ff', x'ff')", "2", NULL},
    {"starts_with", "text, text -> boolean", starts_with, 0, 0, "starts_with('hello', 'he')", "true", NULL},
    {"ends_with", "text, text -> boolean", starts_with, 1, 0, "ends_with('hello', 'he')", "false", NULL},
    {"trim btrim", "text, text? -> text", trim, BOTH, 0, "trim(' a ')", "a", NULL},
    {"ltrim", "text, text? -> text", trim, SQL_TRIM_LEFT, 0, "ltrim('007', '0')", "7", NULL},
    {"rtrim", "text, text? -> text", trim, SQL_TRIM_RIGHT, 0, "rtrim('a//', '/')", "a", NULL},
    {"lpad", "text, integer, text? -> text", pad, 0, FAILS, "lpad('7', 3, '0')", "007", NULL},
    {"rpad", "text, integer, text? -> text", pad, 1, FAILS, "rpad('a', 3, '.')", "a..", NULL},
    {"replace", "text, text, text -> text", replace, 0, 0, "replace('a-b', '-', '+')", "a+b", NULL},
    {"translate", "text, text, text -> text", translate, 0, 0, "translate('abc', 'ab', 'x')", "xc", NULL},
    {"overlay", "text, text, integer, integer? -> text", overlay, 0, FAILS, "overlay('hello', 'ipp', 2, 3)", "hippo", NULL},
    {"repeat", "text, integer -> text", repeat, 0, FAILS, "repeat('ab', 2)", "abab", NULL},
    {"reverse", "text -> text", reverse, 0, 0, "reverse('abc')", "cba", NULL},
    {"split_part", "text, text, integer -> text", split_part, 0, FAILS, "split_part('a/b/c', '/', 2)", "b", NULL},
    {"string_to_array", "text, text -> json", string_to_array, 0, 0, "string_to_array('a,b', ',')", "[\"a\",\"b\"]", NULL},
    {"ascii", "text -> integer", code_point, 0, 0, "ascii('A')", "65", NULL},
    {"unicode", "text -> integer", NULL, 0, 0, "unicode('A')", "65", "unicode($1)"},
    {"chr", "integer -> text", character_of, 0, FAILS, "chr(65)", "A", NULL},
    {"char", "integer* -> text", NULL, 0, 0, "char(65, 66)", "AB", "char($1+)"},
    {"to_hex", "integer -> text", to_hex, 0, 0, "to_hex(255)", "ff", NULL},
    {"hex", "text -> text", NULL, 0, 0, "hex('A')", "41", "hex($1)"},
    {"encode", "bytes, text -> text", encode, 0, FAILS, "encode('abc', 'base64')", "YWJj", NULL},
    {"decode", "text, text -> bytes", decode, 0, FAILS, "decode_utf8(decode('4142', 'hex'))", "AB", NULL},
    {"decode_utf8", "text -> text", NULL, 0, 0, "decode_utf8(x'41')", "A", "decode_utf8($1)"},
    {"zeroblob", "integer -> bytes", NULL, 0, FAILS, "hex(zeroblob(2))", "0000", "zeroblob($1)"},
    {"md5", "text -> text", hash, MBEDTLS_MD_MD5, 0, "left(md5('a'), 8)", "0cc175b9", NULL},
    {"sha256", "bytes -> bytes", hash, MBEDTLS_MD_SHA256, 0, "left(encode(sha256('a'), 'hex'), 8)", "ca978112", NULL},
};
/* clang-format on */

const sql_section cnk_sql_texts = SQL_SECTION("Texts and bytes", rows);
