/* See image.h. Chooses between the image's /data and a volume that is mounted where Kafka's image keeps its logs. Pure.
 *
 * A node that exists is never left behind: its directory wins over any mount, and two nodes stop the start. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/conf/image.h"
#include "platform/conf/internal.h"
#include "platform/conf/variables.h"

#define IMAGE_DIR "/data"

enum { PATH_BYTES = 1024, VOLUME_ID_DIGITS = 64 };

/* The images' log directories. A mount above `top` may have another purpose. tools/package/root makes these mount points. */
static const struct {
    const char *logs, *top;
} usual[] = {{"/var/lib/kafka/data", "/var/lib/kafka"},                /* Confluent, Apache */
             {"/bitnami/kafka/data", "/bitnami"},                      /* Bitnami */
             {"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"}, /* Apache, without variables */
             {"/tmp/kafka-logs", "/tmp/kafka-logs"},                   /* Kafka's own default */
             {"/kafka/data", "/kafka/data"}};                          /* Debezium */

typedef struct mount_point {
    char path[PATH_BYTES]; /* "": none */
    bool anonymous;        /* the engine made it for one container */
    bool in_memory;
} mount_point;

typedef struct place {
    char logs[PATH_BYTES];    /* Kafka's directory; "": there is no such place */
    char dir[2 * PATH_BYTES]; /* the node's */
    mount_point volume;
} place;

/* How well a volume suits. A broad one is /tmp, or lies above Kafka's own folders. */
typedef enum fitness { UNFIT, ANONYMOUS, BROAD, FIT } fitness;

typedef struct survey {
    const cnk_conf_container *container;
    bool takes_broad;
    fitness best;
    place mounted;          /* the first on a volume that suits best */
    place node, other_node; /* the first two with a node */
} survey;

/* ---- mounts ------------------------------------------------------------------------------------------------------ */

static bool is_within(const char *path, const char *top) {
    const size_t len = strlen(top);
    return len > 0 && strncmp(path, top, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

/* Copies a field of a line of mountinfo, in which \040 is a blank: proc(5). One that is too long becomes "". */
static void copy_field(const char *line, int index, char ret[PATH_BYTES]) {
    size_t len = 0;
    for (; index > 0; index--) {
        line += strcspn(line, " \n");
        line += *line == ' ';
    }
    for (; *line && *line != ' ' && *line != '\n' && len < PATH_BYTES; len++) {
        const bool escaped = line[0] == '\\' && strspn(line + 1, "01234567") >= 3;
        ret[len] = (char)(escaped ? (line[1] - '0') * 64 + (line[2] - '0') * 8 + (line[3] - '0') : line[0]);
        line += escaped ? 4 : 1;
    }
    ret[len < PATH_BYTES ? len : 0] = '\0';
}

/* Docker, Podman and containerd name such a volume with 64 hexadecimal digits. */
static bool is_anonymous(const char *source) {
    for (const char *p = source; (p = strchr(p, '/')) != NULL;) {
        if (strspn(++p, "0123456789abcdef") != VOLUME_ID_DIGITS) continue;
        if (p[VOLUME_ID_DIGITS] == '\0' || strcmp(p + VOLUME_ID_DIGITS, "/_data") == 0) return true;
    }
    return false;
}

/* The innermost mount that has the path. The root goes with the container, and does not count. */
static mount_point mount_of(const char *mounts, const char *path) {
    mount_point found = {0};
    char field[PATH_BYTES];
    for (const char *line = mounts; *line; line += strcspn(line, "\n"), line += *line == '\n') {
        copy_field(line, 4, field);
        if (!is_within(path, field) || strlen(field) < strlen(found.path)) continue;
        memcpy(found.path, field, strlen(field) + 1);
        copy_field(line, 3, field);
        found.anonymous = is_anonymous(field);
        const char *type = strstr(line, " - ");
        copy_field(type ? type : "", 2, field);
        found.in_memory = strcmp(field, "tmpfs") == 0 || strcmp(field, "ramfs") == 0;
    }
    return found;
}

/* ---- Kafka's directories ----------------------------------------------------------------------------------------- */

static fitness fitness_of(const survey *s, const place *p, const char *top) {
    const mount_point *m = &p->volume;
    if (!m->path[0]) return UNFIT;
    if (top ? is_within(m->path, top) : strcmp(m->path, "/tmp") != 0) return m->anonymous ? ANONYMOUS : FIT;
    return s->takes_broad && !m->anonymous && !m->in_memory && s->container->look(p->dir).writable ? BROAD : UNFIT;
}

static void visit(survey *s, const char *logs, size_t len, const char *top) {
    place p = {0};
    while (len > 0 && logs[len - 1] == '/') len--;
    if (len == 0 || len >= sizeof p.logs || logs[0] != '/') return;
    for (size_t i = 0, n = 0; i < len; i++)
        if (i == 0 || logs[i] != '/' || logs[i - 1] != '/') p.logs[n++] = logs[i];
    p.volume = mount_of(s->container->mounts, p.logs);
    /* The volume of a released image may have been moved here. */
    const bool direct = strcmp(p.logs, IMAGE_DIR) != 0 && s->container->look(p.logs).node;
    snprintf(p.dir, sizeof p.dir, "%s%s", p.logs, direct ? "" : CNK_CONF_VOLUME_FOLDER);
    if (s->container->look(p.dir).node && strcmp(p.dir, s->node.dir) != 0)
        *(s->node.logs[0] ? &s->other_node : &s->node) = p;
    const fitness fit = fitness_of(s, &p, top);
    if (fit <= s->best) return;
    s->best = fit;
    s->mounted = p;
}

/* wurstmeister's image names its directory after the host, and a volume may be mounted right there. */
static void visit_numbered(survey *s) {
    static const char prefix[] = "/kafka/kafka-logs";
    char path[PATH_BYTES];
    for (const char *line = s->container->mounts; *line; line += strcspn(line, "\n"), line += *line == '\n') {
        char dir[2 * PATH_BYTES];
        copy_field(line, 4, path);
        if (strncmp(path, prefix, strlen(prefix)) != 0 || strchr(path + strlen(prefix), '/')) continue;

        snprintf(dir, sizeof dir, "%s" CNK_CONF_VOLUME_FOLDER, path);
        const cnk_conf_sight sight = s->container->look(dir);
        if (sight.node || sight.writable) visit(s, path, strlen(path), path);
    }
}

static int visit_all(survey *s, char *const *environment) {
    cnk_conf_variables list = {0};
    const int rc = cnk_conf_variables_read(&list, environment);
    const char *p = cnk_conf_variables_value(&list, "log.dirs");
    if (!p[0]) p = cnk_conf_variables_value(&list, "log.dir");
    const bool named = p[0] != '\0';
    for (; *(p += strspn(p, ", ")); p += strcspn(p, ",")) visit(s, p, strcspn(p, ","), NULL);
    if (named) s->takes_broad = false; /* Kafka would not write to the usual directories. */
    for (size_t i = 0; i < sizeof usual / sizeof *usual; i++)
        visit(s, usual[i].logs, strlen(usual[i].logs), usual[i].top);
    /* wurstmeister's image has its logs below /kafka, where other images have certificates. */
    if (!named && s->container->look("/kafka").writable) visit(s, "/kafka/data", strlen("/kafka/data"), "/kafka");
    if (!named) visit_numbered(s);
    visit(s, IMAGE_DIR, strlen(IMAGE_DIR), ""); /* Kafka's volume may have been mounted there since. */
    cnk_conf_variables_free(&list);
    return rc;
}

/* ---- the choice -------------------------------------------------------------------------------------------------- */

/* The user has named no directory. */
static bool has_images_dir(const cnk_conf *conf) {
    return cnk_conf_source_of(conf, CNK_CONF_DATA_DIR) == CNK_CONF_FROM_ENV &&
           strcmp(cnk_conf_text(conf, CNK_CONF_DATA_DIR), IMAGE_DIR) == 0;
}

static int pass_by(cnk_conf *conf, const survey *s) {
    const char *dir = cnk_conf_text(conf, CNK_CONF_DATA_DIR);
    const place *p = s->node.logs[0] ? &s->node : &s->mounted;
    if (!p->volume.path[0] && has_images_dir(conf) && mount_of(s->container->mounts, IMAGE_DIR).anonymous)
        return cnk_conf_note(conf, false,
                             "the records are in " IMAGE_DIR ", an anonymous volume that a new container does not get; "
                             "chronik-compose(7) shows where to mount a volume that keeps them");
    if (!p->volume.path[0] || is_within(dir, p->volume.path)) return 0;
    return cnk_conf_note(conf, false,
                         "the volume at %s is not used: the records are in %s, and last only as long as the volume "
                         "there; chronik-compose(7) shows how to move them",
                         p->volume.path, dir);
}

static int refuse_two(const char *one, const char *other, chronik_error *err) {
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s and %s each hold a node; name the one to serve with --data-dir, or take the other's volume "
                     "out of the container",
                     one, other);
}

static int use(cnk_conf *conf, const cnk_conf_container *container, const place *p, chronik_error *err) {
    const cnk_conf_sight sight = container->look(p->dir);
    if (!sight.node && !sight.writable)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the volume at %s is not writable, so the records would go with the container; mount it for "
                         "writing and run the container as its owner (user: \"%u\"), or mount a volume at " IMAGE_DIR,
                         p->volume.path, sight.owner);
    const int rc = cnk_conf_set(conf, "data.dir", p->dir, CNK_CONF_FROM_PROGRAM, "Kafka's volume", err);
    if (rc || !container->look(p->logs).kafka) return rc;
    return cnk_conf_note(conf, false,
                         "Kafka's files in %s stay untouched, and their records are not served; chronik-moving(7) "
                         "shows how to bring them along",
                         p->logs);
}

static int choose(cnk_conf *conf, const survey *s, chronik_error *err) {
    if (!has_images_dir(conf)) return pass_by(conf, s);
    const cnk_conf_sight own = s->container->look(IMAGE_DIR);
    const mount_point volume = mount_of(s->container->mounts, IMAGE_DIR);
    const bool chosen = volume.path[0] && !volume.anonymous && !own.kafka;
    if (!s->node.logs[0]) {
        const bool gains = s->mounted.logs[0] && (own.kafka || strcmp(s->mounted.volume.path, IMAGE_DIR) != 0);
        return own.node || chosen || !gains ? pass_by(conf, s) : use(conf, s->container, &s->mounted, err);
    }
    if (own.node) return refuse_two(IMAGE_DIR, s->node.dir, err);
    if (s->other_node.logs[0]) return refuse_two(s->node.dir, s->other_node.dir, err);
    if (chosen && !is_within(s->node.dir, IMAGE_DIR))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the records are in %s, and the volume at " IMAGE_DIR " has none; move them there, or take "
                         "that volume out of the container",
                         s->node.dir);
    return use(conf, s->container, &s->node, err);
}

int cnk_conf_choose_volume(cnk_conf *conf, char *const *environment, const cnk_conf_container *container,
                           chronik_error *err) {
    const mount_point own = mount_of(container->mounts, IMAGE_DIR);
    survey s = {.container = container, .takes_broad = has_images_dir(conf) && (!own.path[0] || own.anonymous)};
    const bool wanted = cnk_conf_bool(conf, CNK_CONF_KAFKA_ENVIRONMENT);
    if (!wanted && !has_images_dir(conf)) return 0;
    int rc = visit_all(&s, environment);
    if (!rc && (wanted || s.node.logs[0])) rc = choose(conf, &s, err); /* turning the option off loses no node */
    return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "Kafka's volume: out of memory") : rc;
}
