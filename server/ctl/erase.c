/* Begins an erasure, shows its progress on standard error, and prints what remains. The exit code is 0 only if the node says that
 * nothing remains. */
#include "erase.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/http_client.h"
#include "common/text.h"
#include "platform/base/json.h"
#include "link.h"
#include "platform/base/json_writer.h"
#include "print.h"

enum { BYTES_REMAIN = 3 }; /* the exit code */
enum { POLL_MS = 200, TELL_POLLS = 10, ARENA_CHUNK_BYTES = 4096 };

static const char *text_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && value->text.p ? value->text.p : "";
}

static const cnk_json_value *first_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *array = cnk_json_member(object, name);
    return array ? array->first : NULL;
}

static void show(FILE *to, const char *text) { text_put_shown(to, text, strlen(text), false); }

static void tell_progress(const cnk_json_value *answer) {
    for (const cnk_json_value *node = first_of(answer, "nodes"); node; node = node->next) {
        if (!text_of(node, "waits_for")[0]) continue;
        fprintf(stderr, "node %ld, step ", strtol(text_of(node, "node_id"), NULL, 10));
        show(stderr, text_of(node, "step"));
        fprintf(stderr, ": %ld left; waiting for ", strtol(text_of(node, "left"), NULL, 10));
        show(stderr, text_of(node, "waits_for"));
        fputc('\n', stderr);
    }
}

static void print_result(const cnk_json_value *answer, bool complete) {
    puts(complete ? "The deleted records are gone from all topics, indexes and backups."
                  : "Bytes of deleted records may remain:");
    for (const cnk_json_value *remain = first_of(answer, "remains"); remain; remain = remain->next) {
        fputs("  ", stdout);
        show(stdout, text_of(remain, "kind"));
        if (cnk_json_member(remain, "node_id")) printf(", node %ld", strtol(text_of(remain, "node_id"), NULL, 10));
        fputs(": ", stdout);
        show(stdout, text_of(remain, "detail"));
        putchar('\n');
    }
    puts("Not covered: the metadata's history, internal topics, the nodes' logs, and copies that clients or links have "
         "made.\n"
         "These and their backups may keep names of topics, groups and users, the metadata of commits,\n"
         "and the names of fields that a view has read. See WHEN DELETED BYTES ARE GONE in chronik-erase(7).");
}

/* Returns the exit code, or -1 while the erasure runs. */
static int judge(const char *body, cnk_arena *arena, bool tells) {
    const cnk_json_value *answer = NULL;
    if (cnk_json_tree(body, strlen(body), arena, NULL, &answer)) ctl_die(CTL_FAILED, "the node's answer is not JSON");
    if (cnk_json_is(cnk_json_member(answer, "state"), "running")) {
        if (tells) tell_progress(answer);
        return -1;
    }
    if (!cnk_json_is(cnk_json_member(answer, "state"), "done"))
        ctl_die(CTL_FAILED, "the node has restarted; erase again");
    const cnk_json_value *complete = cnk_json_member(answer, "complete");
    const bool is_complete = complete && complete->type == CNK_JSON_TRUE;
    if (ctl_json)
        text_print(stdout, "%s", body);
    else
        print_result(answer, is_complete);

    for (const cnk_json_value *warning = first_of(answer, "warnings"); warning; warning = warning->next)
        ctl_note("%s", text_of(warning, "detail"));
    return is_complete ? CTL_OK : BYTES_REMAIN;
}

static bool begin(const ctl *c, const chronik_config *config) {
    cnk_writer w = ctl_object();
    cnk_json_array(&w, "keys");
    for (int i = 0; i < c->count; i++) cnk_json_string(&w, NULL, c->words[i]);
    cnk_json_array_end(&w);

    char *request = ctl_object_text(&w);
    http_response a = {0};
    const bool is_answered = http_send_json(config, "POST", "/admin/erase", c->count ? request : NULL, &a) == 0;
    if (is_answered && a.status != 202) http_print_error(&a);

    free(request);
    free(a.all);
    return is_answered && a.status == 202;
}

int ctl_erase_run(const ctl *c, const chronik_config *config) {
    int code = begin(c, config) ? -1 : CTL_FAILED;
    for (unsigned polls = 1; code < 0; polls++) {
        http_response a = {0};
        cnk_arena arena;
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        if (http_request(config, "GET", "/admin/erase", &a)) return CTL_FAILED;
        cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);
        if (a.status != 200) http_print_error(&a);
        code = a.status == 200 ? judge(a.body, &arena, polls % TELL_POLLS == 0) : CTL_FAILED;
        cnk_arena_free(&arena);
        free(a.all);
    }

    if (code != CTL_FAILED) ctl_link_warn_of_return(c, config, NULL);
    return code;
}
