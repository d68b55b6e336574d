/* Quotas: what may be set for whom, and what is told of it. Apache Kafka 4.4's answers are kafka-quotas.txt.
 *
 *   java -cp KAFKA-JARS:CLASSES Quotas HOST:PORT            on a broker that has just been started on an empty directory */
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.*;
import java.util.function.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.AlterClientQuotasRequestData.*;
import org.apache.kafka.common.protocol.*;

class Quotas extends Wire {
    static final String PRODUCE = "producer_byte_rate", FETCH = "consumer_byte_rate", TIME = "request_percentage", CHANGES = "controller_mutation_rate",
        CONNECTIONS = "connection_creation_rate";

    /** "user/alice", "user" for the default; keys and values in turns, a null for what is to go. */
    static EntryData entry(String who, Object... values) {
        List<EntityData> entity = new ArrayList<>();
        for (String part : who.isEmpty() ? new String[0] : who.split(",")) {
            String[] p = part.split("/", 2);
            entity.add(new EntityData().setEntityType(p[0]).setEntityName(p.length > 1 ? p[1] : null));
        }
        List<OpData> ops = new ArrayList<>();
        for (int i = 0; i < values.length; i += 2)
            ops.add(new OpData().setKey((String) values[i]).setRemove(values[i + 1] == null).setValue(values[i + 1] == null ? 0 : ((Number) values[i + 1]).doubleValue()));
        return new EntryData().setEntity(entity).setOps(ops);
    }

    static void alter(String name, EntryData... entries) throws Exception {
        show(name, ApiKeys.ALTER_CLIENT_QUOTAS, 0, 1, v -> new AlterClientQuotasRequestData().setEntries(List.of(entries)));
    }

    static void find(String name, boolean strict, String... filters) throws Exception {
        List<DescribeClientQuotasRequestData.ComponentData> components = new ArrayList<>();
        for (String filter : filters) {
            String[] p = filter.split("/", 3);
            components.add(new DescribeClientQuotasRequestData.ComponentData().setEntityType(p[0]).setMatchType(Byte.parseByte(p[1])).setMatch(p.length > 2 ? p[2] : null));
        }
        show(name, ApiKeys.DESCRIBE_CLIENT_QUOTAS, 0, 1, v -> new DescribeClientQuotasRequestData().setComponents(components).setStrict(strict));
    }

    static void good() throws Exception {
        alter("of a user", entry("user/alice", PRODUCE, 1000000, FETCH, 2000000, TIME, 50));
        alter("of a client", entry("client-id/app", PRODUCE, 3000000));
        alter("of a user's client", entry("user/alice,client-id/app", FETCH, 4000000));
        alter("the other way round", entry("client-id/two,user/alice", FETCH, 4000000));
        alter("of users by default", entry("user", FETCH, 9000000));
        alter("of clients by default", entry("client-id", TIME, 1000.5));
        alter("of all clients of all users", entry("user,client-id", PRODUCE, 6000000));
        alter("of a user's clients", entry("user/alice,client-id", PRODUCE, 7000000));
        alter("of a client of all users", entry("user,client-id/app", PRODUCE, 8000000));
        alter("one more for the client", entry("client-id/app", FETCH, 9000000));
        alter("one goes, one changes", entry("client-id/app", FETCH, null, PRODUCE, 1500000));
        alter("nothing", entry("user/alice"));
        alter("what is not there goes", entry("user/nobody", PRODUCE, null));
        alter("two at once", entry("user/bob", PRODUCE, 100), entry("user/carl", PRODUCE, 200));
        alter("no entries");
        show("only to see", ApiKeys.ALTER_CLIENT_QUOTAS, 0, 1, v -> new AlterClientQuotasRequestData().setValidateOnly(true).setEntries(List.of(entry("user/dora", PRODUCE, 1))));
    }

    static void bad() throws Exception {
        alter("of nobody", entry("", PRODUCE, 1));
        alter("of a group", entry("group/g", PRODUCE, 1));
        alter("of no type", entry("/x", PRODUCE, 1));
        alter("of an address and a user", entry("ip/127.0.0.1,user/alice", PRODUCE, 1));
        alter("of two users", entry("user/alice,user/bob", PRODUCE, 1));
        alter("of an empty name", entry("user/", PRODUCE, 1));
        alter("no such key", entry("user/alice", "speed", 1));
        alter("no such key, to go", entry("user/alice", "speed", null));
        alter("an address's of a user", entry("user/alice", CONNECTIONS, 1));
        alter("half a byte", entry("user/alice", PRODUCE, 1.5));
        alter("zero", entry("user/alice", PRODUCE, 0));
        alter("less than zero", entry("user/alice", PRODUCE, -1));
        alter("too much", entry("user/alice", PRODUCE, 1e19));
        alter("a key twice", entry("user/alice", PRODUCE, 1, PRODUCE, 2));
        alter("an entity twice", entry("user/alice", PRODUCE, 1), entry("user/alice", FETCH, 2));
        alter("one of two is wrong", entry("user/eve", PRODUCE, 5), entry("user/alice", "speed", 2));
    }

    static void found() throws Exception {
        for (boolean strict : new boolean[] {false, true}) {
            String how = strict ? ", strictly" : "";
            find("all" + how, strict);
            find("users" + how, strict, "user/2");
            find("a user" + how, strict, "user/0/alice");
            find("the default of users" + how, strict, "user/1");
            find("clients" + how, strict, "client-id/2");
            find("a client" + how, strict, "client-id/0/app");
            find("users and clients" + how, strict, "user/2", "client-id/2");
            find("a user and clients" + how, strict, "user/0/alice", "client-id/2");
            find("a user's client" + how, strict, "user/0/alice", "client-id/0/app");
            find("addresses" + how, strict, "ip/2");
            find("nobody" + how, strict, "user/0/x");
        }
    }

    static void addresses() throws Exception {
        alter("connections of an address", entry("ip/10.0.0.9", CONNECTIONS, 100));
        alter("of an IPv6 address", entry("ip/2001:db8::7", CONNECTIONS, 7));
        alter("of addresses by default", entry("ip", CONNECTIONS, 100000));
        alter("a user's of an address", entry("ip/10.0.0.9", PRODUCE, 1));
        alter("a user's of an address, to go", entry("ip/10.0.0.9", PRODUCE, null));
        alter("half a connection", entry("ip/10.0.0.9", CONNECTIONS, 1.5));
        alter("no connections", entry("ip/10.0.0.9", CONNECTIONS, 0));
        alter("too many connections", entry("ip/10.0.0.9", CONNECTIONS, 3e9));
        alter("of no address", entry("ip/[1:2", CONNECTIONS, 1));
        alter("of an empty address", entry("ip/", CONNECTIONS, 1));
        Thread.sleep(500);
        find("all addresses", true, "ip/2");
        find("an address", false, "ip/0/10.0.0.9");
        find("the default of addresses", false, "ip/1");
        find("an address as a user", false, "user/0/10.0.0.9");
        alter("an address is free", entry("ip/10.0.0.9", CONNECTIONS, null), entry("ip", CONNECTIONS, null));
        Thread.sleep(500);
        find("addresses that are left", false, "ip/2");
    }

    static void make(String name, int version, boolean onlyToSee, String... topics) throws Exception {
        var all = new CreateTopicsRequestData.CreatableTopicCollection();
        for (String t : topics) all.add(new CreateTopicsRequestData.CreatableTopic().setName(t).setNumPartitions(2).setReplicationFactor((short) 1));
        show(name, ApiKeys.CREATE_TOPICS, version, version, v -> new CreateTopicsRequestData().setTopics(all).setTimeoutMs(30000).setValidateOnly(onlyToSee));
    }

    static void grow(String name, int version, int count) throws Exception {
        var all = new CreatePartitionsRequestData.CreatePartitionsTopicCollection();
        all.add(new CreatePartitionsRequestData.CreatePartitionsTopic().setName("first").setCount(count).setAssignments(null));
        show(name, ApiKeys.CREATE_PARTITIONS, version, version, v -> new CreatePartitionsRequestData().setTopics(all).setTimeoutMs(30000));
    }

    static void delete(String name, int version, String topic) throws Exception {
        show(name, ApiKeys.DELETE_TOPICS, version, version, v -> new DeleteTopicsRequestData().setTopicNames(List.of(topic)).setTimeoutMs(30000));
    }

    /** The bucket has 0.11 partitions, and two take three minutes to come back. Each request has a connection of its own, so none waits. */
    static void mutations() throws Exception {
        more = (m, shown) -> {
            ObjectNode o = (ObjectNode) shown;
            o.put("waits", o.path("throttleTimeMs").asInt() > 60000);
            for (JsonNode topic : o.path("topics")) ((ObjectNode) topic).remove("configs");
        };
        alter("changes of the metadata", entry("user/zoe", CHANGES, 0.5));
        alter("no changes", entry("user/zoe", CHANGES, 0));
        alter("changes of an address", entry("ip/10.0.0.9", CHANGES, 1));
        make("without a quota", 7, false, "first", "second");
        alter("few changes", entry("client-id/diff", CHANGES, 0.01));
        Thread.sleep(1000);
        find("changes", false, "user/0/zoe");
        make("what is refused is free", 7, false, "first");
        make("only to see is not", 7, true, "seen");
        make("over the quota", 7, false, "third");
        make("over the quota, the first version that is told", 6, false, "third");
        make("over the quota, and there already", 7, false, "first");
        make("over the quota, too old to be told", 5, false, "third");
        grow("over the quota", 3, 3);
        grow("over the quota, and no more", 3, 2);
        grow("over the quota, too old to be told", 2, 3);
        delete("over the quota", 5, "second");
        delete("over the quota, and not there", 5, "none");
        delete("over the quota, too old to be told", 4, "second");
        for (String when : new String[] {"over the quota", "over the quota, later"}) {
            show(when, ApiKeys.METADATA, 12, 12, v -> new MetadataRequestData().setAllowAutoTopicCreation(true).setTopics(List.of(new MetadataRequestData.MetadataRequestTopic().setName("asked"))));
            Thread.sleep(1000);
        }
        alter("changes are free", entry("client-id/diff", CHANGES, null));
        Thread.sleep(1000);
        make("free again", 7, false, "fourth");
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        UNORDERED.addAll(Set.of("entries", "entity", "values"));
        texts = true;
        good();
        found();
        bad();
        find("all afterwards", false);
        for (String who : new String[] {"user/alice", "user/bob", "user/carl", "user/eve"}) alter(who + " is free", entry(who, PRODUCE, null, FETCH, null, TIME, null));
        find("what is left", false);
        addresses();
        mutations();
    }
}
