/* The immutable image: making, sharing, finding.
 *
 * Topics are shared between versions by reference; a new version copies the arrays of pointers alone. While an
 * image is being made it has one owner and may be changed; once published it never is.
 *
 * Any thread may read, reference and release. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/deleted.h"
#include "replication/meta/internal.h"
#include "replication/meta/logouts.h"
#include "replication/meta/subscriptions.h"
#include "replication/meta/tokens.h"

static int name_compare(const char *a, size_t a_len, const cnk_meta_topic *b);
static size_t name_position(const cnk_meta_image *image, const char *name, size_t len, bool *ret_found);
static size_t id_position(const cnk_meta_image *image, const cnk_uuid *id, bool *ret_found);
static size_t stream_position(const cnk_meta_image *image, uint64_t stream);
static size_t stream_place(const cnk_meta_image *image, const cnk_meta_topic *topic);
static bool legal_character(char c);

cnk_meta_image *cnk_meta_image_ref(cnk_meta_image *image) {
    atomic_fetch_add_explicit(&image->refs, 1, memory_order_relaxed);
    return image;
}

void cnk_meta_image_unref(cnk_meta_image *image) {
    if (image == NULL || atomic_fetch_sub_explicit(&image->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < image->held_count; i++) cnk_meta_topic_unref(image->by_id[i]);
    for (size_t i = 0; i < image->broker_count; i++) cnk_meta_broker_unref(image->brokers[i]);
    cnk_meta_nodes_unref(image->nodes);
    cnk_meta_users_unref(image->users);
    cnk_meta_rules_unref(image->rules);
    cnk_meta_tokens_unref(image->tokens);
    cnk_meta_logouts_unref(image->logouts);
    cnk_meta_subscriptions_unref(image->subscriptions);
    cnk_meta_remains_unref(image->remains);
    cnk_meta_groups_unref(image->groups);
    cnk_meta_acls_unref(image->acls);
    cnk_meta_quotas_unref(image->quotas);
    cnk_free(image->brokers);
    cnk_free(image->by_name);
    cnk_free(image->by_stream);
    cnk_free(image->by_id);
    cnk_free(image->by_deletion);
    cnk_free(image);
}

const cnk_meta_topic *cnk_meta_topic_any(const cnk_meta_image *image, const char *name, size_t len) {
    bool found;
    size_t i = name_position(image, name, len, &found);
    return found ? image->by_name[i] : NULL;
}

const cnk_meta_topic *cnk_meta_topic_any_by_id(const cnk_meta_image *image, const cnk_uuid *id) {
    bool found;
    size_t i = id_position(image, id, &found);
    return found ? image->by_id[i] : NULL;
}

/* Streams ascend within a topic. */
static bool has_stream(const cnk_meta_topic *topic, uint64_t stream, int32_t *ret_partition) {
    int32_t low = 0, high = topic->partition_total - 1;
    if (stream > topic->partitions[high].stream) return false;
    while (low < high) {
        const int32_t middle = low + (high - low) / 2;
        if (topic->partitions[middle].stream < stream)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_partition = low;
    return topic->partitions[low].stream == stream;
}

/* It is the last topic that begins at or before the stream, unless an older topic has got more partitions. */
const cnk_meta_topic *cnk_meta_topic_any_by_stream(const cnk_meta_image *image, uint64_t stream,
                                                   int32_t *ret_partition) {
    for (size_t i = stream < image->next_stream ? stream_position(image, stream) : 0; i-- > 0;)
        if (has_stream(image->by_stream[i], stream, ret_partition)) return image->by_stream[i];
    return NULL;
}

const cnk_meta_topic *cnk_meta_topic_by_name(const cnk_meta_image *image, const char *name, size_t len) {
    const cnk_meta_topic *t = cnk_meta_topic_any(image, name, len);
    return t && t->online ? t : NULL;
}

const cnk_meta_topic *cnk_meta_topic_by_id(const cnk_meta_image *image, const cnk_uuid *id) {
    const cnk_meta_topic *t = cnk_meta_topic_any_by_id(image, id);
    return t && t->online && !t->deleted ? t : NULL;
}

const char *cnk_meta_topic_config(const cnk_meta_topic *topic, const char *name) {
    for (size_t i = 0; i < topic->config_count; i++)
        if (strcmp(topic->configs[i].name, name) == 0) return topic->configs[i].value;
    return NULL;
}

/* Kafka's org.apache.kafka.common.internals.Topic.validate. */
int cnk_topic_name_check(const char *name, size_t len, chronik_error *err) {
    if (len == 0)
        return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0, "Topic name is invalid: the empty string is not allowed");
    if ((len == 1 && name[0] == '.') || (len == 2 && name[0] == '.' && name[1] == '.'))
        return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0, "Topic name is invalid: '%.*s' is not allowed", (int)len, name);
    if (len > CNK_TOPIC_NAME_MAX)
        return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0,
                         "Topic name is invalid: the length of a name is longer than the max allowed length %d",
                         CNK_TOPIC_NAME_MAX);
    for (size_t i = 0; i < len; i++)
        if (!legal_character(name[i]))
            return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0,
                             "Topic name is invalid: '%.*s' contains one or more characters other than ASCII "
                             "alphanumerics, '.', '_' and '-'",
                             (int)len, name);
    return 0;
}

const cnk_meta_topic *cnk_meta_topic_collision(const cnk_meta_image *image, const char *name, size_t len) {
    const cnk_meta_topic *same = cnk_meta_topic_any(image, name, len);
    if (same || (memchr(name, '.', len) == NULL && memchr(name, '_', len) == NULL)) return same;
    for (size_t t = 0; t < image->topic_count; t++) {
        const cnk_meta_topic *topic = image->by_name[t];
        if (topic->name_len != len) continue;
        size_t i = 0;
        while (i < len && (name[i] == '.' ? '_' : name[i]) == (topic->name[i] == '.' ? '_' : topic->name[i])) i++;
        if (i == len) return topic;
    }
    return NULL;
}

int cnk_meta_image_empty(cnk_meta_image **ret_image) {
    cnk_meta_image *image = cnk_calloc(1, sizeof *image);
    if (image == NULL) return CHRONIK_ENOMEM;
    atomic_init(&image->refs, 1);
    image->next_stream = CNK_META_STREAM + 1;
    image->feature_level = 1;
    *ret_image = image;
    return 0;
}

int cnk_meta_image_copy(const cnk_meta_image *from, cnk_meta_image **ret_image) {
    const size_t room = from->held_count;
    cnk_meta_image *image = cnk_malloc(sizeof *image);
    if (image == NULL) return CHRONIK_ENOMEM;
    const size_t refs_end = offsetof(cnk_meta_image, version); /* other shards change `refs` meanwhile */
    memcpy((char *)image + refs_end, (const char *)from + refs_end, sizeof *image - refs_end);
    atomic_init(&image->refs, 1);
    image->by_name = cnk_calloc(room ? room : 1, sizeof(cnk_meta_topic *));
    image->by_id = cnk_calloc(room ? room : 1, sizeof(cnk_meta_topic *));
    image->by_stream = cnk_calloc(room ? room : 1, sizeof(cnk_meta_topic *));
    image->brokers = cnk_calloc(from->broker_count ? from->broker_count : 1, sizeof(cnk_meta_broker *));
    image->by_deletion =
        from->deleted_count ? cnk_memdup(from->by_deletion, from->deleted_count * sizeof(cnk_meta_topic *)) : NULL;
    if (image->by_name == NULL || image->by_id == NULL || image->by_stream == NULL || image->brokers == NULL ||
        (from->deleted_count && image->by_deletion == NULL)) {
        cnk_free(image->by_name);
        cnk_free(image->by_id);
        cnk_free(image->by_stream);
        cnk_free(image->by_deletion);
        cnk_free(image->brokers);
        cnk_free(image);
        return CHRONIK_ENOMEM;
    }
    for (size_t i = 0; i < from->topic_count; i++) image->by_name[i] = from->by_name[i];
    for (size_t i = 0; i < from->held_count; i++) {
        image->by_id[i] = from->by_id[i];
        image->by_stream[i] = from->by_stream[i];
        atomic_fetch_add_explicit(&image->by_id[i]->refs, 1, memory_order_relaxed);
    }
    for (size_t i = 0; i < from->broker_count; i++) {
        image->brokers[i] = from->brokers[i];
        atomic_fetch_add_explicit(&image->brokers[i]->refs, 1, memory_order_relaxed);
    }
    if (image->nodes) atomic_fetch_add_explicit(&image->nodes->refs, 1, memory_order_relaxed);
    if (image->subscriptions) atomic_fetch_add_explicit(&image->subscriptions->refs, 1, memory_order_relaxed);
    if (image->tokens) atomic_fetch_add_explicit(&image->tokens->refs, 1, memory_order_relaxed);
    if (image->logouts) atomic_fetch_add_explicit(&image->logouts->refs, 1, memory_order_relaxed);
    if (image->rules) atomic_fetch_add_explicit(&image->rules->refs, 1, memory_order_relaxed);
    if (image->users) atomic_fetch_add_explicit(&image->users->refs, 1, memory_order_relaxed);
    if (image->remains) atomic_fetch_add_explicit(&image->remains->refs, 1, memory_order_relaxed);
    if (image->groups) atomic_fetch_add_explicit(&image->groups->refs, 1, memory_order_relaxed);
    if (image->acls) atomic_fetch_add_explicit(&image->acls->refs, 1, memory_order_relaxed);
    if (image->quotas) atomic_fetch_add_explicit(&image->quotas->refs, 1, memory_order_relaxed);
    *ret_image = image;
    return 0;
}

int cnk_meta_image_reserve(cnk_meta_image *image, size_t extra_topics) {
    cnk_meta_topic ***const arrays[] = {&image->by_name, &image->by_id, &image->by_stream};
    for (size_t i = 0; extra_topics > 0 && i < sizeof arrays / sizeof arrays[0]; i++) {
        cnk_meta_topic **more = cnk_realloc(*arrays[i], (image->held_count + extra_topics) * sizeof(cnk_meta_topic *));
        if (more == NULL) return CHRONIK_ENOMEM;
        *arrays[i] = more;
    }
    return 0;
}

/* `count` is the array's length before the change. */
static void insert_at(cnk_meta_topic **array, size_t count, size_t at, cnk_meta_topic *topic) {
    memmove(array + at + 1, array + at, (count - at) * sizeof(cnk_meta_topic *));
    array[at] = topic;
}

static void remove_at(cnk_meta_topic **array, size_t count, size_t at) {
    memmove(array + at, array + at + 1, (count - at - 1) * sizeof(cnk_meta_topic *));
}

/* Each topic stands in one of by_name and by_deletion. */
static cnk_meta_topic **listed_at(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    bool found;
    cnk_meta_topic **at = topic->deleted ? image->by_deletion
                                         : image->by_name + name_position(image, topic->name, topic->name_len, &found);
    while (topic->deleted && *at != topic) at++;
    CNK_ASSERT(*at == topic);
    return at;
}

static int list(cnk_meta_image *image, cnk_meta_topic *topic) {
    if (topic->deleted) {
        cnk_meta_topic **more = cnk_realloc(image->by_deletion, (image->deleted_count + 1) * sizeof(cnk_meta_topic *));
        if (more == NULL) return CHRONIK_ENOMEM;
        image->by_deletion = more;
        more[image->deleted_count++] = topic;
        image->deleted_partition_count += (size_t)topic->partition_total;
        return 0;
    }
    bool taken;
    const size_t at = name_position(image, topic->name, topic->name_len, &taken);
    if (taken) return CHRONIK_EEXIST;
    insert_at(image->by_name, image->topic_count++, at, topic);
    return 0;
}

static void unlist(cnk_meta_image *image, const cnk_meta_topic *topic) {
    cnk_meta_topic **const at = listed_at(image, topic);
    if (topic->deleted) {
        remove_at(image->by_deletion, image->deleted_count--, (size_t)(at - image->by_deletion));
        image->deleted_partition_count -= (size_t)topic->partition_total;
    } else {
        remove_at(image->by_name, image->topic_count--, (size_t)(at - image->by_name));
    }
}

static size_t is_closed(const cnk_meta_topic *topic) {
    return cnk_meta_topic_config(topic, CNK_LINK_MARK_CLOSED) != NULL;
}

int cnk_meta_image_add(cnk_meta_image *image, cnk_meta_topic *topic) {
    bool by_id;
    const size_t d = id_position(image, &topic->id, &by_id);
    const int rc = by_id ? CHRONIK_EEXIST : list(image, topic);
    if (rc != 0) return rc;
    insert_at(image->by_id, image->held_count, d, topic);
    insert_at(image->by_stream, image->held_count, stream_position(image, topic->partitions[0].stream), topic);
    image->held_count++;
    image->closed_count += is_closed(topic);
    image->partition_count += (size_t)topic->partition_total;
    return 0;
}

int cnk_meta_image_remove(cnk_meta_image *image, const cnk_uuid *id) {
    bool by_id;
    const size_t d = id_position(image, id, &by_id);
    if (!by_id) return CHRONIK_ENOTFOUND;
    cnk_meta_topic *topic = image->by_id[d];
    unlist(image, topic);
    remove_at(image->by_stream, image->held_count, stream_place(image, topic));
    remove_at(image->by_id, image->held_count--, d);
    image->closed_count -= is_closed(topic);
    image->partition_count -= (size_t)topic->partition_total;
    cnk_meta_topic_unref(topic);
    return 0;
}

int cnk_meta_image_replace(cnk_meta_image *image, cnk_meta_topic *topic) {
    bool by_id;
    const size_t d = id_position(image, &topic->id, &by_id);
    if (!by_id) return CHRONIK_ENOTFOUND;
    cnk_meta_topic *old = image->by_id[d];
    if ((old->deleted == NULL) == (topic->deleted == NULL)) {
        CNK_ASSERT(!old->deleted || old->partition_total == topic->partition_total);
        *listed_at(image, old) = topic;
    } else {
        const int rc = list(image, topic);
        if (rc != 0) return rc;
        unlist(image, old);
    }
    image->partition_count += (size_t)topic->partition_total - (size_t)old->partition_total;
    image->closed_count += is_closed(topic) - is_closed(old);
    image->by_stream[stream_place(image, old)] = topic;
    image->by_id[d] = topic;
    cnk_meta_topic_unref(old);
    return 0;
}

/* `base`: of the partitions before these `count`; NULL: none. */
static cnk_meta_leaders *leaders_new(size_t count, cnk_meta_leaders *base) {
    cnk_meta_leaders *leaders = cnk_calloc(1, sizeof *leaders + count * sizeof leaders->at[0]);
    if (leaders == NULL) return NULL;
    atomic_init(&leaders->refs, 1);
    leaders->led = 0;
    leaders->base = base;
    if (base) cnk_meta_leaders_ref(base);
    for (size_t i = 0; i < count; i++) {
        atomic_init(&leaders->at[i].now, UINT64_MAX);
        atomic_init(&leaders->at[i].held_since_ms, -1);
    }
    return leaders;
}

cnk_meta_deletion *cnk_meta_deletion_new(int64_t deleted_ms, int64_t until_ms, cnk_text user) {
    cnk_meta_deletion *deletion = cnk_calloc(1, sizeof *deletion + user.len + 1);
    if (deletion == NULL) return NULL;
    deletion->deleted_ms = deleted_ms;
    deletion->until_ms = until_ms;
    if (user.len > 0) memcpy(deletion->user, user.p, user.len);
    return deletion;
}

/* All but the leaders. */
static int topic_alloc(const char *name, size_t name_len, const cnk_uuid *id, int32_t partitions, size_t configs,
                       cnk_meta_topic **ret_topic) {
    size_t count = (size_t)partitions;
    char *text = NULL;
    cnk_meta_topic *t = cnk_calloc(1, sizeof *t);
    if (t == NULL) return CHRONIK_ENOMEM;
    atomic_init(&t->refs, 1);
    t->id = *id;
    t->name_len = (uint16_t)name_len;
    t->partition_count = t->partition_total = partitions;
    t->name = text = cnk_malloc(name_len + 1);
    t->partitions = cnk_calloc(count, sizeof *t->partitions);
    t->configs = cnk_calloc(configs ? configs : 1, sizeof *t->configs);
    if (text == NULL || t->partitions == NULL || t->configs == NULL) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    memcpy(text, name, name_len);
    text[name_len] = 0;
    t->config_count = configs;
    *ret_topic = t;
    return 0;
}

int cnk_meta_topic_new(const char *name, size_t name_len, const cnk_uuid *id, int32_t partitions, size_t configs,
                       cnk_meta_topic **ret_topic) {
    cnk_meta_topic *t = NULL;
    int rc = topic_alloc(name, name_len, id, partitions, configs, &t);
    if (rc != 0) return rc;
    t->leaders = leaders_new((size_t)partitions, NULL);
    if (t->leaders == NULL) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    for (int32_t i = 0; i < partitions; i++) t->partitions[i].leader = &t->leaders->at[i];
    *ret_topic = t;
    return 0;
}

int cnk_meta_topic_clone(const cnk_meta_topic *from, int32_t added, size_t configs, cnk_meta_topic **ret_topic) {
    cnk_meta_topic *t = NULL;
    const bool same_configs = configs == SIZE_MAX;
    int rc = topic_alloc(from->name, from->name_len, &from->id, from->partition_total + added,
                         same_configs ? from->config_count : configs, &t);
    if (rc != 0) return rc;
    if (added > 0) {
        t->leaders = leaders_new((size_t)added, from->leaders);
        if (t->leaders) t->leaders->led = from->partition_count;
    } else {
        t->leaders = from->leaders;
        cnk_meta_leaders_ref(t->leaders);
    }
    if (t->leaders == NULL) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    memcpy(t->partitions, from->partitions, (size_t)from->partition_total * sizeof *t->partitions);
    for (int32_t i = 0; i < added; i++) t->partitions[from->partition_total + i].leader = &t->leaders->at[i];
    t->partition_count = from->partition_count;
    t->internal = from->internal;
    t->online = from->online;
    t->expires = from->expires;
    t->epoch_floor = from->epoch_floor;
    t->settings = from->settings;
    t->grows = from->grows;
    t->refounded = from->refounded;
    t->restored_ms = from->restored_ms;
    t->name_floor = from->name_floor;
    t->restore_floor = from->restore_floor;
    t->growth = from->growth;
    const cnk_meta_deletion *d = from->deleted;
    if (d) t->deleted = cnk_meta_deletion_new(d->deleted_ms, d->until_ms, cnk_text_of(d->user));
    if ((d && t->deleted == NULL) || cnk_meta_moves_copy(from, t) != 0) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    if (from->holds && (t->holds = cnk_memdup(from->holds, sizeof *from->holds)) == NULL) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    if (from->founders && (t->founders = cnk_meta_founders_new(from->founders->voter, from->founders->count)) == NULL) {
        cnk_meta_topic_unref(t);
        return CHRONIK_ENOMEM;
    }
    for (size_t i = 0; same_configs && i < from->config_count; i++) {
        t->configs[i].name = cnk_strdup(from->configs[i].name);
        t->configs[i].value = cnk_strdup(from->configs[i].value);
        if (t->configs[i].name == NULL || t->configs[i].value == NULL) {
            cnk_meta_topic_unref(t);
            return CHRONIK_ENOMEM;
        }
    }
    *ret_topic = t;
    return 0;
}

int cnk_meta_image_edit(cnk_meta_image *image, const cnk_uuid *id, cnk_meta_topic **ret_topic) {
    bool found;
    const size_t at = id_position(image, id, &found);
    CNK_ASSERT(found);

    if (atomic_load_explicit(&image->by_id[at]->refs, memory_order_acquire) > 1) {
        cnk_meta_topic *clone = NULL;
        int rc = cnk_meta_topic_clone(image->by_id[at], 0, SIZE_MAX, &clone);
        if (rc != 0) return rc;
        rc = cnk_meta_image_replace(image, clone);
        CNK_ASSERT(rc == 0);
    }

    *ret_topic = image->by_id[at];
    return 0;
}

void cnk_meta_image_keep_leaders(cnk_meta_image *image, const cnk_meta_image *old) {
    for (size_t t = 0; t < image->held_count; t++) {
        cnk_meta_topic *topic = image->by_id[t];
        const cnk_meta_topic *before = cnk_meta_topic_any_by_id(old, &topic->id);
        if (before == NULL) continue;
        cnk_meta_leaders *last = topic->leaders;
        while (last->base) last = last->base;
        last->base = before->leaders;
        cnk_meta_leaders_ref(last->base);
        for (int32_t i = 0; i < before->partition_total && i < topic->partition_total; i++)
            topic->partitions[i].leader = before->partitions[i].leader;
    }
}

void cnk_meta_topic_unref(cnk_meta_topic *t) {
    if (t == NULL || atomic_fetch_sub_explicit(&t->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; t->configs && i < t->config_count; i++) {
        cnk_free(t->configs[i].name);
        cnk_free(t->configs[i].value);
    }
    cnk_meta_leaders_unref(t->leaders);
    cnk_free((void *)(uintptr_t)t->founders);
    cnk_free(t->deleted);
    cnk_free(t->moves);
    cnk_free(t->holds);
    cnk_free(t->configs);
    cnk_free(t->partitions);
    cnk_free((void *)(uintptr_t)t->name);
    cnk_free(t);
}

void cnk_meta_leaders_ref(cnk_meta_leaders *leaders) {
    atomic_fetch_add_explicit(&leaders->refs, 1, memory_order_relaxed);
}

void cnk_meta_leaders_unref(cnk_meta_leaders *leaders) {
    while (leaders && atomic_fetch_sub_explicit(&leaders->refs, 1, memory_order_acq_rel) == 1) {
        cnk_meta_leaders *base = leaders->base;
        cnk_free(leaders);
        leaders = base;
    }
}

static int name_compare(const char *a, size_t a_len, const cnk_meta_topic *b) {
    size_t common = a_len < b->name_len ? a_len : b->name_len;
    int c = common ? memcmp(a, b->name, common) : 0;
    return c != 0 ? c : (a_len > b->name_len) - (a_len < b->name_len);
}

static size_t name_position(const cnk_meta_image *image, const char *name, size_t len, bool *ret_found) {
    size_t low = 0, high = image->topic_count;
    *ret_found = false;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        int c = name_compare(name, len, image->by_name[mid]);
        if (c == 0) {
            *ret_found = true;
            return mid;
        }
        if (c < 0)
            high = mid;
        else
            low = mid + 1;
    }
    return low;
}

static size_t id_position(const cnk_meta_image *image, const cnk_uuid *id, bool *ret_found) {
    size_t low = 0, high = image->held_count;
    *ret_found = false;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        int c = memcmp(id->bytes, image->by_id[mid]->id.bytes, sizeof id->bytes);
        if (c == 0) {
            *ret_found = true;
            return mid;
        }
        if (c < 0)
            high = mid;
        else
            low = mid + 1;
    }
    return low;
}

/* The number of topics that begin at or before the stream. */
static size_t stream_position(const cnk_meta_image *image, uint64_t stream) {
    size_t low = 0, high = image->held_count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (image->by_stream[mid]->partitions[0].stream <= stream)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* In damaged metadata, two topics may begin with the same stream. */
static size_t stream_place(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    size_t i = stream_position(image, topic->partitions[0].stream);
    while (i > 0 && image->by_stream[i - 1] != topic) i--;
    CNK_ASSERT(i > 0);
    return i - 1;
}

static bool legal_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
           c == '-';
}
