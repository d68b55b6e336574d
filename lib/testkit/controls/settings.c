/* See settings.h. A row is an array of five texts:
 *
 *     kind                            name           key          value    number
 *     ACL                             resource       principal    host     its four codes
 *     quota                           user           client       value    its parts, and its kind
 *     option of a broker, group, …    the owner      option       value
 *     user                            name                        a hash   mechanism
 *     feature                         name                        level */
#include "testkit/controls/settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/json_writer.h"
#include "replication/meta/features.h"
#include "replication/meta/group_config.h"
#include "replication/meta/subscriptions.h"

typedef enum row_kind { ACL, QUOTA, BROKER, GROUP, SUBSCRIPTION, USER, FEATURE, KINDS } row_kind;
static const char *const kind_names[KINDS] = {
    "ACL of", "quota of", "option of the broker", "option of the group", "option of the subscription",
    "user",   "feature"};

typedef struct row {
    row_kind kind;
    cnk_text name, key, value;
    uint32_t number;
} row;

typedef struct rows {
    row *at;
    size_t count;
} rows;

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static void put(cnk_writer *to, row r) {
    const cnk_text texts[] = {r.name, r.key, r.value};

    cnk_json_array(to, NULL);
    cnk_json_stringf(to, NULL, "%d", (int)r.kind);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cnk_json_text(to, NULL, texts[i].p ? texts[i] : cnk_text_of(""));
    cnk_json_stringf(to, NULL, "%" PRIu32, r.number);
    cnk_json_array_end(to);
}

/* The broker keeps notes of its own among the groups' options. */
static void put_options(cnk_writer *to, row_kind kind, cnk_text owner, const cnk_meta_config *configs, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (kind != GROUP || cnk_group_option_find(configs[i].name, &(cnk_topic_option){0}))
            put(to, (row){kind, owner, cnk_text_of(configs[i].name), cnk_text_of(configs[i].value), 0});
}

static void put_all_options(cnk_writer *to, const cnk_meta_image *image) {
    for (size_t i = 0; i < image->broker_count; i++) {
        const cnk_meta_broker *b = image->brokers[i];
        char node[16] = "";
        if (b->node >= 0) snprintf(node, sizeof node, "%d", (int)b->node);
        if (b->node != CNK_META_FOUNDED) put_options(to, BROKER, cnk_text_of(node), b->configs, b->config_count);
    }

    for (size_t i = 0; image->groups && i < image->groups->count; i++) {
        const cnk_meta_group *g = image->groups->at[i];
        put_options(to, GROUP, g->id, g->configs, g->config_count);
    }

    for (size_t i = 0; i < cnk_meta_subscription_count(image); i++) {
        const cnk_meta_subscription *s = image->subscriptions->at[i];
        put_options(to, SUBSCRIPTION, s->name, s->configs, s->config_count);
    }
}

/* A quota's value goes as its bits, since a host program may have set a locale. */
static void put_rights(cnk_writer *to, const cnk_meta_image *image) {
    char value[32];

    for (size_t i = 0; image->acls && i < image->acls->count; i++) {
        const cnk_acl *a = &image->acls->at[i]->acl;
        const uint8_t codes[] = {a->resource, a->pattern, a->right, a->permission};
        put(to, (row){ACL, a->name, a->principal, a->host, cnk_load_le32(codes)});
    }

    for (size_t i = 0; image->quotas && i < image->quotas->count; i++) {
        const cnk_meta_quota *q = &image->quotas->at[i];
        for (uint32_t kind = 0; kind < CNK_QUOTA_KINDS; kind++) {
            uint64_t bits;
            memcpy(&bits, &q->value[kind], sizeof bits);
            snprintf(value, sizeof value, "%" PRIu64, bits);
            if (bits)
                put(to, (row){QUOTA,
                              {q->name[0], q->len[0]},
                              {q->name[1], q->len[1]},
                              cnk_text_of(value),
                              (uint32_t)q->parts << 8 | kind});
        }
    }

    for (size_t i = 0; image->users && i < image->users->count; i++) {
        const cnk_meta_user *u = &image->users->at[i];
        const cnk_credential *c = &u->credential;
        snprintf(value, sizeof value, "%" PRIu64, cnk_hash_bytes(c->salt, c->salt_len) + c->iterations);
        put(to, (row){USER, {u->name, u->name_len}, {0}, cnk_text_of(value), c->mechanism});
    }
}

void cnk_testkit_settings_write_current(const cnk_testkit *kit, cnk_writer *to) {
    static const cnk_feature of_kafka[] = {CNK_FEATURE_TRANSACTION_VERSION, CNK_FEATURE_GROUP_VERSION,
                                           CNK_FEATURE_SHARE_VERSION, CNK_FEATURE_STREAMS_VERSION};
    const cnk_meta_image *image = cnk_shard_image(kit->shard);

    cnk_json_array(to, "settings");
    put_all_options(to, image);
    put_rights(to, image);

    for (size_t i = 0; i < sizeof of_kafka / sizeof *of_kafka; i++) {
        const int newest = of_kafka[i] == CNK_FEATURE_TRANSACTION_VERSION ? 2 : 1;
        put(to, (row){FEATURE, cnk_text_of(cnk_meta_feature_name(of_kafka[i])),
                      .number = (uint32_t)cnk_meta_kafka_level(image, of_kafka[i], newest)});
    }
    cnk_json_array_end(to);
}

/* ---- reading -------------------------------------------------------------------------------------------------------- */

static bool read_row(const cnk_json_value *array, row *ret_row) {
    cnk_text texts[5];
    size_t count = 0;

    if (array->count != sizeof texts / sizeof *texts) return false;
    for (const cnk_json_value *v = array->first; v && v->type == CNK_JSON_STRING; v = v->next) texts[count++] = v->text;

    const unsigned long kind = count == array->count ? strtoul(texts[0].p, NULL, 10) : KINDS;
    if (kind < KINDS)
        *ret_row = (row){(row_kind)kind, texts[1], texts[2], texts[3], (uint32_t)strtoul(texts[4].p, NULL, 10)};
    return kind < KINDS;
}

void cnk_testkit_settings_write(const cnk_testkit *kit, cnk_writer *to) {
    if (kit->first_settings.len > 0) cnk_json_splice(to, kit->first_settings.data, kit->first_settings.len);
}

int cnk_testkit_settings_take(cnk_testkit *kit, const cnk_json_value *object) {
    const cnk_json_value *array = cnk_json_member(object, "settings");
    cnk_writer *to = &kit->first_settings;
    if (!array || to->len > 0) return 0;

    row r;
    cnk_writer_growing(to, 0);
    cnk_json_array(to, "settings");
    for (const cnk_json_value *v = array->first; v; v = v->next)
        if (read_row(v, &r)) put(to, r);
    cnk_json_array_end(to);

    const int rc = to->error;
    if (rc) {
        cnk_writer_free(to);
        to->len = 0;
    }
    return rc;
}

/* Both sides of a comparison pass through JSON, which changes texts that are not UTF-8. */
static int rows_of(const cnk_testkit *kit, void (*write)(const cnk_testkit *kit, cnk_writer *to), cnk_copier *memory,
                   rows *ret_rows) {
    const cnk_json_value *object = NULL;
    cnk_writer w;

    cnk_writer_growing(&w, 0);
    cnk_json_object(&w, NULL);
    write(kit, &w);
    cnk_json_finish(&w);
    const int rc = w.error ? w.error : cnk_json_tree(w.data, w.len, memory->arena, NULL, &object);
    cnk_writer_free(&w);
    if (rc) return rc;

    const cnk_json_value *array = cnk_json_member(object, "settings");
    *ret_rows = (rows){cnk_copier_array(memory, array->count, sizeof(row)), 0};
    for (const cnk_json_value *v = array->first; v && ret_rows->at; v = v->next)
        ret_rows->count += read_row(v, &ret_rows->at[ret_rows->count]);
    return memory->error;
}

static bool is_same_owner(const row *a, const row *b) { return a->kind == b->kind && cnk_text_equal(a->name, b->name); }

static const row *find(rows all, const row *r, bool with_value) {
    for (size_t i = 0; i < all.count; i++) {
        const row *other = &all.at[i];
        if (is_same_owner(other, r) && other->number == r->number && cnk_text_equal(other->key, r->key) &&
            (!with_value || cnk_text_equal(other->value, r->value)))
            return other;
    }
    return NULL;
}

static const row *first_absent(rows wanted, rows all) {
    for (size_t i = 0; i < wanted.count; i++)
        if (!find(all, &wanted.at[i], true)) return &wanted.at[i];
    return NULL;
}

/* ---- restoring ------------------------------------------------------------------------------------------------------ */

typedef struct undo {
    testkit_control *control;
    testkit_restore *restore;
    cnk_copier memory;
    const cnk_context *context;
    rows first, now;
    const row *row;
    bool is_added; /* the row is one of `now`, and has to go */
    cnk_service_step *next;
} undo;

static void undo_acl(undo *u) {
    const row *r = u->row;
    cnk_acl *acl = cnk_copier_array(&u->memory, 1, sizeof *acl);
    bool *gone = cnk_copier_array(&u->memory, 1, sizeof *gone);
    if (u->memory.error) return;

    *acl = (cnk_acl){(uint8_t)r->number,
                     (uint8_t)(r->number >> 8),
                     (uint8_t)(r->number >> 16),
                     (uint8_t)(r->number >> 24),
                     r->name,
                     r->key,
                     r->value};
    *gone = u->is_added;
    u->restore->op.acls = (cnk_alter_acls){.timeout_ms = TESTKIT_OPERATION_MS, .acls = acl, .gone = gone, .count = 1};
    cnk_service_alter_acls(&u->control->call.task, &u->restore->op.acls, u->next);
}

static void undo_quota(undo *u) {
    const row *r = u->row;
    const cnk_text names[] = {r->name, r->key};
    const uint32_t kind = (r->number & 0xff) % CNK_QUOTA_KINDS;
    const uint64_t bits = u->is_added ? 0 : strtoull(r->value.p, NULL, 10);
    cnk_alter_quota *change = cnk_copier_array(&u->memory, 1, sizeof *change);
    if (!change) return;

    *change = (cnk_alter_quota){.quota.parts = (uint8_t)(r->number >> 8)};
    for (size_t i = 0; i < 2; i++) {
        change->quota.len[i] = (uint8_t)(names[i].len < CNK_USER_BYTES_MAX ? names[i].len : CNK_USER_BYTES_MAX);
        memcpy(change->quota.name[i], names[i].p, change->quota.len[i]);
    }
    memcpy(&change->quota.value[kind], &bits, sizeof bits);
    change->changes[kind] = true;

    u->restore->op.quotas = (cnk_alter_quotas){.timeout_ms = TESTKIT_OPERATION_MS, .quotas = change, .count = 1};
    cnk_service_alter_quotas(&u->control->call.task, &u->restore->op.quotas, u->next);
}

/* An owner's options must fit together, so they all change at once. */
static void undo_options(undo *u) {
    const size_t room = u->first.count + u->now.count;
    cnk_topic_setting *settings = cnk_copier_array(&u->memory, room, sizeof *settings);
    uint8_t *changes = cnk_copier_array(&u->memory, room, sizeof *changes);
    cnk_alter_topic *owner = cnk_copier_array(&u->memory, 1, sizeof *owner);
    size_t count = 0;
    if (u->memory.error) return;

    for (size_t i = 0; i < room; i++) {
        const bool is_first = i < u->first.count;
        const row *r = is_first ? &u->first.at[i] : &u->now.at[i - u->first.count];
        if (!is_same_owner(r, u->row) || find(is_first ? u->now : u->first, r, is_first)) continue;

        settings[count] = (cnk_topic_setting){r->key, r->value};
        changes[count++] = is_first ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    }

    *owner = (cnk_alter_topic){.broker = u->row->kind == BROKER,
                               .group = u->row->kind == GROUP,
                               .subscription = u->row->kind == SUBSCRIPTION,
                               .name = u->row->name,
                               .settings = settings,
                               .changes = changes,
                               .setting_count = count};
    u->restore->op.configs = (cnk_alter_configs){
        .context = u->context, .timeout_ms = TESTKIT_OPERATION_MS, .topics = owner, .topic_count = 1};
    cnk_service_alter_configs(&u->control->call.task, &u->restore->op.configs, u->next);
}

static void on_user(cnk_alter_users *op) { cnk_service_task_end(op->arg, op->users->error, NULL); }

static void undo_user(undo *u) {
    cnk_service_task *task = &u->control->call.task;
    cnk_credential *none = cnk_copier_array(&u->memory, 1, sizeof *none);
    cnk_alter_user *user = cnk_copier_array(&u->memory, 1, sizeof *user);
    if (u->memory.error) return;

    *none = (cnk_credential){.mechanism = (cnk_mechanism)u->row->number};
    *user = (cnk_alter_user){.name = u->row->name, .credentials = none, .credential_count = 1};
    u->restore->op.users = (cnk_alter_users){
        .timeout_ms = TESTKIT_OPERATION_MS, .users = user, .user_count = 1, .done = on_user, .arg = task};

    cnk_service_task_begin(task, NULL, u->next);
    const int rc = cnk_broker_alter_users(task->shard, &u->restore->op.users);
    if (rc != CNK_PENDING) cnk_service_task_end(task, rc < 0 ? rc : user->error, NULL);
}

int cnk_testkit_settings_restore(testkit_control *c, testkit_restore *restore, cnk_service_step *next) {
    static void (*const undo_of[KINDS])(undo * u) = {
        [ACL] = undo_acl,       [QUOTA] = undo_quota,          [BROKER] = undo_options,
        [GROUP] = undo_options, [SUBSCRIPTION] = undo_options, [USER] = undo_user};
    if (c->kit->first_settings.len == 0) return CNK_DONE;

    cnk_testkit_restore_free(restore);
    undo u = {c, restore, {&restore->arena, 0}, cnk_api_context(&c->call, TESTKIT_OPERATION_MS), .next = next};
    int rc = rows_of(c->kit, cnk_testkit_settings_write, &u.memory, &u.first);
    if (!rc) rc = rows_of(c->kit, cnk_testkit_settings_write_current, &u.memory, &u.now);
    if (rc) return rc;

    u.row = first_absent(u.first, u.now);
    u.is_added = !u.row;
    if (u.is_added) u.row = first_absent(u.now, u.first);
    if (!u.row) return CNK_DONE;

    snprintf(restore->why, sizeof restore->why, "the %s '%.200s'%s%.200s", kind_names[u.row->kind], u.row->name.p,
             u.row->key.len > 0 ? ", " : "", u.row->key.p);
    if (!undo_of[u.row->kind] || (u.row->kind == USER && !u.is_added)) return CHRONIK_EUNSUPPORTED;

    undo_of[u.row->kind](&u);
    return u.memory.error ? u.memory.error : CNK_PENDING;
}

void cnk_testkit_restore_free(testkit_restore *restore) {
    cnk_arena_free(&restore->arena);
    restore->arena = (cnk_arena){0};
}
