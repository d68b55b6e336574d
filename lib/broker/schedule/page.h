/* One page of a scheduling topic's list, with its records. The scheduler keeps no keys or values, so they are read from the log, with
 * the caller's rights. Any shard of any node. */
#ifndef CNK_SCHEDULE_PAGE_H
#define CNK_SCHEDULE_PAGE_H

#include "broker/schedule/op_schedule.h"
#include "broker/schedule/opened.h"

enum { CNK_SCHEDULE_PAGE_BYTES = 4 << 20, CNK_SCHEDULE_CURSOR_SIZE = 48 };

typedef struct cnk_schedule_page {
    /* asked; the rest is zeroed */
    cnk_schedule_call op; /* a LIST */
    cnk_arena *arena;     /* gets the records */
    bool has_values;      /* and headers. The page then ends once it has CNK_SCHEDULE_PAGE_BYTES */
    /* answered */
    cnk_record records[CNK_SCHEDULE_LIST_MAX]; /* of op's first `count` entries, with their numbers and due times */
    size_t count;
    char next[CNK_SCHEDULE_CURSOR_SIZE]; /* the cursor of the next page; "": there is none */
    /* page.c's */
    cnk_schedule_opened read;
    size_t bytes;
    unsigned tries;
} cnk_schedule_page;

/* Reads the text of a page's `next`. Returns false if it is none. */
bool cnk_schedule_cursor_read(const char *text, cnk_schedule_cursor *ret_cursor);
/* Starts the page's next operation, and returns CNK_PENDING; the step `again` then calls this again. Otherwise it returns
 * CNK_DONE, or an error of cnk_broker_schedule or of a read. */
int cnk_schedule_page_read(cnk_service_task *task, cnk_schedule_page *page, cnk_service_step *again);

#endif
