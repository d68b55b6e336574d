/* Judges whether the faults of a test have proved anything. Pure. */
#ifndef CNK_CONTROLS_PROOF_H
#define CNK_CONTROLS_PROOF_H

#include "testkit/controls/survey.h"

/* Writes a sentence on the first piece of evidence that a clean report under chaos still lacks, or nothing. The survey is of
 * all groups, with their lag. `chaos_ns` is the time at which chaos began. */
void cnk_testkit_proof_write_missing(const testkit_survey *survey, const testkit_facts *evidence, int64_t chaos_ns,
                                     cnk_writer *to);

#endif
