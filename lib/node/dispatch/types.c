/* See types.h. A type is a list of members, with blanks between them:
 *
 *     name:type     name?:type  may be missing     type[]  a list     type{}  a map     type|null
 *
 * A type is one of `scalars`, or another row of the table. A row that is a bare type is that type. */
#include "node/dispatch/types.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"

#define MISSING " missing?:Missing[]"
#define QUEUE                                                                                                          \
    " waiting?:integer|null locked?:integer|null delayed?:integer|null archiving?:integer|null"                        \
    " behind?:integer|null stopped?:integer|null keyless?:integer|null"
#define PLACEMENT " leader:integer replicas:integer[] isr:integer[]"

typedef struct type {
    const char *name, *members;
} type;

/* These have no other members. */
static const type requests[] = {
    {"Record", "key?:string|null key_base64?:string value?:string|null value_base64?:string timestamp?:count "
               "headers?:any[]"},
    {"Records", "records:Record[] partition?:index"},
    {"Envelope", "key?:any key_base64?:string value?:any value_base64?:string timestamp?:count headers?:any[] "
                 "partition?:index topic?:any offset?:any receipt?:any deliveries?:any key_schema?:LineSchema "
                 "value_schema?:LineSchema"},
    {"LineSchema",
     "format?:string id?:index guid?:string message?:string prefix?:boolean stored?:string error?:string"},
    {"ProxyRecord", "key?:any value?:any partition?:index|null"},
    {"ProxyRecords", "records:ProxyRecord[] key_schema?:string|null key_schema_id?:index|null "
                     "value_schema?:string|null value_schema_id?:index|null"},
    {"Original", "bytes?:string header?:string message?:string"},
    {"Unencoded",
     "json?:string texts?:string[] originals?:Original[] part?:string id?:index subject?:string message?:string"},
    {"PartitionOffset", "partition:index offset:count"},
    {"Trim", "offsets:PartitionOffset[]"},
    {"ScheduleCancel", "offset?:count key?:string key_base64?:string"},
    {"DeletedKeys", "keys?:string[] keys_base64?:string[]"},
    {"Restore", "id?:string replace?:boolean accept_skips?:boolean config?:any{} dry_run?:boolean"},
    {"Preview", "path:string status?:index same?:any{} at_most?:count{} at_least?:count{}"},
    {"GroupOffset", "topic:string partition:index offset:count metadata?:string"},
    {"GroupOffsets", "offsets:GroupOffset[] create?:boolean member?:string generation?:index"},
    {"KeyChoice", "key?:string key_base64?:string topic?:string partition?:index offset?:count"},
    {"LinkChange", "options:string{}|null"},
    {"LinkSkip", "topics:string partition?:index"},
    {"LinkReset", "topics:string partition?:index offset?:count to?:string timestamp?:count"},
    {"LinkPromote", "topics:string force?:boolean"},
    {"Receipts", "string[]"},
    {"Acl", "principal:string operation:string resource:string name:string prefixed?:boolean host?:string "
            "deny?:boolean"},
    {"AclChange", "add?:Acl[] remove?:Acl[]"},
    {"QuotaChange", "user?:string client_id?:string producer_byte_rate?:count|null consumer_byte_rate?:count|null "
                    "request_percentage?:count|null controller_mutation_rate?:count|null"},
    {"TestNothing", ""},
    {"TestWait", "group:string until:string members?:index timeout_ms?:index"},
    {"TestReset", "between_tests?:boolean"},
    {"TestMove", "topic?:string partition?:index group?:string node?:index"},
    {"TestRebalance", "group:string"},
    {"TestEvict", "group:string member?:string client_id?:string"},
    {"TestFault", "api:string topic?:string partition?:index group?:string transactional_id?:string client_id?:string "
                  "node?:index skip?:index count?:index error?:string delay_ms?:index drop?:boolean when?:string"},
    {"TestFaults", "id?:index timeout_ms?:index"},
    {"TestClear", "id?:index"},
    {"TestChaos", "seed?:count"},
    {"TestReport", "topic?:string header?:string timeout_ms?:index"},
    {NULL, NULL}};

/* A later release may add members. */
static const type answers[] = {
    {"Empty", ""},
    {"Missing", "topic?:string partition?:integer node:integer|null reason:string"},
    {"Progress", "status:string done?:boolean" MISSING},
    {"Node", "node_id:integer address:string is_leader:boolean up:boolean state:string leaving:boolean "
             "version:string|null free_bytes:integer|null leads:integer role:string voter:boolean removal?:string "
             "halted?:boolean key?:string"},
    {"WaitingNode", "node_id:integer address:string key?:string reason?:string"},
    {"Placement", "topic:string partition:integer" PLACEMENT " query_node?:integer query_in_sync?:boolean"},
    {"Problem",
     "code:string severity:string node_id:integer subject:string since_ms:integer cause:string remedy:string"},
    {"Check", "node_id:integer problems:Problem[] notes?:Problem[]"},
    {"Status", "node_id:integer leader_id:integer is_leader:boolean nodes:Node[] waiting:WaitingNode[] "
               "partitions:Placement[] partition_count:integer unwell_count:integer leaderless_count:integer "
               "cluster_id:string damaged_replicas:integer upgrade_due:boolean security_warnings?:string[] "
               "retention_warnings?:string[] read_only_ms?:integer problems?:Problem[] notes?:Problem[]"},
    {"TopicPartition", "topic:string partition:integer"},
    {"MayStop", "node_id:integer blocking:TopicPartition[] blocking_count:integer metadata_blocks:boolean "
                "may_stop:boolean reason:string"},
    {"RecoveredPartition", "state:string topic?:string partition?:integer|null node?:integer|null "
                           "stream?:integer end_offset?:integer|null newest_ms?:integer|null"},
    {"Recovery", "changed:boolean complete:boolean aborted:integer metadata_node:integer|null "
                 "partitions:RecoveredPartition[]"},
    {"Health", "status:string node_id:integer is_leader:boolean cluster_nodes:integer"},
    {"TopicSummary", "topic:string partitions:integer messages:integer|null"},
    {"Topics", "topics:TopicSummary[]" MISSING},
    {"PartitionCount", "partitions:integer"},
    {"Deletion", "id:string restorable_until_ms?:integer final?:string"},
    {"DeletionPreview", "id:string messages:integer|null bytes:integer|null end_offset_sum:integer|null "
                        "restorable_for_ms?:integer final?:string" MISSING},
    {"ExpiryPreview", "messages:integer|null bytes:integer|null messages_total:integer|null bytes_total:integer|null "
                      "start_offset_sum:integer|null" MISSING},
    {"DeletedTopic", "topic:string id:string user:string deleted_ms:integer until_ms:integer partitions:integer "
                     "messages:integer|null bytes:integer|null"},
    {"DeletedTopics", "topics:DeletedTopic[]" MISSING},
    {"Restored", "topic:string id:string partitions:integer messages:integer|null expiring_messages:integer|null "
                 "groups_to_restart:string[] hidden_groups_to_restart?:integer groups_reading?:string[] "
                 "hidden_groups_reading?:integer other_deletions?:integer replaced_id?:string "
                 "replaced_messages?:integer|null replaced_end_offset_sum?:integer|null "
                 "replaced_restored_ms?:integer" MISSING},
    {"Purged", "purged:string[]"},
    {"PartitionRange", "partition:integer start:integer|null end:integer|null"},
    {"Topic", "partitions:PartitionRange[] scheduling_topics:string[] config:string{}" MISSING},
    {"Partition", "partition:integer" PLACEMENT " start:integer|null end:integer|null newest_ms:integer|null "
                  "stable:integer|null stored_end:integer|null offset_at?:integer|null unindexed?:integer|null "
                  "bytes:integer|null"},
    {"Partitions", "id?:string partitions:Partition[]" MISSING},
    {"TopicOption", "name:string value:string|null default:string|null own:boolean description:string|null"},
    {"TopicOptions", "options:TopicOption[]"},
    {"Outcome", "partition:integer offset:integer|null duplicate?:boolean error?:string"},
    {"ScheduledRecord", "offset:integer due_ms:integer state:string bytes:integer key?:string|null key_base64?:string "
                        "copy_key?:string|null copy_key_base64?:string value?:string|null value_base64?:string"},
    {"ScheduleCancelled", "cancelled?:boolean"},
    {"Schedule",
     "topic:string id:string target:string|null waiting:integer refused:integer late_ms:integer blocked:string|null "
     "ordered?:boolean other_topics?:integer next:string|null records:ScheduledRecord[]"},
    {"Outcomes", "partitions:Outcome[] warning?:string"},
    {"ProducedBatch", "partition:integer offset:integer|null count:integer state:string duplicate?:boolean "
                      "differs?:boolean|null error?:string lines?:integer[]"},
    {"Produced", "topic:string partitions:ProducedBatch[] due_ms?:integer duplicate?:boolean key_schema_id?:integer "
                 "value_schema_id?:integer replaced?:integer error?:string warning?:string"},
    {"Encoded", "base64?:string encoded?:string[] bare?:integer[] error?:string id:integer"},
    {"RecordSchema",
     "format?:string id?:integer guid?:string message?:string prefix?:boolean stored?:string error?:string"},
    {"ReadRecord", "partition:integer offset:integer timestamp:integer key?:string|null key_base64?:string "
                   "key_schema?:RecordSchema value?:string|null value_base64?:string value_schema?:RecordSchema "
                   "headers:any[]"},
    {"SkippedOffsets", "partition:integer from:integer to:integer"},
    {"StalledPartition", "partition:integer offset:integer error:string"},
    {"ReadRecords", "records:ReadRecord[] skipped?:SkippedOffsets[] lost?:SkippedOffsets[] stalled?:StalledPartition[] "
                    "warning?:string more:boolean next:string"},
    {"GroupSummary", "group:string state:string type:string"},
    {"Groups", "groups:GroupSummary[]" MISSING},
    {"GroupPartition",
     "topic:string partition:integer offset:integer end:integer|null lag:integer|null deleted?:integer" QUEUE
     " trouble?:string dead_letter_error?:string"},
    {"Group", "group:string state:string type:string members?:integer epoch?:integer target_epoch?:integer" QUEUE
              " partitions:GroupPartition[] lag:integer|null deleted?:integer digest?:string" MISSING},
    {"QueueKey",
     "topic:string partition:integer offset:integer key:string|null key_base64?:string "
     "key_bytes:integer|null state:string attempts:integer behind:integer timestamp:integer|null reason:string|null"},
    {"QueueKeys", "group:string dead_letters:boolean count:integer|null stopped:integer|null keys:QueueKey[]" MISSING},
    {"KeysRetried", "retried:integer" MISSING},
    {"KeySkipped", "topic:string partition:integer offset:integer"},
    {"Job", "receipt:string deliveries:integer partition:integer offset:integer timestamp:integer key?:string|null "
            "key_base64?:string key_schema?:any{} value?:string|null value_base64?:string value_schema?:any{} "
            "headers:any[]"},
    {"Jobs", "jobs:Job[] lock_ms?:integer warning?:string"},
    {"FailedReceipt", "receipt:string status:integer"},
    {"Acknowledged", "acknowledged:integer error?:string failed?:FailedReceipt[]"},
    {"LinkPartition", "topic:string partition:integer node:integer|null state:string stopped:boolean reason:string "
                      "position:integer|null end:integer|null lag:integer|null backlog_bytes?:integer|null "
                      "records:integer|null bytes:integer|null lost:integer|null resent:integer|null"},
    {"LinkNote", "subject:string reason:string repeats?:boolean"},
    {"LinkGroup", "group:string state:string reason:string"},
    {"LinkDifference", "name:string blocks:boolean accepted:boolean reason:string cause_id?:string"},
    {"Link",
     "link:string direction:string|null paused?:boolean options:string{} warnings:string[] notes:LinkNote[] "
     "follows_topic?:boolean managed_options?:string[] compared_ms_ago?:integer|null differences?:LinkDifference[] "
     "groups?:LinkGroup[] partitions:LinkPartition[] lag:integer|null failover_is_safe?:boolean "
     "failover?:string state:string"},
    {"Links", "links:Link[] silent_nodes:integer[]"},
    {"LinkRemoval", "released:string[] unsent:integer|null read_only:string[]"},
    {"LinkOutcome", "topic:string partition:integer changed:boolean outcome:string"},
    {"LinkOutcomes", "partitions:LinkOutcome[] error?:string"},
    {"LinkPromotion", "done:boolean waiting?:string[] report?:string[]"},
    {"ClientMetric", "name:string labels:any{} value?:number|null count?:integer sum?:number|null"},
    {"Client", "client_instance_id:string interval_ms:integer terminated:boolean client_id?:string principal?:string "
               "pushed_ms?:integer|null metrics?:ClientMetric[]"},
    {"Clients", "node_id:integer clients:Client[]"},
    {"Connection", "node_id:integer address:string listener:string protocol:string tls:boolean user:string|null "
                   "client_id:string|null software:string|null version:string|null age_ms:integer "
                   "received_bytes_per_s:integer sent_bytes_per_s:integer requests_per_s:number"},
    {"Connections", "count:integer connections:Connection[]" MISSING},
    {"Users", "users:string[] digest?:string"},
    {"Acls", "enforced:boolean acls:Acl[]"},
    {"AclsChanged", "not_found?:integer warning?:string"},
    {"Verdict", "allowed:boolean reason:string"},
    {"Quota", "user?:string client_id?:string ip?:string producer_byte_rate?:number consumer_byte_rate?:number "
              "request_percentage?:number controller_mutation_rate?:number connection_creation_rate?:number"},
    {"QuotaChanged", "warning?:string"},
    {"Quotas", "quotas:Quota[]"},
    {"Options", "string{}"},
    {"Backup", "made_ms:integer failure:string node_id:integer"},
    {"BackupBegun", "since:integer"},
    {"ErasingNode", "node_id:integer step:string left:integer waits_for?:string"},
    {"Remain", "kind:string detail:string node_id?:integer"},
    {"Erasure", "state:string complete:boolean nodes:ErasingNode[] remains:Remain[] warnings?:Remain[] "
                "not_covered:string node_id:integer"},
    {"CompactedPartition", "topic:string partition:integer bytes:integer dirty_bytes:integer"},
    {"Compaction", "running:boolean|null partitions:CompactedPartition[] node_id:integer" MISSING},
    {NULL, NULL}};

static const struct scalar {
    const char *name, *schema, *words;
    cnk_json_type json; /* END: any */
    int64_t max;        /* of a whole number from 0 on */
} scalars[] = {{"string", "\"type\":\"string\"", "a string", CNK_JSON_STRING, 0},
               {"boolean", "\"type\":\"boolean\"", "true or false", CNK_JSON_TRUE, 0},
               {"number", "\"type\":\"number\"", "a number", CNK_JSON_NUMBER, 0},
               {"integer", "\"type\":\"integer\",\"format\":\"int64\"", "a number", CNK_JSON_NUMBER, 0},
               {"count", "\"type\":\"integer\",\"format\":\"int64\",\"minimum\":0", "a whole number from 0 to 2^62",
                CNK_JSON_NUMBER, INT64_C(1) << 62},
               {"index", "\"type\":\"integer\",\"format\":\"int32\",\"minimum\":0",
                "a whole number from 0 to 2147483647", CNK_JSON_NUMBER, INT32_MAX},
               {"any", "", "", CNK_JSON_END, 0}};

typedef struct member {
    char name[32], type[32];
    bool optional, list, map, nullable;
} member;

static bool skip(const char **at, const char *text) {
    if (strncmp(*at, text, strlen(text)) != 0) return false;
    *at += strlen(text);
    return true;
}

static void take_word(const char **at, char *ret_word, size_t size) {
    const size_t len = strcspn(*at, "?:[{| ");
    snprintf(ret_word, size, "%.*s", (int)len, *at);
    *at += len;
}

static bool next_member(const char **at, member *ret) {
    *ret = (member){0};
    if (!**at) return false;
    if (strchr(*at, ':')) take_word(at, ret->name, sizeof ret->name);
    ret->optional = skip(at, "?");
    (void)skip(at, ":");
    take_word(at, ret->type, sizeof ret->type);
    ret->list = skip(at, "[]");
    ret->map = skip(at, "{}");
    ret->nullable = skip(at, "|null");
    (void)skip(at, " ");
    return true;
}

static const struct scalar *scalar_of(const char *name) {
    for (size_t i = 0; i < sizeof scalars / sizeof *scalars; i++)
        if (strcmp(scalars[i].name, name) == 0) return &scalars[i];
    return NULL;
}

/* ---- describing ----------------------------------------------------------------------------------------------------- */

static void put_schema(cnk_writer *to, const member *m) {
    const struct scalar *scalar = scalar_of(m->type);
    cnk_json_object(to, NULL);
    if (m->list || m->map) {
        cnk_json_string(to, "type", m->list ? "array" : "object");
        cnk_json_object(to, m->list ? "items" : "additionalProperties");
    }
    if (scalar)
        cnk_json_splice(to, scalar->schema, strlen(scalar->schema));
    else
        cnk_json_stringf(to, "$ref", "#/components/schemas/%s", m->type);
    if (scalar && m->nullable) cnk_json_bool(to, "nullable", true);
    if (m->list || m->map) cnk_json_object_end(to);
    cnk_json_object_end(to);
}

static void put_type(cnk_writer *to, const type *t, bool closed) {
    const char *at = t->members;
    size_t required = 0;
    member m;
    cnk_json_line(to);
    cnk_json_key(to, t->name);
    if (next_member(&at, &m) && !m.name[0]) {
        put_schema(to, &m);
        return;
    }
    cnk_json_object(to, NULL);
    cnk_json_string(to, "type", "object");
    if (closed) cnk_json_bool(to, "additionalProperties", false);
    cnk_json_object(to, "properties");
    for (at = t->members; next_member(&at, &m);) {
        cnk_json_key(to, m.name);
        put_schema(to, &m);
    }
    cnk_json_object_end(to);
    for (at = t->members; next_member(&at, &m);) {
        if (m.optional) continue;
        if (required++ == 0) cnk_json_array(to, "required");
        cnk_json_string(to, NULL, m.name);
    }
    if (required) cnk_json_array_end(to);
    cnk_json_object_end(to);
}

void cnk_api_types_put(cnk_writer *to) {
    cnk_json_object(to, NULL);
    for (const type *t = requests; t->name; t++) put_type(to, t, true);
    for (const type *t = answers; t->name; t++) put_type(to, t, false);
    cnk_json_object_end(to);
}

/* ---- checking ------------------------------------------------------------------------------------------------------- */

static int check_object(const char *type_name, const char *place, const cnk_json_value *object, chronik_error *err);

static bool is_scalar(const struct scalar *s, const cnk_json_value *v) {
    char *end;
    if (s->json != (v->type == CNK_JSON_FALSE ? CNK_JSON_TRUE : v->type)) return s->json == CNK_JSON_END;
    if (s->max == 0) return true;
    const long long n = strtoll(v->text.p, &end, 10);
    return !*end && n >= 0 && n <= s->max;
}

static int check_value(const member *m, const cnk_json_value *v, chronik_error *err) {
    const struct scalar *s = scalar_of(m->type);
    if (!s) return check_object(m->type, m->name, v, err);
    if (is_scalar(s, v) || (m->nullable && v->type == CNK_JSON_NULL)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s must be %s", m->name, s->words);
}

static int check_member(const type *t, const cnk_json_value *object, const cnk_json_value *v, chronik_error *err) {
    member m;
    int rc = 0;
    for (const char *at = t->members; next_member(&at, &m);)
        if (cnk_text_is(v->name, m.name)) break;
    if (!m.name[0])
        return cnk_error(err, CHRONIK_EINVAL, 0, "there is no member '%.60s'; see the type %s in /openapi.json",
                         v->name.p, t->name);
    if (cnk_json_member(object, m.name) != v) return cnk_error(err, CHRONIK_EINVAL, 0, "give %s only once", m.name);
    if (!m.list && !m.map) return check_value(&m, v, err);
    if (v->type != (m.list ? CNK_JSON_ARRAY : CNK_JSON_OBJECT))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s must be %s", m.name, m.list ? "a list" : "an object");
    for (const cnk_json_value *item = v->first; item && !rc; item = item->next) rc = check_value(&m, item, err);
    return rc;
}

static int check_object(const char *type_name, const char *place, const cnk_json_value *object, chronik_error *err) {
    const type *t = requests;
    member m;
    int rc = 0;
    while (t->name && strcmp(t->name, type_name) != 0) t++;
    CNK_ASSERT(t->name);
    if (object->type != CNK_JSON_OBJECT)
        return cnk_error(err, CHRONIK_EINVAL, 0, "expected a JSON object in %s", place);
    for (const cnk_json_value *v = object->first; v && !rc; v = v->next) rc = check_member(t, object, v, err);
    for (const char *at = t->members; !rc && next_member(&at, &m);)
        if (!m.optional && !cnk_json_member(object, m.name))
            rc = cnk_error(err, CHRONIK_EINVAL, 0, "the member %s is missing in %s", m.name, place);
    return rc;
}

int cnk_api_type_check(const char *type_name, const cnk_json_value *value, chronik_error *err) {
    return check_object(type_name, "the request", value, err);
}

int cnk_api_type_read(const char *type_name, cnk_text content, cnk_arena *arena, chronik_error *err,
                      const cnk_json_value **ret_value) {
    const cnk_json_value *value;
    if (content.len == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "the request needs a JSON object");
    int rc = cnk_json_tree(content.p, content.len, arena, err, &value);
    if (!rc) rc = cnk_api_type_check(type_name, value, err);
    if (!rc) rc = cnk_json_check_unique(value, err);
    if (!rc) *ret_value = value;
    return rc;
}

int64_t cnk_api_number(const cnk_json_value *object, const char *name) {
    const cnk_json_value *v = cnk_json_member(object, name);
    return v && v->type == CNK_JSON_NUMBER ? strtoll(v->text.p, NULL, 10) : -1;
}

cnk_text cnk_api_text(const cnk_json_value *object, const char *name) {
    const cnk_json_value *v = cnk_json_member(object, name);
    return v && v->type == CNK_JSON_STRING ? v->text : (cnk_text){NULL, 0};
}
