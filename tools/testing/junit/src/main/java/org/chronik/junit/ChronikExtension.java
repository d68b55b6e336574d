package org.chronik.junit;

import java.util.LinkedHashMap;
import java.util.Map;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Gives tests a broker. In a static field with {@code @RegisterExtension}, one broker serves the whole class. In an instance field, each
 * test gets a new one. A failed test prints the broker's log.
 */
public final class ChronikExtension implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
    private final Map<String, Object> options = new LinkedHashMap<>();
    private int nodes = 1;
    private Broker broker;
    private String owner; // the class or test that has started the broker

    /** One node, or at least three. */
    public ChronikExtension withNodes(int count) {
        nodes = count;
        return this;
    }

    /** An option of chronikd, such as {@code num.partitions}. */
    public ChronikExtension withOption(String name, Object value) {
        options.put(name, value);
        return this;
    }

    public String bootstrapServers() {
        return broker().bootstrapServers();
    }

    public Broker broker() {
        if (broker == null) throw new IllegalStateException("No broker runs. Mark the field with @RegisterExtension, and use it during a test.");
        return broker;
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        enter(context);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        enter(context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        if (broker != null && context.getExecutionException().isPresent()) System.err.print(broker.log());
        leave(context);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        leave(context);
    }

    private void enter(ExtensionContext context) {
        if (broker != null) return;
        broker = new Broker(nodes, options);
        owner = context.getUniqueId();
    }

    private void leave(ExtensionContext context) {
        if (!context.getUniqueId().equals(owner)) return;
        broker.close();
        broker = null;
        owner = null;
    }
}
