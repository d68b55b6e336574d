/* Memory that a Produce frame above frame_bytes_own borrows from the node's pool for requests (T5). One shard's. */
#ifndef CNK_KAFKA_LOAN_H
#define CNK_KAFKA_LOAN_H

#include "broker/kafka/conn.h"

typedef struct cnk_kafka_loan cnk_kafka_loan;

/* Sets the connection's `loan`. Returns 0; EAGAIN: `done` follows within body_timeout_ms, unless the loan ends first; or
 * another error. End the loan after an error too. */
int cnk_kafka_loan_begin(cnk_kafka_conn *conn, void (*done)(cnk_kafka_conn *conn, int error));
/* Gives the memory back, or stops waiting for it. NULL-safe. */
void cnk_kafka_loan_end(cnk_kafka_loan *loan);

#endif
