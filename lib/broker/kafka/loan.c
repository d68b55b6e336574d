/* See loan.h. The pool ends each wait by a post, so a loan may outlive its connection. */
#include "broker/kafka/loan.h"

#include "broker/kafka/internal.h"
#include "platform/io/reservation.h"

struct cnk_kafka_loan {
    cnk_reservation reservation;
    cnk_kafka *kafka;
    cnk_kafka_conn *conn; /* NULL: the loan was ended during its wait */
    void (*done)(cnk_kafka_conn *conn, int error);
    bool waits;
};

static void on_reserved(cnk_reservation *reservation, int error) {
    cnk_kafka_loan *loan = CNK_CONTAINER(reservation, cnk_kafka_loan, reservation);
    CNK_ASSERT(loan->waits);
    loan->waits = false;

    if (loan->conn)
        loan->done(loan->conn, error);
    else
        cnk_kafka_loan_end(loan);
}

int cnk_kafka_loan_begin(cnk_kafka_conn *conn, void (*done)(cnk_kafka_conn *conn, int error)) {
    cnk_kafka *k = conn->kafka;
    CNK_ASSERT(conn->loan == NULL);
    cnk_kafka_loan *loan = conn->loan = cnk_malloc(sizeof *loan);
    if (loan == NULL) return CHRONIK_ENOMEM;

    *loan = (cnk_kafka_loan){.reservation = {.pool = k->options.lender, .holder = CNK_HOLDER_ANYBODY},
                             .kafka = k,
                             .conn = conn,
                             .done = done};
    k->loan_count++;

    const int rc = cnk_reservation_begin(&loan->reservation, k->options.loan_bytes, k->loop, k->options.body_timeout_ms,
                                         on_reserved);
    loan->waits = rc == CHRONIK_EAGAIN;
    return rc;
}

void cnk_kafka_loan_end(cnk_kafka_loan *loan) {
    if (loan == NULL) return;
    if (loan->waits) {
        loan->conn = NULL;
        cnk_reservation_cancel(&loan->reservation);
        return;
    }

    loan->kafka->loan_count--;
    cnk_reservation_end(&loan->reservation);
    cnk_free(loan);
}
