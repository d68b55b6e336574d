package org.chronik.junit;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Gives tests a broker. In a static field with {@code @RegisterExtension}, one broker serves the whole class. In an instance field, each
 * test gets a new one. A test's faults end with it, and fail it if they have never fired. A failed test prints the broker's log.
 */
public final class ChronikExtension implements Controls, BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
    private final Map<String, Object> options = new LinkedHashMap<>();
    private int nodes = 1;
    private boolean isShared;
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

    /**
     * Uses one broker for the whole run, and resets it before each test. All extensions with equal nodes and options share it,
     * so a test fails if it begins while another runs.
     */
    public ChronikExtension shared() {
        isShared = true;
        return this;
    }

    @Override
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
        if (isShared) broker.beginTest();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        try {
            if (broker != null) broker.endTest(context.getExecutionException().isPresent());
        } finally {
            leave(context);
        }
    }

    @Override
    public void afterAll(ExtensionContext context) {
        leave(context);
    }

    private void enter(ExtensionContext context) {
        if (broker != null) return;

        broker = isShared ? ofRun(context) : new Broker(nodes, options);
        owner = context.getUniqueId();
    }

    private void leave(ExtensionContext context) {
        if (!context.getUniqueId().equals(owner)) return;

        if (!isShared) broker.close();
        broker = null;
        owner = null;
    }

    private Broker ofRun(ExtensionContext context) {
        ExtensionContext.Store store = context.getRoot().getStore(ExtensionContext.Namespace.create(ChronikExtension.class));
        Object key = List.of(nodes, new LinkedHashMap<>(options));
        return store.getOrComputeIfAbsent(key, unused -> new Shared(new Broker(nodes, options)), Shared.class).broker;
    }

    /** JUnit closes it after the run. */
    @SuppressWarnings("deprecation") // before 5.13, JUnit closes only a CloseableResource
    private static final class Shared implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        final Broker broker;

        Shared(Broker broker) {
            this.broker = broker;
        }

        @Override
        public void close() {
            broker.close();
        }
    }
}
