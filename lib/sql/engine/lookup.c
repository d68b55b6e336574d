/* Finds what one name means. Where a field that no record has had so far would change that, it sets a watch. */
#include "sql/engine/binder.h"
#include "sql/engine/guess.h"
#include "sql/engine/session.h"

typedef enum fit {
    FIT_NONE,
    FIT_ABSENT,   /* a topic that was read whole without this field */
    FIT_POSSIBLE, /* a topic that may have it */
    FIT_NEAR,     /* a field in another case, or a member of a subquery's column */
    FIT_EXACT
} fit;

typedef struct choice {
    fit fit;
    sql_from *leaf;
    const sql_merge *merge;
    size_t count; /* of the leaves that fit so well */
} choice;

static choice choose(sql_tree *t, const sql_select *s, const sql_search *search);
static sql_expr *take_choice(sql_tree *t, const sql_select *s, const sql_search *search, choice it);

/* ---- topics --------------------------------------------------------------------------------------------------------- */

static bool is_field_name(const char *name) { return name[0] && strlen(name) <= SQL_NAME_BYTES_MAX; }

/* Returns the nth field that differs from the name only in case. */
static const char *other_case(const sql_table *table, cnk_text name, size_t n) {
    for (size_t i = 0; i < table->fact_count; i++) {
        const sql_fact *fact = &table->facts[i];
        if (fact->is_absent || !cnk_sql_same_name(name, cnk_text_of(fact->path))) continue;
        if (!cnk_text_is(name, fact->path) && n-- == 0) return fact->path;
    }
    return NULL;
}

/* "id:1" is the field id, if a part of the record or a field in another case has taken that name. */
static cnk_text behind_number(const sql_table *table, const char *name) {
    const char *colon = strrchr(name, ':');
    const cnk_text plain = {name, colon ? (size_t)(colon - name) : 0};
    if (!plain.len || !colon[1] || colon[1 + strspn(colon + 1, "0123456789")] || cnk_sql_has_field(table, name))
        return (cnk_text){0};
    return cnk_sql_table_part(table, plain) >= 0 || other_case(table, plain, 0) ? plain : (cnk_text){0};
}

static fit fit_in_table(sql_tree *t, const sql_table *table, const char *name) {
    const cnk_text text = cnk_text_of(name);
    const sql_fact *fact = cnk_sql_fact_of(table, text);
    (void)cnk_sql_work(t->budget, 20 * table->fact_count);
    if (cnk_sql_table_part(table, text) >= 0 || (fact && !fact->is_absent) || behind_number(table, name).p)
        return FIT_EXACT;
    return other_case(table, text, 0) ? FIT_NEAR : fact ? FIT_ABSENT : FIT_POSSIBLE;
}

int cnk_sql_lookup_column(sql_tree *t, sql_table *table, const char *at, const char *name, bool is_window_argument) {
    const cnk_text text = cnk_text_of(name), numbered = behind_number(table, name);
    const int part = cnk_sql_table_part(table, text);
    if (part >= (is_window_argument ? SQL_WINDOW_START : SQL_FIRST_FIELD))
        return cnk_sql_table_field(t->budget, table, name);
    if (part >= 0 && (cnk_text_is(text, table->columns[part].name) || !cnk_sql_has_field(table, name))) return part;
    if (numbered.p) return cnk_sql_table_field(t->budget, table, cnk_sql_tree_text(t, numbered));
    if (cnk_sql_has_field(table, name)) return cnk_sql_table_field(t->budget, table, name);
    const char *near = other_case(table, text, 0), *second = other_case(table, text, 1);
    if (!is_field_name(name))
        cnk_sql_refuse(t, at,
                       "the name of a column has 1 to %d bytes" SQL_PLACE ". Read other fields with _value ->> 'name'",
                       SQL_NAME_BYTES_MAX);
    /* Only a pass shows that no record has the name as it is written. */
    const bool is_open = !cnk_sql_fact_of(table, text);
    if (second && !is_open)
        cnk_sql_refuse(t, at, "%.50s fits two fields" SQL_PLACE ". Write \"%.50s\" or \"%.50s\"", name, near, second);
    const sql_watch watch = {.name = name, .in_any_case = true, .is_read = !near, .must_decide = second && is_open};
    if (!cnk_sql_ok(t->budget) || ((near || !strchr(name, '.')) && !cnk_sql_watch_add(t->budget, table, watch)))
        return -1;
    return cnk_sql_table_field(t->budget, table, near ? near : name);
}

static sql_expr *column_of_table(sql_tree *t, sql_from *leaf, const sql_search *search) {
    const int column = cnk_sql_lookup_column(t, leaf->table, search->at, search->name, false);
    sql_expr *e = cnk_sql_expr_column(t, search->at, leaf, column < 0 ? 0 : (size_t)column);
    const char *name = leaf->table->columns[e->number].name;
    e->name = strlen(name) == strlen(search->name) ? name : search->name;
    return e;
}

/* ---- subqueries and functions --------------------------------------------------------------------------------------- */

static const sql_exprs *columns_of(const sql_from *leaf) {
    return leaf->query ? &leaf->query->first->results : &leaf->column_names;
}

static const char *name_at(const sql_from *leaf, size_t i) {
    return leaf->query ? cnk_sql_query_name(leaf->query, i) : leaf->column_names.at[i]->name;
}

static bool passes_names(const sql_from *leaf) {
    if (!leaf->query || leaf->query->column_names.count || leaf->query->is_recursive) return false;
    for (const sql_select *s = leaf->query->first; s; s = s->next) {
        const sql_from *starred = s->leaves;
        while (starred && !starred->is_starred) starred = starred->next_leaf;
        if (!starred) return false;
    }
    return true;
}

/* The case of a name that the statement gives does not matter. That of a field does, if the name can pass on to it. */
static int place_of(sql_tree *t, const sql_from *leaf, cnk_text name) {
    const sql_exprs *all = columns_of(leaf);
    const bool passes = passes_names(leaf);
    int near = -1;
    (void)cnk_sql_work(t->budget, 20 * all->count);
    for (size_t i = 0; i < all->count; i++) {
        const cnk_text own = cnk_text_of(name_at(leaf, i));
        const cnk_text label = leaf->query ? cnk_text_of(cnk_sql_query_label(leaf->query, i)) : own;
        if (cnk_text_equal(name, own) || (cnk_text_equal(name, label) && !all->at[i]->is_hidden)) return (int)i;
        if (near < 0 && !(passes && all->at[i]->is_starred) && cnk_sql_same_name(name, label)) near = (int)i;
    }
    for (size_t i = 0; near < 0 && !passes && t->dialect == CNK_SQL_POSTGRES && i < all->count; i++)
        if (cnk_sql_same_name(name, cnk_text_of(cnk_sql_implied_name(all->at[i]))) && name.len) near = (int)i;
    return near;
}

/* Returns the column that the part before the first point names, or -1. */
static int place_of_head(sql_tree *t, const sql_from *leaf, const char *name) {
    const char *point = strchr(name, '.');
    const int place = point ? place_of(t, leaf, (cnk_text){name, (size_t)(point - name)}) : -1;
    return place >= 0 && columns_of(leaf)->at[place]->is_starred && passes_names(leaf) ? -1 : place;
}

static sql_search through_star(const sql_search *search) {
    return (sql_search){.at = search->at, .name = search->name, .is_starred = true};
}

/* SQLite's further columns of json_each, such as id and type, must not take the place of a field. */
static bool needs_qualifier(const sql_tree *t, const sql_from *function, int place) {
    return t->budget->is_checked && strcmp(function->column_names.at[place]->label, "value") != 0;
}

static fit fit_of(sql_tree *t, const sql_from *leaf, const sql_search *search) {
    if (leaf->table) return fit_in_table(t, leaf->table, search->name);
    const int place = place_of(t, leaf, cnk_text_of(search->name));
    if (place >= 0 && !columns_of(leaf)->at[place]->is_hidden) return FIT_EXACT;
    if (!leaf->query && place >= 0)
        return needs_qualifier(t, leaf, place) && !search->qualifier.p ? FIT_NONE : FIT_EXACT;
    if (place < 0 && place_of_head(t, leaf, search->name) >= 0) return FIT_NEAR;
    if (!passes_names(leaf)) return FIT_NONE;
    const sql_search inner = through_star(search);
    fit best = FIT_NONE;
    for (const sql_select *s = leaf->query->first; s; s = s->next) {
        const fit it = choose(t, s, &inner).fit;
        if (it == FIT_NONE) return FIT_NONE;
        if (it > best) best = it;
    }
    return best;
}

static void pass_through(sql_tree *t, const sql_query *q, const sql_search *search) {
    const sql_search inner = through_star(search);
    for (sql_select *s = q->first; s && cnk_sql_tree_goes_on(t); s = s->next) {
        sql_expr *value = take_choice(t, s, &inner, choose(t, s, &inner));
        sql_expr *result = cnk_sql_expr_result(t, value, search->name);
        result->is_hidden = result->is_starred = true;
        if (value->kind == EXPR_COLUMN) result->label = value->name;
        cnk_sql_exprs_add(t, &s->results, result);
        if (s->results.count > SQL_RESULTS_MAX)
            cnk_sql_refuse(t, search->at, "a subquery has too many columns" SQL_PLACE);
    }
}

static sql_expr *member_of(sql_tree *t, sql_expr *e, const char *path) {
    while (*path == '.' && cnk_sql_ok(t->budget)) {
        const cnk_text name = {path + 1, strcspn(path + 1, ".")};
        path = name.p + name.len;
        e = cnk_sql_expr_of(t, EXPR_INFIX, *path ? "->" : cnk_sql_member_operator(t), e,
                            cnk_sql_expr(t, EXPR_STRING, e->at, cnk_sql_tree_text(t, name)));
    }
    return e;
}

static sql_expr *column_of(sql_tree *t, sql_from *leaf, const sql_search *search) {
    if (leaf->table) return column_of_table(t, leaf, search);
    int place = place_of(t, leaf, cnk_text_of(search->name));
    const int head = place < 0 ? place_of_head(t, leaf, search->name) : -1;
    if (head >= 0)
        return member_of(t, cnk_sql_expr_column(t, search->at, leaf, (size_t)head), strchr(search->name, '.'));
    if (place < 0) {
        place = (int)columns_of(leaf)->count;
        pass_through(t, leaf->query, search);
    }
    sql_expr *e = cnk_sql_expr_column(t, search->at, leaf, (size_t)place);
    if (!cnk_sql_ok(t->budget)) return e;
    const bool by_name = !leaf->query || (strcmp(name_at(leaf, e->number), search->name) == 0 &&
                                          !columns_of(leaf)->at[place]->is_hidden);
    e->name = by_name ? name_at(leaf, e->number) : cnk_sql_query_label(leaf->query, e->number);
    return e;
}

/* ---- one SELECT ----------------------------------------------------------------------------------------------------- */

static bool lies_between(const sql_from *leaf, const sql_from *first, const sql_from *last) {
    return !first || (leaf->number >= first->number && leaf->number <= last->number);
}

const sql_merge *cnk_sql_merge_of(const sql_select *s, const sql_from *leaf, const sql_search *search) {
    for (const sql_merge *m = search->qualifier.p ? NULL : s->merges; m; m = m->next)
        if (lies_between(leaf, m->first, m->last) && cnk_sql_names_match(m->name, search->name)) return m;
    return NULL;
}

static bool is_searched(const sql_from *leaf, const sql_search *search) {
    return leaf != search->excluded && lies_between(leaf, search->first, search->last) &&
           (!search->is_starred || leaf->is_starred) &&
           (!search->qualifier.p || (leaf->alias && cnk_sql_same_name(search->qualifier, cnk_text_of(leaf->alias))));
}

static choice choose(sql_tree *t, const sql_select *s, const sql_search *search) {
    choice best = {0};
    for (sql_from *leaf = s->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf) {
        if (!is_searched(leaf, search)) continue;
        const sql_merge *merge = cnk_sql_merge_of(s, leaf, search);
        const fit it = merge ? FIT_EXACT : fit_of(t, leaf, search);
        if (it > best.fit)
            best = (choice){it, leaf, merge, 1};
        else if (it == best.fit && (!merge || merge != best.merge))
            best.count++;
    }
    return best;
}

static void watch_select(sql_tree *t, const sql_select *s, const sql_search *search, const sql_from *but,
                         sql_watch how);

static void watch_leaf(sql_tree *t, const sql_from *leaf, const sql_search *search, sql_watch how) {
    const fit it = fit_of(t, leaf, search);
    const sql_search inner = through_star(search);
    how.name = search->name;
    how.must_decide &= it == FIT_POSSIBLE;
    if (it == FIT_NONE || it == FIT_EXACT || (it == FIT_ABSENT && !how.yields) || !is_field_name(how.name)) return;
    if (leaf->table) (void)cnk_sql_watch_add(t->budget, leaf->table, how);
    for (const sql_select *s = passes_names(leaf) ? leaf->query->first : NULL; s; s = s->next)
        watch_select(t, s, &inner, NULL, how);
}

static void watch_select(sql_tree *t, const sql_select *s, const sql_search *search, const sql_from *but,
                         sql_watch how) {
    for (const sql_from *leaf = s->leaves; leaf && cnk_sql_tree_goes_on(t); leaf = leaf->next_leaf)
        if (leaf != but && is_searched(leaf, search) && !cnk_sql_merge_of(s, leaf, search))
            watch_leaf(t, leaf, search, how);
}

/* A guess among topics that may all have the name needs a pass: a wrong one may filter out all rows before the others are read. */
static sql_expr *take_choice(sql_tree *t, const sql_select *s, const sql_search *search, choice it) {
    if (it.fit >= FIT_NEAR && it.count > 1)
        cnk_sql_refuse(t, search->at, "ambiguous column name: %.60s" SQL_PLACE ". Write its table before it",
                       search->name);
    if (!cnk_sql_tree_goes_on(t) || !it.leaf) return cnk_sql_expr(t, EXPR_NULL, search->at, "");
    if (it.fit == FIT_POSSIBLE && it.count > 1)
        watch_leaf(t, it.leaf, search, (sql_watch){.in_any_case = true, .must_decide = true});
    watch_select(t, s, search, it.leaf, (sql_watch){.in_any_case = it.fit < FIT_EXACT});
    return it.merge ? it.merge->expr : column_of(t, it.leaf, search);
}

sql_expr *cnk_sql_lookup_in(sql_tree *t, sql_select *s, const sql_search *search, const sql_from **ret_leaf) {
    choice it = choose(t, s, search);
    if (it.fit == FIT_NONE) return NULL;
    *ret_leaf = it.merge ? it.merge->shown_by : it.leaf;
    if (it.fit < FIT_NEAR) return take_choice(t, s, search, it);
    return it.merge ? it.merge->expr : column_of(t, it.leaf, search);
}

/* ---- aliases -------------------------------------------------------------------------------------------------------- */

sql_expr *cnk_sql_alias_of(sql_tree *t, const char *at, const sql_select *s, size_t place) {
    sql_expr *e = cnk_sql_expr_of(t, EXPR_ALIAS, "", s->results.at[place], NULL);
    e->at = at;
    e->number = place;
    return e;
}

sql_expr *cnk_sql_lookup_alias(sql_tree *t, const sql_select *s, const sql_expr *name) {
    for (int pass = 0; pass < 2 && !name->number && cnk_sql_work(t->budget, 10 * s->results.count); pass++)
        for (size_t i = 0; i < s->results.count; i++) {
            const sql_expr *r = s->results.at[i];
            if (r->is_alias && (pass ? cnk_sql_names_match(r->name, name->name) : strcmp(r->name, name->name) == 0))
                return cnk_sql_alias_of(t, name->at, s, i);
        }
    return NULL;
}

static bool mentions(sql_tree *t, const sql_expr *e, const char *name) {
    const sql_expr *child;
    for (size_t n = 0; cnk_sql_tree_goes_on(t) && (child = cnk_sql_expr_child(e, n)) != NULL; n++)
        if (mentions(t, child, name)) return true;
    return e->kind == EXPR_COLUMN && cnk_sql_names_match(e->name, name);
}

/* In HAVING n > 1, the alias of an aggregate beats a field that is not grouped, since that field has no single value. */
static bool beats_fields(sql_tree *t, const sql_scope *scope, const sql_expr *alias, const char *name) {
    const sql_exprs *groups = &scope->select->groups;
    if (scope->clause != SQL_IN_GROUPS || !cnk_sql_has_aggregate(t, alias)) return false;
    for (size_t i = 0; i < groups->count; i++)
        if (mentions(t, groups->at[i], name)) return false;
    return true;
}

/* Otherwise a field beats an alias, if it is spelled so or in lower case. Returns NULL if a column has the name. */
static sql_expr *alias_unless_column(sql_tree *t, const sql_scope *scope, const sql_expr *name,
                                     const sql_search *search, fit best) {
    sql_expr *alias = scope->clause == SQL_IN_RESULTS ? NULL : cnk_sql_lookup_alias(t, scope->select, name);
    if (!alias || !cnk_sql_ok(t->budget)) return NULL;
    if (beats_fields(t, scope, alias, name->name) && (t->dialect != CNK_SQL_UNTYPED || best < FIT_NEAR)) return alias;
    sql_search lower = *search;
    lower.name = cnk_sql_lowered(t, search->name);
    if (best == FIT_EXACT || (best > FIT_NONE && mentions(t, alias, name->name)) ||
        choose(t, scope->select, &lower).fit == FIT_EXACT)
        return NULL;
    if (scope->clause == SQL_IN_ROWS && (cnk_sql_has_aggregate(t, alias) || cnk_sql_has_window(t, alias))) {
        if (best < FIT_POSSIBLE)
            cnk_sql_refuse(t, name->at,
                           "misuse of %.60s, which is computed from several rows," SQL_PLACE
                           ". Write its condition in %s",
                           name->name, cnk_sql_has_window(t, alias) ? "QUALIFY" : "HAVING");
        watch_select(t, scope->select, search, NULL, (sql_watch){.in_any_case = true, .must_decide = true});
        return NULL;
    }
    watch_select(t, scope->select, search, NULL, (sql_watch){0});
    watch_select(t, scope->select, &lower, NULL, (sql_watch){0});
    return alias;
}

/* ---- all scopes ----------------------------------------------------------------------------------------------------- */

static sql_expr *lookup_qualified(sql_tree *t, const sql_scope *scope, const sql_expr *name) {
    const sql_search search = {name->at, name->name + name->number + 1, {name->name, name->number}, .excluded = NULL};
    for (; scope; scope = scope->outer) {
        const choice it = scope->select ? choose(t, scope->select, &search) : (choice){0};
        if (it.fit > FIT_NONE) return take_choice(t, scope->select, &search, it);
    }
    return NULL;
}

/* The topics of the subqueries lack the field. */
static void yield_to(sql_tree *t, const sql_scope *inner, const sql_scope *owner, sql_search search) {
    for (; inner != owner; inner = inner->outer) {
        search.excluded = inner->excluded;
        if (inner->select) watch_select(t, inner->select, &search, NULL, (sql_watch){.yields = true});
    }
}

/* In PostgreSQL, count(o) counts the rows of the table o. Here it is a field only if some record has it. */
static void doubt_table(sql_tree *t, const sql_scope *scope, const sql_expr *name, choice *best) {
    for (; scope && t->dialect != CNK_SQL_UNTYPED; scope = scope->outer)
        for (const sql_from *leaf = scope->select ? scope->select->leaves : NULL; leaf; leaf = leaf->next_leaf) {
            const bool is_topic = leaf->table && leaf->alias == (leaf->call ? leaf->call->topic : leaf->name);
            if (is_topic || !cnk_sql_names_match(leaf->alias, name->name)) continue;
            best->count++;
            if (best->fit == FIT_ABSENT)
                cnk_sql_refuse(t, name->at,
                               "%.40s is a table, and no value" SQL_PLACE
                               ". Write one of its columns, such as _offset or _value",
                               name->name);
        }
}

static const char *remedy_for(const sql_tree *t, const sql_scope *scope, const sql_expr *name) {
    if (t->binds_series)
        return ". generate_series() sees no other table of its FROM. Join a longer series, with a condition";
    for (; scope; scope = scope->outer)
        for (const sql_from *leaf = scope->select ? scope->select->leaves : NULL; leaf; leaf = leaf->next_leaf)
            if (leaf->alias && cnk_sql_names_match(leaf->alias, name->name))
                return ". A whole row is no value. Write json_build_object('a', x.a, 'b', x.b), or count(*)";
    if (*name->at == '"') return ". Write a text in single quotes";
    if (cnk_sql_names_match(name->name, "user")) return ". At the PostgreSQL port, write current_user";
    if (cnk_sql_names_match(name->name, "localtime")) return ". Write localtime()";
    return ". A subquery's column gets its name from AS";
}

sql_expr *cnk_sql_lookup(sql_tree *t, const sql_scope *innermost, const sql_expr *name) {
    sql_expr *e = name->number ? lookup_qualified(t, innermost, name) : NULL;
    sql_search search = {.at = name->at, .name = name->name};
    const sql_scope *owner = NULL;
    choice best = {0};
    if (e) return e;
    for (const sql_scope *scope = innermost; scope && !e && best.fit < FIT_NEAR; scope = scope->outer) {
        if (!scope->select) continue;
        search.excluded = scope->excluded;
        const choice it = choose(t, scope->select, &search);
        /* The inner topic keeps the name until a pass has shown that it lacks the field. */
        if (best.fit == FIT_POSSIBLE) {
            best.count += it.fit >= FIT_POSSIBLE || cnk_sql_lookup_alias(t, scope->select, name);
            continue;
        }
        e = alias_unless_column(t, scope, name, &search, it.fit);
        if (e || it.fit > best.fit) {
            owner = scope;
            best = it;
        }
    }
    if (!owner && t->request->session && *name->at != '"' && cnk_sql_names_match(name->name, "user"))
        return cnk_sql_expr(t, EXPR_STRING, name->at, t->request->session->user);
    if (!owner) {
        cnk_sql_refuse(t, name->at, "no such column: %.60s" SQL_PLACE "%s", name->name, remedy_for(t, innermost, name));
        return cnk_sql_expr(t, EXPR_NULL, name->at, "");
    }
    if (!e && best.fit < FIT_NEAR) doubt_table(t, innermost, name, &best);
    yield_to(t, innermost, owner, search);
    search.excluded = owner->excluded;
    return e ? e : take_choice(t, owner->select, &search, best);
}
