/* Writes a record into ./data. Then it runs SQL that calls the mathematical functions, which the archive must bring itself. */
#include <stdio.h>

#include <chronik/node.h>
#include <chronik/sql.h>

int main(void) {
    static const char statement[] = "SELECT pow(count(*) + 1, 10) + cos(0) + ln(1) FROM greetings";
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_record record = CHRONIK_RECORD_INIT;
    chronik_node *node;
    chronik_event *rows;
    int64_t offset;

    record.value = "hello";
    record.value_len = 5;
    if (chronik_node_open("data", NULL, NULL, &err, &node) ||
        chronik_produce_sync(node, "greetings", -1, &record, 1, &err, &offset) ||
        chronik_sql_sync(node, statement, NULL, 0, 60000, &err, &rows)) {
        fprintf(stderr, "%s\n", err.text);
        return 1;
    }

    while (chronik_event_next_row(rows) == 1) printf("%g\n", chronik_event_column_real(rows, 0));
    chronik_event_free(rows);
    chronik_node_free(node);
    return 0;
}
