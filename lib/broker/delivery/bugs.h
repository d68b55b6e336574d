/* Bugs that a test can put back, to see that the simulation finds them. */
#ifndef CNK_DELIVERY_BUGS_H
#define CNK_DELIVERY_BUGS_H

#ifdef CNK_TEST_HOOKS
enum cnk_delivery_bug {
    CNK_DELIVERY_BUG_NONE,
    CNK_DELIVERY_BUG_REPEAT_ACK_EARLY,      /* an acknowledgement that changes nothing waits for no commit */
    CNK_DELIVERY_BUG_DEPOSED_DELIVERS,      /* a leader delivers without asking whether it still leads */
    CNK_DELIVERY_BUG_UPDATE_AFTER_UNKNOWN,  /* an update follows a snapshot that may be lost */
    CNK_DELIVERY_BUG_RESET_UNSEEN,          /* a new session trusts the state in memory */
    CNK_DELIVERY_BUG_LATEST_UNWRITTEN,      /* records are delivered before the start is committed */
    CNK_DELIVERY_BUG_PUT_OFF_IS_GAP,        /* every empty read proves a gap */
    CNK_DELIVERY_BUG_LETTER_DROPPED,        /* a record is archived although its letter has failed */
    CNK_DELIVERY_BUG_CLOSE_FREES_SUCCESSOR, /* a lock does not name the connection */
    CNK_DELIVERY_BUG_WAKE_LOST,             /* a waiter that leaves keeps the wake */
    CNK_DELIVERY_BUG_COUNT_UNWRITTEN        /* count_first does not store the counts */
};
extern enum cnk_delivery_bug cnk_delivery_bug;
#define DELIVERY_BUG(b) (cnk_delivery_bug == CNK_DELIVERY_BUG_##b)
#else
#define DELIVERY_BUG(b) 0
#endif

#endif
