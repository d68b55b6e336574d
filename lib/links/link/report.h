/* One node's answer to a survey. report.c has the formats. Collecting and serving are for shard 0's thread. */
#ifndef CNK_LINK_REPORT_H
#define CNK_LINK_REPORT_H

#include "links/link/status.h"

struct cnk_asked;

enum { CNK_LINK_REPORT_BYTES_MAX = 128 << 20 };
enum { CNK_LINK_COMMIT_MS = 15000 }; /* so long a report waits for the entries of a command */
enum { CNK_LINK_ENTRY_ROW = 1, CNK_LINK_ENTRY_FACT, CNK_LINK_ENTRY_ERROR };

typedef struct cnk_link_entry {
    uint8_t kind;
    cnk_link_row row; /* an ERROR has `error` and `outcome` */
    cnk_link_fact fact;
} cnk_link_entry;

/* Returns whether the command is about this partition. */
bool cnk_link_command_covers(const cnk_link_command *command, const char *link, const char *topic, int32_t partition);
/* Returns whether the report waits until the command's entries are committed. */
static inline bool cnk_link_command_commits(const cnk_link_command *command) {
    return command->verb == CNK_LINK_SKIP || command->verb == CNK_LINK_RESET;
}
/* Writes the question that other nodes get. */
void cnk_link_command_write(const cnk_link_command *command, cnk_writer *question);
/* Reads a report's next entry, which borrows its texts. Returns false at the end, or at a malformed entry. */
bool cnk_link_report_next(cnk_reader *report, cnk_link_entry *ret_entry);

/* Carries out a question on this node. After 0, `done` comes once, perhaps inside this call. It may take the report's
 * memory, if it leaves an empty writer. Returns ENOMEM, EPROTO or ESHUTDOWN. */
int cnk_link_report_collect(cnk_links *links, cnk_reader question, void (*done)(void *arg, cnk_writer *report),
                            void *arg);
/* Answers another node's question, as the broker's hook `serve`. */
int cnk_link_report_serve(void *links, const struct cnk_asked *asked, cnk_reader question);

#endif
