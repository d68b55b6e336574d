/* Each command has a help of its own. `chronikd --help` in a pipe prints all options, because scripts search it. */
#include "help.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <chronik/node.h>

#include "common/search.h"
#include "common/sql.h"
#include "common/store.h"

#define OF_THE_NODE "data.dir http.port admin.api.key config"
#define ASKS_THE_NODE "It asks the running node over HTTP, and finds it by the options with which that was started."

static const char usage[] =
    "  chronikd [start] [OPTIONS]   serve until SIGTERM or SIGINT\n"
    "  chronikd start --nodes 3     the same as a cluster of three nodes in one process, for a first look\n"
    "  chronikd test -- COMMAND     run a test suite beside a throwaway broker, with KAFKA_BOOTSTRAP_SERVERS set\n"
    "  chronikd test [--nodes N] [--start-timeout-ms N]   that broker for a fixture; it ends with its input\n"
    "  chronikd fsck                check the data directory that --data-dir names; exit code 1: it is damaged\n"
    "  chronikd fsck cut            repair the write-ahead log: keep all intact data, give up damaged records\n"
    "  chronikd fsck quarantine     replace damaged packs with their intact parts; damaged records are lost\n"
    "  chronikd config              print the options in force, and where each comes from\n"
    "  chronikd compact             print each topic's uncompacted data in a running chronikd\n"
    "  chronikd compact now         compact that data, and return when that is done\n"
    "  chronikd compact config      print the options of compaction, or change them: NAME=VALUE\n"
    "  chronikd compact schedule    print the hours in which compaction may begin, or set them: 22-6, or always\n"
    "  chronikd cluster status      print the nodes, and the partitions with a replica missing or without a "
    "leader\n"
    "  chronikd cluster add-node ID       add a new node that waits with an empty data directory\n"
    "  chronikd cluster replace-node ID   replace a node that has lost its disk with an empty one\n"
    "  chronikd cluster replace-node ID --accept-loss   even if that loses records which only the old disk has\n"
    "  chronikd cluster remove-node ID    move a node's partitions to other nodes, then remove it\n"
    "  chronikd cluster remove-node ID --force          even if too few nodes or too little room would be left\n"
    "  chronikd cluster cancel [ID]       keep the nodes that are being removed, and end a shrink\n"
    "  chronikd cluster shrink N [--wait] remove the nodes with the highest ids, until N are left\n"
    "  chronikd cluster may-stop [--wait] say whether writes go on without this node\n"
    "  chronikd cluster rebalance         spread the partitions evenly over the nodes\n"
    "  chronikd cluster upgrade           use the features of a new release, once all nodes run it\n"
    "  chronikd cluster recover --lost ID,ID [--empty] [--yes]   go on without a lost majority; may lose records\n"
    "  chronikd cluster recover --accept-loss   on an older copy of the data: give up the records that it lacks\n"
    "  chronikd store check [URL]   try out a store for old data: s3://bucket/prefix, or a directory\n"
    "  chronikd backup now|list|verify|restore  the data directory's backup in that store; also named "
    "chronik-backup\n"
    "  chronikd search TEXT         find messages, newest first: 'declined card', 'user.id:7', '-refund'\n"
    "  chronikd sql STATEMENT       count, group and join topics: 'SELECT count(*) FROM orders'\n"
    "  chronikd version             print the version\n"
    "  chronikd help                print this; help COMMAND explains one command\n";

typedef struct command {
    const char *name, *doc;
    const char *own;     /* the help of its own flags, or NULL */
    const char *options; /* the names of the node's options that matter most to it */
    const char *page;
} command;

static const command commands[] = {
    {"start", "It needs no option. These are the most common ones.", NULL,
     "config data.dir bind.addr advertised.addr kafka.port http.port schema.registry.port num.partitions cluster.peers "
     "object.store.url",
     "chronikd(1)"},
    {"test",
     "It takes the options of start, but no variables. The ports are free ones, and the data is deleted at the end. "
     "Standard input takes kill, stop, start, restart and log.",
     "  --nodes N   [1]\n        The number of nodes: 1, or at least 3.\n"
     "  --start-timeout-ms N   [60000]\n        How long a start may take.\n",
     "num.partitions create.topics listeners node.id", "chronik-testing(7)"},
    {"fsck",
     "No broker may use the directory meanwhile. On a node of a cluster, a repair needs the further word anyway.", NULL,
     "data.dir config", "chronikd(1)"},
    {"config", "It takes all options of start. Secrets are hidden. Exit code 2: the options contradict each other.",
     NULL, "config", "chronik.toml(5)"},
    {"compact", ASKS_THE_NODE, NULL, OF_THE_NODE, "chronikd(1)"},
    {"cluster", ASKS_THE_NODE, NULL, OF_THE_NODE, "chronik-cluster(7)"},
    {"store", "Without a URL it tries the store that the options name.", NULL, "object.store.url config",
     "chronik-store(7)"},
    {"backup",
     "now makes a backup of the running node, and waits for it. list describes the backup, verify reads all of it, and "
     "restore fills an empty data directory from it. These three take a URL. restore stops the nodes that use the "
     "store, so "
     "at a terminal it asks first; --yes skips that. restore --at TIME makes a "
     "read-only directory from an older backup, and leaves the running nodes alone.",
     NULL, "object.store.url " OF_THE_NODE, "chronik-recovery(7)"},
    {"search", ASKS_THE_NODE, search_help, OF_THE_NODE, "chronik-search(7)"},
    {"sql", ASKS_THE_NODE " Without a statement it reads standard input, with a prompt on a terminal.", sql_help,
     OF_THE_NODE, "chronik-sql(7)"},
};

static void print_flag(const char *name) {
    fputs("  --", stdout);
    for (; *name; name++) putchar(*name == '.' ? '-' : *name);
}

/* Words, filled into lines of 96 columns behind a margin. */
static void print_filled(const char *text, int margin) {
    int column = 0;
    for (const char *p = text; *p;) {
        size_t n = strcspn(p, " ");
        if (column == 0 || column + 1 + (int)n > 96 - margin) {
            printf("%s%*s", column ? "\n" : "", margin, "");
            column = 0;
        } else {
            putchar(' ');
            column++;
        }
        printf("%.*s", (int)n, p);
        column += (int)n;
        p += n;
        p += strspn(p, " ");
    }
    putchar('\n');
}

static void print_option(const chronik_option *o) {
    const char *type = chronik_option_type(o), *unit = chronik_option_unit(o), *others = chronik_option_others(o);
    const char *limits = chronik_option_limits(o), *fallback = chronik_option_default(o);
    print_flag(chronik_option_name(o));
    if (strcmp(type, "bool") != 0) printf(" %s", unit[0] ? unit : type);
    if (fallback[0]) printf("   [%s]", fallback);
    for (const char *p = others; *p;) { /* short flags */
        size_t n = strcspn(p, " ");
        if (n == 2 && p[0] == '-') printf("   %.2s", p);
        p += n + strspn(p + n, " ");
    }
    putchar('\n');
    print_filled(chronik_option_doc(o), 8);
    if (strcmp(limits, "none") == 0) print_filled("Accepted, and without effect.", 8);
}

static void print_overview(void) {
    printf("chronikd: a durable broker that speaks Kafka's protocol.\n\n%s\n", usage);
    puts("Every option is also an environment variable (CHRONIK_NUM_PARTITIONS for --num-partitions) and a key\n"
         "of the TOML file that --config names (num_partitions), which may also be Kafka's server.properties.\n"
         "Flags override variables, and variables override the file. Defaults are in brackets.\n\n"
         "To copy topics from another Kafka: --link-old-bootstrap-servers HOST:PORT --link-old-follow 'orders*'.\n"
         "chronik-links(7) has the options of links.\n\n"
         "  chronikd start --help        print the most common options\n"
         "  chronikd --help-all          print all options");
}

static void print_all_options(void) {
    const char *section = "";
    size_t it = 0;
    printf("\nsearch\n%s\nsql\n%s", search_help, sql_help);
    for (const chronik_option *o; (o = chronik_option_next(&it));) {
        if (strcmp(section, chronik_option_section(o)) != 0) printf("\n%s\n", section = chronik_option_section(o));
        print_option(o);
    }
}

static void print_option_named(const char *name, size_t len) {
    size_t it = 0;
    for (const chronik_option *o; (o = chronik_option_next(&it));)
        if (strncmp(chronik_option_name(o), name, len) == 0 && !chronik_option_name(o)[len]) print_option(o);
}

static void print_command(const command *c) {
    for (const char *line = usage; *line; line += strcspn(line, "\n") + 1) {
        const char *name = line + strlen("  chronikd ");
        if (strncmp(name + (*name == '['), c->name, strlen(c->name)) == 0)
            printf("%.*s\n", (int)strcspn(line, "\n"), line);
    }
    putchar('\n');
    print_filled(c->doc, 0);
    printf("\n%s", c->own ? c->own : "");
    for (const char *name = c->options; *name; name += strspn(name, " ")) {
        const size_t len = strcspn(name, " ");
        print_option_named(name, len);
        name += len;
    }
    printf("\nchronikd --help-all prints all options. The manual is %s.\n", c->page);
}

static const command *command_named(const char *word) {
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (strcmp(commands[i].name, word) == 0) return &commands[i];
    return NULL;
}

bool help_answer(int argc, char **argv) {
    const command *c = argc > 0 && is_chronik_backup(argv[0]) ? command_named("backup") : NULL;
    bool asks = argc > 1 && strcmp(argv[1], "help") == 0, wants_all = false;
    for (int i = 1; i < argc; i++) {
        asks |= strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0;
        wants_all |= strcmp(argv[i], "--help-all") == 0;
        if (!c) c = command_named(argv[i]);
    }
    if (!asks && !wants_all) return false;
    if (c && !wants_all) {
        print_command(c);
        return true;
    }
    print_overview();
    if (wants_all || !isatty(STDOUT_FILENO)) print_all_options();
    return true;
}
