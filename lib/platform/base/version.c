/* The library's version. It has a file of its own, so that a program which asks for it does not link the node. Any thread. */
#include <chronik/node.h>

const char *chronik_version(void) { return CNK_VERSION; }

int chronik_version_number(void) { return CHRONIK_VERSION_NUMBER; }
