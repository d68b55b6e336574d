/* Why a consumer group lags, in one sentence: the first that holds.
 *
 *     dead letters cannot be written · a streams topic is missing · a member keeps a partition · a message fails again and again · all locks are taken ·
 *     a queue has other trouble ·
 *     nobody is in the group · its members get their partitions · nobody has a partition · one partition, or all of them, stand still · an open transaction holds readers back ·
 *     it keeps up · one partition gets most of the messages · it reads less than is produced · it catches up
 *
 * Further sentences say what the sum lacks: commits beyond the end, partitions without a commit, and topics that the user may not describe.
 * Deleted offsets and the gap of a recovery count in the lag, but not as messages.
 *
 * Rates need two looks. Samples of the last minute are kept for the groups that somebody looks at, LAG_GROUPS_MAX of them.
 *
 * Owner: shard 0's thread. */
#include "http/console/lag.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "http/console/console.h"
#include "platform/base/mem.h"

enum {
    STILL_MS = 20000, /* committed nothing for so long: consumers mostly commit each 5 s */
    SAMPLE_MS = 5000, /* between samples */
    FAILING_DELIVERIES = 3,
    SAMPLES = 12
};

/* ---- how it is written ------------------------------------------------------------------------------------------------ */

static void put(lag_says *to, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void put(lag_says *to, const char *format, ...) {
    const size_t len = strlen(to->because);
    va_list args;
    va_start(args, format);
    vsnprintf(to->because + len, sizeof to->because - len, format, args);
    va_end(args);
}

static void put_count(lag_says *to, int64_t n, const char *what) {
    char digits[24], text[32];
    size_t at = 0;
    const int len = snprintf(digits, sizeof digits, "%" PRId64, n);
    for (int i = 0; i < len; i++) {
        if (i > 0 && (len - i) % 3 == 0) text[at++] = ',';
        text[at++] = digits[i];
    }
    text[at] = '\0';
    put(to, what ? "%s %s%s" : "%s", text, what, n == 1 ? "" : "s");
}

static void put_span(lag_says *to, int64_t ms) {
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{86400000, "day"}, {3600000, "hour"}, {60000, "minute"}, {1000, "second"}};
    size_t i = 0;
    while (i < 3 && ms < 2 * units[i].ms) i++;
    put_count(to, ms / units[i].ms, units[i].name);
}

static void put_partition(lag_says *to, const lag_view *v, const page_offset *o) {
    if (v->several)
        put(to, "%s/%" PRId32, o->base.topic.p, o->base.partition);
    else
        put(to, "partition %" PRId32, o->base.partition);
}

/* ---- what is known ---------------------------------------------------------------------------------------------------- */

static bool is_held(const page_offset *o) {
    return cnk_console_unread(o) > 0 && o->base.commit + o->base.lag.skipped >= o->base.stable;
}

static bool is_still(const lag_view *v, const page_offset *o) {
    return !o->base.queue && o->waits && !is_held(o) && v->now_ms - o->base.commit_ms > STILL_MS;
}

static const page_offset *first_that(const lag_view *v, bool (*is)(const lag_view *v, const page_offset *o),
                                     size_t *ret_count) {
    const page_offset *first = NULL;
    *ret_count = 0;
    for (size_t i = 0; i < v->count; i++) {
        if (!is(v, &v->rows[i])) continue;
        if (!first || cnk_console_unread(&v->rows[i]) > cnk_console_unread(first)) first = &v->rows[i];
        ++*ret_count;
    }
    return first;
}

static bool lags(const lag_view *v, const page_offset *o) {
    (void)v;
    return cnk_console_unread(o) > 0 && !cnk_console_is_uncommitted(o);
}
static bool waits(const lag_view *v, const page_offset *o) {
    (void)v;
    return o->waits;
}
static bool is_orphan(const lag_view *v, const page_offset *o) {
    (void)v;
    return cnk_console_unread(o) > 0 && o->member == 0;
}
static bool held(const lag_view *v, const page_offset *o) {
    (void)v;
    return is_held(o);
}

static bool is_beyond_end(const lag_view *v, const page_offset *o) {
    (void)v;
    return cnk_console_is_beyond_end(o);
}

static bool is_revoking(const lag_view *v, const page_offset *o) {
    (void)v;
    return o->revoking;
}
static bool lacks_letters(const lag_view *v, const page_offset *o) {
    (void)v;
    return o->base.queue && o->base.queue->letter_why.p;
}
static bool stops_keys(const lag_view *v, const page_offset *o) {
    (void)v;
    return o->base.queue && o->base.queue->stopped > 0;
}
static bool is_failing(const lag_view *v, const page_offset *o) {
    return v->members > 0 && o->base.queue && o->base.queue->failing_deliveries >= FAILING_DELIVERIES;
}
static bool is_full(const lag_view *v, const page_offset *o) {
    return v->members > 0 && o->base.queue && o->base.queue->full && o->base.queue->waiting > 0;
}
static bool has_trouble(const lag_view *v, const page_offset *o) {
    (void)v;
    return o->base.queue && o->base.queue->trouble.p && !o->base.queue->full;
}

/* A queue finishes messages out of order, so its start says little about its speed. */
static int64_t progress(const page_offset *o) {
    return o->base.queue ? o->base.end - o->base.queue->lag : o->base.commit;
}

/* ---- the sentences ---------------------------------------------------------------------------------------------------- */

/* *ret_most: whose partition has got more than half of the new messages, with the lag to show for it. */
static const page_offset *crowded(const lag_view *v, int64_t lag) {
    for (size_t i = 0; i < v->count && v->rates.known && v->count > 2; i++) {
        const page_offset *o = &v->rows[i];
        if (!o->base.queue && o->made * 5 > v->rates.made * 3 && cnk_console_unread(o) * 2 > lag) return o;
    }
    return NULL;
}

static void put_rates(lag_says *to, const lag_view *v) {
    put(to, "It reads ");
    put_count(to, v->rates.read * 1000 / v->rates.ms, NULL);
    put(to, " a second, and ");
    put_count(to, v->rates.made * 1000 / v->rates.ms, NULL);
    put(to, " are produced. ");
}

static void say_speed(lag_says *to, const lag_view *v, int64_t lag) {
    const page_offset *most = crowded(v, lag);
    if (!v->rates.known) {
        to->title = "It is behind.";
        put_count(to, lag, "message");
        put(to, lag == 1 ? " waits." : " wait.");
        put(to, " Its reading rate will be known in a few seconds.");
    } else if (most) {
        to->title = "One partition gets most of the messages.";
        to->at = most;
        put(to, "%d %% go to ", (int)(most->made * 100 / v->rates.made));
        put_partition(to, v, most);
        put(to, ", where only one member can read them. The messages' keys decide that.");
    } else if (v->rates.read * 50 <= v->rates.made * 51) {
        to->title = "It reads less than is produced.";
        put_rates(to, v);
        if (v->rows[0].base.queue)
            put(to, "More members would help: they share the partitions.");
        else if (v->members < v->count)
            put(to, "More members would help: there are %zu for %zu partitions.", v->members, v->count);
        else
            put(to, "More members would not help: each partition has one already.");
    } else {
        to->title = "It catches up.";
        put_rates(to, v);
        put(to, "Done in about ");
        put_span(to, lag * v->rates.ms / (v->rates.read - v->rates.made));
        put(to, ".");
    }
}

static void say_still(lag_says *to, const lag_view *v, const page_offset *o, size_t count) {
    to->title = count == 1         ? "Stuck at one message."
                : count < v->count ? "Some partitions stand still."
                                   : "It stands still.";
    if (count == 1) {
        put_partition(to, v, o);
        to->because[0] = v->several ? to->because[0] : 'P';
    } else {
        put_count(to, (int64_t)count, "partition");
    }
    put(to, count == 1 ? " has stood still for " : " have stood still for ");
    put_span(to, v->now_ms - o->base.commit_ms);
    put(to, count < v->count ? "; the others go on." : ".");
    put(to, count == 1 ? " Its member is in the group, but does not get past the message."
                       : " The members are there, but commit nothing.");
}

/* The troubles of consumer, share and streams groups. False: it has none. */
static bool say_by_type(lag_says *to, const lag_view *v) {
    size_t count;
    const page_offset *o = first_that(v, lacks_letters, &count);
    if (o) {
        to->title = "Dead letters cannot be written.";
        put(to, "In ");
        put_partition(to, v, o);
        put(to, ", %s.", o->base.queue->letter_why.p);
    } else if (v->lacks_topic) {
        to->title = "A topic of the application is missing.";
        put(to, "Or it has the wrong number of partitions. No task runs until then. The application's log names the "
                "topic.");
    } else if ((o = first_that(v, is_revoking, &count))) {
        to->title = "A member has not given up a partition.";
        put(to, "No other member gets ");
        put_partition(to, v, o);
        put(to, " until this one polls again, or its max.poll.interval.ms ends.");
    } else if ((o = first_that(v, stops_keys, &count))) {
        to->title = count == 1 && o->base.queue->stopped == 1 ? "A key is stopped." : "Keys are stopped.";
        put(to, "In ");
        put_partition(to, v, o);
        put(to, ": %s", o->base.queue->trouble.p ? o->base.queue->trouble.p : "A job has failed for good.");
    } else if ((o = first_that(v, is_failing, &count))) {
        to->title = "A message fails again and again.";
        to->failing = true;
        put(to, "Offset %" PRId64 " of ", o->base.queue->failing_offset);
        put_partition(to, v, o);
        put(to, " has been delivered %d times. It is given up at share.delivery.count.limit.",
            o->base.queue->failing_deliveries);
    } else if ((o = first_that(v, is_full, &count))) {
        const bool locks = o->base.queue->locked > o->base.queue->delayed + o->base.queue->archiving;
        to->title = locks ? "All locks are taken." : "Too many messages are unfinished.";
        put_count(to, o->base.queue->waiting, "message");
        put(to, " in ");
        put_partition(to, v, o);
        put(to, " must wait until earlier ones are finished.%s",
            locks ? " Acknowledge sooner, or raise share.partition.max.record.locks." : "");
        if (!locks && o->base.queue->trouble.p) put(to, " %s", o->base.queue->trouble.p);
    } else if ((o = first_that(v, has_trouble, &count))) {
        to->title = "Some messages cannot be delivered.";
        put(to, "In ");
        put_partition(to, v, o);
        put(to, ": %s", o->base.queue->trouble.p);
    } else {
        return false;
    }
    to->at = to->failing ? o : NULL;
    return true;
}

static void say_cause(const lag_view *v, const page_lag *sum, lag_says *ret) {
    size_t count;
    const int64_t lag = cnk_lag_readable(sum->lag);
    *ret = (lag_says){.title = "It keeps up.", .at = first_that(v, lags, &count)};
    const page_offset *o;
    if (say_by_type(ret, v)) return;
    if (v->count == 0 && v->hides_topics) {
        ret->title = "It reads no topic that you may see.";
    } else if (v->members == 0) {
        ret->title = "Nobody is in the group.";
        if (lag > 0) put_count(ret, lag, "message");
        put(ret, lag == 0 ? "No messages are waiting" : lag == 1 ? " waits" : " wait");
        put(ret, sum->uncommitted > 0 ? " behind its commits." : ".");
    } else if (v->settles || v->count == 0) {
        ret->title = v->settles ? "Its members are being given their partitions." : "Its members have no partitions.";
        put(ret, v->settles ? "This happens when a member joins or leaves, and takes a few seconds."
                            : "Their topic does not exist, or they have not subscribed to one.");
    } else if ((o = first_that(v, is_orphan, &count))) {
        ret->title = "Nobody reads one of the partitions.";
        ret->at = o;
        put_count(ret, cnk_console_unread(o), "message");
        put(ret, " in ");
        put_partition(ret, v, o);
        put(ret, ", which no member of the group has.");
    } else if ((o = first_that(v, is_still, &count))) {
        ret->at = o;
        say_still(ret, v, o, count);
    } else if ((o = first_that(v, held, &count))) {
        ret->title = "An open transaction holds it back.";
        ret->at = o;
        put_count(ret, o->base.end - o->base.stable, "message");
        put(ret, " in ");
        put_partition(ret, v, o);
        put(ret, " can be read once a producer has ended its transaction.");
    } else if (first_that(v, waits, &count)) {
        say_speed(ret, v, lag);
    } else {
        ret->at = NULL;
        if (lag > 0) put_count(ret, lag, "message");
        put(ret, lag == 0 ? "Everything has been read." : lag == 1 ? " has just come." : " have just come.");
    }
}

/* Such a partition has no lag, but that does not mean that its messages have been read. */
static void say_beyond_end(const lag_view *v, const page_lag *sum, lag_says *to) {
    size_t count;
    const page_offset *o = first_that(v, is_beyond_end, &count);
    if (!o) return;
    if (cnk_lag_readable(sum->lag) == 0 && !v->settles && !v->lacks_topic)
        *to = (lag_says){.title = "A commit is out of range."};
    put(to, "%sIn ", to->because[0] ? " " : "");
    put_partition(to, v, o);
    put(to, " it has committed %" PRId64 ", but the end is %" PRId64 ".", o->base.commit, o->base.end);
    if (count > 1) put(to, " In all, %zu commits lie beyond the end.", count);
    put(to, " A consumer that starts there goes where auto.offset.reset says.");
}

void cnk_console_lag_say(const lag_view *v, lag_says *ret) {
    page_lag sum = {0};
    for (size_t i = 0; i < v->count; i++) cnk_console_lag_add(&sum, &v->rows[i]);
    say_cause(v, &sum, ret);
    say_beyond_end(v, &sum, ret);
    if (sum.lag.deleted > 0) {
        put(ret, "%sThe lag includes ", ret->because[0] ? " " : "");
        put_count(ret, sum.lag.deleted, "deleted offset");
        put(ret, ".");
    }
    if (sum.lag.skipped > 0) {
        put(ret, "%sOf the lag, ", ret->because[0] ? " " : "");
        put_count(ret, sum.lag.skipped, "offset");
        put(ret, " are a gap without records, which a recovery has left.");
    }
    if (sum.uncommitted > 0) {
        put(ret, " The lag does not count ");
        put_count(ret, sum.uncommitted_messages, "message");
        put(ret, " in ");
        put_count(ret, sum.uncommitted, "partition");
        put(ret, " without a commit. There, auto.offset.reset decides where a consumer starts.");
    }
    if (v->hides_topics) put(ret, "%sOnly the topics that you may describe are counted.", ret->because[0] ? " " : "");
}

/* ---- samples ---------------------------------------------------------------------------------------------------------- */

typedef struct lag_sample {
    int64_t now_ms;
    size_t count;
    struct {
        int64_t offset, end;
    } * rows;
} lag_sample;

struct lag_group {
    char name[LAG_NAME_MAX + 1];
    lag_sample samples[SAMPLES]; /* the oldest first */
    size_t count;
};

static void sample_drop(struct lag_group *g) {
    cnk_free(g->samples[0].rows);
    memmove(g->samples, g->samples + 1, --g->count * sizeof g->samples[0]);
}

void cnk_console_lag_free(lag_groups *all) {
    for (size_t i = 0; i < LAG_GROUPS_MAX; i++) {
        while (all->at[i] && all->at[i]->count > 0) sample_drop(all->at[i]);
        cnk_free(all->at[i]);
        all->at[i] = NULL;
    }
}

/* The group's place; else a free one, or that of whom nobody has looked at for longest. */
static struct lag_group *find(lag_groups *all, const char *name) {
    struct lag_group **to = &all->at[0];
    for (size_t i = 0; i < LAG_GROUPS_MAX; i++) {
        struct lag_group *g = all->at[i];
        if (g && strcmp(g->name, name) == 0) return g;
        if (*to && (!g || g->count == 0 ||
                    ((*to)->count > 0 && g->samples[g->count - 1].now_ms < (*to)->samples[(*to)->count - 1].now_ms)))
            to = &all->at[i];
    }
    while (*to && (*to)->count > 0) sample_drop(*to);
    if (!*to) *to = cnk_calloc(1, sizeof **to);
    if (*to) snprintf((*to)->name, sizeof(*to)->name, "%s", name);
    return *to;
}

void cnk_console_lag_rates(lag_groups *all, const char *group, lag_view *v) {
    struct lag_group *g = strlen(group) <= LAG_NAME_MAX ? find(all, group) : NULL;
    v->rates.known = false;
    for (size_t i = 0; i < v->count; i++) /* who has committed nothing yet may have come a moment ago */
        if (v->rows[i].base.commit < 0) v->rows[i].base.commit_ms = v->now_ms;
    if (!g) return;
    /* Partitions that have come or gone make another row of each. */
    while (g->count > 0 && (g->samples[0].count != v->count || v->now_ms - g->samples[0].now_ms > SAMPLES * SAMPLE_MS))
        sample_drop(g);
    const lag_sample *old = &g->samples[0];
    for (size_t i = 0; i < v->count && g->count > 0; i++)
        if (v->rows[i].base.commit < 0 && old->rows[i].offset < 0) v->rows[i].base.commit_ms = old->now_ms;
    if (g->count > 0 && v->now_ms - old->now_ms >= SAMPLE_MS) {
        v->rates = (lag_rates){.known = true, .ms = v->now_ms - old->now_ms};
        for (size_t i = 0; i < v->count; i++) {
            v->rows[i].made = v->rows[i].base.end - old->rows[i].end;
            v->rates.made += v->rows[i].made;
            v->rates.read += progress(&v->rows[i]) - old->rows[i].offset;
        }
    }
    if (v->count > LAG_ROWS_MAX || (g->count > 0 && v->now_ms - g->samples[g->count - 1].now_ms < SAMPLE_MS)) return;
    if (g->count == SAMPLES) sample_drop(g);
    lag_sample *s = &g->samples[g->count];
    *s = (lag_sample){.now_ms = v->now_ms, .count = v->count};
    s->rows = cnk_malloc((v->count + 1) * sizeof *s->rows);
    if (!s->rows) return;
    for (size_t i = 0; i < v->count; i++) {
        s->rows[i].offset = progress(&v->rows[i]);
        s->rows[i].end = v->rows[i].base.end;
    }
    g->count++;
}
