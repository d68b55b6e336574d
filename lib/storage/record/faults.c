/* A batch's faults with texts of their own. No state; any thread. */
#include <string.h>

#include "platform/base/mem.h"
#include "storage/record/batch.h"

static const char *copy_text(char **to, cnk_text text) {
    char *copy = *to;
    if (text.len) memcpy(copy, text.p, text.len);
    copy[text.len] = '\0';
    *to += text.len + 1;
    return copy;
}

int cnk_batch_fault_copy(cnk_text text, const cnk_record_verdict *records, size_t count, cnk_batch_fault *ret_fault) {
    size_t bytes = count * sizeof(cnk_record_fault) + text.len + 1;
    for (size_t i = 0; i < count; i++) bytes += records[i].text.len + 1;
    cnk_record_fault *copies = cnk_malloc(bytes);
    if (!copies) return CHRONIK_ENOMEM;
    char *to = (char *)(copies + count);
    for (size_t i = 0; i < count; i++)
        copies[i] = (cnk_record_fault){records[i].record, copy_text(&to, records[i].text)};
    *ret_fault = (cnk_batch_fault){count ? records[0].record : -1, copy_text(&to, text), copies, (uint32_t)count};
    return 0;
}
