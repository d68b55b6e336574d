/* embed: turns the page's files into C. A host program, run at build time:
 *
 *     embed OUT FILE…      writes cnk_console_files (console/console.h), in the order of the arguments
 *
 * Scripts lose their indentation and the lines that hold only a comment, so no string in them may span lines. The line
 * feeds stay, so that errors name the right line. HASH_MARK becomes a hash of all files (web/release.js). */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HASH_MARK "@FILES_HASH@"

enum { FILE_BYTES_MAX = 1 << 20 };

/* Returns the file's text, which is valid until the next call. Exits if it cannot. */
static char *read_text(const char *path) {
    static char text[FILE_BYTES_MAX];
    FILE *in = fopen(path, "rb");
    const size_t len = in ? fread(text, 1, sizeof text, in) : 0;
    if (!in || ferror(in) || len == 0 || len == sizeof text) {
        fprintf(stderr, "%s: cannot be read, is empty or is too large\n", path);
        exit(1);
    }
    fclose(in);
    text[len] = '\0';
    return text;
}

/* FNV-1a. */
static uint32_t hash_files(char **paths, int count) {
    uint32_t hash = 2166136261u;
    for (int i = 0; i < count; i++)
        for (const char *at = read_text(paths[i]); *at; at++) hash = (hash ^ (unsigned char)*at) * 16777619u;
    return hash;
}

static const char *skip_indent_and_comment(const char *line) {
    line += strspn(line, " ");
    return strncmp(line, "//", 2) == 0 ? line + strcspn(line, "\n") : line;
}

static void put_file(FILE *out, const char *path, int number, uint32_t hash) {
    char *text = read_text(path), *mark = strstr(text, HASH_MARK), digits[sizeof HASH_MARK];
    const char *ending = strrchr(path, '.');
    const bool script = ending && strcmp(ending, ".js") == 0;
    snprintf(digits, sizeof digits, "%012" PRIx32, hash);
    if (mark) memcpy(mark, digits, sizeof digits - 1);
    fprintf(out, "static const unsigned char file%d[] = {", number);
    for (const char *at = text; *at; at++) {
        if (script && (at == text || at[-1] == '\n')) at = skip_indent_and_comment(at);
        if (!*at) break;
        fprintf(out, "%d,%s", (unsigned char)*at, *at == '\n' ? "\n" : "");
    }
    fputs("};\n", out);
}

int main(int argc, char **argv) {
    FILE *out = argc > 2 ? fopen(argv[1], "w") : NULL;
    if (!out) {
        fputs("usage: embed OUT FILE…\n", stderr);
        return 2;
    }
    fputs("#include \"http/console/console.h\"\n", out);
    const uint32_t hash = hash_files(argv + 2, argc - 2);
    for (int i = 2; i < argc; i++) put_file(out, argv[i], i, hash);
    fputs("const cnk_console_file cnk_console_files[] = {\n", out);
    for (int i = 2; i < argc; i++) {
        const char *name = strrchr(argv[i], '/');
        fprintf(out, "    {\"%s\", file%d, sizeof file%d},\n", name ? name + 1 : argv[i], i, i);
    }
    fprintf(out, "};\nconst size_t cnk_console_file_count = %d;\n", argc - 2);
    return fclose(out) != 0;
}
