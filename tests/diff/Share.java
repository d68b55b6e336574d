/* Share groups: their options, members, offsets, deliveries, rights, and the records that they are stored as. Apache Kafka 4.4's
 * answers are kafka-share.txt.
 *
 *   java -cp KAFKA-JARS:CLASSES Share HOST:PORT          on a broker like the one for Security.java
 *
 * Epochs depend on when a partition's state is ready, so a positive one is shown as "some". Kafka's first leader epoch is 0,
 * which is also the field's default, so both are shown as E. */
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.*;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.function.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData.*;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData.*;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData.*;
import org.apache.kafka.common.message.OffsetCommitRequestData.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.generated.ShareSnapshotKey;
import org.apache.kafka.server.share.SharePartitionKey;

class Share extends Security {
    static final ApiKeys BEAT = ApiKeys.SHARE_GROUP_HEARTBEAT, OFFSETS = ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS,
        RESET = ApiKeys.ALTER_SHARE_GROUP_OFFSETS, FORGET = ApiKeys.DELETE_SHARE_GROUP_OFFSETS;
    static final int GAP = 0, ACCEPT = 1, RELEASE = 2, REJECT = 3, RENEW = 4, GROUP_OPTIONS = 32;

    static void blur(JsonNode n) {
        if (n instanceof ObjectNode o)
            for (String name : List.of("memberEpoch", "previousMemberEpoch", "groupEpoch", "assignmentEpoch", "epoch"))
                if (o.path(name).asInt() > 0) o.put(name, "some");
        n.forEach(Share::blur);
    }

    static void defaultEpoch(JsonNode n) {
        if (n.path("leaderEpoch").asInt(-1) == 0) ((ObjectNode) n).put("leaderEpoch", epoch);
    }

    static JsonNode print(String name, ApiKeys api, int v, Object answer) {
        JsonNode shown = answer instanceof JsonNode n ? plain("", n) : null;
        if (shown != null) blur(shown);
        System.out.println(api.name + " " + v + "-" + v + " " + name + ": " + (shown != null ? shown : answer));
        return answer instanceof JsonNode n ? n : MissingNode.getInstance();
    }

    static JsonNode ask(String name, ApiKeys api, int v, Message request) throws Exception { return print(name, api, v, call(api, v, request)); }

    static JsonNode await(java.util.concurrent.Callable<Object> request, Predicate<JsonNode> good) throws Exception {
        for (int i = 0; ; i++, Thread.sleep(50)) {
            JsonNode answer = (JsonNode) request.call();
            if (good.test(answer)) return answer;
            if (i == 600) throw new IOException("it stays at " + answer);
        }
    }

    /* ---- options ---- */

    static IncrementalAlterConfigsRequestData option(String group, int op, String name, String value) {
        var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource().setResourceType((byte) GROUP_OPTIONS).setResourceName(group);
        resource.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig().setName(name).setConfigOperation((byte) op).setValue(value));
        var r = new IncrementalAlterConfigsRequestData();
        r.resources().add(resource);
        return r;
    }

    static void set(String group, String name, String value) throws Exception {
        untilGood(ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option(group, 0, name, value));
        await(() -> call(ApiKeys.DESCRIBE_CONFIGS, 4, describe(GROUP_OPTIONS, group, List.of(name))), a -> a.findValue("value").asText().equals(value));
    }

    static void optionCases() throws Exception {
        ask("a group's defaults", ApiKeys.DESCRIBE_CONFIGS, 4, describe(GROUP_OPTIONS, "options", null));
        ask("a group without an id", ApiKeys.DESCRIBE_CONFIGS, 4, describe(GROUP_OPTIONS, "", null));
        for (String row : List.of("nope 1", "share.session.timeout.ms x 44999 45000 60000 60001", "consumer.heartbeat.interval.ms 99 100 15000 15001",
                "share.auto.offset.reset earliest none by_duration by_duration:P by_duration:PT by_duration:P1DT2H3M4.5S by_duration:pt1h by_duration:-PT1H by_duration:P1M",
                "share.delivery.count.limit 1 2 10 11", "share.isolation.level read_committed none", "share.partition.max.record.locks 99 100 4000 4001",
                "share.record.lock.duration.ms 14999 15000 60001", "share.renew.acknowledge.enable FALSE 0", "streams.assignment.interval.ms -1 0 15001",
                "streams.num.standby.replicas -1 2 3", "streams.num.warmup.replicas 20 21", "streams.task.offset.interval.ms 14999 15000",
                "streams.assignor.name sticky nope", "errors.deadletterqueue.topic.name dlq.a __dlq other dlq.?")) {
            String[] words = row.split(" ");
            for (int i = 1; i < words.length; i++)
                ask("a group's " + words[0] + "=" + words[i], ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("options", 0, words[0], words[i]).setValidateOnly(true));
        }
        ask("a group without an id", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("", 0, "share.delivery.count.limit", "3"));
        ask("a group's option is null", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("options", 0, "share.delivery.count.limit", null));
        ask("append to a group's number", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("options", 2, "share.delivery.count.limit", "3"));
        ask("append to a group's list", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("options", 2, "streams.rack.aware.assignment.tags", "zone"));
        set("options", "share.record.lock.duration.ms", "20000");
        ask("delete a group's option", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("options", 1, "share.record.lock.duration.ms", null));
        set("options", "share.delivery.count.limit", "3");
        show("a group's own options", ApiKeys.DESCRIBE_CONFIGS, 1, 4,
            v -> describe(GROUP_OPTIONS, "options", List.of("share.delivery.count.limit", "share.record.lock.duration.ms", "streams.rack.aware.assignment.tags")));
        ask("groups with options", ApiKeys.LIST_CONFIG_RESOURCES, 1, new ListConfigResourcesRequestData().setResourceTypes(List.of((byte) GROUP_OPTIONS)));
    }

    /* ---- members ---- */

    static ShareGroupHeartbeatRequestData beat(String group, String member, int memberEpoch, String... topics) {
        return new ShareGroupHeartbeatRequestData().setGroupId(group).setMemberId(member).setMemberEpoch(memberEpoch)
            .setSubscribedTopicNames(topics.length > 0 ? List.of(topics) : null);
    }

    /** Joins until the member has so many partitions. */
    static JsonNode join(String group, String member, int partitions, String... topics) throws Exception {
        return await(() -> call(BEAT, 1, beat(group, member, 0, topics)), a -> a.findValues("partitions").stream().mapToInt(JsonNode::size).sum() == partitions);
    }

    static ShareGroupDescribeRequestData groups(String... names) {
        return new ShareGroupDescribeRequestData().setGroupIds(List.of(names)).setIncludeAuthorizedOperations(true);
    }

    static OffsetCommitRequestData commit(String group) {
        return new OffsetCommitRequestData().setGroupId(group).setTopics(List.of(new OffsetCommitRequestTopic().setName("t")
            .setPartitions(List.of(new OffsetCommitRequestPartition().setCommittedOffset(1)))));
    }

    static void memberCases() throws Exception {
        int at = print("assigned", BEAT, 1, join("g", "a", 3, "t", "u")).get("memberEpoch").asInt();
        ask("no group id", BEAT, 1, beat("", "a", 0, "t"));
        ask("no member id", BEAT, 1, beat("g", "", 0, "t"));
        ask("a long member id", BEAT, 1, beat("long", "m".repeat(37), 0, "nope"));
        ask("an empty rack", BEAT, 1, beat("g", "x", 0, "t").setRackId(""));
        ask("a join without topics", BEAT, 1, beat("g", "x", 0));
        ask("a join with an empty list", BEAT, 1, beat("g", "x", 0).setSubscribedTopicNames(List.of()));
        ask("epoch -2", BEAT, 1, beat("g", "a", -2));
        for (int e : new int[] {-1, 1}) {
            ask("an unknown group, epoch " + e, BEAT, 1, beat("nope", "a", e));
            ask("an unknown member, epoch " + e, BEAT, 1, beat("g", "x", e));
        }
        ask("a classic group", BEAT, 1, beat("classic", "a", 0, "t"));
        ask("an epoch to come", BEAT, 1, beat("g", "a", at + 1));
        ask("no news", BEAT, 1, beat("g", "a", at));
        ask("the same topics", BEAT, 1, beat("g", "a", at, "u", "t"));
        int next = ask("fewer topics, and a rack", BEAT, 1, beat("g", "a", at, "u", "nope").setRackId("r")).get("memberEpoch").asInt();
        ask("the previous epoch", BEAT, 1, beat("g", "a", at));
        ask("a second member shares the partition", BEAT, 1, beat("g", "b", 0, "u"));
        ask("the first keeps it", BEAT, 1, beat("g", "a", next));
        ask("an older epoch", BEAT, 1, beat("g", "a", at));
        ask("a full group", BEAT, 1, beat("g", "c", 0, "u"));
        ask("an unknown topic", BEAT, 1, beat("idle", "a", 0, "nope"));
        for (String g : List.of("g", "idle", "nope", "classic", "")) ask("'" + g + "'", ApiKeys.SHARE_GROUP_DESCRIBE, 1, groups(g));
        show("a share group", ApiKeys.DESCRIBE_GROUPS, 5, 6, v -> new DescribeGroupsRequestData().setGroups(List.of("g")));
        ask("share groups", ApiKeys.LIST_GROUPS, 5, new ListGroupsRequestData().setTypesFilter(List.of("share")));
        ask("to a share group", ApiKeys.OFFSET_COMMIT, 9, commit("g"));
        ask("a group with members", RESET, 0, reset("g", "t", 0, 1));
        ask("a group with members", FORGET, 0, forget("g", "t"));
        deleteCase("a share group with members", "g");
        records("with members", "g");
        for (String member : List.of("a", "b")) ask(member + " leaves", BEAT, 1, beat("g", member, -1));
        ask("empty", ApiKeys.SHARE_GROUP_DESCRIBE, 1, groups("g").setIncludeAuthorizedOperations(false));
    }

    /* ---- offsets ---- */

    static DescribeShareGroupOffsetsRequestData look(String group, String topic, Integer... partitions) {
        return new DescribeShareGroupOffsetsRequestData().setGroups(List.of(new DescribeShareGroupOffsetsRequestGroup().setGroupId(group)
            .setTopics(topic == null ? null : List.of(new DescribeShareGroupOffsetsRequestTopic().setTopicName(topic).setPartitions(List.of(partitions))))));
    }

    static void lookCase(String name, String group, String topic, Integer... partitions) throws Exception {
        show(name, OFFSETS, 0, 1, v -> look(group, topic, partitions));
    }

    static AlterShareGroupOffsetsRequestData reset(String group, String topic, int partition, long start) {
        var r = new AlterShareGroupOffsetsRequestData().setGroupId(group);
        r.topics().add(new AlterShareGroupOffsetsRequestTopic().setTopicName(topic)
            .setPartitions(List.of(new AlterShareGroupOffsetsRequestPartition().setPartitionIndex(partition).setStartOffset(start))));
        return r;
    }

    static DeleteShareGroupOffsetsRequestData forget(String group, String... topics) {
        return new DeleteShareGroupOffsetsRequestData().setGroupId(group)
            .setTopics(Arrays.stream(topics).map(t -> new DeleteShareGroupOffsetsRequestTopic().setTopicName(t)).toList());
    }

    static void deleteCase(String name, String group) throws Exception {
        ask(name, ApiKeys.DELETE_GROUPS, 2, new DeleteGroupsRequestData().setGroupsNames(List.of(group)));
    }

    static void startCases() throws Exception {
        lookCase("nothing is delivered yet", "g", null);
        lookCase("an unknown topic", "g", "nope", 0);
        lookCase("an unknown partition", "g", "t", 7);
        lookCase("a topic of others", "g", "my-data", 0);
        for (String g : List.of("nope", "classic", "")) {
            lookCase("all of '" + g + "'", g, null);
            lookCase("a topic of '" + g + "'", g, "t", 0);
            ask("of '" + g + "'", FORGET, 0, forget(g, "t"));
            ask("of '" + g + "'", RESET, 0, reset(g, "u", 0, 1));
        }
        ask("a group that a reset has made", ApiKeys.SHARE_GROUP_DESCRIBE, 1, groups("nope"));
        ask("an unknown topic", RESET, 0, reset("g", "nope", 0, 1));
        ask("an unknown partition", RESET, 0, reset("g", "t", 7, 1));
        ask("no topics", RESET, 0, new AlterShareGroupOffsetsRequestData().setGroupId("g"));
        ask("beyond the end", RESET, 0, reset("g", "t", 1, 100));
        ask("a start", RESET, 0, reset("g", "u", 0, 2));
        lookCase("after resets", "g", null);
        ask("no topics", FORGET, 0, forget("g"));
        ask("its own, another, an unknown one", FORGET, 0, forget("g", "t", "my-data", "nope"));
        lookCase("after a deletion", "g", null);
        lookCase("a deleted one", "g", "t", 1);
        records("empty", "g");
        deleteCase("an empty share group", "g");
        ask("deleted", ApiKeys.SHARE_GROUP_DESCRIBE, 1, groups("g"));
        records("deleted", "g");
    }

    /* ---- deliveries ---- */

    record Ack(long first, long last, int... types) {
        List<Byte> bytes() { return Arrays.stream(types).mapToObj(t -> (byte) t).toList(); }
    }

    /** A member with a connection and a session of its own. */
    static class Worker {
        static int count;
        final int v;
        final String id = new Uuid(1, ++count).toString();
        String group, topic = "u";
        int partition, next;
        Socket socket;

        Worker(int v, String group) { this.v = v; this.group = group; }

        ShareFetchRequestData fetch(int records, Ack... acks) {
            var p = new ShareFetchRequestData.FetchPartition().setPartitionIndex(partition);
            for (Ack a : acks) p.acknowledgementBatches().add(new ShareFetchRequestData.AcknowledgementBatch()
                .setFirstOffset(a.first).setLastOffset(a.last).setAcknowledgeTypes(a.bytes()));
            var t = new ShareFetchRequestData.FetchTopic().setTopicId(ids.getOrDefault(topic, UNKNOWN));
            var r = new ShareFetchRequestData().setGroupId(group).setMemberId(id).setShareSessionEpoch(next).setMaxWaitMs(100).setMinBytes(1)
                .setMaxRecords(records).setBatchSize(500);
            t.partitions().add(p);
            r.topics().add(t);
            return r;
        }

        ShareAcknowledgeRequestData ack(Ack... acks) {
            var p = new ShareAcknowledgeRequestData.AcknowledgePartition().setPartitionIndex(partition);
            for (Ack a : acks) p.acknowledgementBatches().add(new ShareAcknowledgeRequestData.AcknowledgementBatch()
                .setFirstOffset(a.first).setLastOffset(a.last).setAcknowledgeTypes(a.bytes()));
            var t = new ShareAcknowledgeRequestData.AcknowledgeTopic().setTopicId(ids.getOrDefault(topic, UNKNOWN));
            var r = new ShareAcknowledgeRequestData().setGroupId(group).setMemberId(id).setShareSessionEpoch(next);
            t.partitions().add(p);
            r.topics().add(t);
            return r;
        }

        Object send(ApiMessage request) throws Exception {
            Socket common = connect();
            kept = socket;
            Object answer = call(ApiKeys.forId(request.apiKey()), v, request);
            socket = kept;
            kept = common;
            if (answer instanceof JsonNode n && n.get("errorCode").asInt() == 0) next++;
            return answer;
        }

        void ask(String name, ApiMessage request) throws Exception { print(name, ApiKeys.forId(request.apiKey()), v, send(request)); }

        /** Fetches until records come. */
        void take(String name, int records, int mode) throws Exception {
            print(name, ApiKeys.SHARE_FETCH, v, await(() -> send(fetch(records).setShareAcquireMode((byte) mode)), a -> a.findValue("deliveryCount") != null));
        }
    }

    static void sessionRefusals(Worker w) throws Exception {
        w.ask("no group id", w.fetch(1).setGroupId(null));
        w.ask("no group id", w.ack().setGroupId(null).setShareSessionEpoch(1));
        w.ask("no member id", w.fetch(1).setMemberId(""));
        w.ask("no member id", w.ack().setMemberId("").setShareSessionEpoch(1));
        w.ask("acknowledgements in a new session", w.fetch(1, new Ack(0, 0, ACCEPT)));
        w.ask("epoch 0", w.ack());
        for (int e : new int[] {-1, 1}) {
            w.ask("no session, epoch " + e, w.fetch(1).setShareSessionEpoch(e));
            w.ask("no session, epoch " + e, w.ack().setShareSessionEpoch(e));
        }
    }

    static void ackRefusals(Worker w) throws Exception {
        w.ask("a wrong epoch", w.fetch(1).setShareSessionEpoch(w.next + 1));
        w.ask("a wrong epoch", w.ack().setShareSessionEpoch(w.next + 1));
        w.ask("backwards", w.ack(new Ack(1, 0, ACCEPT)));
        w.ask("out of order", w.ack(new Ack(2, 2, ACCEPT), new Ack(0, 0, ACCEPT)));
        w.ask("no type", w.ack(new Ack(0, 0)));
        w.ask("too few types", w.ack(new Ack(0, 2, ACCEPT, ACCEPT)));
        w.ask("an unknown type", w.ack(new Ack(0, 0, 9)));
        w.ask("a renewal without its flag", w.ack(new Ack(0, 0, RENEW)));
        w.ask("another member's", w.ack(new Ack(3, 3, ACCEPT)));
        w.ask("partly another member's", w.ack(new Ack(2, 3, ACCEPT)));
        w.ask("never delivered", w.ack(new Ack(50, 50, ACCEPT)));
        w.ask("acknowledges another member's", w.fetch(1, new Ack(3, 3, ACCEPT)));
    }

    /** The topic has two batches of three records. */
    static void deliveryCases(int v) throws Exception {
        String group = "work" + v;
        Worker a = new Worker(v, group), b = new Worker(v, group);
        set(group, "share.auto.offset.reset", "earliest");
        set(group, "share.delivery.count.limit", "10");
        join(group, a.id, 1, "u");
        sessionRefusals(new Worker(v, group));
        a.take("up to a batch's end", 2, 0);
        b.take("the rest", 100, 0);
        a.ask("all are locked", a.fetch(100));
        ackRefusals(a);
        a.ask("release, accept, reject", a.ack(new Ack(0, 2, RELEASE, ACCEPT, REJECT)));
        a.ask("accepted twice", a.ack(new Ack(1, 1, ACCEPT)));
        // The rejected record counts as lag until its dead letter is stored, which the response does not wait for.
        await(() -> call(OFFSETS, 1, look(group, null)), answer -> answer.findValue("lag").asInt() == 4);
        lookCase("two are finished, version " + v, group, null);
        a.take("the released one", 100, 0);
        a.ask("accepts it", a.fetch(100, new Ack(0, 0, ACCEPT)));
        a.ask("below the start", a.ack(new Ack(0, 0, ACCEPT)));
        b.ask("closes", b.ack(new Ack(3, 3, GAP)).setShareSessionEpoch(-1));
        a.take("those of a closed session", 100, 0);
        lookCase("the start has moved, version " + v, group, "u", 0);
        a.socket.close();
        Worker c = new Worker(v, group);
        c.take("those of a closed connection", 100, 0);
        c.ask("closes", c.fetch(0, new Ack(4, 5, ACCEPT)).setShareSessionEpoch(-1));
        lookCase("all are finished, version " + v, group, "u", 0);
        for (String topic : List.of("nope", "t")) {
            Worker w = new Worker(v, group);
            w.topic = topic;
            w.partition = 7;
            w.ask("partition 7 of " + topic, w.fetch(1).setMaxWaitMs(5000));
            w.ask("partition 7 of " + topic, w.ack(new Ack(0, 0, ACCEPT)));
        }
    }

    static void renewalCases() throws Exception {
        for (String renews : List.of("true", "false")) {
            Worker w = new Worker(2, "renews-" + renews);
            set(w.group, "share.renew.acknowledge.enable", renews);
            set(w.group, "share.record.lock.duration.ms", "50000");
            untilGood(RESET, 0, reset(w.group, "u", 0, 1));
            w.take(w.group + ", exactly three", 3, 1);
            w.ask(w.group, w.ack(new Ack(1, 2, RENEW, ACCEPT)).setIsRenewAck(true));
            w.ask(w.group, w.fetch(0, new Ack(1, 1, RENEW)).setIsRenewAck(true).setMaxBytes(0).setMinBytes(0).setMaxWaitMs(0));
            w.ask(w.group + ", and wants records", w.fetch(1, new Ack(1, 1, RENEW)).setIsRenewAck(true));
        }
    }

    /* ---- rights ---- */

    static void rightCases() throws Exception {
        for (String topic : List.of("my-data", "u")) untilGood(RESET, 0, reset("my-empty", topic, 0, -1));
        join("my-group", "a", 2, "my-data", "u");
        for (String who : List.of("none", "looks", "some")) {
            user = who;
            ask(who, ApiKeys.SHARE_GROUP_DESCRIBE, 1, groups("my-group", "my-empty"));
            ask(who + ", a group", ApiKeys.DESCRIBE_CONFIGS, 4, describe(GROUP_OPTIONS, "my-group", List.of("share.delivery.count.limit")));
            ask(who + ", a group", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("my-group", 0, "share.delivery.count.limit", "4"));
            ask(who + ", dead letters", ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, option("my-other", 0, "errors.deadletterqueue.topic.name", "dlq.a"));
            lookCase(who + ", all", "my-empty", null);
            for (String topic : List.of("my-data", "u", "nope")) {
                String name = who + ", " + topic;
                ask(name, BEAT, 1, beat("my-group", "b", 0, topic));
                lookCase(name, "my-empty", topic, 0);
                ask(name, RESET, 0, reset("my-empty", topic, 0, 0));
                ask(name, FORGET, 0, forget("my-empty", topic));
            }
            for (int v = 1; v <= 2; v++) {
                Worker w = new Worker(v, "my-group");
                w.ask(who, w.fetch(1));
                w.ask(who, w.ack(new Ack(0, 0, ACCEPT)).setShareSessionEpoch(1));
            }
        }
        user = "admin";
    }

    /* ---- records ---- */

    static JsonNode decoded(ApiMessage m) throws Exception {
        var shown = (ObjectNode) Class.forName(m.getClass().getName() + "JsonConverter").getMethod("write", m.getClass(), short.class).invoke(null, m, (short) 0);
        defaultEpoch(shown);
        return shown.remove(List.of("metadataHash", "assignmentTimestamp", "createTimestamp", "writeTimestamp", "stateEpoch"));
    }

    /** Kafka's classes decode all records. The newest of each of the group's keys is shown. */
    static void records(String when, String group) throws Exception {
        Map<String, JsonNode> newest = new TreeMap<>();
        for (String topic : List.of("__consumer_offsets", "__share_group_state"))
            for (int partition = 0; partition < 3; partition++) {
                CoordinatorRecordSerde serde = topic.contains("share") ? new ShareCoordinatorRecordSerde() : new GroupCoordinatorRecordSerde();
                ByteBuffer b = exchange(ApiKeys.FETCH, (short) 12, body(fetch(12, topic, partition, 0, p -> p.setPartitionMaxBytes(1000000)).setMaxBytes(1000000), (short) 12));
                var answer = new FetchResponseData(new ByteBufferAccessor(b), (short) 12);
                for (var r : ((MemoryRecords) answer.responses().get(0).partitions().get(0).records()).records()) {
                    var record = serde.deserialize(r.key(), r.value());
                    if (record.key() instanceof ShareSnapshotKey k
                            && Math.abs(SharePartitionKey.asCoordinatorKey(k.groupId(), k.topicId(), k.partition()).hashCode() % 3) != partition)
                        throw new IOException(k + " is in partition " + partition);
                    JsonNode key = plain("", decoded(record.key()));
                    if (!key.path("groupId").asText().equals(group)) continue;
                    String name = record.key().getClass().getSimpleName() + " " + key;
                    if (record.value() == null) newest.remove(name);
                    else newest.put(name, decoded(record.value().message()));
                }
            }
        newest.forEach((name, value) -> print("stored, " + when + ", " + name, ApiKeys.FETCH, 12, value));
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        UNORDERED.addAll(Set.of("groups", "members", "partitions", "topicPartitions", "subscribedTopicNames", "initializedTopics", "assignedPartitions"));
        more = (m, shown) -> shown.findParents("leaderEpoch").forEach(Share::defaultEpoch);
        user = "admin";
        prepare(topic("t", 2, 1, KEEP), topic("u", 1, 1, KEEP), topic("my-data", 1, 1, KEEP));
        for (int i = 0; i < 2; i++) untilGood(ApiKeys.PRODUCE, 9, produce(9, "u", 0, -1, batch(A, B, B)));
        give(acl(TOPIC, "my-", PREFIXED, "User:some", READ, ALLOW), acl(GROUP, "my-", PREFIXED, "User:some", ALL, ALLOW),
            acl(TOPIC, "*", LITERAL, "User:looks", DESCRIBE, ALLOW), acl(GROUP, "*", LITERAL, "User:looks", DESCRIBE, ALLOW));
        untilGood(ApiKeys.FIND_COORDINATOR, 3, new FindCoordinatorRequestData().setKey("g"));
        untilGood(ApiKeys.OFFSET_COMMIT, 9, commit("classic"));
        untilGood(ApiKeys.LIST_GROUPS, 5, new ListGroupsRequestData());
        optionCases();
        memberCases();
        startCases();
        for (int v = 1; v <= 2; v++) deliveryCases(v);
        renewalCases();
        rightCases();
        records("in the end", "g");
    }
}
