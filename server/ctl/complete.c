/* Completion: the shell's script gives the line up to the cursor to `chronik-ctl complete`, which prints what may follow, a word a line, with a
 * tab before what it means. Names of topics and groups come from the broker, which gets a second for that. */
#include "complete.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/json_view.h"
#include "common/search.h"
#include "common/sql.h"
#include "common/text.h"
#include "admin.h"
#include "client.h"
#include "connections.h"
#include "context.h"
#include "daemon.h"
#include "group.h"
#include "key_type.h"
#include "options.h"
#include "print.h"
#include "properties.h"
#include "quota.h"
#include "txn.h"
#include "undo.h"

enum { WORDS_MAX = 256 };

static const char *beginning; /* of the word at the cursor */

static void offer(const char *word, const char *doc) {
    if (strncmp(word, beginning, strlen(beginning)) != 0) return;

    /* The shell shows the word, and a group's name may have any bytes. */
    for (size_t at = 0, len = strlen(word), n; at < len; at += n) {
        n = text_showable(word + at, len - at);
        if (n == 0) return;
    }
    printf("%s", word);
    if (doc) printf("\t%.*s", (int)strcspn(doc, "."), doc);
    putchar('\n');
}

static void offer_commands(const char *group) {
    const char *last = "";
    for (const ctl_command *k = ctl_commands; k->group; k++) {
        if (!k->doc || (group && strcmp(group, k->group) != 0) || (!group && strcmp(last, k->group) == 0)) continue;
        last = k->group;
        offer(group ? k->name : k->group, group || !k->name ? k->doc : NULL);
    }
}

/* The flags at the starts of a help's lines. */
static void offer_flags_in(const char *help) {
    for (const char *line = help; *line; line += strcspn(line, "\n") + 1) {
        if (strncmp(line, "  --", 4) != 0) continue;
        const char *flag = ctl_text("%.*s", (int)strcspn(line + 2, " \n"), line + 2), *value;
        if (ctl_option_of(NULL, flag, &value) < 0) offer(flag, NULL);
    }
}

static void offer_options(const ctl_command *command) {
    if (command && command->run == ctl_search) offer_flags_in(search_help);
    if (command && command->run == ctl_sql) offer_flags_in(sql_help);
    for (int i = 0; i < CTL_OPTIONS; i++)
        if (ctl_goes_with(command, i)) offer(ctl_text("--%s", ctl_option_rows[i].name), ctl_option_rows[i].doc);
}

static void offer_topics(void) {
    const ctl_topics all = ctl_topics_all();
    for (int i = 0; i < all.count; i++)
        if (!all.topics[i].internal) offer(all.topics[i].name, NULL);
}

static void offer_subjects(const ctl *c) {
    const char *list = ctl_node_try_get(c, "/registry/subjects", 1);
    for (const char *one = NULL; list && (one = cnk_json_view_next(list, one));) {
        size_t len;
        char *subject = text_from_json(one, &len);
        if (subject) offer(subject, NULL);
        free(subject);
    }
}

/* A topic that is yet to be made has the options of any other. */
static void offer_settings(const ctl *c) {
    const char *broker = ctl_value(c, CTL_BROKER), *name = ctl_value(c, CTL_GROUP);
    const int resource = broker ? CTL_RESOURCE_BROKER : name ? CTL_RESOURCE_GROUP : CTL_RESOURCE_TOPIC;
    const ctl_topics all = resource == CTL_RESOURCE_TOPIC ? ctl_topics_all() : (ctl_topics){0};
    int count = 0;
    if (broker) name = strcmp(broker, "all") == 0 ? "" : broker;
    for (int i = 0; i < all.count; i++)
        if (!name || (c->count > 0 && strcmp(all.topics[i].name, c->words[0]) == 0)) name = all.topics[i].name;
    const ctl_setting *settings = name ? ctl_settings_of(resource, name, &count) : NULL;
    for (int i = 0; i < count; i++) offer(settings[i].name, NULL);
}

/* What the command's usage calls a TOPIC or a GROUP, and values of options that are one. */
static void offer_names(const char *kind) {
    if (strstr(kind, "TOPIC") || strcmp(kind, "topic") == 0)
        offer_topics();
    else if (strstr(kind, "GROUP") || strcmp(kind, "group") == 0)
        ctl_groups_each(offer);
    else if (strcasecmp(kind, "context") == 0)
        ctl_contexts_each(offer);
    else if (strcmp(kind, "TRANSACTIONAL-ID") == 0)
        ctl_txns_each(offer);
    else if (strstr(kind, "QUOTA"))
        for (int i = 0; i < CTL_QUOTAS; i++) offer(ctl_quota_names[i], NULL);
    else if (strcmp(kind, "key-type") == 0)
        for (int i = 0; i < CTL_KEY_TYPES; i++) offer(ctl_key_type_names[i], NULL);
    else if (strcmp(kind, "sort") == 0)
        for (const char *const *key = ctl_connection_keys; *key; key++) offer(*key, NULL);
    else if (strcmp(kind, "compression") == 0)
        for (const char *const *codec = (const char *const[]){"gzip", "snappy", "lz4", "zstd", NULL}; *codec; codec++)
            offer(*codec, NULL);
    else if (strcmp(kind, "from") == 0 || strcmp(kind, "to") == 0 || strcmp(kind, "until") == 0)
        for (const char *const *place = (const char *const[]){"start", "end", NULL}; *place; place++)
            offer(*place, NULL);
    else if (strcmp(kind, "bash|zsh|fish") == 0)
        for (const char *const *shell = (const char *const[]){"bash", "zsh", "fish", NULL}; *shell; shell++)
            offer(*shell, NULL);
}

static bool takes_deleted(const ctl *c) { return ctl_goes_with(c->command, CTL_TOPIC_ID) || ctl_value(c, CTL_DELETED); }

/* The shell offers files where nothing is printed. */
static void offer_argument(const ctl *c) {
    const bool has_owner = c->count > 0 || ctl_value(c, CTL_BROKER) || ctl_value(c, CTL_GROUP);
    if (strcmp(c->command->group, "config") == 0 && has_owner)
        offer_settings(c);
    else if (takes_deleted(c))
        ctl_deleted_each(c, false, offer);
    else if (!strstr(c->command->words, "SUBJECT"))
        offer_names(c->command->words);
    else if (c->count == 0)
        offer_subjects(c);
}

static void offer_value(const ctl *c, const char *option) {
    if (strcmp(option, "config") == 0)
        offer_settings(c);
    else if (strcmp(option, "id") == 0 && takes_deleted(c))
        ctl_deleted_each(c, true, offer);
    else if (strcmp(option, "schema") == 0 || strcmp(option, "key-schema") == 0)
        offer_subjects(c);
    else
        offer_names(option);
}

/* The words of a line, in which quotes keep blanks; the last one is what stands at the cursor, maybe "". */
static int split(const char *line, char **words) {
    char *text = ctl_text("%s ", line), *to = text, quote = '\0';
    int count = 0;
    words[count] = text;
    for (const char *p = line; *p; p++) {
        if (quote ? *p == quote : *p == '"' || *p == '\'') {
            quote = quote ? '\0' : *p;
        } else if (!quote && (*p == ' ' || *p == '\t')) {
            if (to == words[count] || count == WORDS_MAX - 1) continue;
            *to++ = '\0';
            words[++count] = to;
        } else {
            *to++ = *p;
        }
    }
    *to = '\0';
    return count + 1;
}

int ctl_complete(const ctl *c) {
    char *words[WORDS_MAX];
    const int count = split(c->words[0], words);
    const char *group = NULL, *value_of = NULL;
    const ctl_command *command = NULL;
    beginning = words[count - 1];
    ctl before = {.words = ctl_alloc((size_t)count, sizeof *before.words),
                  .given = ctl_alloc((size_t)count + 3, sizeof *before.given)};
    for (int i = 1; i < count - 1; i++) {
        const int option = value_of || words[i][0] != '-' ? -1 : ctl_option_of(command, words[i], &value_of);
        if (option >= 0) {
            const bool open = ctl_option_rows[option].unit && !value_of;
            before.given[before.given_count++] =
                (struct ctl_given){(ctl_option)option, value_of ? value_of : words[i + 1]};
            value_of = open ? ctl_option_rows[option].name : NULL;
        } else if (value_of) {
            value_of = NULL;
        } else if (!command && words[i][0] != '-') {
            command = ctl_command_of(group ? group : words[i], group ? words[i] : NULL);
            if (!group) group = words[i];
        } else if (command && command->run == ctl_search && (!strcmp(words[i], "-t") || !strcmp(words[i], "--topic"))) {
            value_of = "topic";
        } else if (words[i][0] != '-') {
            before.words[before.count++] = words[i];
        }
    }
    if (!ctl_value(&before, CTL_TIMEOUT)) before.given[before.given_count++] = (struct ctl_given){CTL_TIMEOUT, "1"};
    before.command = command;
    if (!value_of || strcmp(value_of, "context") != 0) ctl_properties_read(&before);
    ctl_client_init(&before);
    if (value_of)
        offer_value(&before, value_of);
    else if (beginning[0] == '-')
        offer_options(command);
    else if (!command)
        offer_commands(group);
    else
        offer_argument(&before);
    return CTL_OK;
}

int ctl_completion(const ctl *c) {
    static const struct {
        const char *shell, *script;
    } scripts[] = {
        {"bash", "# chronik-ctl completion bash >/etc/bash_completion.d/chronik-ctl\n"
                 "_chronik_ctl() {\n"
                 "    local word=${COMP_WORDS[COMP_CWORD]} line=${COMP_LINE:0:COMP_POINT} found\n"
                 "    COMPREPLY=()\n"
                 "    while IFS=$'\\t' read -r found _; do COMPREPLY+=(\"$found\"); done < <(chronik-ctl complete -- "
                 "\"$line\" 2>/dev/null)\n"
                 "    [ ${#COMPREPLY[@]} -gt 0 ] || mapfile -t COMPREPLY < <(compgen -f -- \"$word\")\n"
                 "}\n"
                 "complete -F _chronik_ctl chronik-ctl\n"},
        {"zsh", "#compdef chronik-ctl\n"
                "# chronik-ctl completion zsh >/usr/local/share/zsh/site-functions/_chronik-ctl\n"
                "_chronik_ctl() {\n"
                "    local line found=()\n"
                "    while IFS=$'\\t' read -r word doc; do found+=(\"${word//:/\\\\:}${doc:+:$doc}\"); done \\\n"
                "        < <(chronik-ctl complete -- \"${(j: :)words[1,CURRENT]}\" 2>/dev/null)\n"
                "    if (( $#found )); then _describe 'chronik-ctl' found; else _files; fi\n"
                "}\n"
                "if [ \"$funcstack[1]\" = _chronik-ctl ]; then _chronik_ctl \"$@\"; else compdef _chronik_ctl "
                "chronik-ctl; fi\n"},
        {"fish", "# chronik-ctl completion fish >~/.config/fish/completions/chronik-ctl.fish\n"
                 "function __chronik_ctl\n"
                 "    set -l found (chronik-ctl complete -- (commandline -cp) 2>/dev/null)\n"
                 "    if set -q found[1]; printf '%s\\n' $found; else; __fish_complete_path (commandline -ct); end\n"
                 "end\n"
                 "complete -c chronik-ctl -f -a '(__chronik_ctl)'\n"},
    };
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
        if (strcmp(scripts[i].shell, c->words[0]) == 0) {
            fputs(scripts[i].script, stdout);
            return CTL_OK;
        }
    ctl_die(CTL_USAGE, "completion is for bash, zsh or fish, and not for '%s'", c->words[0]);
}
