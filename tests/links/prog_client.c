/* lib/broker/kclient with a file of properties, for test_client.py. Each line of the input is a lane. The program asks for the metadata there, and
 * prints "ok" and the connection's number, or the reason. */
#include <stdio.h>
#include <stdlib.h>

#include <chronik/io_posix.h>

#include "broker/kclient/kclient.h"
#include "platform/io/event.h"

static void stop(void *loop) { cnk_event_loop_stop(loop); }

static void on_done(cnk_kclient_call *call) {
    if (call->status)
        puts(call->why);
    else
        printf("ok %d\n", (int)call->connection);
    fflush(stdout);
    stop(call->arg);
}

static void serve(const chronik_io *io, const cnk_kclient_config *config) {
    cnk_event_loop *loop = NULL;
    cnk_kclient *client = NULL;
    char line[32];
    if (cnk_event_loop_new(NULL, NULL, &loop)) abort();
    const cnk_kclient_options options = {
        .io = io, .loop = cnk_event_loop_get(loop), .config = config, .setup_timeout_ms = 120000};
    if (cnk_kclient_new(&options, &client)) abort();
    while (fgets(line, sizeof line, stdin)) {
        cnk_kclient_call call = {
            .lane = (uint32_t)strtoul(line, NULL, 10), .timeout_ms = 120000, .done = on_done, .arg = loop};
        cnk_kclient_refresh(client, &call, NULL, -1);
        cnk_event_loop_run(loop);
    }
    cnk_kclient_close(client, stop, loop);
    cnk_event_loop_run(loop);
    cnk_event_loop_free(loop);
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_io *io = NULL;
    if (argc != 2 || chronik_io_posix_new(NULL, NULL, &io)) return 2;
    cnk_kclient_config *config = cnk_kclient_config_new(io);
    if (cnk_kclient_config_read(config, argv[1], &err) || cnk_kclient_config_finish(config, &err))
        puts(err.text);
    else
        serve(io, config);
    cnk_kclient_config_free(config);
    chronik_io_posix_free(io);
    return 0;
}
