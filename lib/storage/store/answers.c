/* What stores say in XML: errors, lists, keys. libxml2's reader takes it apart; it is opened on first use, reads nothing but the bytes that
 * it is given, and sees neither a DTD nor entities of anybody's: a document with either is none of a store's.
 *
 * Of the elements these are read, by their own name and that of the one around them:
 *     Error: Code, Message, Region
 *     ListBucketResult: IsTruncated, Contents: Key, Size, LastModified, StorageClass
 *     EnumerationResults: NextMarker, Blob: Name, Properties: Content-Length, Last-Modified, AccessTier
 *     Credentials: AccessKeyId, SecretAccessKey, SessionToken, Expiration */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/io/library.h"
#include "storage/store/archived.h"
#include "storage/store/internal.h"

enum { NAME_MAX_BYTES = 32, DEPTH_MAX = 8, TEXT_MAX = 1 << 16 };

/* ---- libxml2: its binary interface; tests/unit/test_store.c compares the numbers ------------------------------- */

enum { NO_ERRORS = 1 << 5, NO_WARNINGS = 1 << 6, NO_NETWORK = 1 << 11 };
enum { ELEMENT = 1, TEXT = 3, CDATA = 4, ENTITY = 5, DOCTYPE = 10, SPACE = 14, ELEMENT_END = 15 };

static struct {
    void (*init)(void);
    void *(*open)(const char *bytes, int len, const char *url, const char *encoding, int options);
    int (*read)(void *reader);
    int (*type)(void *reader);
    int (*is_empty)(void *reader);
    const unsigned char *(*name)(void *reader);
    const unsigned char *(*value)(void *reader);
    void (*free)(void *reader);
} xml;

static int begin(void) {
    xml.init();
    return 0;
}

static const char *const files[] = {"libxml2.so.2", "libxml2.so.16", "/usr/lib/libxml2.2.dylib", NULL};
static const cnk_library_function functions[] = {{"xmlInitParser", offsetof(__typeof__(xml), init)},
                                                 {"xmlReaderForMemory", offsetof(__typeof__(xml), open)},
                                                 {"xmlTextReaderRead", offsetof(__typeof__(xml), read)},
                                                 {"xmlTextReaderNodeType", offsetof(__typeof__(xml), type)},
                                                 {"xmlTextReaderIsEmptyElement", offsetof(__typeof__(xml), is_empty)},
                                                 {"xmlTextReaderConstLocalName", offsetof(__typeof__(xml), name)},
                                                 {"xmlTextReaderConstValue", offsetof(__typeof__(xml), value)},
                                                 {"xmlFreeTextReader", offsetof(__typeof__(xml), free)}};
static cnk_library library = {.files = files,
                              .missing = "a bucket's answers are read by libxml2, which cannot be opened: install it "
                                         "(Debian: libxml2); a static chronikd never can",
                              .functions = functions,
                              .function_count = sizeof functions / sizeof *functions,
                              .to = &xml,
                              .begin = begin};

int cnk_answers_load(chronik_error *err) { return cnk_library_load(&library, err); }

/* ---- walking ---------------------------------------------------------------------------------------------------- */

/* An element has ended: its text, where it has no others within. Not 0: enough. */
typedef int (*element)(void *arg, const char *around, const char *name, const char *text);

typedef struct walk {
    void *reader;
    element each;
    void *arg;
    char names[DEPTH_MAX + 1][NAME_MAX_BYTES]; /* names[0]: "", around the first */
    int depth;
    cnk_writer text; /* since the last start of an element */
} walk;

static int end(walk *w) {
    cnk_write_u8(&w->text, 0);
    if (w->text.error) return w->text.error;
    const int rc = w->each(w->arg, w->names[w->depth - 1], w->names[w->depth], (const char *)w->text.data);
    w->depth--;
    w->text.len = 0;
    return rc;
}

static int node(walk *w) {
    const unsigned char *text;
    switch (xml.type(w->reader)) {
    case ELEMENT:
        if (w->depth == DEPTH_MAX) return CHRONIK_ECORRUPT;
        w->depth++;
        text = xml.name(w->reader);
        snprintf(w->names[w->depth], NAME_MAX_BYTES, "%s", text ? (const char *)text : "");
        w->text.len = 0;
        return xml.is_empty(w->reader) ? end(w) : 0;
    case TEXT:
    case CDATA:
    case SPACE:
        text = xml.value(w->reader);
        if (text) cnk_write_bytes(&w->text, text, strlen((const char *)text));
        return w->text.error;
    case ELEMENT_END: return w->depth > 0 ? end(w) : CHRONIK_ECORRUPT;
    case ENTITY:
    case DOCTYPE: return CHRONIK_ECORRUPT;
    default: return 0; /* comments and instructions */
    }
}

/* 0; ECORRUPT: no XML, or none of a store's; ENOMEM, ETOOLARGE; else what `each` said. */
static int walk_xml(const void *bytes, size_t len, element each, void *arg) {
    walk w = {.each = each, .arg = arg};
    int rc = cnk_answers_load(NULL), more = 0;
    if (rc) return rc;
    if (len == 0 || len > CNK_TRANSFER_TEXT_MAX) return CHRONIK_ECORRUPT;
    w.reader = xml.open(bytes, (int)len, NULL, NULL, NO_ERRORS | NO_WARNINGS | NO_NETWORK);
    if (!w.reader) return CHRONIK_ENOMEM;
    cnk_writer_growing(&w.text, TEXT_MAX);
    while (!rc && (more = xml.read(w.reader)) == 1) rc = node(&w);
    if (!rc && more < 0) rc = CHRONIK_ECORRUPT;
    cnk_writer_free(&w.text);
    xml.free(w.reader);
    return rc;
}

/* Cuts a long one. */
static void copy(char *to, size_t size, const char *text) { snprintf(to, size, "%s", text); }

/* ---- errors ----------------------------------------------------------------------------------------------------- */

static int of_error(void *arg, const char *around, const char *name, const char *text) {
    cnk_said *said = arg;
    if (strcmp(around, "Error") != 0) return 0;
    if (strcmp(name, "Code") == 0) copy(said->code, sizeof said->code, text);
    if (strcmp(name, "Message") == 0) copy(said->message, sizeof said->message, text);
    if (strcmp(name, "Region") == 0) copy(said->region, sizeof said->region, text);
    return 0;
}

void cnk_answers_error(const void *bytes, size_t len, cnk_said *ret_said) {
    cnk_said said = {0};
    *ret_said = walk_xml(bytes, len, of_error, &said) == 0 ? said : (cnk_said){0};
}

/* ---- lists ------------------------------------------------------------------------------------------------------ */

typedef struct list {
    cnk_store_each each;
    void *arg;
    char key[2048];
    int64_t length, time_ms; /* -1: not said yet */
    bool is_list, is_archived;
    cnk_list_end end;
} list;

static _Thread_local bool lists_archived; /* during a callback */

bool cnk_store_may_be_archived(void) { return lists_archived; }

static int of_object(list *l, const char *name, const char *text) {
    if (strcmp(name, "Key") == 0) {
        if (strlen(text) >= sizeof l->key) return CHRONIK_ECORRUPT;
        copy(l->key, sizeof l->key, text);
    } else if (strcmp(name, "Size") == 0) {
        l->length = cnk_store_number(text);
    } else if (strcmp(name, "LastModified") == 0) {
        l->time_ms = cnk_store_time_iso(text);
    } else if (strcmp(name, "StorageClass") == 0) {
        l->is_archived = strcmp(text, "GLACIER") == 0 || strcmp(text, "DEEP_ARCHIVE") == 0;
    }
    return 0;
}

static int object_ends(list *l) {
    if (!l->key[0] || l->length < 0 || l->time_ms < 0) return CHRONIK_ECORRUPT;
    const chronik_store_object object = {
        .size = sizeof object, .key = l->key, .length = (uint64_t)l->length, .time_ms = l->time_ms};
    lists_archived = l->is_archived;
    const int rc = l->each(l->arg, &object);
    lists_archived = l->is_archived = false;
    l->key[0] = '\0', l->length = l->time_ms = -1;
    return rc;
}

static int of_list(void *arg, const char *around, const char *name, const char *text) {
    list *l = arg;
    if (strcmp(around, "Contents") == 0) return of_object(l, name, text);
    if (around[0] == '\0') l->is_list = strcmp(name, "ListBucketResult") == 0;
    if (strcmp(around, "ListBucketResult") != 0) return 0;
    if (strcmp(name, "IsTruncated") == 0) l->end.more = strcmp(text, "true") == 0;
    if (strcmp(name, "NextContinuationToken") == 0 && strlen(text) < sizeof l->end.token)
        copy(l->end.token, sizeof l->end.token, text);
    return strcmp(name, "Contents") == 0 ? object_ends(l) : 0;
}

int cnk_answers_list(const void *bytes, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end) {
    list l = {.each = each, .arg = arg, .length = -1, .time_ms = -1};
    const int rc = walk_xml(bytes, len, of_list, &l);
    if (rc) return rc;
    if (!l.is_list) return CHRONIK_ECORRUPT;
    *ret_end = l.end;
    return 0;
}

static int of_blobs(void *arg, const char *around, const char *name, const char *text) {
    list *l = arg;
    if (around[0] == '\0') l->is_list = strcmp(name, "EnumerationResults") == 0;
    if (strcmp(around, "Blobs") == 0 && strcmp(name, "Blob") == 0) return object_ends(l);
    if (strcmp(around, "Blob") == 0 && strcmp(name, "Name") == 0) return of_object(l, "Key", text);
    if (strcmp(around, "Properties") == 0) {
        if (strcmp(name, "Content-Length") == 0) l->length = cnk_store_number(text);
        if (strcmp(name, "Last-Modified") == 0) l->time_ms = cnk_store_time_http(text);
        if (strcmp(name, "AccessTier") == 0) l->is_archived = strcmp(text, "Archive") == 0;
    } else if (strcmp(around, "EnumerationResults") == 0 && strcmp(name, "NextMarker") == 0) {
        if (strlen(text) >= sizeof l->end.token) return CHRONIK_ECORRUPT;
        copy(l->end.token, sizeof l->end.token, text);
        l->end.more = text[0];
    }
    return 0;
}

int cnk_answers_blobs(const void *bytes, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end) {
    list l = {.each = each, .arg = arg, .length = -1, .time_ms = -1};
    const int rc = walk_xml(bytes, len, of_blobs, &l);
    if (rc || !l.is_list) return rc ? rc : CHRONIK_ECORRUPT;
    *ret_end = l.end;
    return 0;
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

static int of_keys(void *arg, const char *around, const char *name, const char *text) {
    return strcmp(around, "Credentials") == 0 ? cnk_keys_set(arg, name, text) : 0;
}

int cnk_answers_keys_xml(const void *bytes, size_t len, cnk_keys *ret_keys) {
    cnk_keys keys = {.end_ms = INT64_MAX};
    const int rc = walk_xml(bytes, len, of_keys, &keys);
    if (rc) return rc;
    if (!keys.access_key[0] || !keys.secret_key[0]) return CHRONIK_ECORRUPT;
    *ret_keys = keys;
    return 0;
}
