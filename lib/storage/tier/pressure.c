/* Decides which sealed files stay beside their packs, so that their bytes are written once.
 *
 * Files of long entries always stay. Files of shorter ones stay if they may remain unsorted. The others stay under pressure, and are
 * sorted later.
 *
 * Pressure begins when a second sealed file waits. A file that stays leaves the queue at once, so the queue cannot show whether the
 * load lasts. Pressure therefore goes on while files come at least half as fast, for FILES_MAX files. Then a copy is tried
 * again. */
#include "storage/tier/pressure.h"

#define FILES_MAX 7u
#define SPAN_NS_MAX UINT64_C(60000000000)

typedef struct mix { /* sums over sections */
    uint64_t sections, entries, bytes, largest_bytes;
} mix;

static uint64_t now_ns(const cnk_tier *t) { return t->io->jobs_ops->now_ns(t->io->jobs); }

void cnk_tier_pressure_sealed(cnk_tier *t) {
    if (t->options.pressed_bytes == 0) return;
    const uint64_t now = now_ns(t), span_ns = 2 * (now - t->pressure.sealed_ns);
    t->pressure.sealed_ns = now;
    if (t->sealed_count > 1) {
        t->pressure.files = FILES_MAX;
        t->pressure.span_ns = span_ns < SPAN_NS_MAX ? span_ns : SPAN_NS_MAX;
    } else if (now >= t->pressure.until_ns) {
        t->pressure.files = 0;
    }
    if (t->pressure.files > 0) t->pressure.until_ns = now + t->pressure.span_ns;
}

uint64_t cnk_tier_pressure_left_ms(const cnk_tier *t) {
    const uint64_t now = now_ns(t);
    return now < t->pressure.until_ns ? (t->pressure.until_ns - now) / 1000000 + 1 : 0;
}

/* If entries are four times as long as those that stay, on average, at most a quarter of the file is anything else. */
static bool suits(cnk_wal_file_fill fill, uint32_t stay_bytes) {
    return stay_bytes > 0 && fill.entries > 0 && fill.used / fill.entries >= (uint64_t)stay_bytes * 4 &&
           fill.used >= fill.bytes / 4 * 3;
}

void cnk_tier_pressure_choose(cnk_tier *t) {
    const bool pressed = t->sealed_count > 1 || t->pressure.files > 0;
    cnk_wal_file *f = t->options.stay_bytes > 0 ? cnk_wal_file_pin(t->wal, t->sealed[0]) : NULL;
    const cnk_wal_file_fill fill = f ? cnk_wal_file_fill_of(f) : (cnk_wal_file_fill){0};
    if (f) cnk_wal_file_unpin(f);
    if (t->pressure.files > 0) t->pressure.files--;
    t->file_used = fill.used;
    t->stay_bytes = suits(fill, t->options.stay_bytes) ? t->options.stay_bytes : 0;
    const bool could = t->stay_bytes == 0 && suits(fill, t->options.pressed_bytes);
    t->may_stay = could && !pressed;
    t->stays_unsorted = t->may_stay && cnk_tier_may_stay_unsorted(t, fill.used, fill.used, 0);
    if ((could && pressed) || t->stays_unsorted) t->stay_bytes = t->options.pressed_bytes;
    if (t->stays_unsorted) t->may_stay = false;
}

bool cnk_tier_is_small(const cnk_tier *t, uint64_t bytes) {
    return t->options.merge_packs > 1 && bytes <= t->options.merge_bytes_max / t->options.merge_packs;
}

/* The smallest packs are merged anyway. A batch of 8 KiB with a commit of its own fills two of three pages. */
bool cnk_tier_may_stay_unsorted(const cnk_tier *t, uint64_t bytes, uint64_t payload_bytes, uint64_t sections) {
    return t->options.window_bytes > 0 && !cnk_tier_is_small(t, 4 * bytes) && payload_bytes >= bytes / 8 * 5 &&
           sections <= CNK_TIER_UNSORTED_SECTIONS_MAX;
}

static void mix_add(mix *m, const cnk_pack_section *sections, size_t count) {
    m->sections += count;
    for (size_t i = 0; i < count; i++) {
        m->bytes += sections[i].data_bytes;
        m->entries += sections[i].entries;
        if (sections[i].data_bytes > m->largest_bytes) m->largest_bytes = sections[i].data_bytes;
    }
}

/* Half of a file that stays is wanted, so the entries of one that stayed for its long entries average twice stay_bytes. A stream that
 * has nearly all of the file lies in order as it is. */
static bool mix_is_scattered(const cnk_tier *t, const mix *m) {
    return m->bytes < m->entries * t->options.stay_bytes * 2 && m->largest_bytes < m->bytes / 8 * 7;
}

/* slack.c bounds the padding and the number of scattered packs alone. */
bool cnk_tier_listed_may_stay(const cnk_tier *t, uint64_t stay_bytes) {
    mix m = {0};
    for (size_t i = 0; i < t->port_count; i++) mix_add(&m, t->ports[i]->list.sections, t->ports[i]->list.section_count);
    if (!cnk_tier_may_stay_unsorted(t, t->file_used, stay_bytes, m.sections)) return false;

    const bool is_padded = cnk_tier_is_padded(t->file_used, stay_bytes);
    if (!mix_is_scattered(t, &m)) return !is_padded && !cnk_tier_is_small(t, t->file_used);
    return !is_padded || cnk_tier_slack_admits(t, t->file_used - stay_bytes);
}

bool cnk_tier_is_scattered(const cnk_tier *t, const cnk_pack *pack) {
    mix m = {0};
    if (t->options.pressed_bytes == 0 || pack->source_bytes == 0) return false;

    mix_add(&m, pack->sections, pack->section_count);
    return mix_is_scattered(t, &m);
}
