/* See topics.h. An entry is NAME:PARTITIONS:REPLICAS[:POLICY], as in wurstmeister's image. Commas or blanks separate entries.
 * That image passes the words behind a policy on to kafka-topics.sh, so an entry may go on with --config=NAME=VALUE.
 * An entry applies wholly or not at all. */
#include "topics.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS ", \t\r\n"
#define IF_NOT_EXISTS "--if-not-exists" /* a flag of kafka-topics.sh, which every entry obeys anyway */

enum { ENTRY_BYTES = 2048, SETTINGS_MAX = 32, SENTENCE_BYTES = 1024, QUOTED_BYTES_MAX = 600 };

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

static void complain(const char *entry, const char *why, topics_complaint *warn, void *arg) {
    char text[SENTENCE_BYTES];
    const size_t len = entry_len(entry) < QUOTED_BYTES_MAX ? entry_len(entry) : QUOTED_BYTES_MAX;
    snprintf(text, sizeof text, "create.topics: '%.*s' is not made: %s", (int)len, entry, why);
    warn(arg, text);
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

/* Appends the names and values of the words to `settings`, which has `count` texts. Returns false at any other word. */
static bool read_settings(char *words, const char *settings[2 * SETTINGS_MAX + 1], size_t count) {
    static const char flag[] = "--config=";
    while (*words) {
        char *word = take_word(&words);
        if (strcmp(word, IF_NOT_EXISTS) == 0) continue;
        if (strcmp(word, "--config") == 0) word = take_word(&words);
        if (strncmp(word, flag, strlen(flag)) == 0) word += strlen(flag);

        char *equals = strchr(word, '=');
        if (!equals || word[0] == '-' || count == 2 * (size_t)SETTINGS_MAX) return false;

        *equals = '\0';
        settings[count++] = word;
        settings[count++] = equals + 1;
    }
    return true;
}

/* Returns NULL, or why no event will come. */
static const char *ask(chronik_node *node, chronik_queue *queue, const char *entry) {
    static const char form[] = "write name:partitions:replicas, or name:partitions:replicas:policy";
    char text[ENTRY_BYTES], *rest = text;
    const char *settings[2 * SETTINGS_MAX + 1] = {0};
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    if (entry_len(entry) >= sizeof text) return "it is too long";

    snprintf(text, sizeof text, "%.*s", (int)entry_len(entry), entry);
    const size_t name_len = strcspn(take_word(&rest), ":");
    const char *p = text + name_len;
    options.partitions = (int32_t)read_count(&p, INT32_MAX);
    options.replication = (int16_t)read_count(&p, INT16_MAX);
    if (!options.partitions || !options.replication || (*p && *p != ':')) return form;

    size_t count = 0;
    if (*p && p[1]) {
        settings[count++] = "cleanup.policy";
        settings[count++] = p + 1;
    }
    if (!read_settings(rest, settings, count)) return "write each further option as --config=name=value";
    if (settings[0]) options.settings = settings;

    text[name_len] = '\0';
    const int rc = chronik_topic_create(node, text, &options, queue, (void *)(uintptr_t)entry);
    return rc ? chronik_strerror(rc) : NULL;
}

int topics_ask(chronik_node *node, chronik_queue *queue, const char *list, topics_complaint *warn, void *arg) {
    int asked = 0;
    for (const char *p = list; *(p += strspn(p, SEPARATORS)); p += entry_len(p)) {
        const char *why = ask(node, queue, p);
        if (why) complain(p, why, warn, arg);
        asked += why == NULL;
    }
    return asked;
}

void topics_answered(const chronik_event *event, topics_complaint *warn, void *arg) {
    const int rc = chronik_event_error(event);
    const char *text = chronik_event_text(event);
    if (rc && rc != CHRONIK_ETOPICEXISTS)
        complain(chronik_event_opaque(event), text && text[0] ? text : chronik_strerror(rc), warn, arg);
}
