/* Lines that build an image: a record of _schemas as `KEY VALUE`, or a request as `METHOD PATH?QUERY BODY`.
 * A request's records must be readable, and a registration that is repeated must write nothing.
 * Each version's id must be found in its own context. The records also go through the check of a move. */
#include <stdlib.h>

#include <chronik/admin.h>

#include "node/dispatch/input.h"
#include "platform/base/assert.h"
#include "schemas/registry/routes.h"
#include "schemas/routes/routes.h"

enum { LINES_MAX = 40 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Ends the text at the sign, and returns the rest. */
static char *split(char *text, const char *sign) {
    char *rest = text + strcspn(text, sign);
    if (*rest) *rest++ = '\0';
    return rest;
}

typedef struct topic {
    chronik_record records[LINES_MAX];
    int count, read, findings;
} topic;

static const chronik_record *next_record(void *arg) {
    topic *t = arg;
    return t->read < t->count ? &t->records[t->read++] : NULL;
}

static void count_finding(void *arg, const char *subject, int32_t version, const char *text) {
    CNK_ASSERT(subject && version >= 0 && text[0]);
    ((topic *)arg)->findings++;
}

static void check_ids(const cnk_registry_image *image) {
    for (size_t i = 0; i < image->count; i++) {
        const cnk_registry_version *v = image->versions[i];
        const cnk_registry_version *found = cnk_registry_by_id_in(image, cnk_registry_context_at(v), v->id);
        CNK_ASSERT(found && found->id == v->id &&
                   cnk_text_equal(cnk_registry_context_at(found), cnk_registry_context_at(v)));
        CNK_ASSERT(cnk_registry_settings_of(image, v->subject)->alias ||
                   cnk_registry_by_id_for(image, v->id, v->subject) == found);
    }
}

static void apply_record(cnk_registry_image *draft, char *key, topic *t) {
    const char *value = split(key, " ");
    const chronik_record r = {
        .size = sizeof r, .key = key, .key_len = strlen(key), .value = value, .value_len = strlen(value)};
    cnk_arena scratch;
    t->records[t->count++] = r;
    cnk_arena_init(&scratch, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    CNK_ASSERT(cnk_registry_record_apply(draft, &r, &scratch) == 0);
    cnk_arena_free(&scratch);
}

/* Takes the line through the dispatcher's checks of input. */
static bool read_request(cnk_registry_request *q, char *method, cnk_arena *arena) {
    static const cnk_api_table *const tables[] = {&cnk_schemas_routes, NULL};
    char *path = split(method, " "), room[16];
    q->content = cnk_text_of(split(path, " "));
    if (strlen(path) >= CNK_HTTP_TARGET_MAX) return false;

    cnk_writer refusal;
    cnk_writer_fixed(&refusal, room, sizeof room);
    cnk_http_request r = {.method = method,
                          .path = path,
                          .query = split(path, "?"),
                          .head = "",
                          .listener = "registry",
                          .content = q->content,
                          .body = &refusal};
    cnk_api_match m;
    if (!cnk_api_route_find(tables, &r, &m) || m.is_other_method || !m.route->handler) return false;

    cnk_http_arguments *arguments = cnk_arena_alloc(arena, sizeof *arguments);
    CNK_ASSERT(arguments);
    *arguments = (cnk_http_arguments){0};
    if (cnk_api_input_names(&r, &m, arena, arguments) != 200 || cnk_api_input_check(&r, &m, arena, arguments) != 200)
        return false;

    CNK_ASSERT(!strpbrk(r.warning, "\r\n"));
    return cnk_schemas_request_read(q, m.route, arguments) == 0;
}

static void apply_request(cnk_registry_image *draft, cnk_registry_request *q, char *line, cnk_arena *arena) {
    if (!read_request(q, line, arena)) return;
    cnk_registry_route_run(q, 0);
    if (q->batch.len == 0) return;
    CNK_ASSERT(q->code == 0 && q->route->kind == REGISTRY_CHANGES);
    const struct iovec batch = {q->batch.data, q->batch.len};
    const uint64_t skipped = draft->skipped;
    cnk_log_batch_reader reader = {0};
    cnk_log_batch_reader_set(&reader, &batch, 1, 0, INT64_MAX);
    CNK_ASSERT(cnk_registry_records_apply(draft, &reader, NULL) > 0 && draft->skipped == skipped && !draft->foreign);
    cnk_log_batch_reader_free(&reader);
}

static cnk_registry_image *next_image(const cnk_registry_image *image, char *line, topic *t) {
    cnk_registry_request q = {.image = image, .may_import = true};
    cnk_registry_image *draft = NULL;
    cnk_arena arena = {0};
    CNK_ASSERT(cnk_registry_draft_new(image, &draft) == 0);
    if (line[0] == '{')
        apply_record(draft, line, t);
    else
        apply_request(draft, &q, line, &arena);
    CNK_ASSERT(cnk_registry_draft_finish(draft) == 0);
    check_ids(draft);
    if (q.batch.len > 0 && strcmp(line, "POST") == 0 &&
        !strstr(q.content.p, "-1")) { /* a reference to the latest moves */
        q.image = draft;
        cnk_registry_route_run(&q, 0);
        CNK_ASSERT(q.batch.len == 0);
    }
    cnk_registry_answer_clear(&q);
    cnk_arena_free(&arena);
    return draft;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = calloc(size + 1, 1), *line = text;
    cnk_registry_image *image = NULL;
    topic t = {0};
    CNK_ASSERT(text);
    if (size > 0) memcpy(text, data, size);
    for (int i = 0; i < LINES_MAX && *line; i++) {
        char *rest = split(line, "\n");
        cnk_registry_image *next = next_image(image, line, &t);
        cnk_registry_image_unref(image);
        image = next;
        line = rest;
    }
    cnk_registry_image_unref(image);
    const int findings = chronik_schemas_check_move(next_record, count_finding, &t, NULL);
    CNK_ASSERT(findings == t.findings);
    free(text);
    return 0;
}
