/* The reports of all nodes, as one question has brought them. Shard 0's thread. */
#ifndef CNK_ERASE_ROUND_H
#define CNK_ERASE_ROUND_H

#include "broker/erase/state.h"

typedef struct erase_report {
    cnk_cluster_call call;
    cnk_erase_round *round;
    int32_t node;
    const char *absence; /* why the node has no part in this erasure; NULL: it has, and the members below count */
    cnk_writer bytes;
    erase_step step;
    bool backed_up;
    uint64_t left, unlisted;
    cnk_text waits_for;
    cnk_reader remains;
} erase_report;

struct cnk_erase_round {
    cnk_eraser *eraser;
    uint64_t id;
    void (*done)(void *arg);
    void *arg;
    size_t open, count;
    erase_report reports[];
};

/* Parses `bytes` into the other members, which borrow them. Sets `absence` if they are malformed, or not of the round's erasure. */
void cnk_erase_report_read(erase_report *report);

#endif
