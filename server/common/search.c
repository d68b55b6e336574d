/* chronikd search: finds messages, newest first, and goes further back until all has been looked at. It asks the node that runs with this configuration,
 * over HTTP; what it cannot look at within a request's limits comes with the next.
 *
 *     2026-12-24T17:30:00.000Z payments/3/1201 order-4711 {"message":"Card declined"}
 *
 * A message is one line: control characters are shown as \xNN, and so is what turns the direction of text, so that no message can command the
 * terminal. --value gives the bytes as they are, unless they go to a terminal. */
#include "search.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "follow.h"
#include "http_client.h"
#include "platform/base/base64.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "program.h"
#include "text.h"

enum { FOUND = 0, NOT_FOUND = 1, FAILED = 2 };
enum { PAGE_FIRST = 20, PAGE_MAX = 5000, TIMEOUT_FIRST_S = 1, TIMEOUT_MAX_S = 30, TOPICS_BYTES_MAX = 1014 };

#define IGNORE_MISSING "?ignore_unavailable=true" /* a followed topic may be deleted, and created again */

typedef struct searching {
    const chronik_config *config;
    const search_options *options;
    char target[TOPICS_BYTES_MAX + sizeof "//_search" IGNORE_MISSING];
    char *query; /* JSON */
    char *after; /* the last hit's sort; NULL: none yet */
    char *only;  /* what is still to be looked at; NULL: all */
    long page, timeout_s, left;
    uint64_t found, bytes, unreadable;
    bool terminal, partial;
} searching;

/* ---- options -------------------------------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    enum { TOPIC, SINCE, UNTIL, COUNT, FOLLOW, JSON, VALUE, ONLY_COUNT } what;
    bool takes;
} flags[] = {{"--topic", TOPIC, true},      {"-t", TOPIC, true},     {"--since", SINCE, true},
             {"--until", UNTIL, true},      {"-n", COUNT, true},     {"-f", FOLLOW, false},
             {"--follow", FOLLOW, false},   {"--json", JSON, false}, {"--value", VALUE, false},
             {"--count", ONLY_COUNT, false}};

static bool set(search_options *o, size_t flag, const char *value) {
    char *end = NULL;
    switch (flags[flag].what) {
    case TOPIC: o->topics = value; break;
    case SINCE: o->since = value; break;
    case UNTIL: o->until = value; break;
    case COUNT: o->count = strtol(value, &end, 10); break;
    case FOLLOW: o->follow = true; break;
    case JSON: o->json = true; break;
    case VALUE: o->value = true; break;
    case ONLY_COUNT: o->only_count = true; break;
    }
    return !end || (*end == '\0' && o->count > 0);
}

const char search_help[] =
    "  --topic NAMES   -t\n        Only these topics: orders, payments*, or several with commas. Default: all.\n"
    "  --since TIME\n        The earliest timestamp: 2h, 2026-12-24, 2026-12-24T18:30:00+01:00.\n"
    "  --until TIME\n        The latest timestamp.\n"
    "  -n NUMBER\n        Print at most this number of messages, the newest ones.\n"
    "  --follow   -f\n        Print new messages as they arrive, until Ctrl-C.\n"
    "  --count\n        Print only the number of matches.\n"
    "  --json\n        Print a line of JSON for each message.\n"
    "  --value\n        Print only the values.\n";

/* How long the flag's name is, where the word is one: --topic=NAME, too. */
static size_t is_flag(const char *word, size_t flag) {
    const size_t len = strlen(flags[flag].name);
    return strncmp(word, flags[flag].name, len) == 0 && (!word[len] || (word[len] == '=' && flags[flag].takes)) ? len
                                                                                                                : 0;
}

/* Whether the word is an option of chronikd that needs no further word: -p9092, --http-port=1. */
static bool is_whole_option(char *word) {
    chronik_config *scratch;
    char *argv[] = {word, word, NULL};
    int left;
    if (chronik_config_new(&scratch)) return true;
    const int rc = chronik_config_load_args(scratch, 2, argv, NULL, &left);
    chronik_config_free(scratch);
    return rc == 0;
}

/* Whether the word is like -refund: neither an option, nor the value of the option before it. */
static bool excludes(char *word, char *before) {
    if (word[0] != '-' || !word[1] || word[1] == '-' || !word[2] || word[2] == '=') return false;
    if (word[1] == 'n' && word[2 + strspn(word + 2, "0123456789")] == '\0') return false; /* a mistyped -n 5 */
    return !is_whole_option(word) && (before[0] != '-' || is_whole_option(before));
}

/* NULL: there is no room. */
static char *as_text(search_options *o, const char *word) {
    char *text = o->excluded + o->excluded_len;
    const size_t size = strlen(word) + 2;
    if (size > sizeof o->excluded - o->excluded_len) return NULL;
    snprintf(text, size, " %s", word);
    o->excluded_len += size;
    return text;
}

bool search_take(int *argc, char **argv, search_options *o) {
    int kept = 2;
    memset(o, 0, sizeof *o);
    if (*argc < 2 || strcmp(argv[1], "search") != 0) return true;
    for (int i = 2; i < *argc; i++) {
        size_t flag = 0, len = 0;
        if (strcmp(argv[i], "--") == 0) { /* all that follows is text */
            while (i < *argc) argv[kept++] = argv[i++];
            break;
        }
        while (flag < sizeof flags / sizeof *flags && !(len = is_flag(argv[i], flag))) flag++;
        if (len == 0) {
            argv[kept] = excludes(argv[i], argv[kept - 1]) ? as_text(o, argv[i]) : argv[i];
            if (argv[kept++]) continue;
            program_fail("too many search terms begin with -; put -- before them", NULL);
            return false;
        }
        const char *value = argv[i][len] ? argv[i] + len + 1 : flags[flag].takes ? argv[++i] : "";
        if (value && set(o, flag, value)) continue;
        fprintf(stderr, "%s: %s takes a %s\n", program_name, flags[flag].name,
                flags[flag].what == COUNT ? "number" : "value");
        return false;
    }
    argv[kept] = NULL;
    *argc = kept;
    return true;
}

/* ---- what is shown -------------------------------------------------------------------------------------------------- */

static void put_time(const char *ms_text) {
    const long long ms = ms_text ? strtoll(ms_text, NULL, 10) : 0;
    const time_t seconds = (time_t)(ms / 1000);
    struct tm tm;
    char text[40] = "-";
    if (ms >= 0 && gmtime_r(&seconds, &tm)) strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &tm);
    printf("%s.%03dZ", text, (int)(ms % 1000));
}

/* The decoded text, or the bytes of the member NAME or NAME_base64, to be freed. NULL: there are none. */
static char *bytes_of(const char *source, const char *decoded, const char *name, size_t *ret_len) {
    char coded[24];
    char *text = text_from_json(cnk_json_view_member(cnk_json_view_member(decoded, name), "text"), ret_len);
    if (!text) text = text_from_json(cnk_json_view_member(source, name), ret_len);
    if (text) return text;
    snprintf(coded, sizeof coded, "%s_base64", name);
    text = text_from_json(cnk_json_view_member(source, coded), ret_len);
    if (text) (void)cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){text, *ret_len}, text, ret_len);
    return text;
}

static void put_hit(const searching *s, const char *hit) {
    const char *source = cnk_json_view_member(hit, "_source");
    size_t len = 0, key_len = 0;
    if (s->options->json) {
        len = (size_t)(cnk_json_view_end(hit) - hit);
        if (s->terminal)
            text_put_shown(stdout, hit, len, false);
        else
            fwrite(hit, 1, len, stdout);
        putchar('\n');
        return;
    }
    const char *decoded = s->options->value ? NULL : cnk_json_view_member(hit, "_decoded");
    char *value = bytes_of(source, decoded, "value", &len);
    if (s->options->value) {
        if (value && s->terminal)
            text_put_shown(stdout, value, len, true);
        else if (value)
            fwrite(value, 1, len, stdout);
    } else {
        char *key = bytes_of(source, decoded, "key", &key_len);
        const char *topic = cnk_json_view_member(source, "topic");
        put_time(cnk_json_view_member(source, "timestamp"));
        printf(" %.*s/%ld/%lld ", topic ? (int)(cnk_json_view_end(topic) - topic) - 2 : 0, topic ? topic + 1 : "",
               strtol(cnk_json_view_member(source, "partition"), NULL, 10),
               strtoll(cnk_json_view_member(source, "offset"), NULL, 10));
        text_put_shown(stdout, key ? key : "-", key ? key_len : 1, false);
        putchar(' ');
        text_put_shown(stdout, value ? value : "(deleted)", value ? len : 9, false);
        free(key);
    }
    putchar('\n');
    free(value);
}

/* ---- asking --------------------------------------------------------------------------------------------------------- */

/* 2h is two hours ago; all else is as the node reads it. */
static void put_limit(cnk_writer *to, const char *name, const char *when) {
    char text[100];
    const size_t digits = strspn(when, "0123456789");
    const bool ago = digits > 0 && when[digits] && strchr("yMwdhms", when[digits]) && !when[digits + 1];
    snprintf(text, sizeof text, "%s%s", ago ? "now-" : "", when);
    text_put_json(to, name, text);
}

static char *query_of(const search_options *o, int count, char **words) {
    cnk_writer to;
    cnk_writer_growing(&to, 0);
    for (int i = 0; i < count; i++) {
        if (i > 0) cnk_put(&to, " ");
        cnk_put(&to, words[i]);
    }
    char *text = text_take(&to);
    if (!text) return NULL;
    cnk_json_object(&to, NULL);
    cnk_json_object(&to, "bool");
    cnk_json_object(&to, "must");
    text_put_json(&to, "plain", text);
    cnk_json_object_end(&to);
    cnk_json_array(&to, "filter");
    if (o->since || o->until) {
        cnk_json_object(&to, NULL);
        cnk_json_object(&to, "range");
        cnk_json_object(&to, "_timestamp");
        if (o->since) put_limit(&to, "gte", o->since);
        if (o->until) put_limit(&to, "lte", o->until);
        cnk_json_object_end(&to);
        cnk_json_object_end(&to);
        cnk_json_object_end(&to);
    }
    cnk_json_array_end(&to);
    cnk_json_object_end(&to);
    cnk_json_object_end(&to);
    free(text);
    return text_take(&to);
}

static char *copy_of(const char *value) {
    return value ? strndup(value, (size_t)(cnk_json_view_end(value) - value)) : NULL;
}

/* The next request; `ends`: it asks where the partitions end. */
static char *request_of(const searching *s, bool ends) {
    cnk_writer to;
    cnk_writer_growing(&to, 0);
    cnk_json_object(&to, NULL);
    cnk_json_raw(&to, "query", s->query);
    if (!s->options->only_count) {
        cnk_json_int(&to, "size", s->page);
        cnk_json_stringf(&to, "timeout", "%lds", s->timeout_s);
        cnk_json_bool(&to, "track_total_hits", false);
        if (s->options->follow && s->page > 0) cnk_json_raw(&to, "sort", "[{\"timestamp\":\"asc\"}]");
        /* The value comes once, and not also as fields. */
        cnk_json_raw(&to, "_source",
                     "[\"topic\",\"partition\",\"offset\",\"timestamp\",\"key\",\"value\",\"headers\"]");
    }
    if (s->after) cnk_json_raw(&to, "search_after", s->after);
    cnk_json_object(&to, "_chronik");
    cnk_json_bool(&to, "ends", ends);
    if (s->only) cnk_json_raw(&to, "only", s->only);
    cnk_json_object_end(&to);
    cnk_json_object_end(&to);
    return text_take(&to);
}

static int tell_error(const char *body) {
    size_t len;
    char *why = text_from_json(cnk_json_view_member(cnk_json_view_member(body, "error"), "reason"), &len);
    program_fail(why ? why : "the node refused the search", NULL);
    free(why);
    return FAILED;
}

void search_tell_notes(const char *own) {
    const char *notes = cnk_json_view_member(own, "notes");
    for (const char *at = cnk_json_view_next(notes, NULL); at; at = cnk_json_view_next(notes, at)) {
        size_t len;
        char *note = text_from_json(at, &len);
        if (note) program_warn_once(note);
        free(note);
    }
}

/* The node ends `read_as` with these words if it has cut the query. */
static void warn_of_cut(const char *body) {
    size_t len;
    char *reading = text_from_json(cnk_json_view_member(cnk_json_view_member(body, "_chronik"), "read_as"), &len);
    const char *cut = reading ? strstr(reading, "the text is too long, and only its first ") : NULL;

    if (cut) program_warn_once(cut);
    free(reading);
}

static bool ask_for(searching *s, bool ends, http_response *a) {
    char *json = request_of(s, ends);
    memset(a, 0, sizeof *a);
    const bool failed = !json || http_post_json(s->config, s->target, json, a);
    free(json);
    if (failed) return false;
    search_tell_notes(cnk_json_view_member(a->body, "_chronik"));
    warn_of_cut(a->body);
    if (a->status == 200) return true;
    tell_error(a->body);
    free(a->all);
    return false;
}

static bool is_true(const char *value) { return value && *value == 't'; }

static long number_of(const char *value) { return value ? strtol(value, NULL, 10) : 0; }

/* What an answer says of itself. */
static void look_at(searching *s, const char *body) {
    const char *own = cnk_json_view_member(body, "_chronik");
    s->bytes += (uint64_t)number_of(cnk_json_view_member(own, "bytes"));
    s->unreadable += (uint64_t)number_of(cnk_json_view_member(own, "unreadable_records"));
    s->partial |= number_of(cnk_json_view_member(cnk_json_view_member(body, "_shards"), "failed")) > 0 ||
                  cnk_json_view_member(own, "batches_not_opened") != NULL;
    if (!isatty(STDERR_FILENO) || s->options->follow) return;
    fprintf(stderr, "\r%" PRIu64 " MB searched \r", s->bytes / 1000000);
}

/* Prints the page's hits: how many there were. */
static long put_page(searching *s, const char *body) {
    const char *hits = cnk_json_view_member(cnk_json_view_member(body, "hits"), "hits");
    long n = 0;
    for (const char *hit = cnk_json_view_next(hits, NULL); hit; hit = cnk_json_view_next(hits, hit), n++) {
        put_hit(s, hit);
        free(s->after);
        s->after = copy_of(cnk_json_view_member(hit, "sort"));
    }
    fflush(stdout);
    s->found += (uint64_t)n;
    return n;
}

/* Goes on behind what an answer has; false: that was all. */
static bool go_on(searching *s, const char *body, long hits) {
    const char *own = cnk_json_view_member(body, "_chronik");
    const bool full = hits > 0 && (hits >= s->page || is_true(cnk_json_view_member(own, "page_cut")));
    if (s->options->count > 0 && (s->left -= hits) <= 0) return false;
    if (s->page < PAGE_MAX) s->page *= 4;
    if (s->options->count > 0 && s->page > s->left) s->page = s->left;
    if (s->timeout_s < TIMEOUT_MAX_S) s->timeout_s *= 2;
    if (full) return true;
    if (!is_true(cnk_json_view_member(body, "timed_out"))) return false;
    free(s->only);
    free(s->after);
    s->only = copy_of(cnk_json_view_member(own, "left"));
    s->after = NULL;
    return s->only != NULL;
}

static void tell_partial(void) {
    program_fail("some records were not searched: their node or the schema registry does not answer, or they are "
                 "damaged or too large",
                 NULL);
}

static int backwards(searching *s) {
    for (bool more = true; more;) {
        http_response a;
        if (!ask_for(s, false, &a)) return FAILED;
        const long hits =
            s->options->only_count ? number_of(cnk_json_view_member(a.body, "count")) : put_page(s, a.body);
        look_at(s, a.body);
        if (s->options->only_count) {
            s->found += (uint64_t)hits;
            free(s->only);
            s->only = copy_of(cnk_json_view_member(cnk_json_view_member(a.body, "_chronik"), "left"));
            more = s->only != NULL;
        } else {
            more = go_on(s, a.body, hits);
        }
        free(a.all);
    }
    if (s->options->only_count) printf("%" PRIu64 "\n", s->found);
    if (s->found == 0 && s->unreadable > 0)
        fprintf(stderr, "Binary records: %" PRIu64 ". Only the texts in them were searched.\n", s->unreadable);
    if (s->partial) tell_partial();
    return s->partial ? FAILED : s->found ? FOUND : NOT_FOUND;
}

/* Prints the hits in `only`, the oldest first. Returns false if a request has failed. */
static bool put_ranges(searching *s) {
    s->partial = false;
    for (bool more = true; more;) {
        http_response a;
        s->page = PAGE_MAX;
        s->left = LONG_MAX;
        if (!ask_for(s, false, &a)) return false;
        look_at(s, a.body);
        more = go_on(s, a.body, put_page(s, a.body));
        free(a.all);
    }

    if (s->partial) tell_partial();
    return true;
}

/* Prints new records until Ctrl-C. Once all partitions have told their ends, any further partition is a new one. */
static int forwards(searching *s) {
    follow_positions positions = {0};
    char *parameters = s->target + strlen(s->target);
    for (bool knows_all = false;; nanosleep(&(struct timespec){.tv_sec = 1}, NULL)) {
        http_response a;
        free(s->only);
        free(s->after);
        s->only = s->after = NULL;
        s->page = 0;
        if (!ask_for(s, true, &a)) break;

        memcpy(parameters, IGNORE_MISSING, sizeof IGNORE_MISSING);
        s->only = follow_advance(&positions, cnk_json_view_member(a.body, "_chronik"), knows_all);
        knows_all |= number_of(cnk_json_view_member(cnk_json_view_member(a.body, "_shards"), "failed")) == 0;
        free(a.all);
        if (!s->only || (cnk_json_view_next(s->only, NULL) && !put_ranges(s))) break;
    }

    free(positions.at);
    return FAILED;
}

int search(const chronik_config *config, const search_options *options, int count, char **words) {
    searching s = {.config = config,
                   .options = options,
                   .page = options->count > 0 && options->count < PAGE_FIRST ? options->count : PAGE_FIRST,
                   .timeout_s = options->follow ? TIMEOUT_MAX_S : TIMEOUT_FIRST_S,
                   .left = options->count,
                   .terminal = isatty(STDOUT_FILENO)};
    const char *topics = options->topics ? options->topics : "";
    if (topics[strspn(topics, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-*,")] ||
        strlen(topics) > TOPICS_BYTES_MAX) {
        program_fail("--topic takes names of topics: orders, payments*, or several with commas", NULL);
        return FAILED;
    }
    snprintf(s.target, sizeof s.target, "%s%s/%s", topics[0] ? "/" : "", topics,
             options->only_count ? "_count" : "_search");
    s.query = query_of(options, count, words);
    const int code = !s.query ? FAILED : options->follow ? forwards(&s) : backwards(&s);
    free(s.query);
    free(s.after);
    free(s.only);
    return code;
}
