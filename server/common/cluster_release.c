#include "cluster_release.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "http_client.h"
#include "platform/base/json.h"
#include "program.h"

enum { UNKNOWN = -1, CHUNK_BYTES = 65536, TRIES = 300, PAUSE_NS = 100000000 };

static const char *text_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && (value->type == CNK_JSON_STRING || value->type == CNK_JSON_NUMBER) ? value->text.p : "";
}

static bool is_earlier(const char *version) {
    static const long own[] = {CHRONIK_VERSION_MAJOR, CHRONIK_VERSION_MINOR, CHRONIK_VERSION_PATCH};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        char *end;
        const long part = strtol(version, &end, 10);
        if (part != own[i]) return part < own[i];
        version = end + (*end == '.');
    }
    return false;
}

static int check_status(const cnk_json_value *status) {
    const cnk_json_value *nodes = cnk_json_member(status, "nodes");
    const char *self = text_of(status, "node_id");
    char text[256];
    for (const cnk_json_value *node = nodes ? nodes->first : NULL; node; node = node->next) {
        const char *version = text_of(node, "version");
        if (strcmp(text_of(node, "node_id"), self) != 0) continue;
        if (!*version) return UNKNOWN; /* It is null for a moment after a start. */
        if (!is_earlier(version)) return 0;
        snprintf(text, sizeof text,
                 "node %.12s runs %.20s, and this program is %s. Restart all nodes with this release before 'cluster "
                 "upgrade'",
                 self, version, chronik_version());
        return program_fail(text, NULL);
    }
    return UNKNOWN;
}

static int check_once(const chronik_config *config) {
    const bool wanted_json = http_wants_json;
    const cnk_json_value *status = NULL;
    http_response a = {0};
    cnk_arena arena;
    http_wants_json = true;
    int failed = http_request(config, "GET", "/admin/status?partitions=unwell", &a);
    http_wants_json = wanted_json;
    if (failed) return 1;
    cnk_arena_init(&arena, CHUNK_BYTES, 0);
    failed = a.status != 200 || cnk_json_tree(a.body, strlen(a.body), &arena, NULL, &status) != 0;
    if (failed)
        http_print_error(&a);
    else
        failed = check_status(status);
    cnk_arena_free(&arena);
    free(a.all);
    return failed;
}

void cluster_note_release(const chronik_config *config) { (void)check_once(config); }

int cluster_check_release(const chronik_config *config) {
    for (int tries = 0; tries < TRIES; tries++) {
        const int failed = check_once(config);
        if (failed != UNKNOWN) return failed;
        nanosleep(&(struct timespec){0, PAUSE_NS}, NULL);
    }
    return program_fail("the node does not tell its release; try again when it is ready", NULL);
}
