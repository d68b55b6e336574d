/* The nodes of a cluster as people write them: cluster.peers, and [[peers]] in a file. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/conf/conf.h"

static cnk_conf *conf;
static chronik_error err;
static cnk_conf_peer peers[CNK_CONF_PEERS_MAX];
static size_t count;
static char shown[2048];

static void setup(void) {
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    memset(&err, 0, sizeof err);
}
static void teardown(void) { cnk_conf_free(conf); }

/* "id host kafka wal raft; …" */
static int read_peers(void) {
    const int rc = cnk_conf_peers(conf, peers, CNK_CONF_PEERS_MAX, &count, &err);
    size_t n = 0;
    shown[0] = 0;
    for (size_t i = 0; !rc && i < count; i++)
        n += (size_t)snprintf(shown + n, sizeof shown - n, "%s%d %s %d %d %d", i ? "; " : "", (int)peers[i].id,
                              peers[i].host, peers[i].kafka, peers[i].wal, peers[i].raft);
    return rc;
}

/* A fresh configuration with this line, or this file. */
static int line(const char *text) {
    cnk_conf_free(conf), setup();
    const int rc = cnk_conf_set(conf, "--cluster-peers", text, CNK_CONF_FROM_FLAG, "--cluster-peers", &err);
    return rc ? rc : read_peers();
}
static int file(const char *text) {
    cnk_conf_free(conf), setup();
    const int rc = cnk_conf_load_file(conf, text, strlen(text), "c.toml", &err);
    return rc ? rc : read_peers();
}

START_TEST(lines_that_are_taken) {
    static const char *const good[][2] = {
        {"", ""},
        {" , ,", ""},
        {"a,b,c", "1 a 9092 9291 5001; 2 b 9092 9291 5001; 3 c 9092 9291 5001"},
        {"node-1.example.com:9092:9291:5001,10.0.0.2:19092:19291:15001,node_3:1:2:65535",
         "1 node-1.example.com 9092 9291 5001; 2 10.0.0.2 19092 19291 15001; 3 node_3 1 2 65535"},
        {"a:19092, b:29092 ,\tc:39092,", "1 a 19092 9291 5001; 2 b 29092 9291 5001; 3 c 39092 9291 5001"},
        {"30@a,10@b,20@c:1", "30 a 9092 9291 5001; 10 b 9092 9291 5001; 20 c 1 9291 5001"},
        {"[::1]:1:2:3,[::1]:4:5:6,[fe80::1%eth0]", "1 ::1 1 2 3; 2 ::1 4 5 6; 3 fe80::1%eth0 9092 9291 5001"},
        {"2147483647@[::1],1@b,2@c", "2147483647 ::1 9092 9291 5001; 1 b 9092 9291 5001; 2 c 9092 9291 5001"}};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        const int rc = line(good[i][0]);
        ck_assert_msg(rc == 0, "%s: %s", good[i][0], err.text);
        ck_assert_str_eq(shown, good[i][1]);
        ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    }
}
END_TEST

START_TEST(mistakes_in_a_line_are_told) {
    static const struct {
        const char *text, *says;
        int rc;
    } bad[] = {{"a,b:,c", "'b:' has no port there", CHRONIK_EINVAL},
               {"a:0,b,c", "'a:0' has no port there", CHRONIK_EINVAL},
               {"a:65536,b,c", "'a:65536' has no port there", CHRONIK_EINVAL},
               {"a:99999999999999999999,b,c", "has no port there", CHRONIK_EINVAL},
               {"a:kafka,b,c", "'a:kafka' has no port there", CHRONIK_EINVAL},
               {"a: 9092,b,c", "'a: 9092' has no port there", CHRONIK_EINVAL},
               {"a:1:2,b,c", "'a:1:2' has not one port or three", CHRONIK_EINVAL},
               {"a:1:2:3:4,b,c", "has not one port or three", CHRONIK_EINVAL},
               {"PLAINTEXT://a:9092,b,c", "'PLAINTEXT://a:9092' has no port there", CHRONIK_EINVAL},
               {":9092,b,c", "':9092' names no host", CHRONIK_EINVAL},
               {"a b c", "'a b c' names no host", CHRONIK_EINVAL},
               {"a:9092 b:9092 c:9092", "has no port there", CHRONIK_EINVAL},
               {"a;b;c", "'a;b;c' names no host", CHRONIK_EINVAL},
               {"::1,b,c", "'::1' needs brackets", CHRONIK_EINVAL},
               {"fe80::1:9092:9291:5001,b,c", "needs brackets", CHRONIK_EINVAL},
               {"[::1,b,c", "'[::1' has no closing bracket", CHRONIK_EINVAL},
               {"[]:9092,b,c", "names no host", CHRONIK_EINVAL},
               {"[::1]9092,b,c", "has no port there", CHRONIK_EINVAL},
               {"0@a,0@b,2@c", "two nodes have the id 0", CHRONIK_EINVAL},
               {"-1@a,1@b,2@c", "has no id from 0 on", CHRONIK_EINVAL},
               {"2147483648@a,1@b,2@c", "has no id from 0 on", CHRONIK_EINVAL},
               {"one@a,1@b,2@c", "has no id from 0 on", CHRONIK_EINVAL},
               {"@a,@b,@c", "has no id from 0 on", CHRONIK_EINVAL},
               {"1@a,b,c", "some nodes have ids and others have none", CHRONIK_EINVAL},
               {"a,b,3@c", "some nodes have ids and others have none", CHRONIK_EINVAL},
               {"1@a,2@b,1@c", "two nodes have the id 1", CHRONIK_EINVAL},
               {"a,b,A", "two nodes have the address A:9092", CHRONIK_EINVAL},
               {"localhost:1:9291:5001,localhost:2:9292:5001,localhost:3:9293:5003", "the address localhost:5001",
                CHRONIK_EINVAL},
               {"a", "three nodes at least", CHRONIK_EUNSUPPORTED},
               {"a,b", "three nodes at least", CHRONIK_EUNSUPPORTED}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(line(bad[i].text) == bad[i].rc, "%s: %s", bad[i].text, shown);
        ck_assert_msg(strstr(err.text, bad[i].says) != NULL, "%s: %s", bad[i].text, err.text);
        ck_assert_msg(strncmp(err.text, "--cluster-peers: ", 17) == 0, "%s", err.text);
        ck_assert_int_eq(cnk_conf_check(conf, &err), bad[i].rc);
    }
    char many[1024] = "";
    for (int i = 0; i <= CNK_CONF_PEERS_MAX; i++) sprintf(many + strlen(many), "n%d,", i);
    ck_assert_int_eq(line(many), CHRONIK_EUNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(err.text, "at most 128 nodes"));
    char host[300], text[400];
    memset(host, 'a', sizeof host - 1);
    for (int len = 255; len <= 256; len++) {
        snprintf(text, sizeof text, "%.*s,b,c", len, host);
        ck_assert_int_eq(line(text), len == 255 ? 0 : CHRONIK_EINVAL);
    }
}
END_TEST

static const char others[] = "[[peers]]\nid = 2\nkafka = \"node2:9092\"\nwal = \"node2:9291\"\nraft = \"node2:5001\"\n"
                             "[[peers]]\nid = 3\nkafka = \"node3:9092\"\nwal = \"node3:9291\"\nraft = \"node3:5001\"\n";

static int file_with(const char *first) {
    char text[1024];
    snprintf(text, sizeof text, "enabled = true\nnode_id = 1\n%s%s", first, others);
    return file(text);
}

START_TEST(a_file_names_the_nodes) {
    static const char *const good[][2] = {
        {"[[peers]]\nid = 1\nkafka = \"node1:9092\"\nwal = \"node1:9291\"\nraft = \"node1:5001\"\n",
         "1 node1 9092 9291 5001"},
        {"[[peers]]\nraft = \"10.0.0.1:15001\"\nid = \"1\"\n", "1 10.0.0.1 9092 9291 15001"},
        {"[[peers]]\nid = 1\nkafka = \"[::1]:1\"\nwal = \"[::1]:2\"\n", "1 ::1 1 2 5001"}};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        ck_assert_msg(file_with(good[i][0]) == 0, "%s", err.text);
        ck_assert_uint_eq(count, 3);
        ck_assert_msg(strncmp(shown, good[i][1], strlen(good[i][1])) == 0, "%s", shown);
        ck_assert_ptr_nonnull(strstr(shown, "; 2 node2 9092 9291 5001; 3 node3 9092 9291 5001"));
        ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    }
    ck_assert_int_eq(file("[cluster]\npeers = \"a,b,c\"\n"), 0);
    ck_assert_uint_eq(count, 3);
    ck_assert_int_eq(file("cluster.peers = [\"a\", \"b\", \"c\"]\n"), 0);
    ck_assert_uint_eq(count, 3);
}
END_TEST

START_TEST(mistakes_in_a_file_are_told_with_their_line) {
    static const struct {
        const char *text, *says;
        int rc;
    } bad[] = {
        {"[[peers]]\nid = 1\n", "c.toml: number 1 of [[peers]] has no address", CHRONIK_EINVAL},
        {"[[peers]]\n", "number 1 of [[peers]] has no address", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"a\"\n", "c.toml:4: 'a' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"a:\"\n", "'a:' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"a:x\"\n", "'a:x' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"[::1]\"\n", "'[::1]' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"::1:9092\"\n", "'::1:9092' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"a:9092\"\nraft = \"b:5001\"\n", "c.toml:4: the addresses of a peer must have",
         CHRONIK_EUNSUPPORTED},
        {"[[peers]]\nid = 1\nkafka = \"a:99999\"\n", "has no port there", CHRONIK_EINVAL},
        {"[[peers]]\nid = -1\nkafka = \"a:1\"\n", "has no id from 0 on", CHRONIK_EINVAL},
        {"[[peers]]\nid = 3\nkafka = \"a:1\"\n", "two nodes have the id 3", CHRONIK_EINVAL},
        {"[[peers]]\nkafka = \"a:1\"\n", "some nodes have ids and others have none", CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\nkafka = \"a,b:1\"\n", "'a,b:1' is not an address with a port", CHRONIK_EINVAL},
        {"[[peers]]\nid = 123456789012\nkafka = \"a:1\"\n", "c.toml:4: peers.id: the value is too long",
         CHRONIK_EINVAL},
        {"[[peers]]\nid = 1\naddress = \"a:1\"\n", "c.toml:5: peers.address: a peer has id, kafka, wal and raft",
         CHRONIK_EINVAL}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        ck_assert_msg(file_with(bad[i].text) == bad[i].rc, "%s%s", bad[i].text, shown);
        ck_assert_msg(strstr(err.text, bad[i].says) != NULL, "%s%s", bad[i].text, err.text);
        ck_assert_msg(strncmp(err.text, "c.toml:", 7) == 0, "%s", err.text);
    }
    char many[8192] = "";
    for (int i = 0; i <= CNK_CONF_PEERS_MAX; i++)
        sprintf(many + strlen(many), "[[peers]]\nid = %d\nkafka = \"n%d:1\"\n", i + 1, i);
    ck_assert_int_eq(file(many), CHRONIK_EUNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(err.text, "c.toml:386: peers.id: a cluster has at most 128 nodes"));
}
END_TEST

START_TEST(a_cluster_is_switched_on_by_its_nodes) {
    ck_assert_int_eq(file("enabled = true\n"), CHRONIK_EINVAL);
    ck_assert_ptr_nonnull(strstr(err.text, "cluster.peers names no node"));
    ck_assert_int_eq(file("enabled = false\npeers = \"a,b,c\"\n"), 0);
    ck_assert_uint_eq(count, 0);
    ck_assert_int_eq(file("peers = \"a,b,c\"\n"), 0);
    ck_assert_uint_eq(count, 3);
    char *env[] = {(char *)"CHRONIK_CLUSTER_ENABLED=true", (char *)"CHRONIK_CLUSTER_PEERS=a:1:2:3,b,c", NULL};
    cnk_conf_free(conf), setup();
    ck_assert_int_eq(cnk_conf_load_env(conf, env, &err), 0);
    ck_assert_int_eq(read_peers(), 0);
    ck_assert_str_eq(shown, "1 a 1 2 3; 2 b 9092 9291 5001; 3 c 9092 9291 5001");
    /* Three replicas, unless somebody says otherwise. */
    ck_assert_int_eq(cnk_conf_replicas(conf, 3), 3);
    ck_assert_int_eq(cnk_conf_replicas(conf, 7), 3);
    ck_assert_int_eq(cnk_conf_replicas(conf, 0), 1);
    ck_assert_int_eq(cnk_conf_set(conf, "replication.factor", "4", CNK_CONF_FROM_FLAG, NULL, &err), 0);
    ck_assert_int_eq(cnk_conf_replicas(conf, 3), 4);
    ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
    ck_assert_int_eq(cnk_conf_set(conf, "min.insync.replicas", "4", CNK_CONF_FROM_FLAG, NULL, &err), 0);
    ck_assert(cnk_conf_lacks_replicas(conf, 3) && cnk_conf_lacks_replicas(conf, 0));
    ck_assert(!cnk_conf_lacks_replicas(conf, 4));
}
END_TEST

START_TEST(this_node_is_one_of_them) {
    static const struct {
        const char *id, *peers;
        bool good;
    } cases[] = {{"3", "a,b,c", true},       {"0", "a,b,c", false},       {"4", "a,b,c", false},
                 {"7", "7@a,8@b,9@c", true}, {"1", "7@a,8@b,9@c", false}, {"4", "", true}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_int_eq(line(cases[i].peers), 0);
        ck_assert_int_eq(cnk_conf_check(conf, &err), 0);
        ck_assert_int_eq(cnk_conf_set(conf, "node.id", cases[i].id, CNK_CONF_FROM_FLAG, "--node-id", &err), 0);
        ck_assert_msg(cnk_conf_check(conf, &err) == (cases[i].good ? 0 : CHRONIK_EINVAL), "%s of %s", cases[i].id,
                      cases[i].peers);
        if (!cases[i].good) ck_assert_ptr_nonnull(strstr(err.text, "--node-id: no node in cluster.peers has the id"));
    }
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    for (long n = 0;; n++) {
        cnk_conf *c = NULL;
        cnk_mem_fail_at(n);
        int rc = cnk_conf_new(&c);
        if (!rc) rc = cnk_conf_load_file(c, others, strlen(others), "c.toml", &err);
        cnk_mem_fail_at(-1);
        cnk_conf_free(c);
        if (!rc) {
            ck_assert_int_gt(n, 3);
            break;
        }
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("conf_peers");
    TCase *t = tcase_create("conf_peers");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, lines_that_are_taken);
    tcase_add_test(t, mistakes_in_a_line_are_told);
    tcase_add_test(t, a_file_names_the_nodes);
    tcase_add_test(t, mistakes_in_a_file_are_told_with_their_line);
    tcase_add_test(t, this_node_is_one_of_them);
    tcase_add_test(t, a_cluster_is_switched_on_by_its_nodes);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
