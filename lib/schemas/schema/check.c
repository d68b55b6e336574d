#include "schemas/schema/check.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/put.h"

enum { VISIT_STEPS = 20 }; /* a claim also takes memory */

struct cnk_schema_claim {
    cnk_schema_claim *older;
    enum { OPEN, HOLDS, FAILS } state;
    char key[];
};

cnk_schema_claim *cnk_schema_claim_begin(cnk_schema_checker *c, const void *key, size_t len) {
    cnk_schema_claim *claim = cnk_map_get_bytes(&c->seen, key, len);
    if (claim && claim->state == FAILS && c->attempts) c->count = 1;
    if ((claim && claim->state == HOLDS) || (c->attempts && c->count) ||
        !cnk_schema_step(&c->walk, VISIT_STEPS + len / 4))
        return NULL;
    if (!claim) {
        claim = cnk_schema_alloc(&c->walk, 1, sizeof *claim + len);
        if (!claim || !cnk_schema_ok(&c->walk, cnk_map_put_bytes(&c->seen, memcpy(claim->key, key, len), len, claim)))
            return NULL;
    }
    claim->state = HOLDS;
    claim->older = c->newest;
    return c->newest = claim;
}

/* Outside an attempt a false claim stays as it is, so that its reasons are given once. */
void cnk_schema_claim_end(cnk_schema_checker *c, cnk_schema_claim *claim) {
    if (c->attempts && c->count) claim->state = FAILS;
}

bool cnk_schema_first_visit(cnk_schema_checker *c, const void *reader, const void *writer) {
    const void *pair[] = {reader, writer};
    return cnk_schema_claim_begin(c, pair, sizeof pair) != NULL;
}

cnk_schema_attempt cnk_schema_attempt_begin(cnk_schema_checker *c) {
    const cnk_schema_attempt attempt = {c->newest, c->count};
    c->attempts++;
    c->count = 0;
    return attempt;
}

bool cnk_schema_attempt_end(cnk_schema_checker *c, cnk_schema_attempt attempt) {
    const bool holds = c->count == 0;
    for (; !holds && c->newest != attempt.newest; c->newest = c->newest->older)
        if (c->newest->state == HOLDS) c->newest->state = OPEN;
    c->attempts--;
    c->count = attempt.count;
    return holds;
}

void cnk_schema_reason(cnk_schema_checker *c, const char *kind, const char *format, ...) {
    char place[CNK_SCHEMA_PLACE_BYTES], sentence[300];
    va_list arguments;
    if (c->count == CNK_SCHEMA_REASONS_MAX) return;
    c->count++;
    if (!c->reasons || c->attempts) return;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    cnk_schema_place(&c->walk, place);
    const size_t start = c->reasons->len;
    cnk_putf(c->reasons, "%s at %s: %s", kind, *place ? place : "the root", sentence);
    for (size_t i = start; i < c->reasons->len; i++)
        if (c->reasons->data[i] < ' ') c->reasons->data[i] = ' ';
    cnk_put(c->reasons, "\n");
}
