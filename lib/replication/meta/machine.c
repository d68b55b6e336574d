/* The metadata's state machine: committed image, head, and what lies between.
 *
 * Invariants
 *  - `now` is the image at the last applied entry. `ahead` holds the commands behind it, in order of index.
 *  - Every command is applied to the head before it is appended, so only a valid one can be committed.
 *  - A proposed command keeps its image. A received one takes over the image of the command before it, and changes that in
 *    place. So a long run of them needs one image, and no copy for each.
 *  - A commit that ends within such a run gets its image from cnk_meta_committing. After that, applying cannot fail.
 *  - Each image descends from the one before it, since a topic's soft state is made once and then shared.
 *
 * Owner: the thread of the metadata's shard. */
#include "platform/base/assert.h"
#include "platform/base/list.h"
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

typedef struct ahead {
    cnk_list node;
    uint64_t index;
    cnk_meta_image *image; /* after this command, or NULL */
    size_t len;
    uint8_t command[];
} ahead;

struct cnk_meta {
    cnk_meta_options options;
    cnk_meta_image *now;
    cnk_list ahead; /* bounded by the entries of the log that are not committed */
    bool refuses;
    char newer[CNK_META_NEWER_TEXT];
};

static int apply_to_copy(cnk_meta *meta, const cnk_meta_image *from, const uint8_t *command, size_t len,
                         cnk_meta_image **ret_image);
static int apply_in_place(cnk_meta *meta, cnk_meta_image *image, const uint8_t *command, size_t len);
static int rebuild(cnk_meta *meta, cnk_list *node);
static ahead *ahead_new(const uint8_t *command, size_t len);
static void ahead_free(ahead *a);

static ahead *ahead_of(cnk_list *node) { return CNK_CONTAINER(node, ahead, node); }

int cnk_meta_new(const cnk_meta_options *options, cnk_meta **ret_meta) {
    cnk_meta *meta = cnk_calloc(1, sizeof *meta);
    if (meta == NULL) return CHRONIK_ENOMEM;
    meta->options = *options;
    cnk_list_init(&meta->ahead);
    if (cnk_meta_image_empty(&meta->now) != 0) {
        cnk_free(meta);
        return CHRONIK_ENOMEM;
    }
    cnk_meta_group_defaults_resolve(meta->now, options);
    *ret_meta = meta;
    return 0;
}

void cnk_meta_free(cnk_meta *meta) {
    if (meta == NULL) return;
    CNK_LIST_EACH (node, &meta->ahead) ahead_free(ahead_of(node));
    cnk_meta_image_unref(meta->now);
    cnk_free(meta);
}

const char *cnk_meta_newer(const cnk_meta *meta) { return meta->newer; }

cnk_meta_image *cnk_meta_image_now(const cnk_meta *meta) { return meta->now; }

/* The last command lacks its image only after a failed allocation. */
cnk_meta_image *cnk_meta_image_head(const cnk_meta *meta) {
    for (cnk_list *node = meta->ahead.prev; node != &meta->ahead; node = node->prev)
        if (ahead_of(node)->image) return ahead_of(node)->image;
    return meta->now;
}

static bool features_allowed(const cnk_meta_image *before, const cnk_meta_image *after) {
    for (int i = 0; i < CNK_FEATURE_COUNT; i++)
        if (after->features[i] > before->features[i] &&
            !cnk_meta_feature_allowed(after->features, (cnk_feature)i, after->features[i]))
            return false;
    return true;
}

int cnk_meta_propose(cnk_meta *meta, cnk_replica *replica, const cnk_meta_command *command, uint64_t *ret_index) {
    const cnk_writer *bytes = &command->bytes;
    if (bytes->error != 0) return bytes->error;
    if (meta->refuses) return CHRONIK_ENOTCONTROLLER;
    if (!cnk_list_empty(&meta->ahead) && ahead_of(meta->ahead.prev)->image == NULL) {
        (void)rebuild(meta, meta->ahead.prev);
        return CHRONIK_ENOMEM; /* the command was made for an older head */
    }

    ahead *a = ahead_new(bytes->data, bytes->len);
    if (a == NULL) return CHRONIK_ENOMEM;
    int rc = apply_to_copy(meta, cnk_meta_image_head(meta), bytes->data, bytes->len, &a->image);
    if (rc == 0 && !features_allowed(cnk_meta_image_head(meta), a->image)) rc = CHRONIK_EUNSUPPORTED;
    if (rc == 0) rc = cnk_replica_propose_command(replica, bytes->data, bytes->len, &a->index);
    if (rc != 0) {
        ahead_free(a);
        return rc == CHRONIK_ENOTLEADER ? CHRONIK_ENOTCONTROLLER : rc;
    }
    a->image->version = a->index;
    cnk_list_push_back(&meta->ahead, &a->node);
    *ret_index = a->index;
    return 0;
}

void cnk_meta_lead(cnk_meta *meta, bool leads) { meta->refuses = !leads; }

/* Returns the head as an image that nobody else has. The last command loses it. */
static int take_head(cnk_meta *meta, cnk_meta_image **ret_image) {
    int rc = rebuild(meta, meta->ahead.prev);
    if (rc != 0) return rc;
    if (cnk_list_empty(&meta->ahead)) return cnk_meta_image_copy(meta->now, ret_image);

    ahead *last = ahead_of(meta->ahead.prev);
    if (atomic_load(&last->image->refs) == 1)
        *ret_image = cnk_meta_image_ref(last->image);
    else
        rc = cnk_meta_image_copy(last->image, ret_image);
    if (rc != 0) return rc;

    cnk_meta_image_unref(last->image);
    last->image = NULL;
    return 0;
}

int cnk_meta_received(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    cnk_meta *meta = arg;
    (void)replica;
    ahead *a = ahead_new(command, len);
    if (a == NULL) return CHRONIK_ENOMEM;

    int rc = take_head(meta, &a->image);
    if (rc == 0) rc = apply_in_place(meta, a->image, command, len);
    if (rc != 0) {
        ahead_free(a);
        (void)rebuild(meta, meta->ahead.prev);
        return rc;
    }

    a->index = a->image->version = index;
    cnk_list_push_back(&meta->ahead, &a->node);
    return 0;
}

int cnk_meta_committing(cnk_meta *meta, uint64_t commit_index) {
    cnk_list *last = &meta->ahead;
    while (last->next != &meta->ahead && ahead_of(last->next)->index <= commit_index) last = last->next;

    const int rc = rebuild(meta, last);
    if (rc == 0) (void)rebuild(meta, meta->ahead.prev);
    return rc;
}

int cnk_meta_apply(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    cnk_meta *meta = arg;
    (void)replica;
    cnk_meta_image *image = NULL;
    if (cnk_list_empty(&meta->ahead)) { /* recovery */
        int rc = apply_to_copy(meta, meta->now, command, len, &image);
        if (rc != 0) return rc;
        image->version = index;
        cnk_meta_image_unref(meta->now);
        meta->now = image;
        return 0;
    }
    ahead *a = ahead_of(cnk_list_pop_front(&meta->ahead));
    CNK_ASSERT(a->index == index);
    CNK_ASSERT(a->image || !cnk_list_empty(&meta->ahead)); /* a later command of this commit has the image */
    if (a->image) {
        cnk_meta_image_unref(meta->now);
        meta->now = cnk_meta_image_ref(a->image);
        meta->options.published(meta->options.arg, meta->now);
    }
    ahead_free(a);
    return 0;
}

int cnk_meta_snapshot(void *arg, cnk_writer *out) {
    cnk_meta *meta = arg;
    cnk_meta_image_write(meta->now, out);
    return out->error;
}

int cnk_meta_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index) {
    cnk_meta *meta = arg;
    cnk_meta_image *empty = NULL, *image = NULL;
    int rc = cnk_meta_image_empty(&empty);
    if (rc == 0) cnk_meta_group_defaults_resolve(empty, &meta->options);
    if (rc == 0) rc = apply_to_copy(meta, empty, state, len, &image);
    cnk_meta_image_unref(empty);
    if (rc != 0) return rc;
    image->version = applied_index;
    cnk_meta_users_date_snapshot(image, meta->now);
    cnk_meta_image_keep_leaders(image, meta->now);
    cnk_meta_image_unref(meta->now);
    meta->now = image;
    return 0;
}

void cnk_meta_truncated(cnk_meta *meta, uint64_t last_index_kept) {
    while (!cnk_list_empty(&meta->ahead) && ahead_of(meta->ahead.prev)->index > last_index_kept) {
        ahead *a = ahead_of(meta->ahead.prev);
        cnk_list_remove(&a->node);
        ahead_free(a);
    }
    (void)rebuild(meta, meta->ahead.prev);
}

/* Gives the command at `node` its image, if it has none. The list's head stands for `now`. Returns 0 or ENOMEM. */
static int rebuild(cnk_meta *meta, cnk_list *node) {
    cnk_list *at = node;
    while (at != &meta->ahead && ahead_of(at)->image == NULL) at = at->prev;
    if (at == node) return 0;

    cnk_meta_image *image = NULL;
    int rc = cnk_meta_image_copy(at == &meta->ahead ? meta->now : ahead_of(at)->image, &image);
    while (rc == 0 && at != node) {
        at = at->next;
        rc = apply_in_place(meta, image, ahead_of(at)->command, ahead_of(at)->len);
        image->version = ahead_of(at)->index;
    }
    if (rc != 0) {
        cnk_meta_image_unref(image);
        return rc;
    }

    ahead_of(node)->image = image;
    for (at = node->next; at != &meta->ahead; at = at->next) { /* these do not descend from it */
        cnk_meta_image_unref(ahead_of(at)->image);
        ahead_of(at)->image = NULL;
    }
    return 0;
}

/* Deleted topics give way to new ones: housekeeping/purger.c. */
static size_t live_partitions(const cnk_meta_image *image) {
    return image->partition_count - image->deleted_partition_count;
}

/* After an error the image is half changed, and must be freed. */
static int apply_in_place(cnk_meta *meta, cnk_meta_image *image, const uint8_t *command, size_t len) {
    const cnk_meta_image before = {.version = image->version, .users = image->users};
    const size_t live_before = live_partitions(image);
    if (before.users) atomic_fetch_add_explicit(&before.users->refs, 1, memory_order_relaxed);

    int rc = cnk_meta_image_reserve(image, cnk_meta_count_topics(command, len));
    if (rc == 0) rc = cnk_meta_image_apply(image, &meta->options, command, len, meta->newer);
    if (rc == 0 && live_partitions(image) > CNK_META_PARTITIONS_MAX && live_partitions(image) > live_before)
        rc = CHRONIK_ETOOLARGE;
    if (rc == 0) cnk_meta_users_date(image, &before);

    cnk_meta_users_unref(before.users);
    return rc;
}

static int apply_to_copy(cnk_meta *meta, const cnk_meta_image *from, const uint8_t *command, size_t len,
                         cnk_meta_image **ret_image) {
    cnk_meta_image *image = NULL;
    int rc = cnk_meta_image_copy(from, &image);
    if (rc == 0) rc = apply_in_place(meta, image, command, len);
    if (rc != 0) {
        cnk_meta_image_unref(image);
        return rc;
    }
    *ret_image = image;
    return 0;
}

static ahead *ahead_new(const uint8_t *command, size_t len) {
    ahead *a = cnk_calloc(1, sizeof *a + len);
    if (a == NULL) return NULL;

    a->len = len;
    if (len > 0) memcpy(a->command, command, len);
    return a;
}

static void ahead_free(ahead *a) {
    cnk_meta_image_unref(a->image);
    cnk_free(a);
}
