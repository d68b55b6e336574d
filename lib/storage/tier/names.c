/* Lists the packs' directory: packs, rosters, temporary files, WAL files that stay with packs, and the highest number in use. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

#define NAME_DIGITS 16u

char *cnk_tier_path(const char *dir, uint64_t seq, const char *suffix) {
    size_t size = strlen(dir) + NAME_DIGITS + strlen(suffix) + 2;
    char *path = cnk_malloc(size);
    if (path) snprintf(path, size, "%s/%016llx%s", dir, (unsigned long long)seq, suffix);
    return path;
}

static bool name_parse(const char *name, const char *suffix, uint64_t *ret_seq) {
    uint64_t seq = 0;
    for (unsigned i = 0; i < NAME_DIGITS; i++) {
        char c = name[i];
        unsigned digit = c >= '0' && c <= '9'   ? (unsigned)(c - '0')
                         : c >= 'a' && c <= 'f' ? (unsigned)(c - 'a') + 10
                                                : 16;
        if (digit == 16) return false;
        seq = seq << 4 | digit;
    }
    if (strcmp(name + NAME_DIGITS, suffix) != 0) return false;
    *ret_seq = seq;
    return true;
}

static int name_each(void *arg, const char *name) {
    cnk_tier_names *n = arg;
    uint64_t seq;
    n->has_catalog_before |= strcmp(name, "catalog" TIER_BEFORE) == 0;
    if (name_parse(name, TIER_ROSTER, &seq)) return cnk_tier_name_add(&n->roster_names, seq);
    tier_name_list *list = name_parse(name, ".pack", &seq)  ? &n->packs
                           : name_parse(name, ".tmp", &seq) ? &n->temporary
                           : name_parse(name, ".wal", &seq) ? &n->sources
                                                            : NULL;
    if (!list && !name_parse(name, ".pack" TIER_ASIDE, &seq) && !name_parse(name, ".wal" TIER_ASIDE, &seq))
        return 0; /* not ours */
    if (seq > n->seq_max) n->seq_max = seq;
    return list ? cnk_tier_name_add(list, seq) : 0;
}

int cnk_tier_name_add(tier_name_list *list, uint64_t seq) {
    if (cnk_array_reserve((void **)&list->seqs, &list->capacity, list->count + 1, sizeof *list->seqs))
        return CHRONIK_ENOMEM;
    list->seqs[list->count++] = seq;
    return 0;
}

int cnk_tier_seq_order(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

int cnk_tier_names_list(cnk_tier_names *n, chronik_error *err) {
    int rc = n->io->disk_ops->list(n->io->disk, n->dir, name_each, n, err);
    if (rc == CHRONIK_ENOMEM) cnk_error(err, rc, 0, "%s: no memory to list it", n->dir);
    if (rc == 0 && n->packs.count > 0) qsort(n->packs.seqs, n->packs.count, sizeof *n->packs.seqs, cnk_tier_seq_order);
    return rc;
}

int cnk_tier_name_remove(const cnk_tier_names *n, uint64_t seq, const char *suffix, chronik_error *err) {
    char *path = cnk_tier_path(n->dir, seq, suffix);
    int rc = path ? n->io->disk_ops->unlink(n->io->disk, path, err)
                  : cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory for a name in it", n->dir);
    cnk_free(path);
    return rc;
}

bool cnk_tier_source_alone(const cnk_tier_names *n, size_t i) {
    const tier_name_list *p = &n->packs;
    return p->count == 0 || !bsearch(&n->sources.seqs[i], p->seqs, p->count, sizeof *p->seqs, cnk_tier_seq_order);
}

void cnk_tier_names_free(cnk_tier_names *n) {
    cnk_free(n->packs.seqs);
    cnk_free(n->temporary.seqs);
    cnk_free(n->sources.seqs);
    cnk_free(n->roster_names.seqs);
    cnk_free(n->replaced);
    size_t it = 0;
    for (tier_roster *roster; (roster = cnk_map_next(&n->rosters, &it));) cnk_free(roster);
    cnk_map_free(&n->rosters);
}

int cnk_tier_sync_dir(cnk_tier *t, chronik_error *err) {
    const int rc = t->io->disk_ops->sync_dir(t->io->disk, t->dir, err);
    t->failed_syncs += rc != 0;
    return rc;
}
