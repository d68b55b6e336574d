/* See fetches.h. A note that finds no memory is dropped, and the client's next fetch repeats it. */
#include "testkit/controls/fetches.h"

#include "node/api/types.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/control.h"

typedef struct fetch {
    uint64_t stream, begun_ns;
} fetch;

typedef struct fetcher { /* a connection */
    cnk_map by_stream;
    size_t client_id_len;
    char client_id[];
} fetcher;

static fetcher *fetcher_of(testkit_fetches *all, const cnk_context *context) {
    fetcher *f = cnk_map_get(&all->by_connection, context->connection);
    if (f) return f;

    f = cnk_calloc(1, sizeof *f + context->client_id.len);
    if (!f || cnk_map_put(&all->by_connection, context->connection, f) != 0) {
        cnk_free(f);
        return NULL;
    }

    f->client_id_len = context->client_id.len;
    if (f->client_id_len > 0) memcpy(f->client_id, context->client_id.p, f->client_id_len);
    return f;
}

static void fetcher_free(fetcher *f) {
    fetch *each;
    if (!f) return;

    for (size_t it = 0; (each = cnk_map_next(&f->by_stream, &it)) != NULL;) cnk_free(each);
    cnk_map_free(&f->by_stream);
    cnk_free(f);
}

void cnk_testkit_fetches_note(cnk_testkit *kit, const cnk_context *context, cnk_text name, const cnk_uuid *id,
                              int32_t partition) {
    const cnk_meta_image *image = cnk_shard_image(kit->shard);
    const cnk_meta_topic *topic =
        name.len > 0 ? cnk_meta_topic_by_name(image, name.p, name.len) : cnk_meta_topic_by_id(image, id);
    if (!topic || partition < 0 || partition >= topic->partition_count) return;

    const uint64_t stream = topic->partitions[partition].stream;
    fetcher *f = fetcher_of(&kit->fetches, context);
    if (!f) return;

    fetch *noted = cnk_map_get(&f->by_stream, stream);
    if (!noted) {
        noted = cnk_malloc(sizeof *noted);
        if (!noted || cnk_map_put(&f->by_stream, stream, noted) != 0) {
            cnk_free(noted);
            return;
        }
    }
    *noted = (fetch){stream, cnk_testkit_now_ns(kit)};
}

static uint64_t *changed_ns_of(cnk_testkit *kit, cnk_text group) {
    return &kit->fetches.changed_ns[cnk_hash_bytes(group.p, group.len) % TESTKIT_GROUP_SLOTS];
}

/* A member stops fetching a partition before it joins again, leaves, or reports that it owns others. */
void cnk_testkit_fetches_note_group(cnk_testkit *kit, const cnk_group_request *call) {
    const int kind = call->head.kind;
    const bool reports = kind == CNK_GROUP_MEMBER_HEARTBEAT && (call->heartbeat.has_owned || call->generation <= 0);

    if (kind == CNK_GROUP_JOIN || kind == CNK_GROUP_LEAVE || reports)
        *changed_ns_of(kit, call->head.key) = cnk_testkit_now_ns(kit);
}

void cnk_testkit_fetches_forget(cnk_testkit *kit, uint64_t connection) {
    fetcher_free(cnk_map_remove(&kit->fetches.by_connection, connection));
}

void cnk_testkit_fetches_free(testkit_fetches *all) {
    fetcher *f;

    for (size_t it = 0; (f = cnk_map_next(&all->by_connection, &it)) != NULL;) fetcher_free(f);
    cnk_map_free(&all->by_connection);
}

static void report(testkit_job *job) {
    cnk_writer *w = &job->response;
    const fetcher *f;
    const fetch *each;

    cnk_json_uint(w, "changed_ns", *changed_ns_of(job->kit, cnk_api_text(job->asked, "group")));
    cnk_json_array(w, "fetches");
    for (size_t it = 0; (f = cnk_map_next(&job->kit->fetches.by_connection, &it)) != NULL;)
        for (size_t at = 0; (each = cnk_map_next(&f->by_stream, &at)) != NULL;) {
            cnk_json_object(w, NULL);
            cnk_json_text(w, "client_id", (cnk_text){f->client_id, f->client_id_len});
            cnk_json_uint(w, "stream", each->stream);
            cnk_json_uint(w, "begun_ns", each->begun_ns);
            cnk_json_object_end(w);
        }
    cnk_json_array_end(w);
    cnk_testkit_job_end(job, 0);
}

const testkit_job_kind cnk_testkit_fetches_job = {sizeof(testkit_job), report};
