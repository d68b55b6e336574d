/* Transactions of producers that live in a single node's process, and so end with it. */
#ifndef CNK_COORD_TXN_LOCAL_H
#define CNK_COORD_TXN_LOCAL_H

/* Values of `client_version` for two calls that have no version. They never leave the node. */
enum {
    CNK_TXN_INIT_LOCAL = -1, /* INIT: the producer lives in this process */
    /* LIST, while there is no such producer: it lists nothing, and aborts what they have left open. ECONCURRENTTXN
     * until every decided transaction has its markers. */
    CNK_TXN_LIST_SETTLE = -2
};

#endif
