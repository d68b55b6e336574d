/* POST /admin/topics/{topic}/encode: turns JSON into a framed value, by a schema of the registry. It changes nothing.
 *
 *     the registry catches up ─► a job parses the schema and encodes ─► the answer
 *
 * Owner: shard 0's thread; the job has the task's body while it runs. */
#include "rest/admin_encode.h"

#include "base/json_writer.h"
#include "registry/registry.h"
#include "rest/call.h"
#include "rest/task.h"
#include "rest/types.h"
#include "schema/schema.h"

typedef struct encoding {
    rest_task task;
    cnk_registry_sync sync;
    cnk_registry_image *image;
    const cnk_registry_version *version;
    chronik_job job;
    int error;
    chronik_error why;
} encoding;

static int64_t encode(chronik_job *job) {
    encoding *e = CNK_CONTAINER(job, encoding, job);
    const char *message = cnk_rest_text(e->task.asked, "message").p;
    const cnk_schema *schema = NULL;
    uint8_t frame[CNK_SCHEMA_FRAME_BYTES] = {0};
    cnk_writer value;
    cnk_writer_growing(&value, CNK_HTTP_CONTENT_MAX);
    cnk_store_be32(frame + 1, (uint32_t)e->version->id);
    cnk_write_bytes(&value, frame, sizeof frame);
    e->error = value.error ? value.error : cnk_registry_schema(e->image, e->version, &e->why, &schema);
    if (!e->error)
        e->error = cnk_schema_encode(schema, message ? message : "", true, cnk_rest_text(e->task.asked, "json"), &value,
                                     &e->why);
    if (!e->error) {
        cnk_json_object(&e->task.body, NULL);
        cnk_json_base64(&e->task.body, "base64", value.data, value.len);
        cnk_json_finish(&e->task.body);
    }
    cnk_writer_free(&value);
    return CHRONIK_JOB_DONE;
}

static void encoded(chronik_job *job) {
    encoding *e = CNK_CONTAINER(job, encoding, job);
    cnk_registry_image_unref(e->image);
    if (e->error)
        cnk_rest_task_refuse(&e->task, cnk_rest_status_of(e->error),
                             e->why.code ? e->why.text : chronik_strerror(e->error));
    else
        cnk_rest_task_answer(&e->task, 200);
}

static void synced(cnk_registry_sync *sync) {
    encoding *e = CNK_CONTAINER(sync, encoding, sync);
    const cnk_runtime *rt = e->task.rest->rt;
    e->image = cnk_registry_image_take(rt->registry);
    e->version = cnk_registry_by_id(e->image, (int32_t)cnk_rest_number(e->task.asked, "id"));
    if (e->version) {
        e->job = (chronik_job){.loop = rt->shards[0].loop, .step = encode, .done = encoded};
        rt->io->jobs_ops->submit(rt->io->jobs, CHRONIK_LANE_COMPUTE, &e->job);
        return;
    }
    cnk_registry_image_unref(e->image);
    if (sync->error)
        cnk_rest_task_refuse(&e->task, 503, "the topic _schemas cannot be read; try again");
    else
        cnk_rest_task_refuse(&e->task, 404, "the topic _schemas has no schema with this id");
}

static int begin(rest_task *task, cnk_http_request *r) {
    encoding *e = (encoding *)task;
    e->why = (chronik_error)CHRONIK_ERROR_INIT;
    e->sync = (cnk_registry_sync){.confirm = true, .done = synced};
    if (cnk_registry_sync_begin(cnk_rest_of(r)->rt->registry, &e->sync) != CNK_PENDING) synced(&e->sync);
    return CNK_HTTP_LATER;
}

int cnk_rest_encode_post(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(encoding), "Unencoded", begin); }
