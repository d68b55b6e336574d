/* The findings that another node sends for a check. The texts of each end within the bytes that it has taken. */
#include "node/admin_routes/findings.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader r = cnk_reader_of(data, size);
    cnk_problem p;

    while (cnk_manage_findings_next(&r, &p)) {
        const size_t len = strlen(p.code) + strlen(p.subject) + strlen(p.cause) + strlen(p.remedy);
        CNK_ASSERT(p.code + len + 4 == (const char *)r.p && cnk_problem_severity_name(p.severity));
    }
    return 0;
}
