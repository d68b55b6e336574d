/* Reads and writes a FileDescriptorProto. One table describes both directions. The file's name and its source locations
 * are dropped, since the text has neither. */
#include "platform/base/put.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/proto_options.h"

typedef enum role {
    NAME,
    TEXT,
    USE,
    CHILDREN,
    CHILD_NAMES,
    OPTIONS,
    FILE_NAME,
    SYNTAX, /* these have a length on the wire */
    NUMBER,
    FLAG,
    ONEOF_INDEX,
    EDITION,
    IMPORT_LABEL
} role;

typedef struct row {
    int32_t number; /* 0 ends a list */
    role role;
    size_t detail; /* the offset of a member, or the kind of the children */
} row;

#define AT(member) offsetof(cnk_proto_node, member)

static const row file_rows[] = {{1, FILE_NAME, 0},
                                {2, NAME, 0},
                                {3, CHILD_NAMES, PROTO_IMPORT},
                                {4, CHILDREN, PROTO_MESSAGE},
                                {5, CHILDREN, PROTO_ENUM},
                                {6, CHILDREN, PROTO_SERVICE},
                                {7, CHILDREN, PROTO_EXTENSION},
                                {8, OPTIONS, 0},
                                {PROTO_PUBLIC, IMPORT_LABEL, 0},
                                {PROTO_WEAK, IMPORT_LABEL, 0},
                                {12, SYNTAX, 0},
                                {14, EDITION, AT(edition)},
                                {0}};
static const row message_rows[] = {{1, NAME, 0},
                                   {2, CHILDREN, PROTO_FIELD},
                                   {3, CHILDREN, PROTO_MESSAGE},
                                   {4, CHILDREN, PROTO_ENUM},
                                   {5, CHILDREN, PROTO_EXTENSION_RANGE},
                                   {6, CHILDREN, PROTO_EXTENSION},
                                   {7, OPTIONS, 0},
                                   {8, CHILDREN, PROTO_ONEOF},
                                   {9, CHILDREN, PROTO_RESERVED_RANGE},
                                   {10, CHILD_NAMES, PROTO_RESERVED_NAME},
                                   {11, FLAG, AT(visibility)},
                                   {0}};
static const row field_rows[] = {{1, NAME, 0},
                                 {2, USE, AT(source)},
                                 {3, NUMBER, AT(number)},
                                 {4, NUMBER, AT(label)},
                                 {5, NUMBER, AT(type)},
                                 {6, USE, AT(target)},
                                 {7, TEXT, AT(default_value)},
                                 {8, OPTIONS, 0},
                                 {9, ONEOF_INDEX, AT(oneof_index)},
                                 {10, TEXT, AT(json_name)},
                                 {17, FLAG, AT(proto3_optional)},
                                 {0}};
static const row oneof_rows[] = {{1, NAME, 0}, {2, OPTIONS, 0}, {0}};
static const row enum_rows[] = {{1, NAME, 0},
                                {2, CHILDREN, PROTO_VALUE},
                                {3, OPTIONS, 0},
                                {4, CHILDREN, PROTO_RESERVED_RANGE},
                                {5, CHILD_NAMES, PROTO_RESERVED_NAME},
                                {6, FLAG, AT(visibility)},
                                {0}};
static const row value_rows[] = {{1, NAME, 0}, {2, NUMBER, AT(number)}, {3, OPTIONS, 0}, {0}};
static const row service_rows[] = {{1, NAME, 0}, {2, CHILDREN, PROTO_METHOD}, {3, OPTIONS, 0}, {0}};
static const row method_rows[] = {{1, NAME, 0},
                                  {2, USE, AT(source)},
                                  {3, USE, AT(target)},
                                  {4, OPTIONS, 0},
                                  {5, FLAG, AT(client_streaming)},
                                  {6, FLAG, AT(server_streaming)},
                                  {0}};
static const row extensions_rows[] = {{1, NUMBER, AT(number)}, {2, NUMBER, AT(end)}, {3, OPTIONS, 0}, {0}};
static const row reserved_rows[] = {{1, NUMBER, AT(number)}, {2, NUMBER, AT(end)}, {0}};

static const row *const rows[PROTO_KINDS] = {[PROTO_FILE] = file_rows,
                                             [PROTO_MESSAGE] = message_rows,
                                             [PROTO_FIELD] = field_rows,
                                             [PROTO_EXTENSION] = field_rows,
                                             [PROTO_ONEOF] = oneof_rows,
                                             [PROTO_ENUM] = enum_rows,
                                             [PROTO_VALUE] = value_rows,
                                             [PROTO_SERVICE] = service_rows,
                                             [PROTO_METHOD] = method_rows,
                                             [PROTO_EXTENSION_RANGE] = extensions_rows,
                                             [PROTO_RESERVED_RANGE] = reserved_rows};

/* ---- reading ------------------------------------------------------------------------------------------------------ */

static void read_node(cnk_schema_walk *w, cnk_proto_node *node, cnk_text bytes);

static void damaged(cnk_schema_walk *w) {
    cnk_schema_fail(w, "this is neither .proto text nor a FileDescriptorProto in base64");
}

static void read_options(cnk_proto_node *node, cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    node->encoded_options = bytes;
    for (cnk_proto_item item; node->kind == PROTO_MESSAGE && cnk_proto_read_item(&r, &item);)
        if (item.number == PROTO_MAP_ENTRY_OPTION) node->map_entry = item.value;
}

static void label_import(cnk_schema_walk *w, cnk_proto_node *file, int32_t label, uint64_t index) {
    for (cnk_proto_node *n = file->first; n && cnk_schema_step(w, 1); n = n->next) {
        if (n->kind != PROTO_IMPORT || index-- > 0) continue;
        n->label = label;
        return;
    }
    damaged(w);
}

static void read_row(cnk_schema_walk *w, cnk_proto_node *node, const row *r, const cnk_proto_item *item) {
    void *member = (char *)node + r->detail;
    cnk_proto_node *child =
        r->role == CHILDREN || r->role == CHILD_NAMES ? cnk_proto_add(w, node, (cnk_proto_kind)r->detail) : node;
    if (item->wire != (r->role >= NUMBER ? CNK_PROTO_VARINT : CNK_PROTO_LEN)) damaged(w);
    if (w->rc) return;
    switch (r->role) {
    case NAME:
    case CHILD_NAMES: child->name = cnk_schema_copy(w, item->bytes); break;
    case TEXT: *(cnk_text *)member = item->bytes; break;
    case USE: ((cnk_proto_use *)member)->name = cnk_schema_copy(w, item->bytes); break;
    case CHILDREN: read_node(w, child, item->bytes); break;
    case OPTIONS: read_options(node, item->bytes); break;
    case FILE_NAME: break;
    case SYNTAX:
        if (cnk_text_is(item->bytes, "proto3")) node->edition = PROTO_3;
        if (item->bytes.len && !cnk_schema_name_in(item->bytes, "proto2 proto3 editions")) damaged(w);
        break;
    case IMPORT_LABEL: label_import(w, node, r->number, item->value); break;
    default: *(int32_t *)member = (int32_t)item->value; break;
    }
}

static void read_node(cnk_schema_walk *w, cnk_proto_node *node, cnk_text bytes) {
    cnk_reader data = cnk_reader_of(bytes.p, bytes.len);
    if (!cnk_schema_enter(w, NULL)) return;
    node->label = PROTO_OPTIONAL;
    for (cnk_proto_item item; !w->rc && cnk_proto_read_item(&data, &item);)
        for (const row *r = rows[node->kind]; r->number; r++)
            if (r->number == item.number) read_row(w, node, r, &item);
    if (data.error || node->type < 0 || node->type >= CNK_PROTO_TYPES || node->label < PROTO_OPTIONAL ||
        node->label > PROTO_REPEATED)
        damaged(w);
    cnk_schema_leave(w);
}

void cnk_proto_read_descriptor(cnk_schema_walk *w, cnk_proto_node *file, cnk_text bytes) {
    file->edition = PROTO_2;
    read_node(w, file, bytes);
    /* A word may happen to be base64 for unknown fields. */
    if (!file->first && (!bytes.len || bytes.p[0] != (1 << 3 | CNK_PROTO_LEN))) damaged(w);
    if (file->edition < PROTO_2 || file->edition > PROTO_2024) cnk_schema_fail(w, "the edition must be 2023 or 2024");
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

static void write_text(cnk_writer *to, int32_t number, const char *prefix, cnk_text text) {
    if (!text.p) return;
    const size_t start = cnk_proto_begin(to, number, CNK_PROTO_STRING);
    cnk_put(to, prefix);
    cnk_write_bytes(to, text.p, text.len);
    cnk_proto_end(to, number, CNK_PROTO_STRING, start);
}

static void write_children(cnk_writer *to, const cnk_proto_node *node, const row *r) {
    CNK_PROTO_EACH (child, node, (cnk_proto_kind)r->detail) {
        const size_t start = cnk_proto_begin(to, r->number, CNK_PROTO_MESSAGE);
        if (r->role == CHILDREN)
            cnk_proto_write_descriptor(child, to);
        else
            cnk_put(to, child->name);
        cnk_proto_end(to, r->number, CNK_PROTO_MESSAGE, start);
    }
}

static void write_options(cnk_writer *to, const cnk_proto_node *node, int32_t number) {
    if (!node->map_entry && !(node->options.first && node->options.first->number)) return;
    const size_t start = cnk_proto_begin(to, number, CNK_PROTO_MESSAGE);
    if (node->map_entry) cnk_proto_write_varint(to, PROTO_MAP_ENTRY_OPTION, true);
    cnk_proto_options_write(&node->options, to);
    cnk_proto_end(to, number, CNK_PROTO_MESSAGE, start);
}

static void write_use(cnk_writer *to, int32_t number, const cnk_proto_use *use) {
    if (use->node) write_text(to, number, ".", cnk_text_of(use->node->full_name));
}

static void write_number(cnk_writer *to, const row *r, const int32_t *value) {
    static const int32_t least[] = {[NUMBER] = INT32_MIN, [FLAG] = 1, [ONEOF_INDEX] = 0, [EDITION] = PROTO_2023};
    if (*value >= least[r->role]) cnk_proto_write_varint(to, r->number, *value);
}

void cnk_proto_write_descriptor(const cnk_proto_node *node, cnk_writer *to) {
    const char *syntax = node->edition > PROTO_3 ? "editions" : node->edition == PROTO_3 ? "proto3" : NULL;
    for (const row *r = rows[node->kind]; r->number; r++) {
        const void *member = (const char *)node + r->detail;
        switch (r->role) {
        case NAME: write_text(to, r->number, "", cnk_text_of(*node->name ? node->name : NULL)); break;
        case TEXT: write_text(to, r->number, "", *(const cnk_text *)member); break;
        case USE: write_use(to, r->number, member); break;
        case CHILDREN:
        case CHILD_NAMES: write_children(to, node, r); break;
        case OPTIONS: write_options(to, node, r->number); break;
        case FILE_NAME: write_text(to, r->number, "", cnk_text_of("default")); break;
        case SYNTAX: write_text(to, r->number, "", cnk_text_of(syntax)); break;
        case IMPORT_LABEL:
            CNK_PROTO_EACH (import, node, PROTO_IMPORT)
                if (import->label == r->number) cnk_proto_write_varint(to, r->number, (int64_t)import->index);
            break;
        default: write_number(to, r, member); break;
        }
    }
}
