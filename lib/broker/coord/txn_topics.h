/* Which topics a transaction's names stand for, while topics are deleted and restored. Owner: the instance's shard. */
#ifndef CNK_COORD_TXN_TOPICS_H
#define CNK_COORD_TXN_TOPICS_H

#include "broker/coord/txn.h"

/* Returns whether the image has all topics whose claims were granted. After false, ask again later. */
bool cnk_txn_topics_known(const cnk_txn *t);
/* Returns whether the image shows the claiming partition, if the call names one. */
bool cnk_txn_topics_admit(const cnk_txn *t, const cnk_txn_request *call);
/* Notes the topics of `next`, the state with which the transaction begins or grows. */
void cnk_txn_topics_note(cnk_txn *t, cnk_txn_value *next);
/* Returns a name that a restore has given to another topic during the transaction, or NULL. */
const char *cnk_txn_topics_replaced(const cnk_txn *t);
/* Sets `only_live` in the transaction's partitions, for its markers. */
void cnk_txn_topics_narrow(cnk_txn *t);

#endif
