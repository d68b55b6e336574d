/* See check.h. The worst findings come first, and give the exit code. Nodes that report the same share a paragraph. */
#include "check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/http_client.h"
#include "common/text.h"
#include "platform/base/json.h"
#include "print.h"

enum { EXIT_UNFIT = 3, EXIT_WARNING = 4, EXIT_ERROR = 5 };
enum { ARENA_CHUNK_BYTES = 4096 };

static const char *text_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && value->text.p ? value->text.p : "";
}

static int exit_code_of(const cnk_json_value *finding) {
    if (strcmp(text_of(finding, "severity"), "unfit") == 0) return EXIT_UNFIT;

    return strcmp(text_of(finding, "severity"), "warning") == 0 ? EXIT_WARNING : EXIT_ERROR;
}

/* Returns the first finding from `from` on that says the same, or NULL. */
static const cnk_json_value *find_same(const cnk_json_value *from, const cnk_json_value *finding) {
    while (from && (strcmp(text_of(from, "code"), text_of(finding, "code")) != 0 ||
                    strcmp(text_of(from, "cause"), text_of(finding, "cause")) != 0))
        from = from->next;
    return from;
}

static void show(FILE *to, const char *before, const cnk_json_value *finding, const char *name) {
    fputs(before, to);
    text_put_shown(to, text_of(finding, name), strlen(text_of(finding, name)), false);
}

static void print_finding(FILE *to, const cnk_json_value *finding) {
    const time_t since = (time_t)(strtoll(text_of(finding, "since_ms"), NULL, 10) / 1000);
    char when[40];
    struct tm utc;

    show(to, "", finding, "severity");
    show(to, " ", finding, "code");
    fputs(find_same(finding->next, finding) ? ", on nodes" : ", on node", to);
    for (const cnk_json_value *same = finding; same; same = find_same(same->next, finding))
        fprintf(to, " %ld", strtol(text_of(same, "node_id"), NULL, 10));
    if (exit_code_of(finding) != EXIT_UNFIT && gmtime_r(&since, &utc) &&
        strftime(when, sizeof when, ", since %Y-%m-%d %H:%M:%S UTC", &utc))
        fputs(when, to);

    show(to, "\n  ", finding, "cause");
    show(to, "\n  ", finding, "remedy");
    fputc('\n', to);
}

/* Standard output has only the problems, for scripts that compare it. */
static void print_notes(const cnk_json_value *notes) {
    fflush(stdout);

    for (const cnk_json_value *note = notes ? notes->first : NULL; note; note = note->next)
        if (find_same(notes->first, note) == note) print_finding(stderr, note);
}

static int report(const char *body, cnk_arena *arena) {
    const cnk_json_value *response = NULL;
    int worst = CTL_OK;
    if (cnk_json_tree(body, strlen(body), arena, NULL, &response) || !cnk_json_member(response, "problems"))
        ctl_die(CTL_FAILED, "the node's response has no list of problems");

    const cnk_json_value *first = cnk_json_member(response, "problems")->first;
    for (int code = EXIT_ERROR; code >= EXIT_UNFIT; code--)
        for (const cnk_json_value *finding = first; finding; finding = finding->next) {
            if (exit_code_of(finding) != code) continue;

            if (code > worst) worst = code;
            if (!ctl_json && find_same(first, finding) == finding) print_finding(stdout, finding);
        }

    if (ctl_json)
        text_print(stdout, "%s", body);
    else if (!first)
        puts("No problems.");

    if (!ctl_json) print_notes(cnk_json_member(response, "notes"));
    return worst;
}

int ctl_check_run(const ctl *c, const chronik_config *config) {
    http_response a = {0};
    cnk_arena arena;
    (void)c;

    if (http_request(config, "GET", "/admin/check", &a)) return CTL_FAILED;
    if (a.status != 200) http_print_error(&a);

    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);
    const int code = a.status == 200 ? report(a.body, &arena) : CTL_FAILED;
    cnk_arena_free(&arena);
    free(a.all);
    return code;
}
