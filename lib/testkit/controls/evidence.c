/* See evidence.h. */
#include "testkit/controls/evidence.h"

#include "node/dispatch/types.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/base/json_writer.h"
#include "platform/io/small_file.h"
#include "testkit/controls/chaos.h"
#include "testkit/controls/control.h"
#include "testkit/controls/settings.h"

enum { ID_BYTES = CNK_UUID_TEXT_SIZE - 1, FILE_BYTES_MAX = 64 << 20 };

/* ---- the state ------------------------------------------------------------------------------------------------------ */

void cnk_testkit_state_write(const cnk_testkit *kit, cnk_writer *to) {
    cnk_json_int(to, "changed_ns", kit->faults.changed_ns);
    cnk_json_int(to, "last_id", kit->faults.last_id);
    cnk_testkit_faults_write(kit, to);
    cnk_testkit_chaos_write(kit, to);
    cnk_testkit_facts_write(to, &kit->faults.evidence);
    cnk_testkit_settings_write(kit, to);
}

/* `is_own`: the counts are this node's. */
static int take_state(cnk_testkit *kit, const cnk_json_value *state, bool is_own) {
    const int64_t changed_ns = cnk_api_number(state, "changed_ns"), last_id = cnk_api_number(state, "last_id");
    int rc = 0;

    if (changed_ns > kit->faults.changed_ns) {
        kit->faults.changed_ns = changed_ns;
        rc = cnk_testkit_chaos_take(kit, state);
        if (!rc) rc = cnk_testkit_faults_take(kit, state, is_own);
    }
    if (last_id > kit->faults.last_id) kit->faults.last_id = last_id;
    if (!rc) rc = cnk_testkit_settings_take(kit, state);

    const bool is_same_chaos = cnk_api_number(state, "chaos") == cnk_testkit_chaos_id(kit);
    return !rc && is_same_chaos ? cnk_testkit_facts_read(&kit->faults.evidence, state) : rc;
}

/* ---- the file ------------------------------------------------------------------------------------------------------- */

static cnk_small_file file_of(const cnk_testkit *kit) {
    return cnk_small_file_of(kit->rt->io, cnk_conf_text(kit->rt->conf, CNK_CONF_DATA_DIR), CNK_FILE_TEST);
}

/* After a failure, the state lasts until the node's restart. */
void cnk_testkit_state_save(cnk_testkit *kit) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char id[CNK_UUID_TEXT_SIZE];
    cnk_writer w;

    cnk_uuid_format(&kit->rt->identity.directory_id, id);
    cnk_writer_growing(&w, 0);
    cnk_write_bytes(&w, id, ID_BYTES);
    cnk_write_u8(&w, '\n');
    cnk_json_object(&w, NULL);
    cnk_testkit_state_write(kit, &w);
    cnk_json_finish(&w);
    cnk_write_u8(&w, 0);

    if (w.error || cnk_small_file_write(file_of(kit), w.data, w.len, &err) != 0)
        cnk_runtime_log(kit->rt, CHRONIK_LOG_WARN, "the test's faults will not outlast a restart: %s",
                        w.error ? chronik_strerror(w.error) : err.text);
    cnk_writer_free(&w);
}

void cnk_testkit_state_changed(cnk_testkit *kit) {
    const int64_t now_ns = (int64_t)cnk_testkit_now_ns(kit);

    kit->faults.changed_ns = now_ns > kit->faults.changed_ns ? now_ns : kit->faults.changed_ns + 1;
    cnk_testkit_state_save(kit);
}

void cnk_testkit_state_load(cnk_testkit *kit) {
    char id[CNK_UUID_TEXT_SIZE];
    uint8_t *bytes = NULL;
    size_t len = 0;
    cnk_arena arena = {0};
    const cnk_json_value *state;

    if (cnk_small_file_load(file_of(kit), FILE_BYTES_MAX, NULL, &bytes, &len) == 0 && len > ID_BYTES) {
        const char *json = (const char *)bytes + ID_BYTES;
        cnk_uuid_format(&kit->rt->identity.directory_id, id);

        const bool is_taken = memcmp(bytes, id, ID_BYTES) == 0 &&
                              cnk_json_tree(json, strlen(json), &arena, NULL, &state) == 0 &&
                              take_state(kit, state, true) == 0;
        if (!is_taken) cnk_testkit_state_save(kit); /* it is of another directory, or torn */
    }

    cnk_arena_free(&arena);
    cnk_free(bytes);
}

/* ---- the other nodes ------------------------------------------------------------------------------------------------ */

typedef struct testkit_message {
    cnk_service_task task;
    cnk_testkit *kit;
    testkit_relay relay;
    cnk_kafka_intercepted *held; /* may be NULL */
} message;

static void on_told(cnk_service_task *task) {
    message *m = CNK_CONTAINER(task, message, task);

    if (m->kit->faults.telling == m) m->kit->faults.telling = NULL;
    if (m->held) cnk_kafka_decided(m->held);

    cnk_testkit_relay_free(&m->relay);
    cnk_service_task_close(task);
    cnk_free(m);
}

/* Takes the question. A node that misses it learns its content at its next start. */
static void tell(cnk_testkit *kit, const testkit_job_kind *kind, cnk_writer *question, cnk_service_step *next) {
    message *m = question->error ? NULL : cnk_calloc(1, sizeof *m);

    if (m && cnk_service_task_open(&m->task, kit->shard, &kit->rt->calls_open) == 0) {
        m->kit = kit;
        kit->faults.telling = m;
        cnk_testkit_relay(&m->relay, kit, &m->task, kind, (cnk_text){(const char *)question->data, question->len},
                          next);
    } else {
        cnk_free(m);
    }
    cnk_writer_free(question);
}

static bool has_peers(const cnk_testkit *kit) {
    return cnk_broker_cluster(kit->rt->broker) && atomic_load(&kit->rt->state) == CNK_RUNTIME_READY;
}

static int take_other_state(cnk_testkit *kit, const cnk_json_value *state) {
    if (cnk_api_number(state, "changed_ns") <= 0) return 0;

    const int rc = take_state(kit, state, false);
    cnk_testkit_state_save(kit);
    return rc;
}

static void on_states(cnk_service_task *task) {
    const message *m = CNK_CONTAINER(task, message, task);

    for (size_t i = 1; i < m->relay.count; i++) (void)take_other_state(m->kit, m->relay.replies[i].response);
    on_told(task);
}

void cnk_testkit_state_share(cnk_testkit *kit) {
    cnk_writer question;
    if (!has_peers(kit)) return;

    cnk_writer_growing(&question, 0);
    cnk_json_object(&question, NULL);
    cnk_testkit_state_write(kit, &question);
    cnk_json_finish(&question);
    tell(kit, &cnk_testkit_state_job, &question, on_states);
}

static void compare_state(testkit_job *job) {
    const int rc = take_other_state(job->kit, job->asked);

    cnk_testkit_state_write(job->kit, &job->response);
    cnk_testkit_job_end(job, rc);
}

const testkit_job_kind cnk_testkit_state_job = {sizeof(testkit_job), compare_state};

/* ---- evidence ------------------------------------------------------------------------------------------------------- */

void cnk_testkit_evidence_begin(const cnk_testkit *kit, cnk_writer *to) {
    cnk_json_object(to, NULL);
    cnk_json_int(to, "chaos", cnk_testkit_chaos_id(kit));
    cnk_json_array(to, "facts");
}

void cnk_testkit_evidence_add(cnk_testkit *kit, const testkit_fact *fact) {
    testkit_facts *evidence = &kit->faults.evidence;
    if (cnk_testkit_facts_find(evidence, fact) || !cnk_testkit_facts_add(evidence, fact)) return;

    cnk_testkit_state_save(kit);
    if (!has_peers(kit)) return;

    cnk_writer question;
    cnk_writer_growing(&question, 0);
    cnk_testkit_evidence_begin(kit, &question);
    cnk_testkit_fact_write(&question, fact);
    cnk_json_array_end(&question);
    cnk_json_finish(&question);
    tell(kit, &cnk_testkit_evidence_job, &question, on_told);
}

/* The relay ends by itself. */
static void keep_waiting(cnk_kafka_intercepted *request) { (void)request; }

int cnk_testkit_evidence_await(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    message *m = kit->faults.telling;
    CNK_ASSERT(m && !m->held);

    m->held = request;
    request->cancel = keep_waiting;
    return CNK_PENDING;
}

void cnk_testkit_evidence_forget(cnk_testkit *kit, bool of_rules) {
    testkit_facts *evidence = &kit->faults.evidence;

    for (testkit_fact *f = cnk_testkit_facts_next(evidence, NULL), *next; f; f = next) {
        next = cnk_testkit_facts_next(evidence, f);
        if (of_rules || f->kind != TESTKIT_FIRED || f->number == 0) cnk_testkit_facts_remove(evidence, f);
    }
}

static void add_evidence(testkit_job *job) {
    cnk_testkit *kit = job->kit;
    const size_t before = kit->faults.evidence.by_identity.count;
    const bool is_same_chaos = cnk_api_number(job->asked, "chaos") == cnk_testkit_chaos_id(kit);
    const int rc = is_same_chaos ? cnk_testkit_facts_read(&kit->faults.evidence, job->asked) : 0;

    if (kit->faults.evidence.by_identity.count > before) cnk_testkit_state_save(kit);
    cnk_testkit_job_end(job, rc);
}

const testkit_job_kind cnk_testkit_evidence_job = {sizeof(testkit_job), add_evidence};
