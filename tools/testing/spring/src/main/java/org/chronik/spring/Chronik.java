package org.chronik.spring;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.chronik.junit.Broker;
import org.chronik.junit.Controls;
import org.springframework.kafka.test.EmbeddedKafkaBroker;

/** The bean of {@link ChronikTest}. It has the controls, and stands in for Spring's embedded broker, as in {@code KafkaTestUtils}. */
public final class Chronik implements Controls, EmbeddedKafkaBroker {
    private static final Duration ASSIGNMENT_TIMEOUT = Duration.ofSeconds(60);

    private final Broker broker;
    private final Set<String> topics;
    private final int partitions;
    private volatile int adminTimeoutS = DEFAULT_ADMIN_TIMEOUT;

    Chronik(Broker broker, List<String> topics, int partitions) {
        this.broker = broker;
        this.topics = new CopyOnWriteArraySet<>(topics);
        this.partitions = partitions;
    }

    @Override
    public Broker broker() {
        return broker;
    }

    @Override
    public void destroy() {
        broker.close();
    }

    @Override
    public String getBrokersAsString() {
        return bootstrapServers();
    }

    @Override
    public Set<String> getTopics() {
        return Set.copyOf(topics);
    }

    @Override
    public int getPartitionsPerTopic() {
        return partitions;
    }

    @Override
    public Chronik adminTimeout(int seconds) {
        adminTimeoutS = seconds;
        return this;
    }

    @Override
    public Chronik kafkaPorts(int... ports) {
        throw new IllegalStateException("the broker runs already; write @ChronikTest(options = \"kafka.port=PORT\")");
    }

    @Override
    public Chronik brokerProperties(Map<String, String> properties) {
        throw new IllegalStateException("the broker runs already; write @ChronikTest(options = \"NAME=VALUE\")");
    }

    @Override
    public Chronik brokerListProperty(String name) {
        throw new IllegalStateException("the broker runs already; set the property " + name + "=${" + SPRING_EMBEDDED_KAFKA_BROKERS + "}");
    }

    @Override
    public void addTopics(String... names) {
        addTopics(described(names));
    }

    @Override
    public void addTopics(NewTopic... added) {
        Optional<Exception> failure = addTopicsWithResults(added).values().stream().filter(Objects::nonNull).findFirst();
        if (failure.isPresent()) throw new KafkaException(failure.get());
    }

    @Override
    public Map<String, Exception> addTopicsWithResults(String... names) {
        return addTopicsWithResults(described(names));
    }

    /** Returns each topic's failure, or null for a topic that it has created. */
    @Override
    public Map<String, Exception> addTopicsWithResults(NewTopic... added) {
        Map<String, Exception> results = new LinkedHashMap<>();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrapServers()))) {
            admin.createTopics(List.of(added), new CreateTopicsOptions().timeoutMs(adminTimeoutS * 1000))
                .values()
                .forEach((name, creation) -> results.put(name, failureOf(creation)));
        }

        results.forEach((name, failure) -> {
            if (failure == null) topics.add(name);
        });
        return results;
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) {
        consumeFromAllEmbeddedTopics(consumer, false);
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topics.toArray(String[]::new));
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) {
        consumeFromEmbeddedTopics(consumer, false, topic);
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topic);
    }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... names) {
        consumeFromEmbeddedTopics(consumer, false, names);
    }

    /** Subscribes, and returns when the consumer stands at the beginning or the end of its partitions. */
    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd, String... names) {
        AtomicBoolean isAssigned = new AtomicBoolean();
        consumer.subscribe(List.of(names), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}

            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
                isAssigned.set(!consumer.assignment().isEmpty());
            }
        });

        long began = System.nanoTime();
        while (!isAssigned.get()) {
            if (System.nanoTime() - began > ASSIGNMENT_TIMEOUT.toNanos()) {
                throw new IllegalStateException("the consumer got no partition of " + List.of(names) + "; check that they exist, and give it its own group");
            }
            consumer.poll(Duration.ofMillis(20));
        }

        if (seekToEnd) consumer.seekToEnd(consumer.assignment());
        else consumer.seekToBeginning(consumer.assignment());
        consumer.assignment().forEach(consumer::position); // a seek alone is lazy
    }

    private NewTopic[] described(String... names) {
        return Arrays.stream(names).map(name -> new NewTopic(name, Optional.of(partitions), Optional.empty())).toArray(NewTopic[]::new);
    }

    private static Exception failureOf(KafkaFuture<Void> creation) {
        try {
            creation.get();
            return null;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return e;
        } catch (ExecutionException e) {
            return e;
        }
    }
}
