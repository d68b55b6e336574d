/* The messages of PostgreSQL's protocol 3.0. No state; any thread.
 *
 *     a client's first   its length in 4 bytes, a code in 4 bytes, and a body
 *     all others         a letter, the length in 4 bytes, and a body
 *
 * A length counts itself. Numbers are big-endian, and a string ends with a NUL. */
#ifndef CNK_PGWIRE_MESSAGE_H
#define CNK_PGWIRE_MESSAGE_H

#include <sys/types.h>

#include "platform/base/bytes.h"

enum {
    PGWIRE_LOGIN_BYTES_MAX = 20000, /* of a message before the login; a token needs most */
    PGWIRE_MESSAGE_BYTES_MAX = 1 << 20,
    PGWIRE_HEAD_BYTES = 5
};

enum { /* the codes of a first message */
       PGWIRE_VERSION_3 = 3 << 16,
       PGWIRE_CANCEL = 1234 << 16 | 5678,
       PGWIRE_ASKS_TLS,
       PGWIRE_ASKS_GSS
};

typedef struct pgwire_numbers { /* of 2 bytes for formats, and of 4 for types */
    const uint8_t *p;
    size_t count;
} pgwire_numbers;

/* It points into the input. */
typedef struct pgwire_message {
    char kind;                      /* 0: the first message */
    uint32_t code;                  /* of the first message */
    cnk_reader body;                /* of the first message behind its code, and of a password */
    const char *text;               /* Query, Parse */
    const char *statement, *portal; /* names; Describe and Close have one of them */
    pgwire_numbers types;           /* Parse */
    pgwire_numbers value_formats, result_formats;
    cnk_reader values; /* Bind: for cnk_pgwire_value_take */
    size_t value_count;
    uint32_t rows_max; /* Execute; 0: all */
} pgwire_message;

/* Returns the size of the message with which the input begins, or 0 if it is not complete. EPROTO, ETOOLARGE. */
ssize_t cnk_pgwire_message_read(cnk_text input, bool is_first, size_t bytes_max, pgwire_message *ret);
/* Returns "" after an error. */
const char *cnk_pgwire_string_take(cnk_reader *from);
/* Takes a length and so many bytes. NULL has the length -1. */
cnk_text cnk_pgwire_value_take(cnk_reader *from);
/* No format means text, and a single one holds for all columns. Otherwise the column must be below their count. */
bool cnk_pgwire_is_binary(pgwire_numbers formats, size_t column);

typedef struct pgwire_error {
    const char *state; /* the SQLSTATE, a constant; NULL: there is no error */
    char text[640];
} pgwire_error;

/* These two fill the error, and return false. */
bool cnk_pgwire_fail(pgwire_error *e, const char *state, const char *format, ...) CHRONIK_PRINTF(3, 4);
bool cnk_pgwire_fail_for_memory(pgwire_error *e);

/* The clients of a prepared statement parse it again after this error. */
#define PGWIRE_OTHER_COLUMNS "cached plan must not change result type"

/* Begins a message, and returns the place of its length, which cnk_pgwire_end fills in. */
size_t cnk_pgwire_begin(cnk_writer *to, char kind);
void cnk_pgwire_end(cnk_writer *to, size_t begun);
void cnk_pgwire_put_empty(cnk_writer *to, char kind);
/* Writes a string. Bytes that are not UTF-8 become question marks. */
void cnk_pgwire_put_string(cnk_writer *to, const char *text);
/* `severity` is ERROR or FATAL. */
void cnk_pgwire_put_error(cnk_writer *to, const char *severity, const pgwire_error *e);
void cnk_pgwire_put_warning(cnk_writer *to, const char *text);

#endif
