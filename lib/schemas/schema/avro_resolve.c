/* Avro's schema resolution. A resolved type has the writer's layout with the reader's names, so the ordinary decoder
 * reads it in one pass. The reader's new fields follow the writer's, and take no bytes.
 *
 * As in fastavro, the writer's logical types apply. So a new scale or unit changes no stored amount or time.
 * A plain number takes the reader's time, so that its column has one type. */
#include "schemas/schema/resolve.h"

typedef struct pair {
    const cnk_avro_type *types[2];
    cnk_avro_type resolved;
} pair;

static const cnk_avro_member *member_of(const cnk_avro_type *type, cnk_text name) {
    const cnk_schema_name *found = cnk_schema_names_find(&type->names, name);
    return found ? found->item : NULL;
}

/* Returns false if the field has no valid default. */
static bool fill_in(cnk_schema_walk *w, const cnk_avro_member *field, cnk_avro_member *ret) {
    static const cnk_avro_type nothing = {.kind = CNK_AVRO_NULL, .full_name = "null"};
    cnk_writer bytes;
    if (!field->default_value || w->rc) return false;

    cnk_writer_growing(&bytes, 0);
    cnk_avro_encode_default(w, field, &bytes);
    const cnk_text kept = {cnk_schema_copy(w, (cnk_text){(const char *)bytes.data, bytes.len}), bytes.len};
    *ret = (cnk_avro_member){.name = field->name, .type = &nothing, .added = field, .default_bytes = kept};
    cnk_writer_free(&bytes);

    const bool is_valid = w->rc == 0;
    if (w->rc == CHRONIK_EINVAL) w->rc = 0;
    return is_valid;
}

/* Which of the writer's fields each of the reader's takes. */
typedef struct pairing {
    const cnk_avro_type *writer;
    const cnk_avro_member **sources; /* by the reader's fields; NULL: none */
    bool *is_taken;                  /* by the writer's */
} pairing;

static void take(pairing *p, size_t field, cnk_text name) {
    const cnk_avro_member *written = p->sources[field] ? NULL : member_of(p->writer, name);
    if (!written || p->is_taken[written - p->writer->members]) return;

    p->is_taken[written - p->writer->members] = true;
    p->sources[field] = written;
}

static void take_alias(pairing *p, size_t field, const cnk_schema_names *aliases) {
    for (size_t i = 0; i < aliases->count; i++) take(p, field, aliases->entries[i].name);
}

/* Returns the sources, or NULL after an error. By Avro's specification an alias renames the writer's field, which frees
 * its name for a new one. A writer that has the new name already is younger than the renaming, so its names count. */
static const cnk_avro_member **find_sources(cnk_schema_walk *w, const cnk_avro_type *reader,
                                            const cnk_avro_type *writer) {
    const cnk_avro_member *fields = reader->members;
    const size_t count = reader->names.count;
    pairing p = {writer, cnk_schema_alloc(w, count + 1, sizeof(cnk_avro_member *)),
                 cnk_schema_alloc(w, writer->names.count + 1, sizeof(bool))};
    if (!p.sources || !p.is_taken) return NULL;

    for (size_t i = 0; i < count; i++) {
        if (!cnk_schema_step(w, fields[i].aliases.count)) return NULL;
        if (!member_of(writer, fields[i].name)) take_alias(&p, i, &fields[i].aliases);
    }

    for (size_t i = 0; i < count; i++) take(&p, i, fields[i].name);
    for (size_t i = 0; i < count; i++) take_alias(&p, i, &fields[i].aliases);
    return p.sources;
}

/* Returns the number of resolved fields. */
static size_t resolve_fields(cnk_schema_resolver *r, const pair *p, const char *path) {
    const cnk_avro_type *reader = p->types[0], *writer = p->types[1];
    cnk_avro_member *fields = p->resolved.members;
    size_t count = writer->names.count;
    const cnk_avro_member **sources = find_sources(&r->c.walk, reader, writer);
    if (!sources) return count;

    for (size_t i = 0; i < count; i++) fields[i].is_dropped = true;
    if (count != reader->names.count) r->changes |= CNK_SCHEMA_MISREAD;

    for (size_t i = 0; i < reader->names.count; i++) {
        const cnk_avro_member *read = &reader->members[i], *written = sources[i];
        const char *rest = cnk_schema_path_below(path, read->name.p);
        if (!rest || r->c.walk.rc) continue;

        if (!written || (size_t)(written - writer->members) != i) r->changes |= CNK_SCHEMA_MISREAD;
        if (written) {
            fields[written - writer->members] =
                (cnk_avro_member){.name = read->name, .type = cnk_avro_resolve(r, read->type, written->type, rest)};
            if (!cnk_text_equal(read->name, written->name)) r->changes |= CNK_SCHEMA_DIFFERS;
        } else if (fill_in(&r->c.walk, read, &fields[count])) {
            count++;
            if (read->default_value->type != CNK_JSON_NULL) r->changes |= CNK_SCHEMA_DIFFERS;
        } else {
            r->changes |= CNK_SCHEMA_UNFIT;
        }
    }

    for (size_t i = 0; i < count; i++)
        if (fields[i].is_dropped && cnk_schema_path_below(path, fields[i].name.p)) r->changes |= CNK_SCHEMA_DIFFERS;
    return count;
}

static void resolve_symbol(cnk_schema_resolver *r, const cnk_avro_type *reader, size_t i, cnk_avro_member *symbol) {
    const cnk_avro_member *read = member_of(reader, symbol->name);
    if (!read || (size_t)(read - reader->members) != i) r->changes |= CNK_SCHEMA_MISREAD;
    if (read) return;

    r->changes |= reader->has_default ? CNK_SCHEMA_DIFFERS : CNK_SCHEMA_UNFIT;
    if (reader->has_default) symbol->name = cnk_json_member(reader->source, "default")->text;
}

static void resolve_branch(cnk_schema_resolver *r, const cnk_avro_type *reader, size_t i, const char *path,
                           cnk_avro_member *branch) {
    const cnk_avro_type *match = cnk_avro_match(&r->c, reader, branch->type);
    if (reader->kind != CNK_AVRO_UNION || i >= reader->names.count || reader->members[i].type != match)
        r->changes |= CNK_SCHEMA_MISREAD;

    branch->type = cnk_avro_resolve(r, match ? match : reader, branch->type, path);
    branch->name = cnk_text_of(branch->type->full_name);
}

static void resolve_members(cnk_schema_resolver *r, pair *p, const char *path) {
    const cnk_avro_type *reader = p->types[0], *writer = p->types[1];
    cnk_schema_walk *w = &r->c.walk;
    const size_t capacity = writer->names.count + reader->names.count;
    cnk_avro_member *members = p->resolved.members = cnk_schema_alloc(w, capacity, sizeof *members);
    if (!members || !cnk_schema_step(w, capacity) || !cnk_schema_names_init(w, &p->resolved.names, capacity)) return;

    for (size_t i = 0; i < writer->names.count; i++) {
        members[i] = writer->members[i];
        if (writer->kind == CNK_AVRO_ENUM) resolve_symbol(r, reader, i, &members[i]);
        if (writer->kind == CNK_AVRO_UNION) resolve_branch(r, reader, i, path, &members[i]);
    }

    const size_t count = writer->kind == CNK_AVRO_RECORD ? resolve_fields(r, p, path) : writer->names.count;
    for (size_t i = 0; i < count; i++) cnk_schema_names_add(&p->resolved.names, members[i].name, &members[i]);
    if (!*path) (void)cnk_schema_names_sort(&p->resolved.names);
}

static void promote(cnk_schema_resolver *r, const cnk_avro_type *reader, cnk_avro_type *type) {
    if (reader->time != type->time || reader->debezium_time != type->debezium_time ||
        reader->decimal.scale != type->decimal.scale || !reader->decimal.precision != !type->decimal.precision)
        r->changes |= CNK_SCHEMA_MISREAD;

    if ((reader->time || reader->debezium_time) && !type->time && !type->debezium_time) {
        type->time = r->adopts_times ? reader->time : NULL;
        type->debezium_time = r->adopts_times ? reader->debezium_time : NULL;
        r->changes |= CNK_SCHEMA_DIFFERS;
    }
    if (reader->kind == type->kind || reader->kind == CNK_AVRO_LONG || type->time || type->decimal.precision) return;

    r->changes |= CNK_SCHEMA_DIFFERS | CNK_SCHEMA_MISREAD;
    if (reader->kind <= CNK_AVRO_DOUBLE)
        type->becomes_double = true;
    else
        type->kind = reader->kind;
}

const cnk_avro_type *cnk_avro_resolve(cnk_schema_resolver *r, const cnk_avro_type *reader, const cnk_avro_type *writer,
                                      const char *path) {
    cnk_schema_walk *w = &r->c.walk;
    const cnk_avro_type *match = writer->kind == CNK_AVRO_UNION ? reader : cnk_avro_match(&r->c, reader, writer);
    if (match != reader) r->changes |= CNK_SCHEMA_MISREAD;
    if (!match) r->changes |= CNK_SCHEMA_UNFIT;
    if (!match || match == writer) return writer;

    const pair fresh = {{match, writer}, *writer};
    pair *p = *path ? NULL : cnk_map_get_bytes(&r->c.seen, fresh.types, sizeof fresh.types);
    if (p) return &p->resolved; /* a type may contain itself */

    p = cnk_schema_alloc(w, 1, sizeof *p);
    if (!p || !cnk_schema_enter(w, NULL)) return writer;
    *p = fresh;
    p->resolved.full_name = match->full_name;
    if (!*path) cnk_schema_ok(w, cnk_map_put_bytes(&r->c.seen, p->types, sizeof p->types, p));

    if (writer->items)
        p->resolved.items = cnk_avro_resolve(r, match->items, writer->items, "");
    else if (writer->kind < CNK_AVRO_RECORD || writer->kind == CNK_AVRO_FIXED)
        promote(r, match, &p->resolved);
    else
        resolve_members(r, p, path);
    cnk_schema_leave(w);
    return &p->resolved;
}
