/* Judges whether the faults of a test have proved anything. Pure. */
#ifndef CNK_CONTROLS_PROOF_H
#define CNK_CONTROLS_PROOF_H

#include "testkit/controls/survey.h"

/* For the groups whose offsets chaos cannot move back. A refusal takes a few facts, and one without room would repeat for ever. */
enum { TESTKIT_REFUSALS_MAX = TESTKIT_FACTS_MAX / 10 };

/* Returns whether the fact is a refusal in the group, topic and partition of `place`. */
bool cnk_testkit_proof_is_refusal_at(const testkit_fact *fact, const testkit_fact *place);
/* Returns the first offset from `from` on that no refusal in the group, topic and partition of `place` covers. */
int64_t cnk_testkit_proof_first_unrefused(const testkit_facts *evidence, const testkit_fact *place, int64_t from);
/* Returns the group's first offset under chaos in the partition of `place`, whose log begins at `start`. */
int64_t cnk_testkit_proof_first_offset(const testkit_facts *evidence, const testkit_fact *place, int64_t start);
/* Returns whether the group has offered offsets in a transaction. */
bool cnk_testkit_proof_transacts(const testkit_facts *evidence, cnk_text group);
/* Returns whether a Kafka client has written to the topic under chaos, and no group has got its records again. */
bool cnk_testkit_proof_is_output(const testkit_facts *evidence, cnk_text topic);

/* Writes a sentence on the first piece of evidence that a clean report under chaos still lacks, or nothing. The survey is of
 * all groups, with their lag. `chaos_ns` is the time at which chaos began. `output` is the report's topic, or null. */
void cnk_testkit_proof_write_missing(const testkit_survey *survey, const testkit_facts *evidence, int64_t chaos_ns,
                                     cnk_text output, cnk_writer *to);

/* Returns the time by which the application has written its output for the last delivery, judged by its earlier output. Returns 0
 * if none has been observed. `facts` are those of clients. The output is the topic `output`, or any if that is null. */
int64_t cnk_testkit_proof_output_due_ns(const testkit_facts *facts, const testkit_facts *evidence, int64_t chaos_ns,
                                        cnk_text output);

#endif
