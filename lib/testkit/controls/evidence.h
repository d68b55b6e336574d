/* Keeps the state of a test's faults through restarts: the rules, chaos, and the evidence, which is the facts of faults.
 * The thread of the only shard.
 *
 * Each node has all evidence, because the node that observes a fact tells the others. Each node also writes its state behind
 * the id in the file `test-controls`, as one JSON object and a NUL. Only processes crash in a test, so there is no fsync.
 * A node that starts compares its state with the others', and all take the newer one.
 *
 *     cnk_testkit_evidence_job   {"chaos", "facts"}   adds the facts. Those of another chaos are dropped
 *     cnk_testkit_state_job      a state              takes it if it is newer, and gives the node's state */
#ifndef CNK_CONTROLS_EVIDENCE_H
#define CNK_CONTROLS_EVIDENCE_H

#include "broker/kafka/faults.h"
#include "testkit/controls/facts.h"
#include "testkit/controls/testkit.h"

/* Adds a fact of faults. If it is new, the node stores it, and tells the others without waiting for them. */
void cnk_testkit_evidence_add(cnk_testkit *kit, const testkit_fact *fact);
/* Holds a request back until all nodes have the newest evidence, so a crash right after the response loses none. The node must be
 * telling them. Returns CNK_PENDING. */
int cnk_testkit_evidence_await(cnk_testkit *kit, cnk_kafka_intercepted *request);
/* Begins the question of cnk_testkit_evidence_job. The caller adds facts, and ends the array and the object. */
void cnk_testkit_evidence_begin(const cnk_testkit *kit, cnk_writer *to);
/* Forgets the facts of chaos. With `of_rules`, it forgets those of rules too. */
void cnk_testkit_evidence_forget(cnk_testkit *kit, bool of_rules);

/* Writes the members of the node's state: `changed_ns`, `last_id`, `faults`, `facts`, those of chaos, and `settings`. */
void cnk_testkit_state_write(const cnk_testkit *kit, cnk_writer *to);
/* Stores the state, after a count has changed. */
void cnk_testkit_state_save(cnk_testkit *kit);
/* Stores the state as the newest, after a control has changed it. */
void cnk_testkit_state_changed(cnk_testkit *kit);
/* Reads the stored state, at the start. */
void cnk_testkit_state_load(cnk_testkit *kit);
/* Compares the state with that of the other nodes, once this node serves. */
void cnk_testkit_state_share(cnk_testkit *kit);

#endif
