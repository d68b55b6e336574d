/* Words into a command with its options, and help. Options of every command may stand anywhere, the others behind the command. */
#include "options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon.h"
#include "hints.h"
#include "platform/base/edit_distance.h"
#include "print.h"

enum { HELP_COLUMNS = 96, NEAR = 3, COMMANDS_MAX = 128 };

bool ctl_goes_with(const ctl_command *command, int option) {
    for (const ctl_option *own = command ? command->options : NULL; own && *own != CTL_OPTIONS; own++)
        if ((int)*own == option) return true;
    return option <= CTL_HELP;
}

/* Such a command speaks Kafka's protocol, and uses the HTTP port for deleted topics. */
static bool knows_deleted(const ctl_command *k) {
    return k && !k->of_daemon && (ctl_goes_with(k, CTL_PURGE) || ctl_goes_with(k, CTL_DELETED));
}

/* Such a command speaks Kafka's protocol, and uses the HTTP port for the keys of ordered groups. */
static bool knows_keys(const ctl_command *k) {
    return k && strcmp(k->group, "group") == 0 && ctl_goes_with(k, CTL_KEY);
}

static bool is_called(const ctl_command *k, const char *word) {
    return strcmp(k->name, strcmp(word, "ls") == 0 ? "list" : word) == 0;
}

const ctl_command *ctl_command_of(const char *group, const char *name) {
    for (const ctl_command *k = ctl_commands; k->group; k++)
        if (strcmp(k->group, group) == 0 && (!k->name || (name && is_called(k, name)))) return k;
    return NULL;
}

/* ---- likeness ----------------------------------------------------------------------------------------------------- */

const char *ctl_nearest(const char *word, const char *const *candidates, size_t count) {
    const char *found = NULL;
    const int len = (int)strlen(word);
    int least = len < 2 * NEAR ? len / 2 + 1 : NEAR + 1;
    for (size_t i = 0; i < count; i++) {
        const bool begins = len > 1 && strncmp(word, candidates[i], (size_t)len) == 0;
        const int d = begins ? 0 : (int)cnk_edit_distance(word, candidates[i], (size_t)least);
        if (d >= least) continue;
        least = d;
        found = candidates[i];
    }
    return found;
}

/* ---- help --------------------------------------------------------------------------------------------------------- */

static void print_filled(const char *text, int margin) {
    int column = 0;
    for (const char *p = text; *p;) {
        const int n = (int)strcspn(p, " ");
        if (column == 0 || column + 1 + n > HELP_COLUMNS - margin) {
            printf("%s%*s", column ? "\n" : "", margin, "");
            column = 0;
        } else {
            putchar(' ');
            column++;
        }
        printf("%.*s", n, p);
        column += n;
        p += n;
        p += strspn(p, " ");
    }
    putchar('\n');
}

static void print_option(int option) {
    const ctl_option_row *o = &ctl_option_rows[option];
    printf("  --%s", o->name);
    if (o->unit) printf(" %s", o->unit);
    if (o->letter) printf("   -%c", o->letter);
    putchar('\n');
    print_filled(o->doc, 8);
}

static void print_command(const ctl_command *k) {
    char usage[80];
    snprintf(usage, sizeof usage, "%s%s%s %s", k->group, k->name ? " " : "", k->name ? k->name : "", k->words);
    int width = 0;
    for (const char *p = usage; *p; p++) width += ((unsigned char)*p & 0xc0) != 0x80;
    const char *end = strstr(k->doc, ". "); /* its first sentence */
    printf("  %s%*s %.*s\n", usage, width < 34 ? 34 - width : 0, "",
           end ? (int)(end - k->doc) + 1 : (int)strlen(k->doc), k->doc);
}

static bool has_own_help(const ctl_command *command) { return command->run == ctl_search || command->run == ctl_sql; }

static void help_command(const ctl_command *command) {
    printf("chronik-ctl %s%s%s%s%s [OPTIONS]\n\n", command->group, command->name ? " " : "",
           command->name ? command->name : "", *command->words ? " " : "", command->words);
    print_filled(command->doc, 0);
    if (knows_deleted(command))
        print_filled(
            "For deleted topics it uses chronikd's HTTP port, and takes --http-port, --admin-api-key and --data-dir.",
            0);
    if (knows_keys(command))
        print_filled("For keys it uses chronikd's HTTP port, and takes --http-port and --admin-api-key.", 0);
    if (command->of_daemon)
        print_filled(
            "It uses chronikd's HTTP port, and takes chronikd's options for that port: --http-port, --admin-api-key.",
            0);
    if (has_own_help(command))
        command->run(NULL);
    else
        putchar('\n');
    for (int i = CTL_HELP + 1; i < CTL_OPTIONS; i++)
        if (ctl_goes_with(command, i)) print_option(i);
}

/* group NULL: all commands; command NULL: those of the group. */
static _Noreturn void help(const char *group, const ctl_command *command) {
    if (command) {
        help_command(command);
    } else {
        puts(group ? "Commands" : "chronik-ctl: everyday work with a Kafka broker. 'man chronik-ctl' has examples.\n");
        for (const ctl_command *k = ctl_commands; k->group; k++)
            if (k->doc && (!group || strcmp(group, k->group) == 0)) print_command(k);
        puts("\nEach command explains itself: chronik-ctl topic create --help");
    }
    const bool of_daemon = command && command->of_daemon;
    puts(of_daemon ? "\nBesides" : "\nOptions of every command");
    for (int i = 0; i <= CTL_HELP; i++)
        if (!of_daemon || (i != CTL_TIMEOUT && (i != CTL_JSON || !has_own_help(command)))) print_option(i);
    exit(CTL_OK);
}

/* ---- the manual --------------------------------------------------------------------------------------------------- */

static void print_option_row(int option) {
    const ctl_option_row *o = &ctl_option_rows[option];
    printf("--%s", o->name);
    if (o->letter) printf(", -%c", o->letter);
    printf("\t%s\t%s\n", o->unit ? o->unit : "", o->doc);
}

int ctl_manual(void) {
    for (const ctl_command *k = ctl_commands; k->group; k++) {
        if (!k->doc) continue;
        printf("%s%s%s\t%s\t%s", k->group, k->name ? " " : "", k->name ? k->name : "", k->words, k->doc);
        const char *before = " Options: ";
        for (int i = CTL_HELP + 1; i < CTL_OPTIONS; i++) {
            if (!ctl_goes_with(k, i)) continue;
            printf("%s--%s", before, ctl_option_rows[i].name);
            before = ", ";
        }
        puts(*before == ',' ? "." : "");
    }
    puts("## Options\nThese go with every command:");
    for (int i = 0; i <= CTL_HELP; i++) print_option_row(i);
    puts("These go with some commands:");
    for (int i = CTL_HELP + 1; i < CTL_OPTIONS; i++) print_option_row(i);
    return CTL_OK;
}

/* ---- commands ----------------------------------------------------------------------------------------------------- */

/* Takes the command's one or two words; `topics` means `topic`. */
static void take_command(ctl *c, const char *word, const char **group) {
    const char *names[COMMANDS_MAX];
    size_t count = 0;
    for (const ctl_command *k = ctl_commands; k->group; k++) {
        const size_t len = strlen(k->group);
        if (!*group && strncmp(word, k->group, len) == 0 && (!word[len] || (k->name && strcmp(word + len, "s") == 0))) {
            *group = k->group;
            if (!k->name) c->command = k;
            return;
        }
        if (*group && strcmp(*group, k->group) == 0 && is_called(k, word)) {
            c->command = k;
            return;
        }
        if (k->doc && (!*group || strcmp(*group, k->group) == 0)) names[count++] = *group ? k->name : k->group;
    }
    ctl_hint_command(*group, word);
    const char *nearest = ctl_nearest(word, names, count), *before = *group ? *group : "", *blank = *group ? " " : "";
    if (nearest)
        ctl_die(CTL_USAGE, "there is no command '%s%s%s'; did you mean: chronik-ctl %s%s%s", before, blank, word,
                before, blank, nearest);
    ctl_die(CTL_USAGE, "there is no command '%s%s%s'; see: chronik-ctl %s%s", before, blank, word,
            *group ? *group : "help", *group ? " --help" : "");
}

void ctl_check_count(const ctl *c, const char *group) {
    const ctl_command *k = c->command;
    if (!k) ctl_die(CTL_USAGE, "%s what? See: chronik-ctl %s --help", group, group);
    if (c->count >= k->least && (k->most < 0 || c->count <= k->most)) return;
    if (c->count > k->most && k->most >= 0)
        ctl_die(CTL_USAGE, "'%s' is one word too many; type: chronik-ctl %s%s%s %s", c->words[k->most], k->group,
                k->name ? " " : "", k->name ? k->name : "", k->words);
    ctl_die(CTL_USAGE, "an argument is missing; type: chronik-ctl %s%s%s %s", k->group, k->name ? " " : "",
            k->name ? k->name : "", k->words);
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

/* The option that a word names; *ret_value: what stands in the same word. -1: it is none of this command. */
int ctl_option_of(const ctl_command *command, const char *word, const char **ret_value) {
    *ret_value = NULL;
    for (int i = 0; i < CTL_OPTIONS; i++) {
        const ctl_option_row *o = &ctl_option_rows[i];
        const size_t len = strlen(o->name);
        if (!ctl_goes_with(command, i)) continue;
        if (word[1] != '-') {
            if (word[1] != o->letter || (word[2] && !o->unit)) continue;
            if (word[2]) *ret_value = word + 2 + (word[2] == '=');
            return i;
        }
        const bool singular =
            i == CTL_BROKERS && strncmp(word + 2, o->name, len - 1) == 0 && word[len + 1] != 's'; /* Kafka's */
        const char *rest = word + 2 + len - singular;
        if ((!singular && strncmp(word + 2, o->name, len) != 0) || (*rest && (*rest != '=' || !o->unit))) continue;
        if (*rest) *ret_value = rest + 1;
        return i;
    }
    return -1;
}

static _Noreturn void tell_unknown(const ctl_command *command, const char *word) {
    const char *names[CTL_OPTIONS];
    size_t count = 0;
    ctl_hint_option(command, word);
    for (int i = 0; i < CTL_OPTIONS; i++)
        if (ctl_goes_with(command, i)) names[count++] = ctl_option_rows[i].name;
    const char *nearest = word[1] == '-' ? ctl_nearest(word + 2, names, count) : NULL;
    if (nearest) ctl_die(CTL_USAGE, "there is no option %s here; did you mean --%s?", word, nearest);
    if (!command) ctl_die(CTL_USAGE, "there is no option %s before a command; see: chronik-ctl help", word);
    ctl_die(CTL_USAGE,
            "there is no option %s here; see: chronik-ctl %s%s%s --help. Put -- before an argument that begins with -",
            word, command->group, command->name ? " " : "", command->name ? command->name : "");
}

const char *ctl_value(const ctl *c, ctl_option option) {
    for (int i = c->given_count - 1; i >= 0; i--)
        if (c->given[i].option == option) return c->given[i].value;
    if (option != CTL_BROKERS) return NULL;
    const char *variable = getenv("CHRONIK_BOOTSTRAP_SERVERS");
    if (!variable || !*variable) variable = getenv("KAFKA_BOOTSTRAP_SERVERS"); /* as chronik-bench */
    return variable && *variable ? variable : "localhost:9092";
}

const char *ctl_next(const ctl *c, ctl_option option, int *it) {
    while (*it < c->given_count)
        if (c->given[(*it)++].option == option) return c->given[*it - 1].value;
    return NULL;
}

char **ctl_values(const ctl *c, ctl_option option, int *ret_count) {
    char **values = ctl_alloc((size_t)c->given_count, sizeof *values);
    const char *value;
    *ret_count = 0;
    for (int it = 0; (value = ctl_next(c, option, &it));) values[(*ret_count)++] = ctl_text("%s", value);
    return values;
}

int64_t ctl_number(const ctl *c, ctl_option option, int64_t fallback, int64_t least, int64_t most) {
    const char *text = ctl_value(c, option);
    char *end;
    if (!text) return fallback;
    const int64_t n = strtoll(text, &end, 10);
    if (end == text || *end || n < least || n > most)
        ctl_die(CTL_USAGE, "--%s takes a number from %lld to %lld, and not '%s'", ctl_option_rows[option].name,
                (long long)least, (long long)most, text);
    return n;
}

/* Whether -d or --data-dir stands among chronikd's options (data_dir.c). */
static bool is_node_option(const ctl_command *k, const char *word) {
    return k && (k->of_daemon || (knows_deleted(k) && word[1] == '-'));
}

/* Takes argv[i], where it is an option, with its value: the index of the last word taken, or -1. */
static int take_option(ctl *c, int argc, char **argv, int i) {
    const char *value;
    const int option = ctl_option_of(c->command, argv[i], &value);
    if (option < 0) return -1;
    if (option == CTL_DATA_DIR && is_node_option(c->command, argv[i])) return -1;
    if (ctl_option_rows[option].unit && !value) {
        if (i + 1 == argc) ctl_die(CTL_USAGE, "%s takes a value: %s", argv[i], ctl_option_rows[option].unit);
        value = argv[++i];
    }
    c->given[c->given_count++] = (struct ctl_given){(ctl_option)option, value ? value : ""};
    return i;
}

/* Like take_option, for chronikd's options that lead to its HTTP port. */
static int take_node_option(ctl *c, int argc, char **argv, int i) {
    static const char *const names[] = {"--admin-api-key", "--data-dir", "--http-port"};
    const size_t len = strcspn(argv[i], "=");
    for (size_t n = 0; (knows_deleted(c->command) || knows_keys(c->command)) && n < sizeof names / sizeof *names; n++) {
        if (len != strlen(names[n]) || strncmp(argv[i], names[n], len) != 0) continue;
        if (!argv[i][len] && i + 1 == argc) ctl_die(CTL_USAGE, "%s takes a value", argv[i]);

        if (!argv[i][len]) c->node_words[c->node_count++] = argv[i++];
        c->node_words[c->node_count++] = argv[i];
        return i;
    }
    return -1;
}

void ctl_parse(ctl *c, int argc, char **argv) {
    const char *group = NULL;
    bool options = true;
    *c = (ctl){.words = ctl_alloc((size_t)argc + 1, sizeof *c->words),
               .node_words = ctl_alloc((size_t)argc + 1, sizeof *c->node_words),
               .given = ctl_alloc((size_t)argc + 1, sizeof *c->given)};
    for (int i = 1; i < argc; i++) {
        const bool is_option = options && argv[i][0] == '-' && argv[i][1];
        const bool of_daemon = c->command && c->command->of_daemon;
        if (is_option && strcmp(argv[i], "--") == 0 && !of_daemon) {
            options = false;
        } else if (is_option) {
            /* Of a search, -bad is a word that must not occur. */
            const bool own = !of_daemon || (argv[i][1] == '-' ? argv[i][2] != '\0' : !argv[i][2]);
            int taken = own ? take_option(c, argc, argv, i) : -1;
            if (taken < 0) taken = take_node_option(c, argc, argv, i);
            if (taken < 0 && !of_daemon) tell_unknown(c->command, argv[i]);
            if (taken < 0 && argv[i][1] == '-') ctl_hint_option(c->command, argv[i]);
            if (taken < 0) c->words[c->count++] = argv[i];
            if (strcmp(argv[i], "--") == 0) options = false;
            if (taken >= 0) i = taken;
        } else if (c->command) {
            c->words[c->count++] = argv[i];
        } else if (!group && strcmp(argv[i], "help") == 0) {
            c->given[c->given_count++] = (struct ctl_given){CTL_HELP, ""};
        } else {
            take_command(c, argv[i], &group);
        }
    }
    if (ctl_value(c, CTL_HELP) || !group) help(group, c->command);
    const ctl_command *first = ctl_commands;
    while (strcmp(first->group, group) != 0) first++;
    if (!c->command && first->of_daemon) c->command = first; /* `cluster` alone asks for its status, as with chronikd */
    ctl_json = ctl_value(c, CTL_JSON) != NULL;
    if (!c->command || !c->command->of_daemon) ctl_check_count(c, group);
}
