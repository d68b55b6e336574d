/* See in_force_file.h. */
#include "assembly/wiring/in_force_file.h"

#include <inttypes.h>
#include <string.h>

#include "broker/core/first_shard.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/node.h"
#include "platform/base/put.h"
#include "platform/base/siphash.h"
#include "replication/meta/tiering.h"
#include "platform/io/small_file.h"

enum { TEXT_BYTES_MAX = 1 << 20 };

static void put_stored(cnk_writer *text, const cnk_meta_image *image, int32_t node, const char *origin) {
    const cnk_meta_broker *row = cnk_meta_broker_find(image, node);
    for (size_t i = 0; row && i < row->config_count; i++) {
        const cnk_conf_option *option = cnk_conf_option_find(row->configs[i].name);
        if (!option || (option->flags & CNK_CONF_SECRET)) continue;
        cnk_putf(text, "%s\t", option->name);
        cnk_write_bytes(text, row->configs[i].value, strcspn(row->configs[i].value, "\t\n"));
        cnk_putf(text, "\t%s\n", origin);
    }
}

static void put_default(cnk_writer *text, const cnk_conf *conf, cnk_conf_id id, int64_t value) {
    if (cnk_conf_source_of(conf, id) == CNK_CONF_FROM_DEFAULT && value != cnk_conf_int(conf, id))
        cnk_putf(text, "%s\t%" PRId64 "\t" CNK_IN_FORCE_DEFAULT "\n", cnk_conf_option_at(id)->name, value);
}

/* The first line of a name counts. */
static void put_all(const chronik_node *node, const cnk_shard *shard, cnk_writer *text) {
    const cnk_meta_image *image = cnk_shard_image(shard);
    const cnk_conf *conf = node->rt.conf;
    put_stored(text, image, node->rt.identity.node_id, CNK_IN_FORCE_DYNAMIC);
    put_stored(text, image, CNK_META_ALL_BROKERS, CNK_IN_FORCE_DYNAMIC);
    put_stored(text, image, CNK_META_FOUNDED, CNK_IN_FORCE_DEFAULT);
    cnk_put(text, "undo.ms\t0\t" CNK_IN_FORCE_DEFAULT "\n");
    cnk_putf(text, "node.id\t%d\t" CNK_IN_FORCE_DEFAULT "\n", (int)node->rt.identity.node_id);

    if (image->features[CNK_FEATURE_SEGMENTS] > 0 || image->store_tiers)
        cnk_put(text, "log.retention.hours\t-1\t" CNK_IN_FORCE_DEFAULT "\n");
    if (cnk_meta_is_backups_only(image)) cnk_put(text, "object.store.tiering\tfalse\t" CNK_IN_FORCE_DEFAULT "\n");
    put_default(text, conf, CNK_CONF_WAL_ROTATION_SIZE, (int64_t)node->in_force.wal_file_bytes);
    put_default(text, conf, CNK_CONF_WAL_BUDGET, (int64_t)node->in_force.wal_budget_bytes);

    const cnk_conf_option *o;
    for (size_t i = 0; (o = cnk_conf_option_at(i)) != NULL; i++)
        if (o->type == CNK_CONF_BYTES) put_default(text, conf, o->id, cnk_budget_option(&node->rt.budget, conf, o->id));
}

/* After a failure there is no file, since an old one would be believed. */
static int64_t write_file(chronik_job *job) {
    const chronik_node *node = CNK_CONTAINER(job, chronik_node, in_force.job);
    const cnk_writer *text = &node->in_force.text;
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    const cnk_small_file file = cnk_small_file_of(node->rt.io, dir, CNK_FILE_IN_FORCE);

    if (text->error || cnk_small_file_write(file, text->data, text->len, NULL)) (void)cnk_small_file_remove(file, NULL);
    return CHRONIK_JOB_DONE;
}

static void on_written(chronik_job *job);

/* The shard is held until no write is left. */
static void write_if_changed(chronik_node *node) {
    static const uint64_t seed[2] = {0};
    cnk_in_force_file *f = &node->in_force;
    cnk_shard *shard = node->rt.shards[0].broker;
    cnk_writer_growing(&f->text, TEXT_BYTES_MAX);
    put_all(node, shard, &f->text);

    const uint64_t hash = f->text.error ? 0 : cnk_siphash_of(seed, f->text.data, f->text.len).part[0];
    f->is_writing = hash != f->text_hash;
    if (!f->is_writing) {
        cnk_writer_free(&f->text);
        cnk_broker_first_release(shard);
        return;
    }

    f->text_hash = hash;
    f->job = (chronik_job){.loop = cnk_shard_loop(shard), .step = write_file, .done = on_written};
    node->rt.io->jobs_ops->submit(node->rt.io->jobs, CHRONIK_LANE_READ, &f->job);
}

static void on_written(chronik_job *job) {
    chronik_node *node = CNK_CONTAINER(job, chronik_node, in_force.job);
    cnk_writer_free(&node->in_force.text);
    write_if_changed(node);
}

void cnk_node_in_force_write(chronik_node *node) {
    if (atomic_load(&node->rt.state) != CNK_RUNTIME_READY || node->in_force.is_writing || cnk_node_only_looks(node))
        return;
    if (cnk_broker_first_hold(node->rt.shards[0].broker)) write_if_changed(node);
}
