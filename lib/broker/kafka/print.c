/* Texts of errors, made in the request's memory. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/kafka/internal.h"

cnk_kafka_string cnk_kafka_request_print(cnk_kafka_request *r, const char *format, ...) {
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    const int len = vsnprintf(NULL, 0, format, args);
    char *text = len < 0 ? NULL : cnk_kafka_request_alloc(r, (size_t)len + 1, 1);
    if (text) vsnprintf(text, (size_t)len + 1, format, again);
    va_end(again);
    va_end(args);
    return cnk_kafka_string_of(text);
}
