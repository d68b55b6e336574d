/* Texts and maps that behave as those of Java do. */
#include <stdlib.h>
#include <string.h>

#include "ctl/print.h"
#include "front.h"

char *front_trimmed(char *text) {
    while (*text && (unsigned char)*text <= ' ') text++;
    for (size_t len = strlen(text); len > 0 && (unsigned char)text[len - 1] <= ' ';) text[--len] = '\0';
    return text;
}

char *front_replaced(const char *text, const char *old, const char *by) {
    char *done = ctl_text("%s", "");
    for (const char *p; (p = strstr(text, old)); text = p + strlen(old))
        done = ctl_text("%s%.*s%s", done, (int)(p - text), text, by);
    return ctl_text("%s%s", done, text);
}

ctl_setting *front_settings_get(const front_settings *map, const char *name) {
    for (int i = 0; i < map->count; i++)
        if (strcmp(map->all[i].name, name) == 0) return &map->all[i];
    return NULL;
}

void front_settings_put(front_settings *map, const char *name, const char *value) {
    ctl_setting *s = front_settings_get(map, name);
    if (!s) {
        map->all = realloc(map->all, (size_t)(map->count + 1) * sizeof *map->all);
        if (!map->all) ctl_die(CTL_FAILED, "out of memory");
        s = &map->all[map->count++];
    }
    *s = (ctl_setting){.name = name, .value = value};
}

static uint32_t bucket_of(const char *name, uint32_t buckets) {
    uint32_t hash = 0;
    while (*name) hash = 31 * hash + (unsigned char)*name++;
    return (hash ^ hash >> 16) & (buckets - 1);
}

void front_hash_order(ctl_setting *settings, int count, int capacity) {
    uint32_t buckets = 1;
    while (buckets < (uint32_t)capacity || 3 * buckets < 4 * (uint32_t)count) buckets *= 2;
    for (int i = 1; i < count; i++) { /* stable, as a bucket is */
        const ctl_setting s = settings[i];
        int k = i;
        for (; k > 0 && bucket_of(settings[k - 1].name, buckets) > bucket_of(s.name, buckets); k--)
            settings[k] = settings[k - 1];
        settings[k] = s;
    }
}
