/* The list of a copy of a data directory. The input is tried as it is, and as the lines of a list of either version, with the right checksum.
 * A list that is taken names files in the data directory alone, has parts without gaps, and is the same when it is written and read again. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "storage/backup/internal.h"
#include "storage/store/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_file(const backup_stored *f, const backup_stored *again) {
    char key[BACKUP_KEY_BYTES];
    const char *slash = strchr(f->name, '/');
    uint64_t pos = 0;
    CNK_ASSERT(f->name[0] != '/' && f->name[0] != '.' && (!slash || (slash[1] != '.' && !strchr(slash + 1, '/'))));
    CNK_ASSERT(again && again->count == f->count && f->count > 0);
    for (size_t i = 0; i < f->count; i++) {
        const backup_part *p = &f->parts[i], *q = &again->parts[i];
        CNK_ASSERT(p->pos == pos && q->pos == pos && p->len == q->len && p->crc == q->crc && p->tag == q->tag);
        cnk_backup_part_key("backup/0123456789012345678901/", f->name, p, key);
        CNK_ASSERT(cnk_store_key_check(key, NULL) == 0 && strlen(key) + 1 < sizeof key);
        pos += p->len;
    }
    CNK_ASSERT(pos == f->len);
}

static int parse(cnk_writer *text, backup_stock *stock) {
    cnk_write_u8(text, 0);
    return text->error ? text->error : cnk_backup_list_parse((const char *)text->data, text->len - 1, 1, stock);
}

/* head NULL: as it is. */
static void try(const char *head, const uint8_t *data, size_t size) {
    backup_stock stock = {0}, again = {0};
    cnk_writer text, written;
    char end[16];
    cnk_writer_growing(&text, 0);
    cnk_writer_growing(&written, 0);
    if (head) cnk_write_bytes(&text, head, strlen(head));
    cnk_write_bytes(&text, data, size);
    snprintf(end, sizeof end, "end %08" PRIx32 "\n", cnk_crc32c(0, text.data, text.len));
    if (head) cnk_write_bytes(&text, end, strlen(end));
    if (parse(&text, &stock) == 0) {
        CNK_ASSERT(cnk_backup_list_write(&stock, 1, &written) == 0 && parse(&written, &again) == 0);
        CNK_ASSERT(again.files.count == stock.files.count);
        size_t it = 0;
        for (const backup_stored *f; (f = cnk_map_next(&stock.files, &it)) != NULL;)
            check_file(f, cnk_backup_stock_find(&again, f->name));
    }
    cnk_backup_stock_free(&stock);
    cnk_backup_stock_free(&again);
    cnk_writer_free(&text);
    cnk_writer_free(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    try(NULL, data, size);
    try("chronik-backup=1\n", data, size);
    try("chronik-backup=2\n", data, size);
    return 0;
}
