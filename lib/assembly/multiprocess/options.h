/* The options of a shared directory's server (X4). Openers keep them in a file, and name them in their login. Any thread. */
#ifndef CNK_MULTIPROCESS_OPTIONS_H
#define CNK_MULTIPROCESS_OPTIONS_H

#include <sys/stat.h>

#include "platform/conf/conf.h"

#define CNK_SHARED_OPTIONS_FILE "shared.toml"

/* The choices of the option `shared`. */
enum { CNK_SHARED_NO, CNK_SHARED_STARTS, CNK_SHARED_ATTACHES, CNK_SHARED_SERVES };

/* Returns whether a node with these options is a client. */
static inline bool cnk_shared_is_client(const cnk_conf *conf) {
    const int64_t mode = cnk_conf_int(conf, CNK_CONF_SHARED);
    return mode == CNK_SHARED_STARTS || mode == CNK_SHARED_ATTACHES;
}

typedef void cnk_shared_option_visit(void *arg, const char *name, const char *value);

/* Visits each option that is set and concerns the server. */
void cnk_shared_options_each(const cnk_conf *conf, cnk_shared_option_visit *visit, void *arg);
/* Appends a line of TOML for each of them. */
void cnk_shared_options_write(const cnk_conf *conf, cnk_writer *to);
/* Reads such lines. The caller frees *ret_conf, also after a failure. */
int cnk_shared_options_parse(cnk_text lines, chronik_error *err, cnk_conf **ret_conf);
/* Puts such lines into the directory's file, durably, and keeps its others. For the holder of the lock. The growing
 * writer `before` gets the file's earlier text. */
int cnk_shared_options_store(const char *path, int directory, cnk_text lines, chronik_error *err, cnk_writer *before);
/* Puts that text back, if it can. */
void cnk_shared_options_restore(const char *path, int directory, const cnk_writer *before);

/* Finds the user as whom the server runs: the owner of the data, or else whoever would own a new file. */
bool cnk_shared_owner(int directory, struct stat *ret_owner);
/* Gives that user a file that root has just created. */
void cnk_shared_give_to_owner(int directory, int fd);

#endif
