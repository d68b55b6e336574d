/* The program of each process, on the public API. Its ready line and its exit codes are chronikd's.
 *
 *     NAME start OPTIONS                             serves until world_terminate
 *     NAME restore URL [MS] OPTIONS                  fills an empty data directory from a backup; read-only with a time
 *     NAME verify URL                                checks the backups
 *     NAME fsck [cut|quarantine] [anyway] OPTIONS    checks or repairs a data directory */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/node.h>
#include <chronik/store.h>

#include "world/application.h"
#include "world/descriptors.h"
#include "world/scheduler.h"

enum { EXIT_START = 1, EXIT_STORAGE = 3 };

static void log_line(void *arg, const char *text) {
    const process *p = arg;
    dprintf(p->log, "%.6f %s\n", (double)world_now() / SECOND, text);
}

static chronik_event *next_event(process *p, chronik_node *node, chronik_queue *queue) {
    struct pollfd awaited[] = {{p->signals, POLLIN, 0}, {chronik_queue_fd(queue), POLLIN, 0}};
    chronik_event *event;

    while (chronik_queue_poll(queue, 0, &event) != 1) {
        (void)world_poll(awaited, 2, NEVER);
        if (wakeup_take(p->signals)) chronik_node_stop(node, -1);
    }
    return event;
}

static int serve(process *p, chronik_node *node, chronik_queue *queue) {
    int code = 0;

    for (bool stopped = false; !stopped;) {
        chronik_event *event = next_event(p, node, queue);
        switch (chronik_event_type(event)) {
        case CHRONIK_EVENT_LOG: log_line(p, chronik_event_text(event)); break;
        case CHRONIK_EVENT_READY:
            dprintf(p->output, "ready %s\n", chronik_event_text(event));
            p->application.node = node;
            p->application.is_ready = true;
            break;
        case CHRONIK_EVENT_FAILED: code = EXIT_START; break;
        case CHRONIK_EVENT_FENCED:
            code = EXIT_STORAGE;
            chronik_node_stop(node, -1);
            break;
        case CHRONIK_EVENT_STOPPED:
            if (chronik_event_error(event) && code == 0) code = EXIT_STORAGE;
            stopped = true;
            break;
        default: break;
        }
        chronik_event_free(event);
    }

    application_end(p);
    return code;
}

static int run_tool(process *p, const chronik_config *config, int argc, chronik_error *err) {
    const char *command = p->argv[1], *url = p->argv[2];
    if (strcmp(command, "verify") == 0) return chronik_store_backup(config, url, true, log_line, p, err);

    if (strcmp(command, "restore") == 0) {
        if (argc == 3) return chronik_store_restore(config, url, log_line, p, err);
        return chronik_store_restore_at(config, url, strtoll(p->argv[3], NULL, 10), log_line, p, err);
    }

    unsigned flags = 0;
    CNK_ASSERT(strcmp(command, "fsck") == 0);
    for (int i = 2; i < argc; i++) {
        if (strcmp(p->argv[i], "cut") == 0) flags |= CHRONIK_FSCK_CUT;
        if (strcmp(p->argv[i], "quarantine") == 0) flags |= CHRONIK_FSCK_QUARANTINE;
        if (strcmp(p->argv[i], "anyway") == 0) flags |= CHRONIK_FSCK_ANYWAY;
    }
    return chronik_fsck(chronik_config_get(config, "data.dir"), flags, log_line, p, err);
}

int program_main(process *p) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_config *config = NULL;
    chronik_queue *queue = NULL;
    chronik_node *node = NULL;
    int argc = 0, code = EXIT_START;

    while (p->argv[argc]) argc++;
    if (chronik_config_new(&config) || chronik_config_load_args(config, argc, p->argv, &err, &argc)) goto out;

    if (strcmp(p->argv[1], "start") != 0) {
        if (run_tool(p, config, argc, &err) == 0) code = 0;
        goto out;
    }

    if (chronik_queue_new(&err, &queue) || chronik_node_new(config, queue, &err, &node)) goto out;
    if (chronik_node_start(node, &err) == 0) code = serve(p, node, queue);

out:
    if (code != 0 && err.text[0]) log_line(p, err.text);
    chronik_node_free(node);
    chronik_queue_free(queue);
    chronik_config_free(config);
    return code;
}
