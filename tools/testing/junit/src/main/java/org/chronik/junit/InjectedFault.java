package org.chronik.junit;

import static org.chronik.junit.Json.members;

import java.time.Duration;

/** A rule that {@link Controls#fault} has installed. */
public final class InjectedFault {
    private final Broker broker;
    private final Object id;

    InjectedFault(Broker broker, Object id) {
        this.broker = broker;
        this.id = id;
    }

    /** Waits up to ten seconds until the rule has fired {@code count} times. */
    public void await() {
        await(Duration.ofSeconds(10));
    }

    public void await(Duration timeout) {
        broker.control("faults", members("id", id, "timeout_ms", timeout.toMillis()));
    }

    /** How often the rule has fired so far. */
    public long fired() {
        return (Long) Json.objects(broker.control("faults", members("id", id)).get("faults")).get(0).get("fired");
    }

    /** Removes the rule. It then fails if that was a fault which never fired. */
    public void clear() {
        broker.control("clear", members("id", id));
    }
}
