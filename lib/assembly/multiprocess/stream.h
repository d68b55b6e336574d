/* Frames on the socket of a shared directory: a le32 length of the rest, a kind, a le64 id, and a body.
 *
 * A reader ignores the end of a body and the kinds that it does not know, so releases may add both. A stream's reading half
 * and its writing half each belong to one thread at a time. */
#ifndef CNK_MULTIPROCESS_STREAM_H
#define CNK_MULTIPROCESS_STREAM_H

#include "platform/base/bytes.h"

typedef enum shared_frame_kind {
    /* from the server */
    FRAME_CHALLENGE = 1, /* the id is its pid; the name of a file that the client must create */
    FRAME_WELCOME,       /* an error; its text, or the listeners; whether it runs on demand; WELCOME_…; its version */
    FRAME_REPLY,         /* the event of the call with this id */
    FRAME_STATE,         /* of the consumer with this id; also from a client, after FRAME_REMAKE */
    FRAME_WITHDRAWN,     /* the event with this id gives no more records */
    FRAME_LOG,           /* the id is the level; a time, a line, and its values */
    FRAME_HEARTBEAT,     /* also from a program */
    FRAME_GOODBYE,       /* it has begun no call that it has not answered; the id is 1 if the claims hold */
    FRAME_SETTLED,       /* all acknowledgements of the worker with this id are durable */
    FRAME_CLAIMS, /* of the consumer with this id: whether they replace the earlier ones; they count with the next frame */

    /* from a client */
    /* The id is its version; the options that it names; its role; whether it starts no server; its pid; its mark. */
    FRAME_HELLO = 32,
    FRAME_CALL,       /* a le16 cnk_proxy_op, the le64 id of its handle, its arguments */
    FRAME_REMAKE,     /* the call that made a handle for an earlier server; it gets no reply */
    FRAME_TAKEN,      /* the offset up to which the program has taken this event; whether that had records */
    FRAME_FREE_EVENT, /* the id of an event or a handle is that of the call that made it */
    FRAME_FREE_HANDLE,
    FRAME_BYE,       /* the server closes the connection; after its last client, once the directory is free */
    FRAME_RECLAIM,   /* after the FRAME_STATE of this consumer: its claims, and the le64 ids of its events in use */
    FRAME_RECLAIMED, /* no more of those follow */
    FRAME_REPLACE    /* the server stops, since the client starts another */
} shared_frame_kind;

enum {
    WELCOME_RECLAIMS = 1,   /* the server has waited for this client's claims */
    WELCOME_REPLACEABLE = 2 /* it obeys FRAME_REPLACE */
};

typedef enum shared_role {
    ROLE_PROGRAM,
    ROLE_TOOL,  /* it sends only FRAME_BYE, and gets only FRAME_GOODBYE */
    ROLE_KAFKA, /* after FRAME_WELCOME, the connection speaks that protocol */
    ROLE_HTTP,
    ROLE_COUNT
} shared_role;

enum {
    FRAME_KIND_AT = 4,
    FRAME_HEAD_BYTES = 13,
    FRAME_LOGIN_BYTES_MAX = 256 << 10,
    FRAME_BYTES_MAX = 256 << 20,
    SHARED_HEARTBEAT_MS = 5000,
    SHARED_VERSION_MIN = 106 /* the oldest CHRONIK_VERSION_NUMBER that a client or a server may have */
};

typedef struct shared_frame {
    int kind;
    uint64_t id;
    cnk_reader body; /* borrowed until the next cnk_shared_stream_receive */
} shared_frame;

typedef struct shared_stream {
    int fd; /* non-blocking; its owner closes it */
    size_t frame_bytes_max;
    cnk_writer in, out; /* after an error of `out`, nothing more is sent */
    size_t in_at, out_at;
    uint64_t received_bytes, sent_bytes;
} shared_stream;

/* Appends a frame's head. Returns its place, for cnk_shared_frame_end. */
size_t cnk_shared_frame_begin(cnk_writer *to, shared_frame_kind kind, uint64_t id);
/* Fills in the length of the frame that begins at `at`. */
void cnk_shared_frame_end(cnk_writer *to, size_t at);
/* Appends a frame without a body. */
void cnk_shared_frame_put(cnk_writer *to, shared_frame_kind kind, uint64_t id);

/* Appends a text with its NUL. It may be NULL. */
void cnk_shared_string_write(cnk_writer *to, const char *string);
/* Returns such a text, borrowed, or NULL. */
const char *cnk_shared_string_read(cnk_reader *from);

/* Prepares a stream for the frames of a login. */
void cnk_shared_stream_init(shared_stream *s, int fd);
/* Frees its buffers. */
void cnk_shared_stream_free(shared_stream *s);

/* Reads once from the socket. Returns 0, EAGAIN, ECLOSED or ENOMEM. */
int cnk_shared_stream_receive(shared_stream *s);
/* Shows the next frame. Returns 1, 0 if it is not whole yet, or EPROTO. */
int cnk_shared_stream_peek(const shared_stream *s, shared_frame *ret_frame);
/* Passes the frame that was shown. */
void cnk_shared_stream_pass(shared_stream *s);

/* Sends as much of `out` as the socket takes. */
void cnk_shared_stream_flush(shared_stream *s);
/* Sends `out` and then these bytes, and keeps what the socket does not take. */
void cnk_shared_stream_send(shared_stream *s, const void *data, size_t len);

/* Returns the bytes that wait for the socket. */
static inline size_t cnk_shared_stream_unsent(const shared_stream *s) { return s->out.len - s->out_at; }

#endif
