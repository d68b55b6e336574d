/* lib/sql/engine for scripts. Reads lines, whose words are separated by one blank:
 *
 *     topic NAME
 *     record TOPIC PARTITION MS KEY VALUE     key and value in base64, or - for null
 *     repeat COUNT                            scans give their records so many more times, and without a search
 *     skips 0|1                               whether scans use their bounds and searches
 *     query OFF MEMORY_BYTES TEXT             prints a line of JSON
 *     dialect released|postgres|untyped       of the further queries, also behind `clear`
 *     seconds COUNT                           of the processor, after which a query fails. This too outlasts `clear`
 *     streams 0|1                             whether a query cannot take back its rows. Likewise
 *     clear */
#include <time.h>

#include "platform/base/base64.h"
#include "sql/host.h"

/* The engine checks its deadline after a fixed count of steps, and before each piece. A query's "work" counts the first kind of
 * checks, and the records that it reads. */
enum { RECORDS_PER_CHECK = 500 };

static host h;
static bool streams;
static cnk_sql_dialect dialect = CNK_SQL_RELEASED;
static clock_t begin, ticks_max;

static long long number(char **line) { return strtoll(strsep(line, " "), NULL, 10); }

static cnk_text bytes(char **line) {
    char *word = strsep(line, " ");
    size_t len;
    return cnk_base64_decode(CNK_BASE64_STANDARD, cnk_text_of(word), word, &len) ? (cnk_text){word, len}
                                                                                 : (cnk_text){0};
}

static void record(char *line) {
    const char *topic = strsep(&line, " ");
    const long long partition = number(&line), ms = number(&line);
    const cnk_text key = bytes(&line), value = bytes(&line);
    host_add(&h, topic, (int32_t)partition, ms, key, value);
}

static void check_time(host *it) {
    if (it->checks % 256 == 0 && clock() - begin > ticks_max) it->checks_max = 1;
}

/* Begins an object. */
static void put_member(const char *name, const char *value) {
    char room[6 * sizeof h.warnings];
    cnk_writer text;
    cnk_writer_fixed(&text, room, sizeof room);
    cnk_json_write(&text, value, strlen(value));
    printf("{\"%s\":%.*s", name, (int)text.len, room);
}

static void query(char *line) {
    const long long off = number(&line), memory_bytes = number(&line);
    cnk_sql_request request = host_request(&h, line);
    request.dialect = dialect;
    request.may_restart = !streams;
    request.rehearses = streams;
    request.off = (unsigned)off;
    request.memory_bytes = (size_t)memory_bytes;
    h.on_check = ticks_max ? check_time : NULL;
    h.checks_max = 0;
    begin = clock();
    if (host_run(&h, request) == 0) {
        put_member("warnings", h.warnings);
        printf(",\"rows\":[%s],\"seconds\":%f,\"memory\":%lld,\"scratch\":%lld,\"work\":%ld,\"records\":%ld}\n",
               h.answer.data, (double)(clock() - begin) / CLOCKS_PER_SEC, (long long)h.peak_bytes,
               (long long)h.scratch_bytes, h.checks - h.pieces + h.given / RECORDS_PER_CHECK, h.given);
    } else {
        put_member("error", h.error.text);
        puts("}");
    }
    fflush(stdout);
}

int main(void) {
    char *line = NULL;
    size_t size = 0;
    if (!cnk_sql_is_built()) return 77;
    while (getline(&line, &size, stdin) > 0) {
        char *rest = line;
        line[strcspn(line, "\n")] = '\0';
        const char *verb = strsep(&rest, " ");
        if (strcmp(verb, "topic") == 0) host_topic_of(&h, rest);
        if (strcmp(verb, "record") == 0) record(rest);
        if (strcmp(verb, "query") == 0) query(rest);
        if (strcmp(verb, "streams") == 0) streams = number(&rest);
        if (strcmp(verb, "skips") == 0) h.skips_nothing = !number(&rest);
        if (strcmp(verb, "clear") == 0) host_clear(&h);
        if (strcmp(verb, "seconds") == 0) ticks_max = (clock_t)number(&rest) * CLOCKS_PER_SEC;
        if (strcmp(verb, "dialect") == 0)
            dialect = rest[0] == 'p' ? CNK_SQL_POSTGRES : rest[0] == 'u' ? CNK_SQL_UNTYPED : CNK_SQL_RELEASED;
        if (strcmp(verb, "repeat") == 0) {
            h.repeats = (size_t)number(&rest);
            h.never_searches = true;
        }
    }
    host_clear(&h);
    free(line);
    return 0;
}
