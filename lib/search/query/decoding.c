/* See decoding.h. */
#include "search/query/decoding.h"

#include "schemas/decode/evolution.h"
#include "search/match/decoded.h"

typedef struct offered_field {
    cnk_text name;
    bool nested;
} offered_field;

/* Those of the aggregations and the order. False: a visit has returned false. */
static bool visit_fields(const query_search *s, search_field_visit *visit, void *arg) {
    return (!s->aggs || cnk_aggs_fields(s->aggs, visit, arg)) &&
           (!s->page.order || cnk_order_fields(s->page.order, visit, arg));
}

static bool is_never_decoded(void *arg, const search_field *field, const search_leaf *leaf) {
    (void)arg;
    (void)leaf;
    return !(SEARCH_DECODED_PARTS >> field->part & 1);
}

static bool needs_no_field(void *arg, const search_field *field, const search_leaf *leaf) {
    (void)arg;
    (void)leaf;
    return field->part != PART_VALUE || field->path.len == 0;
}

bool cnk_query_aggregates_fields(const query_search *s) {
    return s->aggs && !cnk_aggs_fields(s->aggs, needs_no_field, NULL);
}

typedef struct path_search {
    search_part part;
    size_t skipped; /* paths to pass over */
    char *path;     /* has CNK_DECODE_PATH_BYTES */
} path_search;

static bool lacks_path(void *arg, const search_field *field, const search_leaf *leaf) {
    path_search *it = arg;
    (void)leaf;
    if (field->part != it->part || field->path.len == 0 || field->path.len >= CNK_DECODE_PATH_BYTES) return true;
    if (it->skipped-- > 0) return true;

    memcpy(it->path, field->path.p, field->path.len);
    it->path[field->path.len] = '\0';
    return false;
}

/* As cnk_decode_paths. A search without a field depends on no name. */
static const char *path_at(void *search, unsigned part, size_t n, char room[CNK_DECODE_PATH_BYTES]) {
    const query_search *s = search;
    path_search it = {part == CNK_DECODE_KEY ? PART_KEY : PART_VALUE, n, room};

    for (uint32_t i = 0; s->query && i < s->query->leaf_count; i++)
        if (!lacks_path(&it, &s->query->leaves[i]->field, NULL)) return room;
    room[0] = '\0';
    (void)visit_fields(s, lacks_path, &it);
    return room[0] ? room : NULL;
}

static bool names_fields(query_search *s) {
    char room[CNK_DECODE_PATH_BYTES];
    return s->query && (path_at(s, CNK_DECODE_VALUE, 0, room) || path_at(s, CNK_DECODE_KEY, 0, room));
}

static void take_permit(query_search *s) {
    search_decoding *d = &s->decoding;
    if (!d->user.principal.p) {
        cnk_permit_take(&d->session.permit, &s->caller.context);
        return;
    }

    cnk_asker asker = {
        .shard = s->caller.shard, .principal = d->user.principal, .host = d->user.host, .open = d->user.open};
    cnk_permit_take(&d->session.permit, &(cnk_context){.asker = &asker});
    d->session.permit.confined = true;
}

int cnk_query_decoding_begin(query_search *s) {
    search_decoding *d = &s->decoding;
    const cnk_meta_image *image = cnk_shard_image(s->rt->shards[0].broker);
    d->for_matches = s->scorer || !visit_fields(s, is_never_decoded, NULL);
    if (s->kind != SEARCH_VALUE)
        d->wanted = d->for_matches || s->page.wanted > 0 || s->query->parts & SEARCH_DECODED_PARTS;
    if (d->wanted) cnk_decode_session_begin(&d->session, s->rt->decode, false);
    if (d->session.decode) take_permit(s);
    d->compares = d->session.decode && names_fields(s);
    for (search_target *t = s->targets; d->session.decode && t < s->targets + s->target_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &t->topic_id);
        const char *option = topic ? cnk_meta_topic_config(topic, CNK_DECODE_OPTION) : NULL;
        t->has_all_types = cnk_decode_has_all_types(topic, false);
        t->reads_latest = cnk_decode_reads_latest(topic);
        t->has_foreign_ids = cnk_decode_has_foreign_ids(image, topic);
        if (t > s->targets && t[-1].topic.p == t->topic.p)
            t->value_schema = t[-1].value_schema;
        else if (option && !cnk_query_keep_text(s, cnk_text_of(option), &t->value_schema))
            return CHRONIK_ENOMEM;
    }
    return 0;
}

static bool does_without(void *arg, const search_field *field, const search_leaf *leaf) {
    const offered_field *offered = arg;
    search_field two[2];
    if (cnk_search_field_split(field, two) && !does_without(arg, &two[1], leaf)) return false;
    return !cnk_decode_field_wants(field, leaf, offered->name, offered->nested);
}

static bool wants(const void *search, cnk_text name, bool nested) {
    const query_search *s = search;
    return cnk_decode_query_wants(s->query, name, nested) ||
           !visit_fields(s, does_without, &(offered_field){name, nested});
}

void cnk_query_decoder_begin(query_search *s, const search_target *t, cnk_decoder *decoder) {
    cnk_decoder_begin(decoder, &s->decoding.session, t->topic.p, t->value_schema.p, CNK_DECODE_ALL);
    decoder->schemas.has_all_types = t->has_all_types;
    decoder->schemas.has_foreign_ids = t->has_foreign_ids;
    decoder->schemas.evolution = !s->decoding.compares ? CNK_DECODE_CHECKS_OPTION
                                 : t->reads_latest     ? CNK_DECODE_RESOLVES
                                                       : CNK_DECODE_COMPARES;
    decoder->schemas.reads_envelopes = s->decoding.wanted;
    decoder->schemas.needs_all_fields = cnk_query_aggregates_fields(s);
    decoder->schemas.paths = path_at;
    decoder->schemas.paths_arg = s;
    decoder->is_for_search = true;
    decoder->wants = s->scorer ? NULL : wants; /* a score depends on the whole record's length */
    decoder->wants_arg = s;
}

void cnk_query_decoding_note(query_search *s, search_target *t, const cnk_decoder *decoder) {
    const cnk_decode_schemas *schemas = &decoder->schemas;
    search_decoding *d = &s->decoding;
    if (schemas->unavailable || (schemas->note[0] && (!d->note[0] || d->is_version_note))) {
        memcpy(d->note, schemas->note, sizeof schemas->note);
        d->is_version_note = false;
    } else if (!d->note[0] && schemas->version_note[0]) {
        memcpy(d->note, schemas->version_note, sizeof schemas->version_note);
        d->is_version_note = true;
    }
    if (schemas->unavailable) t->lacks_schemas = true;
}
