/* A row of the list: the kind of name 1 · id or GUID 16 · the problem of a record, or 0, 1 · fingerprint 8 */
#include "schemas/decode/connect.h"
#include "schemas/schema/resolve.h"
#include "search/indexer/lookup.h"

enum { PROBLEM_AT = sizeof(cnk_decode_name), FINGERPRINT_AT };
_Static_assert(FINGERPRINT_AT + 8 == CNK_SPLIT_SCHEMA_BYTES, "a row");
_Static_assert(CNK_DECODE_KEPT_MAX <= CNK_RUN_SCHEMAS_MAX, "a run has room for the list");

cnk_split_schemas cnk_decode_split_list(const cnk_decode_schemas *s, uint8_t *rows) {
    cnk_split_schemas list = {.rows = rows};
    for (; list.count < s->count && list.count < CNK_DECODE_KEPT_MAX; rows += CNK_SPLIT_SCHEMA_BYTES) {
        const cnk_decode_entry *e = s->at[list.count++];
        memcpy(rows, &e->name, sizeof e->name);
        rows[PROBLEM_AT] = (uint8_t)e->noted;
        cnk_store_le64(rows + FINGERPRINT_AT, e->fingerprint);
        if (e->name.kind == CNK_DECODE_BY_OPTION) list.option = e->fingerprint;
    }
    return list;
}

/* The split's records are not read, so their problem is noted here. */
static int check(cnk_decode_schemas *s, const cnk_decode_name *name, uint64_t fingerprint, unsigned noted) {
    cnk_decode_entry *e;
    if (!cnk_decode_is_on(s) || (name->kind == CNK_DECODE_BY_OPTION && !s->option))
        return fingerprint ? CHRONIK_ECONFLICT : 0;
    const int rc = cnk_decode_schemas_get(s, name, &e);
    if (rc) return rc;
    const bool may_exist = e->problem == CNK_DECODE_NOT_ASKED || e->problem == CNK_DECODE_REFUSED;
    if (e->problem == CNK_DECODE_UNAVAILABLE || (may_exist && fingerprint)) return CHRONIK_ETIMEDOUT;
    if (e->resolved || e->renames) return CHRONIK_ETIMEDOUT; /* the split has the writer's names and values */
    if (e->fingerprint != fingerprint)                       /* a split need not suit a pinned view */
        return s->reads_envelopes ? CHRONIK_ECONFLICT : CHRONIK_ETIMEDOUT;
    if (noted > 0 && noted < CNK_DECODE_PROBLEMS && noted != CNK_DECODE_UNAVAILABLE)
        cnk_decode_schemas_note(s, e, (cnk_decode_problem)noted);
    return 0;
}

/* A run without a list serves only if it can have no frames: no binary values, and no keys with a schema. */
static int check_unlisted(cnk_decode_schemas *s, const cnk_split *split) {
    if (!split->has_unlisted || !cnk_decode_is_on(s)) return 0;
    if (split->has_unlisted_binary) return CHRONIK_ECONFLICT;
    return check(s, &(cnk_decode_name){.kind = CNK_DECODE_KEY_SUBJECT}, 0, 0);
}

static bool needs_payload(const cnk_decode_schemas *s) {
    char room[CNK_DECODE_PATH_BYTES];
    const char *path;

    for (unsigned part = 0; s->paths && part < CNK_DECODE_PARTS; part++)
        for (size_t n = 0; (path = s->paths(s->paths_arg, part, n, room)) != NULL; n++)
            if (path[0] && cnk_schema_path_below(path, CNK_CONNECT_PAYLOAD)) return true;
    return false;
}

/* A split does not tell whether it has envelopes, so the name of a field does (U16). */
static int check_envelopes(const cnk_decode_schemas *s, const cnk_split *split) {
    const bool differs = s->reads_envelopes ? split->has_raw_envelopes : split->has_read_envelopes;
    if (!differs || !needs_payload(s)) return 0;

    return s->reads_envelopes ? CHRONIK_ECONFLICT : CHRONIK_ETIMEDOUT;
}

int cnk_decode_split_check(cnk_decode_schemas *s, const cnk_split *split, uint32_t *row) {
    int rc = check_unlisted(s, split);
    if (!rc) rc = check_envelopes(s, split);
    if (!rc && s->needs_all_fields && cnk_split_may_hide_broken(split)) rc = CHRONIK_ECONFLICT;
    if (!rc) rc = check(s, &(cnk_decode_name){.kind = CNK_DECODE_BY_OPTION}, split->schemas.option, 0);
    while (!rc && *row < split->schemas.count) {
        const uint8_t *p = split->schemas.rows + (size_t)*row * CNK_SPLIT_SCHEMA_BYTES;
        cnk_decode_name name;
        memcpy(&name, p, sizeof name);
        if (s->count > CNK_DECODE_SCHEMAS_MAX) cnk_decode_schemas_trim(s);
        rc = check(s, &name, cnk_load_le64(p + FINGERPRINT_AT), p[PROBLEM_AT]);
        *row += rc == 0;
    }
    return rc;
}
