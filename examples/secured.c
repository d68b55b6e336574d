/* A broker with logins and ACLs, set up by its host: makes a user, lets it read one topic, and searches as that user.
 *
 *     cc secured.c $(pkg-config --cflags --libs chronik) && PASSWORD=… ./a.out DIRECTORY
 *
 * It has no HTTP port. Until its input ends, Kafka clients may log in as "clerk" at the address that it prints. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/admin.h>

static chronik_error err = CHRONIK_ERROR_INIT;

static int produce(chronik_node *node, const char *topic, const char *value) {
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = value, r.value_len = strlen(value);
    return chronik_produce_sync(node, topic, -1, &r, 1, &err, NULL);
}

/* Both calls may be repeated at each start. */
static int add_clerk(chronik_node *node, const char *password) {
    const char *const acl[] = {"user", "clerk", "operation", "consume", "topic", "orders", "group", "clerk-*", NULL};
    const int rc = chronik_user_set_sync(node, "clerk", password, &err);
    return rc ? rc : chronik_acl_set_sync(node, acl, 1, &err);
}

/* The host sees all topics. */
static int search(chronik_node *node, const char *words) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_event *found;
    int rc = chronik_search_sync(node, NULL, words, &err, &found);
    if (rc) return rc;
    while ((rc = chronik_event_record(found, &r)) == 1)
        printf("the host finds in %s: %.*s\n", chronik_event_topic(found), (int)r.value_len, (const char *)r.value);
    while (chronik_event_next_partition(found) == 1)
        printf("a partition of %s is missing: %s\n", chronik_event_topic(found), chronik_event_text(found));
    chronik_event_free(found);
    if (rc < 0) snprintf(err.text, sizeof err.text, "a hit cannot be read: %s", chronik_strerror(rc));
    return rc;
}

/* A host that has authenticated a user passes its requests on, and the ACLs decide. */
static int ask_as_clerk(chronik_node *node, const char *path) {
    chronik_event *answer;
    const int rc = chronik_request_sync(node, "User:clerk", "GET", path, NULL, &err, &answer);
    if (rc) return rc;
    printf("the clerk gets %d for %s: %s", (int)chronik_event_a(answer), path, chronik_event_text(answer));
    chronik_event_free(answer);
    return 0;
}

int main(int argc, char **argv) {
    /* clang-format off */
    const char *const settings[] = {
        "kafka.enable", "true",
        "listeners", "SASL_PLAINTEXT://127.0.0.1:0",
        "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        NULL};
    /* clang-format on */
    const char *password = getenv("PASSWORD");
    chronik_node *node = NULL;
    if (argc != 2 || !password) {
        fputs("usage: PASSWORD=… secured DIRECTORY\n", stderr);
        return 2;
    }
    if (chronik_node_open(argv[1], settings, NULL, &err, &node) || add_clerk(node, password) ||
        produce(node, "orders", "a kettle for Anna") || produce(node, "salaries", "a raise for Anna") ||
        search(node, "anna") || ask_as_clerk(node, "/orders/_count?q=anna") ||
        ask_as_clerk(node, "/salaries/_count?q=anna")) {
        fprintf(stderr, "%s\n", err.text);
        chronik_node_free(node);
        return 1;
    }
    printf("serving at %s\n", chronik_node_address(node, "kafka"));
    fflush(stdout);
    while (getchar() != EOF) continue;
    chronik_node_free(node);
    puts("done");
    return 0;
}
