/* See subscriptions.h. records.c has the record. */
#include "replication/meta/subscriptions.h"

#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { INTERVAL_MS_MIN = 100, INTERVAL_MS_MAX = 3600000, MATCH_STEPS_MAX = 1000000 };

const cnk_topic_option cnk_subscription_options[CNK_SUBSCRIPTION_OPTIONS] = {
    {.name = "interval.ms",
     .type = CNK_CONFIG_INT,
     .default_value = "300000",
     .doc = "How often clients push their metrics."},
    {.name = "match",
     .type = CNK_CONFIG_LIST,
     .default_value = "",
     .doc = "Pairs PROPERTY=EXPRESSION, all of which a client must match."},
    {.name = "metrics",
     .type = CNK_CONFIG_LIST,
     .default_value = "",
     .doc = "Prefixes of the metrics' names, or * for all."},
};

const char *const cnk_selector_names[CNK_SELECTORS] = {"client_instance_id",    "client_id",
                                                       "client_software_name",  "client_software_version",
                                                       "client_source_address", "client_source_port"};

/* ---- options ------------------------------------------------------------------------------------------------------- */

const cnk_topic_option *cnk_subscription_option_find(const char *name) {
    for (int i = 0; i < CNK_SUBSCRIPTION_OPTIONS; i++)
        if (strcmp(cnk_subscription_options[i].name, name) == 0) return &cnk_subscription_options[i];
    return NULL;
}

static cnk_text trimmed(const char *from, const char *to) {
    while (from < to && *from == ' ') from++;
    while (from < to && to[-1] == ' ') to--;
    return (cnk_text){from, (size_t)(to - from)};
}

bool cnk_subscription_list_next(const char **list, cnk_text *ret_word) {
    const char *from = *list + strspn(*list, ", ");
    *list = from + strcspn(from, ",");
    *ret_word = trimmed(from, *list);
    return ret_word->len > 0;
}

static int read_interval(const char *text, chronik_error *err, int32_t *ret_ms) {
    char *end;
    const long long ms = strtoll(text, &end, 10);
    const bool is_number = end != text && !end[strspn(end, " ")];
    if (!is_number || ms < INTERVAL_MS_MIN || ms > INTERVAL_MS_MAX)
        return cnk_error(err, is_number ? CHRONIK_EINVALIDREQUEST : CHRONIK_EINVALIDCONFIG, 0,
                         "interval.ms must be a number from %d to %d.", INTERVAL_MS_MIN, INTERVAL_MS_MAX);
    *ret_ms = (int32_t)ms;
    return 0;
}

/* Of two expressions for one property the last counts. Free them after a failure too. */
static int read_selectors(const char *list, chronik_error *err, cnk_regex *selectors[CNK_SELECTORS]) {
    for (cnk_text word; cnk_subscription_list_next(&list, &word);) {
        const char *equals = memchr(word.p, '=', word.len);
        int i = 0;
        while (equals && i < CNK_SELECTORS && !cnk_text_is(trimmed(word.p, equals), cnk_selector_names[i])) i++;
        if (!equals || i == CNK_SELECTORS)
            return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0,
                             "match takes pairs like client_id=EXPRESSION, and not '%.*s'.", (int)word.len, word.p);
        cnk_regex_free(selectors[i]);
        selectors[i] = NULL;
        const int rc = cnk_regex_new_re2(trimmed(equals + 1, word.p + word.len), err, &selectors[i]);
        if (rc) return rc == CHRONIK_ENOMEM ? rc : CHRONIK_EINVALIDCONFIG;
    }
    return 0;
}

int cnk_subscription_option_check(const char *name, cnk_text value, chronik_error *err) {
    const cnk_topic_option *option = cnk_subscription_option_find(name);
    cnk_regex *selectors[CNK_SELECTORS] = {0};
    int32_t ms;
    if (!option)
        return cnk_error(err, CHRONIK_EINVALIDREQUEST, 0,
                         "A subscription has metrics, interval.ms and match, but no %s.", name);
    if (value.len > CNK_SUBSCRIPTION_VALUE_MAX || strlen(value.p) != value.len)
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, "%s takes up to %d bytes, without NUL.", name,
                         CNK_SUBSCRIPTION_VALUE_MAX);
    if (option == &cnk_subscription_options[CNK_SUBSCRIPTION_INTERVAL]) return read_interval(value.p, err, &ms);
    if (option != &cnk_subscription_options[CNK_SUBSCRIPTION_MATCH]) return 0;
    const int rc = read_selectors(value.p, err, selectors);
    for (int i = 0; i < CNK_SELECTORS; i++) cnk_regex_free(selectors[i]);
    return rc;
}

/* ---- one subscription ---------------------------------------------------------------------------------------------- */

cnk_meta_subscription *cnk_meta_subscription_new(cnk_text name, size_t configs) {
    cnk_meta_subscription *s = cnk_calloc(1, sizeof *s + name.len);
    if (!s) return NULL;
    atomic_init(&s->refs, 1);
    s->name = (cnk_text){memcpy(s + 1, name.p, name.len), name.len};
    s->config_count = configs;
    return s;
}

void cnk_meta_subscription_unref(cnk_meta_subscription *s) {
    if (!s || atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) > 1) return;
    for (int i = 0; i < CNK_SELECTORS; i++) cnk_regex_free(s->selectors[i]);
    for (size_t i = 0; i < s->config_count; i++) {
        cnk_free(s->configs[i].name);
        cnk_free(s->configs[i].value);
    }
    cnk_free(s);
}

const char *cnk_meta_subscription_value(const cnk_meta_subscription *s, int option) {
    for (size_t i = 0; i < s->config_count; i++)
        if (strcmp(s->configs[i].name, cnk_subscription_options[option].name) == 0) return s->configs[i].value;
    return NULL;
}

bool cnk_meta_subscription_matches(const cnk_meta_subscription *s, const cnk_text client[CNK_SELECTORS]) {
    int64_t work = MATCH_STEPS_MAX;
    for (int i = 0; i < CNK_SELECTORS; i++)
        if (s->selectors[i] && cnk_regex_test(s->selectors[i], client[i], &work) != 0) return false;
    return true;
}

static const char *in_force(const cnk_meta_subscription *s, int option) {
    const char *value = cnk_meta_subscription_value(s, option);
    return value ? value : cnk_subscription_options[option].default_value;
}

static int resolve(cnk_meta_subscription *s) {
    s->metrics = in_force(s, CNK_SUBSCRIPTION_METRICS);
    int rc = read_interval(in_force(s, CNK_SUBSCRIPTION_INTERVAL), NULL, &s->interval_ms);
    if (!rc) rc = read_selectors(in_force(s, CNK_SUBSCRIPTION_MATCH), NULL, s->selectors);
    return rc == 0 || rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPT;
}

/* ---- in an image --------------------------------------------------------------------------------------------------- */

void cnk_meta_subscriptions_unref(cnk_meta_subscriptions *all) {
    if (!all || atomic_fetch_sub_explicit(&all->refs, 1, memory_order_acq_rel) > 1) return;
    for (size_t i = 0; i < all->count; i++) cnk_meta_subscription_unref(all->at[i]);
    cnk_free(all);
}

const cnk_meta_subscription *cnk_meta_subscription_find(const cnk_meta_image *image, cnk_text name) {
    for (size_t i = 0; i < cnk_meta_subscription_count(image); i++)
        if (cnk_text_equal(image->subscriptions->at[i]->name, name)) return image->subscriptions->at[i];
    return NULL;
}

int cnk_meta_image_subscription_set(cnk_meta_image *image, cnk_meta_subscription *s) {
    const size_t count = cnk_meta_subscription_count(image);
    const int rc = resolve(s);
    if (rc) return rc;
    cnk_meta_subscriptions *all = cnk_calloc(1, sizeof *all + (count + 1) * sizeof(cnk_meta_subscription *));
    if (!all) return CHRONIK_ENOMEM;
    atomic_init(&all->refs, 1);
    for (size_t i = 0; i < count; i++)
        if (!cnk_text_equal(image->subscriptions->at[i]->name, s->name))
            all->at[all->count++] = image->subscriptions->at[i];
    if (s->config_count > 0) all->at[all->count++] = s;
    for (size_t i = 0; i < all->count; i++) atomic_fetch_add_explicit(&all->at[i]->refs, 1, memory_order_relaxed);
    cnk_meta_subscriptions_unref(image->subscriptions);
    image->subscriptions = all;
    return 0;
}
