/* `chronikd image-properties FILE`: reads a server.properties for tools/package/kafka/properties. */
#ifndef SERVER_PROPERTIES_H
#define SERVER_PROPERTIES_H

/* Prints a line for each property: its line number, its key, and its value as a variable holds it, with tabs between them. The path -
 * is standard input. Returns the exit code. */
int properties_print(const char *path);

#endif
