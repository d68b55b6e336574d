/* Turns the locked offsets of one take into the jobs of an answer, and notes which offsets the client does not get. */
#ifndef CNK_GATEWAY_JOBS_PRINT_H
#define CNK_GATEWAY_JOBS_PRINT_H

#include "broker/delivery/op_share.h"
#include "http/gateway/printer.h"
#include "http/gateway/receipt.h"
#include "storage/log/batch_reader.h"

enum { CNK_GATEWAY_JOBS_MAX = 1000 };           /* of one take, and of one acknowledgement */
enum { CNK_GATEWAY_JOBS_BYTES_FULL = 4 << 20 }; /* an answer of this size gets no more jobs */

typedef struct cnk_gateway_job {
    int64_t offset;
    int16_t deliveries;
    /* The acknowledgement that the node owes: UNTAKEN, GAP or RELEASE; or one of the next two. */
    uint8_t fate;
} cnk_gateway_job;
enum { CNK_GATEWAY_JOB_PRINTED = CNK_ACK_TYPES, CNK_GATEWAY_JOB_SETTLED };

/* It is zeroed at first, and must not move. */
typedef struct cnk_gateway_jobs {
    /* set by the caller */
    const cnk_gateway_owner *owner;
    cnk_gateway_receipt receipt; /* the offset is the current job's */
    cnk_gateway_printer printer;
    /* jobs_print.c's */
    cnk_gateway_job *at; /* by offset */
    cnk_share_ack *acks; /* room for one for each job */
    size_t capacity, count, next, printed;
    cnk_log_batch_reader reader;
    cnk_records records;
    cnk_record record;
    bool has_batch, has_record;
} cnk_gateway_jobs;

/* Makes room for `most` jobs. This comes before the take, so that locked jobs can always be given back. 0 or ENOMEM. */
int cnk_gateway_jobs_init(cnk_gateway_jobs *jobs, size_t most);
/* Begins with the answer of a take, which is borrowed until cnk_gateway_jobs_end_reading. All jobs are UNTAKEN. */
void cnk_gateway_jobs_set(cnk_gateway_jobs *jobs, const cnk_share_part *part);
/* Adds the jobs to the array that is open in `to`. It belongs on a job's thread. Returns 0, or the error of
 * cnk_gateway_printer_put that has stopped it. After EAGAIN, the next call goes on with the same job. */
int cnk_gateway_jobs_print(cnk_gateway_jobs *jobs, cnk_writer *to);
/* Frees the reader and the printer. The jobs' fates stay. */
void cnk_gateway_jobs_end_reading(cnk_gateway_jobs *jobs);
/* Fills `acks` with the acknowledgements that the node owes, and returns their number. With `gone`, the printed jobs
 * go back too. Each job is returned once. */
size_t cnk_gateway_jobs_settle(cnk_gateway_jobs *jobs, bool gone);
/* Frees all memory. It accepts a zeroed struct. */
void cnk_gateway_jobs_free(cnk_gateway_jobs *jobs);

#endif
