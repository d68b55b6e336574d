package org.chronik.junit;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/** The requests that a fault hits, and its effect: {@code api("Produce").topic("orders").drop().after()}. Each method returns a new rule. */
public final class FaultRule {
    private final Map<String, Object> members;

    private FaultRule(Map<String, Object> members) {
        this.members = members;
    }

    /** The request's name in Kafka's protocol, such as {@code Produce} or {@code OffsetCommit}. */
    public static FaultRule api(String name) {
        return new FaultRule(Map.of("api", name));
    }

    public FaultRule topic(String topic) {
        return with("topic", topic);
    }

    public FaultRule partition(int partition) {
        return with("partition", partition);
    }

    public FaultRule group(String group) {
        return with("group", group);
    }

    public FaultRule transactionalId(String id) {
        return with("transactional_id", id);
    }

    public FaultRule clientId(String id) {
        return with("client_id", id);
    }

    public FaultRule node(int id) {
        return with("node", id);
    }

    /** Lets so many matching requests pass first. */
    public FaultRule skip(int requests) {
        return with("skip", requests);
    }

    /** Fires so many times; by default once. */
    public FaultRule count(int requests) {
        return with("count", requests);
    }

    /** One of Kafka's errors, such as {@code NOT_ENOUGH_REPLICAS}. */
    public FaultRule error(String name) {
        return with("error", name);
    }

    public FaultRule delay(Duration delay) {
        return with("delay_ms", delay.toMillis());
    }

    /** Closes the connection in place of the response. */
    public FaultRule drop() {
        return with("drop", true);
    }

    /** Lets the request take effect first. */
    public FaultRule after() {
        return with("when", "after");
    }

    Map<String, Object> members() {
        return members;
    }

    private FaultRule with(String name, Object value) {
        Map<String, Object> more = new LinkedHashMap<>(members);
        more.put(name, value);
        return new FaultRule(more);
    }
}
