package org.chronik.junit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.chronik.junit.Json.members;

import java.net.URLEncoder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The addresses, controls and records of a test's broker. The broker decides everything: see chronik-controls(7).
 * A refusal or a timeout throws {@link ControlException}.
 */
public interface Controls {
    /** The broker, which can also be killed and restarted. */
    Broker broker();

    default String bootstrapServers() {
        return (String) broker().described("bootstrap_servers");
    }

    /** The bootstrap servers of each name in the option {@code listeners}. */
    default Map<String, String> listeners() {
        return texts(broker().described("listeners"));
    }

    /** All ports of a node, by names such as {@code kafka}, {@code http} and {@code sql}. */
    default Map<String, String> addresses(int node) {
        for (Map<String, Object> each : Json.objects(broker().described("nodes"))) {
            if ((Long) each.get("id") == node) return texts(each.get("addresses"));
        }
        throw new IllegalArgumentException("there is no node " + node);
    }

    /** It needs no credentials, unless the broker has users or ACLs. Null if the registry is off. */
    default String schemaRegistryUrl() {
        return (String) broker().described("schema_registry_url");
    }

    default String httpUrl() {
        return (String) broker().described("http_url");
    }

    default String adminKey() {
        return (String) broker().described("admin_key");
    }

    /** Posts the members to {@code /_test/VERB}, and returns the response. It reaches the members that the other methods lack. */
    default Map<String, Object> control(String verb, Map<String, ?> members) {
        return broker().control(verb, members);
    }

    /** Gives matching requests an error, a delay or a lost response. The test fails if that never happens. */
    default InjectedFault fault(FaultRule rule) {
        return new InjectedFault(broker(), control("fault", rule.members()).get("id"));
    }

    /** Injects faults that any Kafka may show, and returns their random seed. A failed test prints it. */
    default long chaos() {
        return (Long) control("chaos", Map.of()).get("seed");
    }

    default long chaos(long seed) {
        return (Long) control("chaos", members("seed", seed)).get("seed");
    }

    /** Looks for records with equal key and value: in one topic, or with null in all. Fails if no fault has fired. */
    default FaultReport report(String topic) {
        return report(topic, null);
    }

    /** Looks for records with an equal value of this header. */
    default FaultReport report(String topic, String header) {
        return new FaultReport(control("report", members("topic", topic, "header", header)));
    }

    /** Removes all faults, and ends chaos. It then fails if one of them never fired. */
    default void clear() {
        control("clear", Map.of());
    }

    /** Fails if a rule of {@link #fault} has never fired, or if chaos has injected nothing. If no node runs, it starts them. */
    default void verify() {
        broker().verify();
    }

    /** Waits up to ten seconds for a consumer group, and returns its state. */
    default Map<String, Object> waitFor(String group, Until until) {
        return waitFor(group, until, null, null);
    }

    default Map<String, Object> waitFor(String group, Until until, Duration timeout) {
        return waitFor(group, until, null, timeout);
    }

    /** The group must also have exactly so many members. */
    default Map<String, Object> waitFor(String group, Until until, Integer members, Duration timeout) {
        String state = until.name().toLowerCase(Locale.ROOT);
        return control("wait", members("group", group, "until", state, "members", members, "timeout_ms", timeout == null ? null : timeout.toMillis()));
    }

    /** Empties all topics under running clients, and removes all faults. Returns the groups that were lagging. */
    default List<String> reset() {
        return ((List<?>) control("reset", Map.of()).get("lagging")).stream().map(String::valueOf).collect(Collectors.toList());
    }

    /** Moves a partition's leader to another node of a cluster, and returns that node. */
    default int move(String topic, int partition) {
        return leader(members("topic", topic, "partition", partition));
    }

    default int move(String topic, int partition, int node) {
        return leader(members("topic", topic, "partition", partition, "node", node));
    }

    default int moveCoordinator(String group) {
        return leader(members("group", group));
    }

    /** Makes the members of a classic group join again. */
    default void rebalance(String group) {
        control("rebalance", members("group", group));
    }

    /** Removes a member from its group, and returns its id. */
    default String evict(String group) {
        return (String) control("evict", members("group", group)).get("member");
    }

    /** Returns all committed records, each partition's in order. */
    default List<StoredRecord> records(String topic) {
        return records(topic, 0);
    }

    /** Waits up to ten seconds for {@code min} records, and then gives those that it has. */
    default List<StoredRecord> records(String topic, int min) {
        return records(topic, min, Duration.ofSeconds(10));
    }

    default List<StoredRecord> records(String topic, int min, Duration timeout) {
        List<StoredRecord> found = new ArrayList<>();
        String from = "start";
        String pause = "";
        long deadline = System.nanoTime() + timeout.toNanos();

        while (true) {
            int missing = min - found.size();
            String waits = missing > 0 ? "&min=" + missing + "&wait=" + timeout.toMillis() + "ms" : pause;
            Map<String, Object> page = broker().request(recordsPath(topic) + "?from=" + URLEncoder.encode(from, UTF_8) + waits, null);

            // An assertion on a part of the records could pass wrongly.
            if (page.containsKey("stalled")) throw new ControlException(topic + " cannot be read completely: " + page.get("stalled"), 503);

            Json.objects(page.get("records")).forEach(record -> found.add(new StoredRecord(record)));
            if (!(Boolean) page.get("more")) {
                if (!page.containsKey("warning")) return found;

                // An open transaction hides the records behind it.
                if (System.nanoTime() - deadline >= 0) throw new ControlException(topic + " cannot be read completely: " + page.get("warning"), 408);
                pause = "&wait=50ms";
            }
            from = (String) page.get("next");
        }
    }

    /**
     * Stores a record, and returns its offset. Text and {@code byte[]} are stored as they are, and maps, lists and numbers as JSON.
     * If the topic has a schema, that encodes the JSON.
     */
    default long send(String topic, Object value) {
        return send(topic, null, value);
    }

    default long send(String topic, Object key, Object value) {
        return send(topic, key, value, Map.of());
    }

    default long send(String topic, Object key, Object value, Map<String, String> headers) {
        Map<String, Object> envelope = new LinkedHashMap<>();
        putData(envelope, "key", key);
        putData(envelope, "value", value);
        envelope.put("headers", headers.entrySet().stream().map(each -> List.of(each.getKey(), each.getValue())).collect(Collectors.toList()));

        Map<String, Object> response = broker().request(recordsPath(topic) + "?envelope=true", envelope);
        return (Long) Json.objects(response.get("partitions")).get(0).get("offset");
    }

    private int leader(Map<String, Object> members) {
        return ((Long) control("move", members).get("leader")).intValue();
    }

    private static void putData(Map<String, Object> envelope, String name, Object data) {
        if (data instanceof byte[]) envelope.put(name + "_base64", Base64.getEncoder().encodeToString((byte[]) data));
        else envelope.put(name, data);
    }

    private static String recordsPath(String topic) {
        return "/_topics/" + URLEncoder.encode(topic, UTF_8) + "/records";
    }

    private static Map<String, String> texts(Object object) {
        Map<String, String> texts = new LinkedHashMap<>();
        Json.object(object).forEach((name, value) -> texts.put(name, (String) value));
        return texts;
    }
}
