/* Runs a shard's stages from one deferred message. */
#include "replication/replica/stages.h"

#include "platform/base/assert.h"
#include "platform/base/list.h"

static void run_pass(chronik_post *post) {
    cnk_stages *stages = CNK_CONTAINER(post, cnk_stages, post);
    stages->deferred = false;
    for (unsigned stage = 0; stage < CNK_STAGE_COUNT; stage++) {
        chronik_post *due = stages->due[stage];
        if (due == NULL) continue;
        stages->due[stage] = NULL;
        stages->next = stage + 1;
        due->run(due);
    }
    stages->next = CNK_STAGE_COUNT;
}

void cnk_stages_init(cnk_stages *stages, const chronik_loop *loop) {
    *stages = (cnk_stages){.post.run = run_pass, .loop = loop, .next = CNK_STAGE_COUNT};
}

void cnk_stages_defer(cnk_stages *stages, cnk_stage stage, chronik_post *post) {
    CNK_ASSERT(stages->due[stage] == NULL);
    stages->due[stage] = post;
    if (stages->deferred || stage >= stages->next) return;
    stages->deferred = true;
    stages->loop->ops->defer(stages->loop->self, &stages->post);
}
