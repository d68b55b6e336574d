#include "properties.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/input.h"
#include "common/program.h"
#include "platform/conf/properties.h"

int properties_print(const char *path) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_writer lines;
    char *text = input_read(path, CNK_TEXT_LATIN_1, &err);
    if (!text) return program_fail(err.text, NULL);

    cnk_writer_growing(&lines, 0);
    const int rc = cnk_conf_properties_list(text, path, &lines, &err);
    if (rc == 0 && lines.len > 0) fwrite(lines.data, 1, lines.len, stdout);
    cnk_writer_free(&lines);
    free(text);
    return rc ? program_fail(err.text, NULL) : fflush(stdout) != 0;
}
