/* Puts the names of topics into messages. The log writes a stream's number in decimal; packs write 16 hexadecimal digits. */
#include "replication/meta/stream_names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/tier/tier.h"

#define WORD "stream "
enum { HEX_DIGITS = 16, NAME_BYTES = CNK_TOPIC_NAME_MAX + 40 };

/* Returns the length of what the name stands for, or 0 if the text does not begin with a known stream. */
static size_t name_at(const cnk_meta_image *image, uint64_t named, const char *text, char ret_name[NAME_BYTES]) {
    if (strncmp(text, WORD, strlen(WORD)) != 0) return 0;

    const char *number = text + strlen(WORD);
    char *end;
    const int base = strspn(number, "0123456789abcdef") == HEX_DIGITS ? 16 : 10;
    const uint64_t stream = CNK_STREAM_GROUP((uint64_t)strtoull(number, &end, base));
    if (stream == 0) return 0;

    int32_t partition = 0;
    const cnk_meta_topic *topic = image ? cnk_meta_topic_any_by_stream(image, stream, &partition) : NULL;
    if (stream == named && (*end == ':' || *end == ',')) {
        ret_name[0] = '\0';
        end += strspn(end, ":, ");
    } else if (stream == CNK_META_STREAM) {
        snprintf(ret_name, NAME_BYTES, "the metadata");
    } else if (topic) {
        snprintf(ret_name, NAME_BYTES, "partition %d of topic %s", (int)partition, topic->name);
    } else {
        return 0;
    }
    return (size_t)(end - text);
}

const char *cnk_meta_name_streams(const cnk_meta_image *image, uint64_t named, const char *text,
                                  char ret_text[CNK_META_NAMED_BYTES]) {
    char name[NAME_BYTES];
    size_t len = 0;
    while (*text && len + NAME_BYTES < CNK_META_NAMED_BYTES) {
        const size_t taken = name_at(image, named, text, name);
        if (taken > 0)
            len += (size_t)snprintf(ret_text + len, NAME_BYTES, "%s", name);
        else
            ret_text[len++] = *text++;
        text += taken;
    }

    ret_text[len] = '\0';
    return ret_text;
}
