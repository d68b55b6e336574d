/* The splits' files. */
#ifndef CNK_INDEXER_FILES_H
#define CNK_INDEXER_FILES_H

#include "search/indexer/indexer.h"

/* At the start of the node, on any thread: the names of the files that are there. */
void cnk_indexer_list(cnk_indexer *x);
void cnk_indexer_read_found(cnk_indexer *x, void (*then)(cnk_indexer *x));
void cnk_indexer_delete_dead(cnk_indexer *x, void (*then)(cnk_indexer *x));
/* The rest is for jobs. */
int cnk_indexer_directory(const index_split *split, const uint8_t *tail, cnk_split *ret_directory); /* borrows `tail` */
/* The same from the directory's own file, which fills `tail`; and the writing of that file, which may fail silently. */
int cnk_indexer_directory_load(const cnk_indexer *x, const index_split *split, uint8_t *tail, cnk_split *ret_directory);
void cnk_indexer_directory_save(cnk_indexer *x, const index_split *split, const uint8_t *tail);
/* Opens the file and reads the directory, as far as the reader lacks them. It is zeroed at first. */
int cnk_indexer_reader_open(const cnk_indexer *x, const index_split *split, index_reader *reader);
int cnk_indexer_file_open(const cnk_indexer *x, const index_split *split, index_reader *reader); /* the file alone */
int cnk_indexer_read(void *reader, uint64_t pos, void *to, size_t len);
void cnk_indexer_reader_close(index_reader *reader);  /* also after an error */
int cnk_indexer_blame(index_split *split, int error); /* marks it as damaged if the error says so, and returns that */
int cnk_indexer_create(cnk_indexer *x, uint64_t number, chronik_file **ret_file);
/* Counts split->bytes; `last`: these have the directory. */
int cnk_indexer_append(cnk_indexer *x, chronik_file *file, index_split *split, cnk_text bytes, bool last);
/* Closes the file, which may be NULL. Without an error it gets its name; else it is deleted. */
int cnk_indexer_publish(cnk_indexer *x, index_split *split, chronik_file *file, int error);
int cnk_indexer_write(cnk_indexer *x, index_split *split, cnk_text bytes); /* all three steps */

#endif
