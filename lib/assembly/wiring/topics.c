/* See topics.h. An entry is NAME:PARTITIONS:REPLICAS[:POLICY], as in wurstmeister's image. Commas or blanks separate entries.
 * That image passes the words behind a policy on to kafka-topics.sh, so an entry may go on with --config=NAME=VALUE.
 * An entry applies wholly or not at all. */
#include "assembly/wiring/topics.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/service/task.h"
#include "node/runtime/state.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/node.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/test_defaults.h"

#define SEPARATORS ", \t\r\n"
#define IF_NOT_EXISTS "--if-not-exists" /* a flag of kafka-topics.sh, which every entry obeys anyway */

enum { ENTRY_BYTES = 2048, SETTINGS_MAX = 32, QUOTED_BYTES_MAX = 600, TIMEOUT_MS = 30000 };

typedef struct creation {
    struct node_topics *all;
    const char *entry;      /* in the list */
    char text[ENTRY_BYTES]; /* its words, which the topic borrows */
    cnk_topic_setting settings[SETTINGS_MAX];
    cnk_create_topic topic;
    cnk_create_topics op;
    cnk_service_task task;
} creation;

typedef struct node_topics {
    chronik_node *node;
    cnk_node_topics_done *done;
    cnk_context context;
    chronik_error failure;
    size_t awaited; /* the pending creations, and one while a loop goes through them */
    size_t count;
    creation creations[];
} node_topics;

/* The policy may be a list itself: "t:1:1:compact,delete". */
static size_t word_len(const char *entry) {
    size_t len = strcspn(entry, SEPARATORS);
    if (entry[len] != ',') return len;
    const char *next = entry + len + 1;
    const size_t more = strcspn(next, SEPARATORS);
    const bool is_policy = (more == strlen("delete") && strncmp(next, "delete", more) == 0) ||
                           (more == strlen("compact") && strncmp(next, "compact", more) == 0);
    return is_policy ? len + 1 + more : len;
}

/* No topic's name has '=', so such a word belongs to the entry before it. So does a flag, with its value. */
static size_t entry_len(const char *entry) {
    size_t len = word_len(entry);
    for (bool is_flag = false;;) {
        const char *next = entry + len + strspn(entry + len, SEPARATORS);
        const size_t name_len = strcspn(next, ":" SEPARATORS);
        const bool is_value = is_flag && name_len > 0 && next[name_len] != ':';
        const bool is_setting = memchr(next, '=', name_len) != NULL;
        const bool has_dashes = strncmp(next, "--", 2) == 0 && next[name_len] != ':'; /* else it is a topic's entry */
        if (!is_value && !is_setting && !has_dashes) return len;

        is_flag = has_dashes && !is_setting && strncmp(next, IF_NOT_EXISTS, strlen(IF_NOT_EXISTS)) != 0;
        len = (size_t)(next - entry) + word_len(next);
    }
}

/* Reads ":NUMBER", and moves *p behind it. A missing number is -1, the broker's default; a bad one is 0. */
static long read_count(const char **p, long most) {
    char *end;
    if (**p != ':') return -1;
    const long count = strtol(++*p, &end, 10);
    if (end == *p) return -1;
    *p = end;
    return count == -1 || (count > 0 && count <= most) ? count : 0;
}

/* Ends the word at *p with a NUL, and moves *p to the next one. Returns the word. */
static char *take_word(char **p) {
    char *word = *p, *end = word + word_len(word);
    *p = end + strspn(end, SEPARATORS);
    *end = '\0';
    return word;
}

/* Appends the words to the topic's settings. Returns false at a word that is none. */
static bool read_settings(creation *c, char *words) {
    static const char flag[] = "--config=";
    while (*words) {
        char *word = take_word(&words);
        if (strcmp(word, IF_NOT_EXISTS) == 0) continue;
        if (strcmp(word, "--config") == 0) word = take_word(&words);
        if (strncmp(word, flag, strlen(flag)) == 0) word += strlen(flag);

        char *equals = strchr(word, '=');
        if (!equals || word[0] == '-' || c->topic.setting_count == SETTINGS_MAX) return false;

        *equals = '\0';
        c->settings[c->topic.setting_count++] = (cnk_topic_setting){cnk_text_of(word), cnk_text_of(equals + 1)};
    }
    return true;
}

/* Fills the topic. Returns NULL, or what is wrong with the entry. */
static const char *read_entry(creation *c) {
    static const char form[] = "write name:partitions:replicas, or name:partitions:replicas:policy";
    cnk_create_topic *t = &c->topic;
    char *rest = c->text;
    if (entry_len(c->entry) >= sizeof c->text) return "it is too long";

    snprintf(c->text, sizeof c->text, "%.*s", (int)entry_len(c->entry), c->entry);
    t->name = (cnk_text){c->text, strcspn(take_word(&rest), ":")};
    const char *p = c->text + t->name.len;
    t->partitions = (int32_t)read_count(&p, INT32_MAX);
    t->replication = (int16_t)read_count(&p, INT16_MAX);
    if (!t->partitions || !t->replication || (*p && *p != ':')) return form;

    t->settings = c->settings;
    if (*p && p[1])
        c->settings[t->setting_count++] = (cnk_topic_setting){cnk_text_of("cleanup.policy"), cnk_text_of(p + 1)};
    return read_settings(c, rest) ? NULL : "write each further option as --config=name=value";
}

/* ---- the creations -------------------------------------------------------------------------------------------------- */

static void complain(creation *c, int code, const char *why) {
    node_topics *all = c->all;
    cnk_runtime *rt = &all->node->rt;
    const int len = (int)(entry_len(c->entry) < QUOTED_BYTES_MAX ? entry_len(c->entry) : QUOTED_BYTES_MAX);

    cnk_runtime_log(rt, cnk_conf_is_for_test(rt->conf) ? CHRONIK_LOG_ERROR : CHRONIK_LOG_WARN,
                    "create.topics: '%.*s' is not made: %s", len, c->entry, why);
    if (!all->failure.code)
        (void)cnk_error(&all->failure, code, 0, "create.topics: '%.*s' is not made: %s", len, c->entry, why);
}

static void end_one(node_topics *all) {
    chronik_node *node = all->node;

    CNK_ASSERT(all->awaited > 0);
    if (--all->awaited > 0) return;

    node->topics = NULL;
    if (!node->stop_begun) all->done(node, all->failure.code ? &all->failure : NULL);
    cnk_free(all);
}

static void on_created(cnk_service_task *task) {
    creation *c = CNK_CONTAINER(task, creation, task);
    const int rc = c->topic.error;

    if (rc && rc != CHRONIK_ETOPICEXISTS)
        complain(c, rc, c->topic.error_text[0] ? c->topic.error_text : chronik_strerror(rc));
    end_one(c->all);
}

static void create(creation *c) {
    node_topics *all = c->all;
    const char *mistake = read_entry(c);
    if (mistake) {
        complain(c, CHRONIK_EINVAL, mistake);
        return;
    }

    c->op =
        (cnk_create_topics){.context = &all->context, .timeout_ms = TIMEOUT_MS, .topics = &c->topic, .topic_count = 1};
    all->awaited++;
    cnk_service_create_topics(&c->task, &c->op, on_created);
}

static const char *next_entry(const char *p) { return p + strspn(p, SEPARATORS); }

void cnk_node_topics_create(chronik_node *node, cnk_node_topics_done *done) {
    const char *list = cnk_node_only_looks(node) ? "" : cnk_conf_text(node->rt.conf, CNK_CONF_CREATE_TOPICS);
    size_t count = 0;

    for (const char *p = next_entry(list); *p; p = next_entry(p + entry_len(p))) count++;
    if (count == 0) {
        done(node, NULL);
        return;
    }

    node_topics *all = cnk_calloc(1, sizeof *all + count * sizeof *all->creations);
    if (!all) {
        chronik_error err = CHRONIK_ERROR_INIT;
        (void)cnk_error(&err, CHRONIK_ENOMEM, 0, "create.topics: out of memory");
        cnk_runtime_log(&node->rt, CHRONIK_LOG_ERROR, "%s", err.text);
        done(node, &err);
        return;
    }

    *all = (node_topics){.node = node,
                         .done = done,
                         .context = {.principal = cnk_text_of("User:ANONYMOUS"),
                                     .listener = cnk_text_of("INTERNAL"),
                                     .client_id = cnk_text_of(""),
                                     .anywhere = CNK_ANYWHERE_HOST},
                         .failure = CHRONIK_ERROR_INIT,
                         .awaited = 1};
    node->topics = all;

    for (const char *p = next_entry(list); *p; p = next_entry(p + entry_len(p))) {
        creation *c = &all->creations[all->count++];
        c->all = all;
        c->entry = p;
        c->task = cnk_service_task_inner(node->rt.shards[0].broker);
        create(c);
    }
    end_one(all);
}

bool cnk_node_topics_stop(chronik_node *node) {
    node_topics *all = node->topics;
    if (!all) return true;

    all->awaited++;
    for (creation *c = all->creations; c < all->creations + all->count; c++) cnk_service_task_cancel(&c->task);

    end_one(all);
    return !node->topics;
}
