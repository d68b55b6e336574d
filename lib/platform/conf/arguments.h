/* Takes secrets out of a program's arguments, which every user of the machine can read with ps. */
#ifndef CNK_CONF_ARGUMENTS_H
#define CNK_CONF_ARGUMENTS_H

/* Overwrites each secret with asterisks, and points its element of argv to an intact copy. Call it first thing in main.
 * Returns the memory of the copies, for cnk_free once argv is out of use; NULL: out of memory. */
char *cnk_conf_arguments_hide(int argc, char **argv);

#endif
