/* Says what to write in place of a call that the table lacks. */
#include <stdio.h>

#include "platform/base/ascii.h"
#include "platform/base/edit_distance.h"
#include "platform/base/put.h"
#include "sql/engine/call.h"
#include "sql/engine/remedies.h"

enum { NAME_BYTES = 48 };

/* Functions of PostgreSQL that are not offered, and those of other dialects. Names share a row only if its advice suits each. */
static const struct {
    const char *names, *remedy;
} remedies[] = {
    {"printf format format_number", "concat(a, b), lpad(x, 5, '0') or to_char(x, 'FM990.00')"},
    {"datediff date_diff timestampdiff timediff", "a - b, or extract(epoch FROM a - b) for seconds"},
    {"dateadd date_add timestampadd", "x + INTERVAL '1 day'"},
    {"date_sub", "x - INTERVAL '1 day'"},
    {"add_months", "x + n * INTERVAL '1 month'"},
    {"year month day dayofmonth dayofweek hour minute second week quarter datepart",
     "extract(year FROM x), with the part that you need"},
    {"datetrunc tostartofhour time_floor", "date_trunc('hour', x)"},
    {"tostartofday", "date_trunc('day', x)"},
    {"time_bucket", "date_bin('5 minutes', x, '1970-01-01')"},
    {"date_format format_timestamp formatdatetime timestamptostring", "to_char(x, 'YYYY-MM-DD HH24:MI:SS')"},
    {"strptime str_to_date parse_timestamp date_parse", "to_timestamp(x, 'DD.MM.YYYY HH24:MI')"},
    {"from_unixtime", "to_timestamp(seconds)"},
    {"epoch_ms to_timestamp_ltz timestamp_millis", "CAST(x AS timestamptz), or millis(x) for the way back"},
    {"unix_timestamp epoch to_unixtime", "extract(epoch FROM x)"},
    {"convert_tz from_utc_timestamp", "x AT TIME ZONE 'Europe/Berlin'"},
    {"getdate sysdate", "now()"},
    {"curdate today", "current_date"},
    {"nvl isnull", "coalesce(a, b)"},
    {"if", "CASE WHEN c THEN a ELSE b END"},
    {"len", "length(x)"},
    {"lcase ucase", "lower(x) or upper(x)"},
    {"locate charindex", "strpos(text, part)"},
    {"contains", "strpos(text, part) > 0"},
    {"regexp_split_to_array", SQL_REGEXP_SPLIT_REMEDY ", unless x or a match is empty"},
    {"split string_split", "string_to_array(x, ',') or split_part(x, ',', 1)"},
    {"regexp_matches", "regexp_match(x, 'pattern') FROM t WHERE x ~ 'pattern', unless you need the flag g"},
    {"regexp_extract", "substring(x FROM '(pattern)'), regexp_match(x, 'pattern') or x ~ 'pattern'"},
    {"to_number to_decimal", "CAST(replace(x, ',', '') AS decimal), if x has only digits, commas, a point and a sign"},
    {"safe_cast", "TRY_CAST(x AS decimal), with the type that you need"},
    {"count_if countif", "count(*) FILTER (WHERE c)"},
    {"approx_count_distinct approx_distinct count_distinct uniq", "count(DISTINCT x)"},
    {"quantile quantile_cont approx_quantile approx_percentile", "percentile_cont(0.95) WITHIN GROUP (ORDER BY x)"},
    {"listagg", "string_agg(x, ',')"},
    {"list", "array_agg(x)"},
    {"collect_list", "array_agg(x) FILTER (WHERE x IS NOT NULL)"},
    {"collect_set", "array_agg(DISTINCT x) FILTER (WHERE x IS NOT NULL)"},
    {"arg_max max_by last latest_by_offset", "(array_agg(x ORDER BY y DESC NULLS LAST))[1], or use row_number()"},
    {"arg_min min_by first", "(array_agg(x ORDER BY y NULLS LAST))[1], or use row_number()"},
    {"json_value get_json_object extractjsonfield", "x ->> 'name', or json_extract(x, '$.a.b')"},
    {"json_patch json_set json_insert json_replace jsonb_set",
     "x::jsonb || jsonb_build_object('a', 1) to set a member of an object, or json_remove(x, '$.a') to drop one"},
    {"explode flatten json_array_elements jsonb_array_elements jsonb_array_elements_text",
     "FROM t, unnest(t.items) AS item"},
    {"jsonb_object_keys json_object_keys jsonb_each jsonb_each_text json_each_text",
     "FROM t, json_each(t.x) e, and then e.key and e.value"},
    {"regexp_split_to_table", "unnest(" SQL_REGEXP_SPLIT_REMEDY "), unless x or a match is empty"},
    {"string_to_table", "unnest(string_to_array(x, ','))"},
    {"generate_series", "it behind FROM: SELECT n FROM generate_series(1, 10) n"},
    {"any some", "x LIKE 'a%' OR x LIKE 'b%', or CASE WHEN list IS NOT NULL THEN true IN (SELECT x LIKE p FROM "
                 "unnest(list) p) END"},
    {"grouping", "it in the results, HAVING or ORDER BY of a SELECT with GROUP BY, outside aggregates"},
    {"row_to_json", "json_build_object('a', x.a, 'b', x.b)"},
    {"size", "cardinality(x)"},
    {"rand", "random()"},
};

static void find_nearest(const char *wanted, char ret_name[NAME_BYTES]) {
    char name[NAME_BYTES];
    size_t least = strlen(wanted) > 4 ? 3 : 2;
    const sql_section *section;
    for (size_t i = 0; (section = cnk_sql_section_at(i)) != NULL; i++)
        for (size_t k = 0; k < section->count; k++)
            for (const char *p = section->rows[k].name; isalpha(*p); p += *p == ' ') {
                snprintf(name, sizeof name, "%.*s", (int)strcspn(p, " "), p);
                p += strlen(name);
                const size_t distance = cnk_edit_distance(wanted, name, least);
                if (distance < least) memcpy(ret_name, name, sizeof name);
                least = distance;
            }
}

static void put_unknown(cnk_writer *to, const char *name) {
    char nearest[NAME_BYTES] = "";
    cnk_putf(to, "there is no function %s. ", name);
    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++) {
        if (!cnk_sql_is_among(cnk_text_of(name), remedies[i].names)) continue;
        cnk_putf(to, "Write %s", remedies[i].remedy);
        return;
    }
    find_nearest(name, nearest);
    if (nearest[0]) cnk_putf(to, "Did you mean %s? ", nearest);
    cnk_put(to, "chronik-sql-reference(7) lists the functions");
}

static void put_unsuited(cnk_writer *to, cnk_text name, const char *shown, const sql_operand *arguments, size_t count) {
    const sql_function *first = cnk_sql_function_named(name, 0), *f;
    if (cnk_text_is(name, " term")) shown = "generate_series";
    cnk_putf(to, "%s does not take (", shown);
    for (size_t i = 0; i < count && i < 6; i++)
        cnk_putf(to, "%s%s", i ? ", " : "", cnk_sql_type_name(arguments[i].type));
    cnk_put(to, count > 6 ? ", ...)" : ")");
    for (size_t n = 0; n < 3 && !cnk_sql_function_named(name, 3) && (f = cnk_sql_function_named(name, n)) != NULL;
         n++) {
        const int len = (int)(strstr(f->types, "->") - f->types);
        cnk_putf(to, "%s(%.*s)", n ? " or " : ", but ", len ? len - 1 : 0, f->types);
    }
    cnk_putf(to, ". Use CAST, or see chronik-sql-reference(7). An example: %s", first->example);
}

void cnk_sql_function_explain(cnk_text name, const sql_operand *arguments, size_t count, char *ret_text, size_t size) {
    char shown[NAME_BYTES] = "";
    const cnk_text plain = cnk_sql_trimmed(name);
    cnk_writer to;
    for (size_t i = 0; i < cnk_sql_prefix_bytes(plain, NAME_BYTES - 5) && i + 1 < NAME_BYTES; i++)
        shown[i] = (char)tolower(plain.p[i]);
    cnk_writer_fixed(&to, ret_text, size - 1);
    if (cnk_sql_function_named(name, 0))
        put_unsuited(&to, name, shown, arguments, count);
    else
        put_unknown(&to, shown);
    ret_text[to.len] = '\0';
}
