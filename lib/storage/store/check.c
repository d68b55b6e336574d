/* Tries a store out: will it do for Chronik? Any store, through its table alone. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "storage/store/internal.h"

enum { BYTES = 100000, PART_AT = 54321, PART_BYTES = 4096, KEY_BYTES = 64, CLOCK_MS = 60000 };

typedef struct check {
    const chronik_store_ops *ops;
    void *self;
    void (*line)(void *arg, const char *text);
    void *arg;
    chronik_error *err;
    char prefix[KEY_BYTES / 2], key[KEY_BYTES], bad_key[KEY_BYTES];
    uint8_t *bytes, *room; /* BYTES, and one more to read too much */
    int found;             /* how often a list had the object */
    int64_t length, time_ms;
} check;

static int put(const check *c, const char *key, size_t len, uint32_t crc_change, int only_new, chronik_error *err) {
    chronik_store_body body = cnk_store_body(c->bytes, len);
    body.crc32c ^= crc_change;
    return c->ops->put(c->self, key, &body, only_new, err);
}

/* A store that does what it should not. */
static int unfit(const check *c, const char *why) {
    return cnk_error(c->err, CHRONIK_EUNSUPPORTED, 0, "this store will not do: %s", why);
}

/* ---- the trials: 0: good; 1: not good, and told; else an error ---------------------------------------------------- */

static int writes(check *c) {
    const int rc = put(c, c->key, BYTES, 0, 1, c->err);
    return rc == CHRONIK_EEXIST ? 0 : rc; /* its answer was lost, and it has been written again */
}

static int reads(check *c) {
    uint64_t length = 0;
    const int64_t n = c->ops->get(c->self, c->key, 0, c->room, BYTES + 1, c->err, &length);
    if (n == CHRONIK_ENOTFOUND) return unfit(c, "an object that has just been written is not there");
    if (n < 0) return (int)n;
    return n == BYTES && length == BYTES && memcmp(c->room, c->bytes, BYTES) == 0
               ? 0
               : unfit(c, "an object is read, and is not what was written");
}

static int reads_parts(check *c) {
    uint64_t length = 0;
    const int64_t n = c->ops->get(c->self, c->key, PART_AT, c->room, PART_BYTES, c->err, &length);
    if (n < 0) return (int)n;
    if (n != PART_BYTES || length != BYTES || memcmp(c->room, c->bytes + PART_AT, PART_BYTES) != 0)
        return unfit(c, "a part of an object is read, and is another one");
    const int64_t end = c->ops->get(c->self, c->key, BYTES, c->room, 1, c->err, NULL);
    return end > 0 ? unfit(c, "an object goes on behind its end") : (int)end;
}

static int keeps_objects(check *c) {
    const int rc = put(c, c->key, BYTES / 2, 0, 1, c->err);
    if (rc == CHRONIK_EEXIST) return reads(c);
    if (rc) return rc;
    c->line(c->arg,
            "It replaces objects though asked not to (put if absent): it is unprotected against a second cluster.");
    return 1;
}

static int checks_sums(check *c) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = put(c, c->bad_key, BYTES, 1, 0, &why);
    if (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOMEM) return cnk_error_because(c->err, rc, &why);
    if (rc) return 0;
    c->line(c->arg,
            "It takes bytes that do not fit their checksum: what is damaged on the way is noticed when it is read.");
    return 1;
}

static int on_object(void *arg, const chronik_store_object *object) {
    check *c = arg;
    if (strcmp(object->key, c->key) != 0) return 0;
    c->found++;
    c->length = (int64_t)object->length, c->time_ms = object->time_ms;
    return 0;
}

static int lists(check *c) {
    c->found = 0;
    const int rc = c->ops->list(c->self, c->prefix, NULL, on_object, c, c->err);
    if (rc) return rc;
    return c->found == 1 ? 0 : unfit(c, "an object that has just been written is not in the list");
}

static int has_the_time(check *c) {
    char text[160];
    const int64_t ahead = cnk_store_now_ms() - c->time_ms;
    if (ahead > -CLOCK_MS && ahead < CLOCK_MS) return 0;
    snprintf(text, sizeof text, "Its clock and this machine's are %" PRId64 " s apart: set the one that is wrong.",
             (ahead < 0 ? -ahead : ahead) / 1000);
    c->line(c->arg, text);
    return 1;
}

static int removes(check *c) {
    int rc = c->ops->remove(c->self, c->key, c->err);
    if (!rc) rc = c->ops->remove(c->self, c->bad_key, c->err);
    if (rc) return rc;
    chronik_error why = CHRONIK_ERROR_INIT;
    const int64_t n = c->ops->get(c->self, c->key, 0, c->room, 1, &why, NULL);
    if (n >= 0) return unfit(c, "an object is there after it has been removed");
    if (n != CHRONIK_ENOTFOUND) return cnk_error_because(c->err, (int)n, &why);
    c->found = 0;
    rc = c->ops->list(c->self, c->prefix, NULL, on_object, c, c->err);
    return rc || !c->found ? rc : unfit(c, "an object is in the list after it has been removed");
}

static const struct trial {
    int (*run)(check *c);
    const char *good;
} trials[] = {{writes, "It takes objects."},
              {reads, "It gives them back."},
              {reads_parts, "It reads parts of them."},
              {keeps_objects, "It does not replace one when asked not to (put if absent)."},
              {checks_sums, "It refuses bytes that do not fit their checksum."},
              {lists, "It lists what has just been written."},
              {has_the_time, "Its clock agrees with this machine's."},
              {removes, "It removes objects."}};

/* After a failure: what may be there goes. */
static void clean_up(const check *c) {
    const char *const keys[] = {c->key, c->bad_key};
    for (int i = 0; i < 2; i++) {
        char text[KEY_BYTES + 64];
        if (c->ops->remove(c->self, keys[i], NULL) == 0) continue;
        snprintf(text, sizeof text, "The object %s may be left behind: it cannot be removed now.", keys[i]);
        c->line(c->arg, text);
    }
}

int cnk_store_check(const cnk_store *store, uint64_t nonce, void (*line)(void *arg, const char *text), void *arg,
                    chronik_error *err) {
    check c = {.ops = store->ops, .self = store->self, .line = line, .arg = arg, .err = err};
    cnk_rng rng;
    int rc = CHRONIK_ENOMEM;
    snprintf(c.prefix, sizeof c.prefix, "chronik-check-%016" PRIx64, nonce);
    snprintf(c.key, sizeof c.key, "%s/object", c.prefix);
    snprintf(c.bad_key, sizeof c.bad_key, "%s/wrong", c.prefix);
    c.bytes = cnk_malloc(BYTES), c.room = cnk_malloc(BYTES + 1);
    if (!c.bytes || !c.room) {
        (void)cnk_error(err, rc, 0, "out of memory");
        goto out;
    }
    cnk_rng_seed(&rng, nonce);
    cnk_rng_fill(&rng, c.bytes, BYTES);
    rc = 0;
    for (size_t i = 0; rc >= 0 && i < sizeof trials / sizeof *trials; i++) {
        rc = trials[i].run(&c);
        if (rc == 0) line(arg, trials[i].good);
        if (rc < 0 && i > 0) clean_up(&c); /* the first has written nothing */
    }
    if (rc > 0) rc = 0;
out:
    cnk_free(c.bytes);
    cnk_free(c.room);
    return rc;
}
