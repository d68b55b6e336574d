/* Streams groups (KIP-1071): requests to Apache Kafka 4.4; its answers are kafka-streams.txt.
 *
 *   java -cp KAFKA-JARS:CLASSES Streams HOST:PORT          on a broker that has just been started on an empty directory */
import static org.apache.kafka.common.protocol.ApiKeys.*;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.*;

class Streams extends Consumers {
    static int endpoints; /* the endpoint epoch of the last answer */

    static StreamsGroupHeartbeatRequestData from(String member, int epoch) {
        return new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId(member).setMemberEpoch(epoch).setEndpointInformationEpoch(endpoints);
    }

    static List<TaskIds> tasks(Integer... numbers) {
        return numbers.length == 0 ? List.of() : List.of(new TaskIds().setSubtopologyId("0").setPartitions(List.of(numbers)));
    }

    static StreamsGroupHeartbeatRequestData running(String member, int epoch, Integer... active) {
        return from(member, epoch).setActiveTasks(tasks(active)).setStandbyTasks(tasks()).setWarmupTasks(tasks());
    }

    static Subtopology reads(String id, String... sources) { return new Subtopology().setSubtopologyId(id).setSourceTopics(List.of(sources)); }

    static List<TopicInfo> internal(String name, int partitions) {
        return List.of(new TopicInfo().setName(group + name).setPartitions(partitions)
            .setTopicConfigs(List.of(new KeyValue().setKey("cleanup.policy").setValue("compact"))));
    }

    static Subtopology stateful(String source) { return reads("0", source).setStateChangelogTopics(internal("-log", 0)); }

    static Subtopology writes(Subtopology s, String sink) { return s.setRepartitionSinkTopics(List.of(group + sink)); }

    static Subtopology joins(Subtopology s, String name, int partitions) {
        return s.setRepartitionSourceTopics(internal(name, partitions))
            .setCopartitionGroups(List.of(new CopartitionGroup().setSourceTopics(List.of((short) 0)).setRepartitionSourceTopics(List.of((short) 0))));
    }

    static StreamsGroupHeartbeatRequestData starts(String member, Subtopology... parts) {
        return running(member, 0).setRebalanceTimeoutMs(60000).setProcessId("of-" + member).setClientTags(List.of()).setEndpointInformationEpoch(-1)
            .setTopology(new Topology().setEpoch(1).setSubtopologies(parts.length == 0 ? List.of(reads("0", "t")) : List.of(parts)));
    }

    /** Returns the member's epoch. Sentences and the endpoint epoch are each broker's own. */
    static int send(String name, StreamsGroupHeartbeatRequestData request) throws Exception {
        ObjectNode answer = (ObjectNode) call(STREAMS_GROUP_HEARTBEAT, version, request);
        int told = answer.remove("endpointInformationEpoch").asInt(), epoch = answer.get("memberEpoch").asInt();
        if (epoch > 0) endpoints = told;
        answer.path("status").forEach(status -> ((ObjectNode) status).remove("statusDetail"));
        tell(group + ", " + name, STREAMS_GROUP_HEARTBEAT, version, answer);
        return epoch;
    }

    static StreamsGroupDescribeRequestData question() {
        return new StreamsGroupDescribeRequestData().setGroupIds(List.of(group)).setIncludeAuthorizedOperations(true);
    }

    static void view(String name) throws Exception { say(name, STREAMS_GROUP_DESCRIBE, version, question()); }

    static void configure(String name, String value) throws Exception {
        var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource().setResourceType((byte) 32).setResourceName(group);
        resource.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig().setName(name).setValue(value));
        var request = new IncrementalAlterConfigsRequestData();
        request.resources().add(resource);
        call(INCREMENTAL_ALTER_CONFIGS, 1, request);
        await(DESCRIBE_CONFIGS, 4, new DescribeConfigsRequestData().setResources(List.of(new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType((byte) 32).setResourceName(group).setConfigurationKeys(List.of(name)))), "\"value\":\"" + value, true);
        Thread.sleep(300); /* Kafka's coordinator hears of it a little later */
    }

    static void flawed() throws Exception {
        group = "flawed" + version;
        send("no group", starts("a").setGroupId(""));
        send("no member", starts(""));
        send("an empty instance", starts("a").setInstanceId(""));
        send("an empty rack", starts("a").setRackId(""));
        send("no timeout", starts("a").setRebalanceTimeoutMs(-1));
        send("no topology", starts("a").setTopology(null));
        send("a late topology", starts("a").setMemberEpoch(1));
        send("no lists", starts("a").setActiveTasks(null).setStandbyTasks(null).setWarmupTasks(null));
        send("tasks", starts("a").setStandbyTasks(tasks(0)));
        send("one list", from("a", 1).setActiveTasks(tasks()));
        for (int epoch : new int[] {-3, -2, -1, 1}) send("epoch " + epoch, from("a", epoch));
        send("an expression", starts("a", reads("0").setSourceTopicRegex(List.of("t.*"))));
        send("a broker's topic", starts("a", reads("0", "__consumer_offsets")));
        send("a bad name", starts("a", reads("0", "a b")));
        send("a changelog's size", starts("a", reads("0", "t").setStateChangelogTopics(internal("-log", 3))));
        send("no writer", starts("a", reads("0", "t").setRepartitionSourceTopics(internal("-r", 0))));
        send("a cycle", starts("a", writes(reads("0"), "-r").setRepartitionSourceTopics(internal("-r", 0))));
        view("nothing is made");
        say("no group", STREAMS_GROUP_DESCRIBE, version, question().setGroupIds(List.of("")));
    }

    static void moves() throws Exception {
        group = "moves" + version;
        int first = send("a joins", starts("a").setRackId("r"));
        send("no news", running("a", first, 0, 1, 2));
        send("no such task", running("a", first, 3));
        send("another topology", starts("b", reads("0", "u")));
        int second = send("b joins", starts("b"));
        send("a is told", from("a", first));
        send("a holds on", running("a", first, 0, 1, 2));
        send("b waits", from("b", second));
        view("while it reconciles");
        send("a gives up", running("a", first, 0, 1));
        send("the answer was lost", running("a", first, 0, 1));
        send("the previous epoch with more", running("a", first, 0, 1, 2));
        send("a later epoch", from("a", second + 1));
        send("a stranger", from("c", second));
        send("b gets it", from("b", second));
        send("too many", starts("c"));
        commits("a task that stayed", "a", first, 0);
        commits("a task that moved", "a", first, 2);
        commits("its owner", "b", second, 2);
        view("stable");
        say("in use", DELETE_GROUPS, 2, new DeleteGroupsRequestData().setGroupsNames(List.of(group)));
        say("in use", OFFSET_DELETE, 0, new OffsetDeleteRequestData().setGroupId(group).setTopics(offsetTopics("t", 0)));
        say("streams", LIST_GROUPS, 5, new ListGroupsRequestData().setTypesFilter(List.of("streams")));
        heartbeat("a consumer", joining("c"));
        send("b ends all", from("b", -1).setShutdownApplication(true));
        send("a hears of it", from("a", second));
        send("a leaves", from("a", -1));
        view("empty");
        var stale = starts("a", reads("0", "u"));
        stale.topology().setEpoch(0);
        send("an older topology", stale);
        send("it leaves", from("a", -1));
        say("empty", DELETE_GROUPS, 2, new DeleteGroupsRequestData().setGroupsNames(List.of(group)));
    }

    static void made(Subtopology... parts) throws Exception {
        send("topics are missing", starts("a", parts));
        await(STREAMS_GROUP_HEARTBEAT, 1, starts("a", parts), "statusCode", false);
        view("topics are made");
    }

    static void topologies() throws Exception {
        group = "absent";
        send("a source", starts("a", stateful("nope")));
        view("not ready");
        group = "unequal";
        send("sources", starts("a", reads("0", "t", "u").setCopartitionGroups(List.of(new CopartitionGroup().setSourceTopics(List.of((short) 0, (short) 1))))));
        group = "fixed";
        send("another size", starts("a", writes(reads("0", "t"), "-r"), joins(reads("1", "u"), "-r", 5)));
        group = "wrong";
        send("a changelog", starts("a", stateful("t")));
        group = "chain";
        made(reads("0").setRepartitionSourceTopics(internal("-s", 0)).setStateChangelogTopics(internal("-log", 0)),
            writes(reads("1"), "-s").setRepartitionSourceTopics(internal("-r", 4)), writes(reads("2", "t", "u"), "-r"));
        group = "foreign-key";
        made(joins(writes(stateful("t"), "-ask"), "-answer", 0), joins(writes(reads("1", "u"), "-answer"), "-ask", 0));
    }

    static void standbys() throws Exception {
        group = "standby";
        configure("streams.num.standby.replicas", "1");
        int first = send("a joins", starts("a", stateful("one")).setUserEndpoint(new Endpoint().setHost("a").setPort(40000)));
        int second = send("b joins", starts("b", stateful("one")).setUserEndpoint(new Endpoint().setHost("b").setPort(2))
            .setClientTags(List.of(new KeyValue().setKey("zone").setValue("z"))));
        send("a stays", from("a", first));
        send("offsets", running("b", second).setStandbyTasks(tasks(0)).setTaskOffsets(List.of(new TaskOffset().setSubtopologyId("0").setOffset(5)))
            .setTaskEndOffsets(List.of(new TaskOffset().setSubtopologyId("0").setOffset(9))));
        view("both");
        records();
        send("a leaves", from("a", -1));
        int third = send("b is told", from("b", second));
        send("b has no task", running("b", third));
    }

    static void others() throws Exception {
        group = "static";
        int epoch = send("a joins", starts("a").setInstanceId("i"));
        send("too early", starts("b").setInstanceId("i"));
        send("a pauses", from("a", -2).setInstanceId("i"));
        send("its successor", starts("b").setInstanceId("i").setProcessId("of-a"));
        send("a is back", from("a", epoch).setInstanceId("i"));
        say("its processors", STREAMS_GROUP_DESCRIBE, 1, question().setIncludeTopologyDescription(true));
        say("its processors", STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, 0, new StreamsGroupTopologyDescriptionUpdateRequestData().setGroupId(group).setMemberId("b"));
        group = "delayed";
        configure("streams.initial.rebalance.delay.ms", "60000");
        send("a joins", starts("a"));
        view("waits");
        group = "tags";
        configure("streams.rack.aware.assignment.tags", "zone");
        for (version = 0; version <= 1; version++) send("none", starts("a"));
        version = 1;
        send("given", starts("a").setClientTags(List.of(new KeyValue().setKey("zone").setValue("z"))));
        group = "classic";
        commits("without members", "", -1, 0);
        view("another type");
        send("converts it", starts("a"));
        fetches("kept", null, -1);
    }

    static void users() throws Exception {
        Security.give(Security.acl(Security.GROUP, "my", Security.PREFIXED, "User:some", Security.READ, Security.ALLOW),
            Security.acl(Security.TOPIC, "my", Security.PREFIXED, "User:some", Security.DESCRIBE, Security.ALLOW),
            Security.acl(Security.TOPIC, "t", Security.LITERAL, "User:some", Security.DESCRIBE, Security.ALLOW));
        group = "my-other";
        send("by the admin", starts("a", reads("0", "u")));
        user = "some";
        await(STREAMS_GROUP_DESCRIBE, 1, question(), "\"errorCode\":30", false);
        view("by a user");
        for (String name : List.of("my-own", "theirs")) {
            group = name;
            for (String topic : List.of("u", "t")) send(topic, starts("a", stateful(topic)));
            send("without CREATE", starts("a", stateful("t")));
            view("by a user");
        }
        say("by a user", STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, 0, new StreamsGroupTopologyDescriptionUpdateRequestData().setGroupId(group).setMemberId("a"));
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        user = "admin";
        UNORDERED.addAll(List.of("partitions", "groups", "members", "activeTasks", "subtopologies", "partitionsByUserEndpoint"));
        create("t", 3);
        create("u", 2);
        for (String name : List.of("one", "standby-log", "wrong-log")) create(name, 1);
        group = "early";
        send("no coordinator", starts("a"));
        view("no coordinator");
        coordinator();
        await(STREAMS_GROUP_HEARTBEAT, 1, from("a", 1), "\"errorCode\":69", true);
        for (version = 0; version <= 1; version++) {
            flawed();
            moves();
        }
        version = 1;
        topologies();
        standbys();
        others();
        users();
    }
}
