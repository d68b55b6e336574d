#include "sim/store_sim.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"

typedef struct object {
    struct object *next; /* by key */
    char *key;
    uint8_t *bytes; /* NULL: a request to delete */
    uint64_t len;
    int64_t time;
    bool only_new; /* of a request */
} object;

struct sim_store {
    object *first;
    object *late; /* requests that have failed, and are still on their way */
    bool delays;
    int64_t time; /* counts the objects that have arrived */
    uint64_t changes, gets;
    cnk_rng rng;
};

static object **find(sim_store *s, const char *key) {
    object **at = &s->first;
    while (*at && strcmp((*at)->key, key) < 0) at = &(*at)->next;
    return at;
}

static bool is_there(object *const *at, const char *key) { return *at && strcmp((*at)->key, key) == 0; }

static void delete (object **at) {
    object *o = *at;
    *at = o->next;
    free(o->key);
    free(o->bytes);
    free(o);
}

sim_store *sim_store_new(uint64_t seed) {
    sim_store *s = calloc(1, sizeof *s);
    cnk_rng_seed(&s->rng, seed);
    return s;
}

void sim_store_free(sim_store *s) {
    while (s && s->first) delete (&s->first);
    while (s && s->late) delete (&s->late);
    free(s);
}

void sim_store_delay(sim_store *s) { s->delays = true; }
uint64_t sim_store_changes(const sim_store *s) { return s->changes; }
uint64_t sim_store_gets(const sim_store *s) { return s->gets; }

void sim_store_lose(sim_store *s, const char *key, uint64_t left) {
    object **at = find(s, key);
    if (!is_there(at, key)) abort();
    if (left == 0)
        delete (at);
    else
        (*at)->len = left;
}

/* Takes the request. */
static int carry_out(sim_store *s, object *request) {
    object **at = find(s, request->key);
    const bool refused = request->only_new && is_there(at, request->key);
    if (!refused && is_there(at, request->key)) delete (at);
    if (refused || !request->bytes) {
        delete (&request);
        return refused ? CHRONIK_EEXIST : 0;
    }
    request->time = ++s->time;
    request->next = *at;
    *at = request;
    return 0;
}

static void arrive(sim_store *s, object **at) {
    object *request = *at;
    *at = request->next;
    (void)carry_out(s, request);
}

void sim_store_settle(sim_store *s) {
    while (s->late) arrive(s, &s->late);
}

/* The way to the store and back: as long as a call of the disk, in which the machine may stop. */
static int travel(const sim_store_door *d, chronik_error *err) {
    chronik_disk_space space;
    if (!d->world) return 0;
    const chronik_io *io = sim_world_io(d->world);
    (void)io->disk_ops->space(io->disk, "packs", NULL, &space);
    if (sim_world_dead(d->world)) return cnk_error(err, CHRONIK_EAGAIN, 0, "the machine has stopped");
    if (d->store->late && cnk_rng_chance(&d->store->rng, 1, 30)) arrive(d->store, &d->store->late);
    return *d->faulty && cnk_rng_chance(&d->store->rng, 1, 12)
               ? cnk_error(err, CHRONIK_EAGAIN, 0, "the store does not answer")
               : 0;
}

/* Takes the bytes. A request that has left a living machine may arrive although it has failed. */
static int send_request(const sim_store_door *d, object request, const char *key, chronik_error *err) {
    sim_store *s = d->store;
    const bool left = !sim_world_dead(d->world);
    int rc = travel(d, err);
    if (rc == 0 && s->delays && *d->faulty && strstr(key, "/lists/") && cnk_rng_chance(&s->rng, 1, 3))
        rc = cnk_error(err, CHRONIK_EAGAIN, 0, "the store does not answer"); /* these are few, and matter most */
    object *o = malloc(sizeof *o);
    *o = request;
    o->key = strdup(key);
    s->changes += left;
    if (rc == 0) {
        rc = carry_out(s, o);
        return rc ? rc : travel(d, err);
    }
    if (left && s->delays) {
        o->next = s->late;
        s->late = o;
    } else {
        delete (&o);
    }
    return rc;
}

static int store_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    const sim_store_door *d = self;
    uint8_t *bytes = malloc(body->length + 1);
    int rc = 0;
    for (uint64_t pos = 0; rc == 0 && pos < body->length;) { /* in pieces, as they are sent */
        const uint64_t left = body->length - pos, n = left < 10000 ? left : 10000;
        rc = body->read(body->arg, pos, bytes + pos, (size_t)n);
        pos += n;
    }
    if (rc == 0 && cnk_crc32c(0, bytes, body->length) != body->crc32c)
        rc = cnk_error(err, CHRONIK_ECORRUPT, 0, "%s: the bytes do not fit their CRC", key);
    if (rc != 0) {
        free(bytes);
        return rc;
    }
    rc = send_request(d, (object){.bytes = bytes, .len = body->length, .only_new = only_new}, key, err);
    if (rc == CHRONIK_EAGAIN && strstr(key, "/parts/") && d->store->changes % 3 == 0)
        return cnk_error(err, CHRONIK_ENOSPC, 0, "the store is full"); /* the node then deletes what it can */
    return rc == 0 && only_new && cnk_rng_chance(&d->store->rng, 1, 8) ? CHRONIK_EEXIST : rc;
}

static int64_t store_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                         uint64_t *ret_length) {
    const sim_store_door *d = self;
    sim_store *s = d->store;
    const int rc = travel(d, err);
    if (rc) return rc;
    s->gets++;
    object *const *at = find(s, key);
    if (!is_there(at, key)) return cnk_error(err, CHRONIK_ENOTFOUND, 0, "%s: there is no such object", key);
    const uint64_t left = pos < (*at)->len ? (*at)->len - pos : 0;
    if (len > left) len = (size_t)left;
    if (len > 0) memcpy(buf, (*at)->bytes + pos, len);
    if (ret_length) *ret_length = (*at)->len;
    return (int64_t)len;
}

static int store_list(void *self, const char *prefix, const char *after,
                      int (*each)(void *arg, const chronik_store_object *object), void *arg, chronik_error *err) {
    const sim_store_door *d = self;
    sim_store *s = d->store;
    int rc = travel(d, err);
    for (const object *o = s->first; o && rc == 0; o = o->next) {
        const chronik_store_object row = {sizeof row, o->key, o->len, o->time};
        if (strncmp(o->key, prefix, strlen(prefix)) == 0 && (!after || strcmp(o->key, after) > 0)) rc = each(arg, &row);
    }
    return rc;
}

static int store_remove(void *self, const char *key, chronik_error *err) {
    return send_request(self, (object){0}, key, err);
}

cnk_store sim_store_of(sim_store_door *door) {
    static const chronik_store_ops ops = {sizeof ops, store_put, store_get, store_list, store_remove};
    return (cnk_store){.ops = &ops, .self = door};
}

size_t sim_store_count(const sim_store *s, const char *prefix) {
    size_t n = 0;
    for (const object *o = s->first; o; o = o->next) n += strncmp(o->key, prefix, strlen(prefix)) == 0;
    return n;
}
