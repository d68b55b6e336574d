/* chronik-ctl: everyday work with a Kafka broker, one command at a time.
 *
 * One process runs one command, on one thread. So a function that fails prints the cause and ends the program (ctl_die). Responses about
 * topics and groups stay in memory until the end (ctl_alloc). The memory of each record is freed.
 *
 * There are two clients. librdkafka has what records take: batches, compression, consumer groups. Its version 2.0 cannot change single options
 * or users, nor ask for offsets by time, and offers no way to send a request of one's own. So administration has a client of its
 * own, which speaks one version of each request. Both go by the same properties.
 *
 * Exit codes: 0 done; 1 it did not work; 2 wrong words, or a question that nobody was there to answer. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "child.h"
#include "client.h"
#include "complete.h"
#include "data_dir.h"
#include "kafka_tools/front.h"
#include "options.h"
#include "platform/base/mem.h"
#include "platform/conf/arguments.h"
#include "print.h"
#include "properties.h"
#include "undo.h"

static int run(int argc, char **argv) {
    ctl c;
    if (argc == 2 &&
        (strcmp(argv[1], "version") == 0 || strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-V") == 0)) {
        puts("chronik-ctl " CNK_VERSION);
        return CTL_OK;
    }
    if (argc == 2 && strcmp(argv[1], "manual-rows") == 0) return ctl_manual();
    ctl_parse(&c, argc, argv);
    if (c.command->run != ctl_complete) { /* which goes by the line that it completes */
        ctl_properties_read(&c);
        ctl_client_init(&c);
        ctl_data_dir_init(&c);
        ctl_undo_init(&c);
    }
    if (ctl_value(&c, CTL_WATCH)) ctl_child_watch();
    return c.command->run(&c);
}

int main(int argc, char **argv) {
    char *secrets = cnk_conf_arguments_hide(argc, argv);
    int code;
    if (!secrets) ctl_die(CTL_FAILED, "out of memory");

    signal(SIGPIPE, SIG_IGN); /* a broker that goes away is told by its name */
    if (!front_main(argc, argv, &code)) code = run(argc, argv);
    cnk_free(secrets);
    errno = 0;
    if (!fflush(stdout) && !ferror(stdout)) return code;
    struct pollfd output = {.fd = STDOUT_FILENO, .events = POLLOUT};
    const int why = errno;
    (void)poll(&output, 1, 0);
    if (!(output.revents & POLLERR)) /* else nobody wants to read on */
        ctl_note("the output could not be written completely%s%s", why ? ": " : "", why ? strerror(why) : "");
    return code ? code : CTL_FAILED;
}
