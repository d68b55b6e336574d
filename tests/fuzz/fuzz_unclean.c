/* The answers that the driver of an unclean recovery gets. The input is cut in three: two survivors' surveys, and the transactions that
 * coordinators know. Each group is judged once, and its winner is a survivor. */
#include "platform/base/assert.h"
#include "broker/controller/unclean.h"
#include "broker/core/broker.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_node_set survivors = {2, {{.node = 4}, {.node = 7}}};
    const size_t part = size / 3;
    cnk_survey survey = {0};
    cnk_hanging hanging = {0};
    if (part == 0) return 0;
    for (size_t i = 0; i < survivors.count; i++) {
        cnk_reader r = cnk_reader_of(data + i * part, part);
        if (cnk_controller_survey_add(&survey, i, survivors.count, &r) == 0)
            (void)cnk_controller_hanging_add(&hanging, r);
    }
    CNK_ASSERT(cnk_controller_survey_judge(&survey, &survivors) == 0);
    for (const cnk_surveyed_group *g = survey.groups; g < survey.groups + survey.group_count; g++)
        CNK_ASSERT(cnk_controller_survey_find(&survey, g->order.stream) == g &&
                   (g->order.node == 4 || g->order.node == 7));
    const size_t open = hanging.count;
    (void)cnk_controller_hanging_remove(&hanging, cnk_reader_of(data + 2 * part, size - 2 * part));
    CNK_ASSERT(hanging.count <= open);
    cnk_controller_survey_clear(&survey);
    cnk_controller_hanging_clear(&hanging);
    return 0;
}
