/* Consumer groups (KIP-848): requests to Apache Kafka 4.4; its answers are kafka-consumers.txt. Members ask for the assignor
 * `range`, whose result is the same on both brokers. Assignors.java compares the assignors.
 *
 *   java -cp KAFKA-JARS:CLASSES Consumers HOST:PORT          on a broker that has just been started on an empty directory */
import static org.apache.kafka.common.protocol.ApiKeys.*;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.generated.CoordinatorRecordJsonConverters;

class Consumers extends Groups {
    static String group;
    static int version = 1;

    static JsonNode say(String name, ApiKeys api, int v, Message request) throws Exception {
        return tell(group + ", " + name, api, v, (JsonNode) call(api, v, request));
    }

    static ConsumerGroupHeartbeatRequestData as(String member, int epoch) {
        return new ConsumerGroupHeartbeatRequestData().setGroupId(group).setMemberId(member).setMemberEpoch(epoch);
    }

    static ConsumerGroupHeartbeatRequestData owning(String member, int epoch, Integer... partitions) {
        var topic = new ConsumerGroupHeartbeatRequestData.TopicPartitions().setTopicId(ids.get("t")).setPartitions(List.of(partitions));
        return as(member, epoch).setTopicPartitions(partitions.length == 0 ? List.of() : List.of(topic));
    }

    static ConsumerGroupHeartbeatRequestData joining(String member) {
        return owning(member, 0).setRebalanceTimeoutMs(60000).setSubscribedTopicNames(List.of("t")).setServerAssignor("range");
    }

    /** Returns the member's epoch. */
    static int heartbeat(String name, ConsumerGroupHeartbeatRequestData request) throws Exception {
        return say(name, CONSUMER_GROUP_HEARTBEAT, version, request).get("memberEpoch").asInt();
    }

    static ConsumerGroupDescribeRequestData description() {
        return new ConsumerGroupDescribeRequestData().setGroupIds(List.of(group)).setIncludeAuthorizedOperations(true);
    }

    static void look(String name) throws Exception { say(name, CONSUMER_GROUP_DESCRIBE, version, description()); }

    static JsonNode await(ApiKeys api, int v, Message request, String text, boolean there) throws Exception {
        for (int i = 0; i < 600; i++, Thread.sleep(50))
            if (call(api, v, request) instanceof JsonNode n && n.toString().contains(text) == there) return n;
        throw new IllegalStateException(group + ": waited in vain for " + text);
    }

    static void commits(String name, String member, int epoch, int partition) throws Exception {
        show(group + ", " + name, OFFSET_COMMIT, 8, 10,
            v -> commit(group, on(v, "t", at(partition, 7, ""))).setMemberId(member).setGenerationIdOrMemberEpoch(epoch));
    }

    static void fetches(String name, String member, int epoch) throws Exception {
        OffsetFetchRequestData r = fetch(9, group, "t", List.of(0, 2));
        r.groups().get(0).setMemberId(member).setMemberEpoch(epoch);
        say(name, OFFSET_FETCH, 9, r);
    }

    static void create(String name, int partitions) throws Exception {
        CreateTopicsRequestData r = new CreateTopicsRequestData().setTimeoutMs(30000);
        r.topics().add(new CreateTopicsRequestData.CreatableTopic().setName(name).setNumPartitions(partitions).setReplicationFactor((short) 1));
        ids.put(name, Uuid.fromString(((JsonNode) call(CREATE_TOPICS, 7, r)).at("/topics/0/topicId").asText()));
    }

    static void coordinator() throws Exception {
        group = "first";
        Security.untilGood(FIND_COORDINATOR, 3, new FindCoordinatorRequestData().setKey(group));
        Security.untilGood(CONSUMER_GROUP_HEARTBEAT, 1, joining("a"));
        call(CONSUMER_GROUP_HEARTBEAT, 1, as("a", -1));
    }

    static void malformed() throws Exception {
        group = "malformed" + version;
        heartbeat("no group", joining("a").setGroupId(""));
        heartbeat("a blank group", joining("a").setGroupId(" "));
        heartbeat("no member", as("", 1));
        heartbeat("an empty instance", joining("a").setInstanceId(""));
        heartbeat("an empty rack", joining("a").setRackId(""));
        heartbeat("no timeout", joining("a").setRebalanceTimeoutMs(-1));
        heartbeat("no partitions", joining("a").setTopicPartitions(null));
        heartbeat("partitions", joining("a").setTopicPartitions(owning("a", 0, 1).topicPartitions()));
        heartbeat("no topics", joining("a").setSubscribedTopicNames(null));
        heartbeat("another assignor", joining("a").setServerAssignor("sticky"));
        for (int epoch : new int[] {-3, -2, -1, 1}) heartbeat("epoch " + epoch, as("a", epoch));
        look("nothing is made");
        say("no group", CONSUMER_GROUP_DESCRIBE, version, description().setGroupIds(List.of("")));
        JsonNode made = (JsonNode) call(CONSUMER_GROUP_HEARTBEAT, version, joining(""));
        if (made.hasNonNull("memberId")) members.put(made.get("memberId").asText(), "made");
        tell("a join without an id", CONSUMER_GROUP_HEARTBEAT, version, made);
    }

    static void handOver() throws Exception {
        group = "life" + version;
        int first = heartbeat("a joins", joining("a").setRackId("r"));
        heartbeat("no news", as("a", first));
        heartbeat("a full request", owning("a", first, 0, 1, 2).setRebalanceTimeoutMs(60000).setSubscribedTopicNames(List.of("t")));
        int second = heartbeat("b joins", joining("b"));
        heartbeat("a is told", as("a", first));
        heartbeat("a says nothing", as("a", first));
        heartbeat("a holds on", owning("a", first, 0, 1, 2));
        heartbeat("b waits", as("b", second));
        look("while it reconciles");
        commits("a partition to give up", "a", first, 2);
        heartbeat("a gives up", owning("a", first, 0, 1));
        heartbeat("the answer was lost", owning("a", first, 0, 1));
        heartbeat("the previous epoch with more", owning("a", first, 0, 1, 2));
        heartbeat("the previous epoch without a list", as("a", first));
        heartbeat("a later epoch", as("a", second + 1));
        heartbeat("a stranger", as("c", second));
        heartbeat("a stranger leaves", as("c", -1));
        heartbeat("b gets it", as("b", second));
        heartbeat("b joins again", joining("b"));
        look("stable");
        offsets(first, second);
        heartbeat("b leaves", as("b", -1));
        look("without b");
        heartbeat("a gets all", as("a", second));
        commits("a partition that came back", "a", second, 2);
        heartbeat("a leaves", as("a", -1));
        look("empty");
        commits("by a tool, when empty", "", -1, 0);
        say("empty", DELETE_GROUPS, 2, new DeleteGroupsRequestData().setGroupsNames(List.of(group)));
        look("deleted");
        fetches("deleted", null, -1);
    }

    static void offsets(int older, int epoch) throws Exception {
        commits("its epoch", "a", epoch, 0);
        commits("an older epoch", "a", older, 0);
        commits("a former owner", "a", older, 2);
        commits("a later epoch", "a", epoch + 1, 0);
        commits("a stranger", "c", epoch, 0);
        commits("by a tool", "", -1, 0);
        fetches("its epoch", "a", epoch);
        fetches("an older epoch", "a", older);
        fetches("a later epoch", "a", epoch + 1);
        fetches("a stranger", "c", epoch);
        fetches("by a tool", null, -1);
        for (String topic : List.of("t", "u"))
            say(topic, OFFSET_DELETE, 0, new OffsetDeleteRequestData().setGroupId(group).setTopics(offsetTopics(topic, 0)));
        say("with members", DELETE_GROUPS, 2, new DeleteGroupsRequestData().setGroupsNames(List.of(group)));
        show(group, DESCRIBE_GROUPS, 5, 6, v -> describe(group));
        for (String type : List.of("Consumer", "classic")) say(type, LIST_GROUPS, 5, new ListGroupsRequestData().setTypesFilter(List.of(type)));
    }

    static void staticMembers() throws Exception {
        group = "static";
        int epoch = heartbeat("a joins", joining("a").setInstanceId("i"));
        heartbeat("too early", joining("b").setInstanceId("i"));
        heartbeat("an unknown instance", as("a", epoch).setInstanceId("j"));
        heartbeat("a pauses", as("a", -2).setInstanceId("i"));
        heartbeat("a goes on", as("a", epoch).setInstanceId("i"));
        look("paused");
        heartbeat("b takes over", joining("b").setInstanceId("i"));
        heartbeat("a is fenced", as("a", epoch).setInstanceId("i"));
        heartbeat("a cannot pause", as("a", -2).setInstanceId("i"));
        look("taken over");
        say("by a tool", LEAVE_GROUP, 5, new LeaveGroupRequestData().setGroupId(group)
            .setMembers(List.of(new LeaveGroupRequestData.MemberIdentity().setGroupInstanceId("i"))));
        look("removed");
    }

    static void limits() throws Exception {
        group = "slow";
        int epoch = heartbeat("a joins", joining("a").setRebalanceTimeoutMs(200));
        for (String member : List.of("b", "c", "d")) heartbeat(member + " joins", joining(member));
        heartbeat("a is told", as("a", epoch));
        await(CONSUMER_GROUP_DESCRIBE, 1, description(), "\"a\"", false);
        heartbeat("a is late", owning("a", epoch, 0));
        look("without a");
    }

    static int change(String name, int epoch) throws Exception {
        JsonNode answer = await(CONSUMER_GROUP_HEARTBEAT, 1, owning("a", epoch), "\"assignment\":null", false);
        return tell(group + ", " + name, CONSUMER_GROUP_HEARTBEAT, 1, answer).get("memberEpoch").asInt();
    }

    static void topics() throws Exception {
        group = "topics";
        int epoch = heartbeat("a missing topic", joining("a").setSubscribedTopicNames(List.of("later")));
        create("later", 1);
        epoch = change("it is made", epoch);
        CreatePartitionsRequestData grow = new CreatePartitionsRequestData().setTimeoutMs(30000);
        grow.topics().add(new CreatePartitionsRequestData.CreatePartitionsTopic().setName("later").setCount(2).setAssignments(null));
        call(CREATE_PARTITIONS, 3, grow);
        epoch = change("it grows", epoch);
        call(DELETE_TOPICS, 5, new DeleteTopicsRequestData().setTopicNames(List.of("later")).setTimeoutMs(30000));
        heartbeat("other topics", as("a", change("it is deleted", epoch)).setSubscribedTopicNames(List.of("u", "t", "u")));
    }

    static void expression(String name) throws Exception {
        group = name;
        var request = joining("a").setServerAssignor(null).setSubscribedTopicNames(null);
        heartbeat("malformed", request.setSubscribedTopicRegex("(t"));
        change("resolved", heartbeat("a joins", request.setSubscribedTopicRegex("[tu]")));
        look("resolved");
    }

    static String classicJoins(String name) throws Exception {
        String id = ((JsonNode) call(JOIN_GROUP, 9, join(group, "", "range"))).get("memberId").asText();
        members.put(id, name);
        return id;
    }

    static int rejoin(String name, String id) throws Exception {
        return say(name, JOIN_GROUP, 9, join(group, id, "range").setSessionTimeoutMs(300000)).get("generationId").asInt();
    }

    static String classicGroup(String name, ByteBuffer userData) throws Exception {
        group = name;
        String id = classicJoins("old");
        ConsumerProtocolAssignment all = new ConsumerProtocolAssignment().setUserData(userData);
        all.assignedPartitions().add(new ConsumerProtocolAssignment.TopicPartition().setTopic("t").setPartitions(List.of(0, 1, 2)));
        SyncGroupRequestData r = sync(5, group, id, rejoin("classic", id), id, "");
        r.assignments().get(0).setAssignment(MessageUtil.toVersionPrefixedBytes((short) 0, all));
        say("classic", SYNC_GROUP, 5, r);
        return id;
    }

    static void migration() throws Exception {
        classicGroup("custom", ByteBuffer.wrap(new byte[] {1}));
        heartbeat("user data", joining("a"));
        heartbeat("no member of a classic group", as("a", 1));
        String id = classicGroup("mixed", null);
        commits("classic", id, 1, 0);
        look("classic");
        int epoch = heartbeat("up", joining("a"));
        look("up");
        say("it has to move", HEARTBEAT, 4, beat(group, id, 1));
        say("too late", SYNC_GROUP, 5, sync(5, group, id, 1));
        commits("before it moves", id, 1, 2);
        int generation = rejoin("it moves", id);
        say("it moves", SYNC_GROUP, 5, sync(5, group, id, generation));
        say("another protocol", SYNC_GROUP, 5, sync(5, group, id, generation).setProtocolName("other"));
        say("another protocol", JOIN_GROUP, 9, join(group, "", "other"));
        say("another type", JOIN_GROUP, 9, join(group, "", "range").setProtocolType("connect"));
        say("at rest", HEARTBEAT, 4, beat(group, id, generation));
        say("an older generation", HEARTBEAT, 4, beat(group, id, 1));
        say("no classic member", HEARTBEAT, 4, beat(group, "a", epoch));
        commits("an older generation", id, 1, 2);
        heartbeat("a gets its share", as("a", epoch));
        records();
        heartbeat("down", as("a", -1));
        await(DESCRIBE_GROUPS, 6, describe(group), "PreparingRebalance", true);
        say("down", HEARTBEAT, 4, beat(group, id, generation));
        rejoin("down", id);
        say("the last one", LEAVE_GROUP, 5, leave(5, group, id));
        heartbeat("an empty classic group", joining("a"));
        heartbeat("empty again", as("a", -1));
        rejoin("an empty consumer group", classicJoins("next"));
        fetches("after four changes", null, -1);
    }

    static void rights() throws Exception {
        Security.give(Security.acl(Security.GROUP, "my", Security.PREFIXED, "User:some", Security.READ, Security.ALLOW),
            Security.acl(Security.TOPIC, "t", Security.LITERAL, "User:some", Security.DESCRIBE, Security.ALLOW));
        group = "my-other";
        heartbeat("by the admin", joining("a").setSubscribedTopicNames(List.of("u")));
        user = "some";
        await(CONSUMER_GROUP_DESCRIBE, 1, description(), "\"errorCode\":30", false);
        for (String name : List.of("my-other", "my-own", "theirs")) {
            group = name;
            for (String topic : List.of("u", "missing", "t")) heartbeat(topic, joining("b").setSubscribedTopicNames(List.of(topic)));
            look("by a user");
        }
        expression("my-expression");
        user = "admin";
    }

    /** Kafka's classes decode every record. The newest one of each key of this group is shown, without times and hashes. */
    static void records() throws Exception {
        Map<String, String> newest = new TreeMap<>();
        var partition = new FetchRequestData.FetchPartition().setPartitionMaxBytes(1 << 24);
        var request = new FetchRequestData().setTopics(List.of(new FetchRequestData.FetchTopic().setTopic("__consumer_offsets").setPartitions(List.of(partition))));
        for (long end = 1; partition.fetchOffset() < end; ) {
            var answer = new FetchResponseData(new ByteBufferAccessor(exchange(FETCH, (short) 11, body(request, (short) 11))), (short) 11)
                .responses().get(0).partitions().get(0);
            end = answer.highWatermark();
            for (var stored : ((MemoryRecords) answer.records()).records()) {
                partition.setFetchOffset(stored.offset() + 1);
                var r = new GroupCoordinatorRecordSerde().deserialize(stored.key(), stored.value());
                JsonNode key = CoordinatorRecordJsonConverters.writeRecordKeyAsJson(r.key());
                if (!key.path("groupId").asText().equals(group)) continue;
                JsonNode value = r.value() == null ? null : CoordinatorRecordJsonConverters.writeRecordValueAsJson(r.value().message(), r.value().version());
                newest.compute(named("record " + r.key().apiKey() + " of " + key.path("memberId").asText("all")), (k, old) -> value == null ? null
                    : ((ObjectNode) value).remove(List.of("metadataHash", "assignmentTimestamp", "version", "timestamp")).toString());
            }
        }
        newest.forEach((key, value) -> tell(group + ", " + key, FETCH, 11, parsed(value)));
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        user = "admin";
        UNORDERED.addAll(List.of("partitions", "groups", "members", "topicPartitions", "assignedPartitions"));
        create("t", 3);
        create("u", 2);
        group = "early";
        heartbeat("no coordinator", joining("a"));
        look("no coordinator");
        coordinator();
        for (version = 0; version <= 1; version++) {
            malformed();
            handOver();
        }
        version = 1;
        staticMembers();
        limits();
        topics();
        expression("expression");
        records();
        migration();
        rights();
    }
}
