/* The list that makes a copy whole, and what is known to be stored.
 *
 *     chronik-backup=1
 *     wal/00000000000000000007.wal@5d0c3a7f00000001 0 8388608 1f2e3d4c      file, position, length, CRC-32C of a part
 *     …
 *     end 90ab12cd                                                          CRC-32C of the lines before
 *
 * The parts of a file are in order, and have no gaps. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/internal.h"
#include "base/crc32c.h"
#include "base/error.h"
#include "base/mem.h"

#define HEAD "chronik-backup=1\n"

enum { LIST_BYTES_MAX = 256 << 20, LINE_BYTES = BACKUP_NAME_BYTES + 64 };

/* ---- what is stored --------------------------------------------------------------------------------------------------- */

static void file_free(backup_stored *f) {
    cnk_free(f->parts);
    cnk_free(f);
}

void cnk_backup_stock_free(backup_stock *s) {
    size_t it = 0;
    for (backup_stored *f; (f = cnk_map_next(&s->files, &it)) != NULL;) file_free(f);
    cnk_map_free(&s->files);
    *s = (backup_stock){0};
}

backup_stored *cnk_backup_stock_find(const backup_stock *s, const char *name) {
    return cnk_map_get_bytes(&s->files, name, strlen(name));
}

void cnk_backup_stock_remove(backup_stock *s, backup_stored *f) {
    cnk_map_remove_bytes(&s->files, f->name, strlen(f->name));
    file_free(f);
}

int cnk_backup_stock_add(backup_stock *s, const char *name, uint64_t pos, uint64_t len, uint32_t crc, uint32_t list) {
    backup_stored *f = cnk_backup_stock_find(s, name);
    if (!f) {
        f = cnk_calloc(1, sizeof *f);
        if (!f) return CHRONIK_ENOMEM;
        snprintf(f->name, sizeof f->name, "%s", name);
        if (cnk_map_put_bytes(&s->files, f->name, strlen(f->name), f)) {
            cnk_free(f);
            return CHRONIK_ENOMEM;
        }
    }
    if (list > f->list) f->list = list;
    if (pos < f->len) return 0; /* an earlier list has it */
    if (pos > f->len) return CHRONIK_ECORRUPT;
    if (cnk_array_reserve((void **)&f->parts, &f->capacity, f->count + 1, sizeof *f->parts)) return CHRONIK_ENOMEM;
    f->parts[f->count++] = (backup_part){pos, len, crc};
    f->len += len;
    return 0;
}

/* ---- lists ------------------------------------------------------------------------------------------------------------ */

int cnk_backup_list_write(const backup_stock *s, uint32_t list, cnk_writer *out) {
    char line[LINE_BYTES];
    size_t it = 0;
    cnk_write_bytes(out, HEAD, strlen(HEAD));
    for (const backup_stored *f; (f = cnk_map_next(&s->files, &it)) != NULL;)
        for (size_t i = 0; f->list == list && i < f->count; i++) {
            const backup_part *p = &f->parts[i];
            const int n = snprintf(line, sizeof line, "%s %" PRIu64 " %" PRIu64 " %08" PRIx32 "\n", f->name, p->pos,
                                   p->len, p->crc);
            cnk_write_bytes(out, line, (size_t)n);
        }
    if (out->error) return out->error;
    const int n = snprintf(line, sizeof line, "end %08" PRIx32 "\n", cnk_crc32c(0, out->data, out->len));
    cnk_write_bytes(out, line, (size_t)n);
    return out->error;
}

/* `text` ends with a NUL, and its last line is in order. */
static int parse(char *text, uint32_t list, backup_stock *s) {
    char name[BACKUP_NAME_BYTES];
    int rc = 0;
    for (char *line = strchr(text, '\n') + 1; !rc && strncmp(line, "end ", 4) != 0; line = strchr(line, '\n') + 1) {
        const size_t len = strcspn(line, " \n");
        char *at = line + len;
        if (*at != ' ' || len >= sizeof name) return CHRONIK_ECORRUPT;
        memcpy(name, line, len);
        name[len] = '\0';
        if (strstr(name, "..")) return CHRONIK_ECORRUPT; /* a restore writes into its directory alone */
        const uint64_t pos = strtoull(at, &at, 10), bytes = strtoull(at, &at, 10);
        const uint32_t crc = (uint32_t)strtoul(at, &at, 16);
        rc = *at == '\n' ? cnk_backup_stock_add(s, name, pos, bytes, crc, list) : CHRONIK_ECORRUPT;
    }
    return rc;
}

/* Where the last line begins; NULL: this is no whole list. */
static const char *sound(const char *text, size_t len) {
    const char *end = len > 14 ? text + len - 13 : text; /* "end " and 8 digits */
    if (strlen(text) != len || strncmp(text, HEAD, strlen(HEAD)) != 0 || strncmp(end, "end ", 4) != 0 ||
        end[-1] != '\n')
        return NULL;
    return strtoul(end + 4, NULL, 16) == cnk_crc32c(0, text, (size_t)(end - text)) ? end : NULL;
}

int cnk_backup_list_read(const chronik_store_ops *store, void *self, const char *key, uint32_t list, backup_stock *s,
                         chronik_error *err) {
    uint64_t len = 0;
    int64_t got = store->get(self, key, 0, NULL, 0, err, &len);
    if (got < 0) return (int)got;
    char *text = len < LIST_BYTES_MAX ? cnk_malloc((size_t)len + 1) : NULL;
    if (!text) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory for its %" PRIu64 " bytes", key, len);
    got = store->get(self, key, 0, text, (size_t)len, err, NULL);
    int rc = got < 0 ? (int)got : 0;
    if (!rc) {
        text[got] = '\0';
        rc = (uint64_t)got == len && sound(text, (size_t)got) ? parse(text, list, s) : CHRONIK_ECORRUPT;
        if (rc) cnk_error(err, rc, 0, "%s: %s", key, rc == CHRONIK_ECORRUPT ? "the list is damaged" : "out of memory");
    }
    cnk_free(text);
    return rc;
}
