/* An archive has records that its source has deleted, so it needs their schemas too. The source may reuse a deleted
 * version's subject and number. So the version moves to the subject _archived.SUBJECT, as a softly deleted one whose number
 * is its id. Nothing is written: the link turns off the compaction of _schemas, and each load repeats the move.
 *
 * The applications of a promoted topic need its subjects as they are. So a load leaves out the source's later deletions
 * in these, for as long as the topic exists. */
#include "schemas/registry/archive.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"
#include "replication/meta/promotion.h"

#define PREFIX "_archived."

/* Returns the offset of _schemas from which the topic keeps its subjects. */
static int64_t kept_from(const cnk_meta_topic *topic) {
    const bool is_linked = topic && topic->settings.link != CNK_TOPIC_UNLINKED;
    const char *end = is_linked ? cnk_meta_topic_config(topic, CNK_LINK_MARK_SCHEMAS_END) : NULL;
    return end ? strtoll(end, NULL, 10) : INT64_MAX;
}

cnk_registry_archive cnk_registry_archive_of(const cnk_meta_image *image) {
    const cnk_meta_topic *schemas = cnk_meta_topic_by_name(image, CNK_REGISTRY_TOPIC, strlen(CNK_REGISTRY_TOPIC));
    cnk_registry_archive archive = {.image = image};
    if (schemas == NULL || !cnk_meta_topic_config(schemas, CNK_LINK_MARK_ARCHIVE)) return archive;

    archive.end = schemas->settings.link == CNK_TOPIC_FOLLOWING ? INT64_MAX : cnk_meta_promotion_of(schemas).ends;
    archive.digest = (uint64_t)archive.end;
    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *topic = image->by_name[i];
        if (kept_from(topic) < INT64_MAX) archive.digest += cnk_hash_bytes(&topic->id, sizeof topic->id);
    }
    return archive;
}

/* A topic's subjects end with -key, -value or -RECORD, and a record's name has no hyphen. */
bool cnk_registry_archive_keeps(const cnk_registry_archive *archive, const char *subject, int64_t offset) {
    const char *name = subject + cnk_registry_context_of(subject).len, *hyphen = strrchr(name, '-');
    if (offset >= archive->end || hyphen == NULL) return false;

    return offset >= kept_from(cnk_meta_topic_by_name(archive->image, name, (size_t)(hyphen - name)));
}

bool cnk_registry_is_archived(const cnk_registry_version *v) {
    return strncmp(v->subject + v->context_len, PREFIX, strlen(PREFIX)) == 0;
}

/* Lets the references of `from` to `old` name `moved`. */
static int redirect(cnk_registry_image *draft, const cnk_registry_version *from, const cnk_registry_version *old,
                    const cnk_registry_version *moved) {
    cnk_registry_version *changed = cnk_registry_version_copy(from);
    cnk_registry_reference *references = cnk_memdup(from->references, from->reference_count * sizeof *references);
    int rc = CHRONIK_ENOMEM;

    if (changed && references) {
        for (cnk_registry_reference *r = references; r < references + from->reference_count; r++)
            if (cnk_registry_referred(draft, from, r) == old)
                *r = (cnk_registry_reference){r->name, moved->subject, moved->version};

        changed->references = references;
        rc = cnk_registry_draft_put(draft, changed);
    }

    if (changed) cnk_registry_version_unref(changed);
    cnk_free(references);
    return rc;
}

int cnk_registry_archive_version(cnk_registry_image *draft, const cnk_registry_version *old) {
    const size_t size = strlen(old->subject) + sizeof PREFIX;
    cnk_registry_version *moved = cnk_registry_version_copy(old);
    char *subject = cnk_malloc(size);
    int rc = CHRONIK_ENOMEM;

    if (moved && subject) {
        snprintf(subject, size, "%.*s" PREFIX "%s", (int)old->context_len, old->subject,
                 old->subject + old->context_len);
        moved->subject = subject;
        moved->version = old->id;
        moved->deleted = true;
        rc = cnk_registry_draft_put(draft, moved);
    }

    for (size_t i = 0; rc == 0 && i < draft->count; i++) {
        const cnk_registry_version *from = draft->versions[i];
        if (from != old && cnk_registry_refers(from, old->subject, old->version, old->version))
            rc = redirect(draft, from, old, moved);
    }

    if (rc == 0) cnk_registry_draft_remove(draft, old->subject, old->version);
    if (moved) cnk_registry_version_unref(moved);
    cnk_free(subject);
    return rc;
}
