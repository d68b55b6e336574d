/* Completion: the shell's script gives the line up to the cursor to `chronik-ctl complete`, which prints what may follow, a word a line, with a
 * tab before what it means. Names of topics and groups come from the broker, which gets a second for that. */
#include "complete.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin.h"
#include "client.h"
#include "context.h"
#include "group.h"
#include "key_type.h"
#include "options.h"
#include "print.h"
#include "properties.h"
#include "quota.h"
#include "txn.h"

enum { WORDS_MAX = 256 };

static const char *beginning; /* of the word at the cursor */

static void offer(const char *word, const char *doc) {
    if (strncmp(word, beginning, strlen(beginning)) != 0) return;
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

static void offer_options(const ctl_command *command) {
    for (int i = 0; i < CTL_OPTIONS; i++)
        if (ctl_goes_with(command, i)) offer(ctl_text("--%s", ctl_option_rows[i].name), ctl_option_rows[i].doc);
}

static void offer_topics(void) {
    const ctl_topics all = ctl_topics_all();
    for (int i = 0; i < all.count; i++)
        if (!all.topics[i].internal) offer(all.topics[i].name, NULL);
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
    ctl before = {.given = ctl_alloc((size_t)count + 3, sizeof *before.given)};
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
        }
    }
    before.given[before.given_count++] = (struct ctl_given){CTL_TIMEOUT, "1"};
    before.command = command;
    if (!value_of || strcmp(value_of, "context") != 0) ctl_properties_read(&before);
    ctl_client_init(&before);
    if (value_of)
        offer_names(value_of);
    else if (beginning[0] == '-')
        offer_options(command);
    else if (!command)
        offer_commands(group);
    else
        offer_names(command->words);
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
                 "complete -c chronik-ctl -f -a '(chronik-ctl complete -- (commandline -cp) 2>/dev/null)'\n"},
    };
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
        if (strcmp(scripts[i].shell, c->words[0]) == 0) {
            fputs(scripts[i].script, stdout);
            return CTL_OK;
        }
    ctl_die(CTL_USAGE, "completion is for bash, zsh or fish, and not for '%s'", c->words[0]);
}
