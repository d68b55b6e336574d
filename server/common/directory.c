/* See directory.h. */
#include "directory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "assembly/multiprocess/tool.h"
#include "program.h"

static cnk_shared_tool *tool;
static char path[PATH_MAX], cluster[CNK_UUID_TEXT_SIZE];
static chronik_error obstacle = CHRONIK_ERROR_INIT; /* why there is no tool */

static bool is_set(const chronik_config *config, const char *name) {
    return strcmp(chronik_config_origin(config, name), "default") != 0;
}

bool directory_option_is_typed(const chronik_config *config, const char *name) {
    return chronik_config_origin(config, name)[0] == '-';
}

bool directory_is_meant(const chronik_config *config) {
    return directory_option_is_typed(config, "data.dir") && !is_set(config, "http.port") &&
           !is_set(config, "bind.addr") && !is_set(config, "config");
}

/* The chronikd beside this program has its version. */
static const char *find_server(const chronik_config *config, char found[PATH_MAX]) {
    static const char name[] = "/chronikd";
    const char *named = chronik_config_get(config, "shared.program");
    const ssize_t len = named[0] ? 0 : readlink("/proc/self/exe", found, PATH_MAX - sizeof name);

    found[len > 0 ? len : 0] = '\0';
    char *slash = strrchr(found, '/');
    if (slash) memcpy(slash, name, sizeof name);
    return slash && access(found, X_OK) == 0 ? found : named;
}

static bool has_file(const char *name) {
    char file[PATH_MAX];
    return snprintf(file, sizeof file, "%s/%s", path, name) < PATH_MAX && access(file, F_OK) == 0;
}

int directory_open(const chronik_config *config, unsigned flags) {
    char found[PATH_MAX];
    const char *program = flags & DIRECTORY_NEEDS_PROGRAM ? NULL : find_server(config, found);
    snprintf(path, sizeof path, "%s", chronik_config_get(config, "data.dir"));

    const int rc = cnk_shared_tool_open(path, program, &obstacle, cluster, &tool);
    if (rc == 0) (void)atexit(directory_leave);
    if (rc == 0 || (rc == CHRONIK_EBUSY && cluster[0])) return 0;
    if (!(flags & DIRECTORY_MAY_BE_KEY)) return directory_explain();

    /* Its node may be about to start. Or it has a copy of the key, or the nodes of `chronikd --nodes`. */
    const bool is_plausible = !program || has_file("admin.key") || has_file("node1/identity");
    return rc == CHRONIK_EBUSY || (rc == CHRONIK_ENOTFOUND && is_plausible) ? 0 : directory_explain();
}

void directory_leave(void) {
    if (tool) cnk_shared_tool_leave(tool);
}

bool directory_is_open(void) { return tool != NULL; }

int directory_connect(bool is_http, chronik_error *err) { return cnk_shared_tool_connect(tool, is_http, err); }

const char *directory_cluster(void) { return !tool && cluster[0] ? cluster : NULL; }

int directory_explain(void) {
    if (tool)
        return program_fail(path, "a program may just have opened or closed the directory; see its file shared.log");
    return obstacle.code ? program_fail(path, obstacle.text) : 1;
}
