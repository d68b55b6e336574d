/* Turns each order into one invoice, exactly once, until SIGTERM or Ctrl-C. Instances with different names share the work.
 *
 *     cc pipe.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY NAME
 *
 * The directory is shared, so `chronik-ctl -d DIRECTORY produce orders` can add orders meanwhile. */
#include <signal.h>
#include <stdio.h>

#include <chronik/chronik.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

/* After a crash this may run twice for an order, but only one invoice is committed. */
static int bill(chronik_pipe *pipe, const chronik_record *order, chronik_error *err) {
    char text[128];
    const int shown = order->value_len < 100 ? (int)order->value_len : 100;
    const int len = snprintf(text, sizeof text, "invoice for %.*s", shown, shown ? (const char *)order->value : "");

    chronik_record invoice = CHRONIK_RECORD_INIT;
    invoice.key = order->key;
    invoice.key_len = order->key_len;
    invoice.value = text;
    invoice.value_len = (size_t)len;
    return chronik_pipe_send(pipe, "invoices", &invoice, 1, err);
}

int main(int argc, char **argv) {
    const char *const settings[] = {"shared", "true", NULL};
    chronik_error err = {.text = "usage: pipe DIRECTORY NAME"};
    chronik_node *node = NULL;
    chronik_pipe *pipe = NULL;
    const chronik_message *message;
    signal(SIGINT, stop);
    signal(SIGTERM, stop);

    int rc = argc == 3 ? chronik_node_open(argv[1], settings, NULL, &err, &node) : CHRONIK_EINVAL;
    if (rc == 0) rc = chronik_pipe_open(node, "orders", "invoicing", argv[2], NULL, &err, &pipe);

    while (pipe && !stopping && (rc >= 0 || rc == CHRONIK_EAGAIN)) {
        rc = chronik_pipe_next_sync(pipe, 250, &err, &message);
        if (rc == 1) rc = bill(pipe, message->record, &err);
        if (rc == CHRONIK_EAGAIN) fprintf(stderr, "%s\n", err.text);
    }
    if (rc >= 0) rc = chronik_pipe_commit_sync(pipe, &err);

    if (rc < 0) fprintf(stderr, "%s\n", err.text);
    chronik_pipe_free(pipe);
    chronik_node_free(node);
    return rc < 0;
}
