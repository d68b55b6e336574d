/* Kafka clients that come by a Unix socket: no port is open, and the file's permissions say who may connect.
 *
 *     cc unix_socket.c $(pkg-config --cflags --libs chronik) && ./a.out DIRECTORY SOCKET HOST:PORT
 *
 * Kafka clients only speak TCP, so something on their side forwards to the socket: ssh -L PORT:SOCKET, or
 * socat TCP-LISTEN:PORT,bind=127.0.0.1,fork UNIX:SOCKET. HOST:PORT is the address that they see, and are told to connect to.
 * Prints `serving at SOCKET`, and runs until SIGINT or SIGTERM. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <chronik/kafka.h>

static volatile sig_atomic_t stopped;
static int listener = -1;

static void on_signal(int number) {
    const int before = errno;
    (void)number;
    stopped = 1;
    (void)shutdown(listener, SHUT_RDWR); /* accept returns */
    errno = before;
}

static int listen_at(const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    strcpy(address.sun_path, path);
    (void)unlink(path); /* of the run before */
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) || listen(fd, 64)) return -1;
    return fd;
}

static void serve(chronik_node *node, const char *address) {
    const char *const settings[] = {"advertised.addr", address, "client.host", "unix", NULL};
    while (!stopped) {
        chronik_error err = CHRONIK_ERROR_INIT;
        const int fd = accept(listener, NULL, NULL);
        if (fd < 0) {
            if (stopped || errno == EINTR || errno == ECONNABORTED) continue;
            perror("accept");
            return;
        }
        if (chronik_node_serve(node, fd, settings, &err)) /* the socket is the node's, whatever it says */
            fprintf(stderr, "a client is sent away: %s\n", err.text);
    }
}

int main(int argc, char **argv) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_node *node = NULL;
    if (argc != 4) {
        fprintf(stderr, "usage: unix_socket DIRECTORY SOCKET HOST:PORT\n");
        return 2;
    }
    sigaction(SIGINT, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, NULL);
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, NULL);
    if (chronik_node_open(argv[1], NULL, NULL, &err, &node)) {
        fprintf(stderr, "%s\n", err.text);
        return 1;
    }
    listener = listen_at(argv[2]);
    if (listener < 0) {
        perror(argv[2]);
    } else {
        printf("serving at %s\n", argv[2]);
        fflush(stdout);
        serve(node, argv[3]);
        close(listener);
        (void)unlink(argv[2]);
    }
    chronik_node_free(node);
    return !stopped;
}
