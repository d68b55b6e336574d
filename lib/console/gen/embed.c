/* embed: turns the page's files into C. A host program, run at build time:
 *
 *     embed OUT FILE…      writes cnk_console_files (console/console.h), in the order of the arguments
 *
 * Lines of a script that are comments alone stay empty, so browsers do not load them, and errors have the right line. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* The next byte, at the begin of a line: behind the comment, if that is all it has. */
static int skip_comment(FILE *in) {
    const long from = ftell(in);
    int c = getc(in);
    while (c == ' ') c = getc(in);
    if (c == '/' && getc(in) == '/') {
        while (c != '\n' && c != EOF) c = getc(in);
        return c;
    }
    fseek(in, from, SEEK_SET);
    return getc(in);
}

static int put_file(FILE *out, const char *path, int number) {
    FILE *in = fopen(path, "rb");
    const char *ending = strrchr(path, '.');
    const bool script = ending && strcmp(ending, ".js") == 0;
    size_t len = 0;
    if (!in) {
        perror(path);
        return -1;
    }
    fprintf(out, "static const unsigned char file%d[] = {", number);
    for (int before = '\n', c; (c = script && before == '\n' ? skip_comment(in) : getc(in)) != EOF; before = c)
        fprintf(out, "%s%d", len++ % 32 ? "," : len > 1 ? ",\n" : "", c);
    fprintf(out, "};\n");
    const int failed = ferror(in) || len == 0;
    fclose(in);
    if (failed) fprintf(stderr, "%s: cannot be read, or is empty\n", path);
    return failed ? -1 : 0;
}

int main(int argc, char **argv) {
    FILE *out = argc > 2 ? fopen(argv[1], "w") : NULL;
    int failed = out ? 0 : 1;
    if (failed) {
        fputs("usage: embed OUT FILE…\n", stderr);
        return 2;
    }
    fputs("#include \"console/console.h\"\n", out);
    for (int i = 2; i < argc && !failed; i++) failed = put_file(out, argv[i], i);
    fputs("const cnk_console_file cnk_console_files[] = {\n", out);
    for (int i = 2; i < argc; i++) {
        const char *name = strrchr(argv[i], '/');
        fprintf(out, "    {\"%s\", file%d, sizeof file%d},\n", name ? name + 1 : argv[i], i, i);
    }
    fprintf(out, "};\nconst size_t cnk_console_file_count = %d;\n", argc - 2);
    return fclose(out) || failed;
}
