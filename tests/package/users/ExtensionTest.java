import static org.chronik.junit.FaultRule.api;
import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.chronik.junit.*;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests as a user of the extension writes them. ci_junit runs them. */
@Timeout(180)
class ExtensionTest {
    @RegisterExtension
    static ChronikExtension shared = new ChronikExtension().withOption("num.partitions", 4);

    static long produce(ChronikExtension kafka, String topic, int partition, String value) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", kafka.bootstrapServers());
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            return producer.send(new ProducerRecord<>(topic, partition, null, value)).get().offset();
        }
    }

    @RepeatedTest(2)
    void aStaticFieldKeepsItsRecords(RepetitionInfo round) throws Exception {
        assertEquals(round.getCurrentRepetition() - 1, produce(shared, "t", 3, "x"));
        shared.broker().restart();
    }

    @Test
    void mistakesAreNamed() {
        assertTrue(assertThrows(IllegalStateException.class, () -> new Broker(1, Map.of("num.partitions", "many"))).getMessage().contains("many"));
        assertThrows(IllegalArgumentException.class, () -> shared.broker().kill(2));
        assertThrows(IllegalArgumentException.class, () -> new Broker(2, Map.of()));
        assertThrows(IllegalStateException.class, () -> new ChronikExtension().bootstrapServers());
    }

    @Test
    void recordsComeBackAsTheyWereSent() {
        String text = "\"\\\n\1 \u00e9\ud83d\ude00,:]}";
        shared.send("forms", "k", text, Map.of("h", "v"));
        shared.send("forms", "k", Map.of("id", List.of(1)));
        shared.send("forms", "k", new byte[] {-1, 0});
        assertEquals(3, shared.send("forms", "k", null));

        List<StoredRecord> found = shared.records("forms", 5, Duration.ofMillis(50));
        assertEquals(List.of("k", text, "v"), List.of(found.get(0).key(), found.get(0).value(), found.get(0).header("h")));
        assertEquals("{\"id\":[1]}", found.get(1).value());
        assertArrayEquals(new byte[] {-1, 0}, found.get(2).valueBytes());
        assertNull(found.get(3).value());
    }

    @Test
    void recordsWaitForAnOpenTransaction() throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", shared.bootstrapServers(), "transactional.id", "open");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("pending", "key", "aborted")).get();
            shared.send("pending", "key", "hidden");

            var late = assertThrows(ControlException.class, () -> shared.records("pending", 0, Duration.ofMillis(100)));
            assertTrue(late.status() == 408 && late.getMessage().contains("open transaction"), late.getMessage());

            var records = CompletableFuture.supplyAsync(() -> shared.records("pending", 0, Duration.ofSeconds(120)));
            assertThrows(TimeoutException.class, () -> records.get(200, TimeUnit.MILLISECONDS));
            producer.abortTransaction();
            assertArrayEquals(new String[] {"hidden"}, records.get().stream().map(StoredRecord::value).toArray());
        }
    }

    @Test
    void clearNamesAFaultThatNeverFired() {
        InjectedFault fault = shared.fault(api("Produce").topic("misspelt").drop());
        assertTrue(assertThrows(ControlException.class, fault::clear).getMessage().contains("misspelt"));
    }

    @Test
    void aLostResponseDuplicates() throws Exception {
        InjectedFault fault = shared.fault(api("Produce").topic("lost").drop().after());
        assertEquals(408, assertThrows(ControlException.class, () -> fault.await(Duration.ofMillis(10))).status());

        Map<String, Object> config = Map.of("bootstrap.servers", shared.bootstrapServers(), "enable.idempotence", false, "linger.ms", 500);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 600; i++) producer.send(new ProducerRecord<>("lost", 0, null, "" + i));
        }
        fault.await();

        int duplicates = shared.report("lost").duplicates().size();
        assertTrue(duplicates > 0 && fault.fired() == 1);
        assertEquals(600 + duplicates, shared.records("lost").size());
    }

    @Test
    void aContainersOptions() throws Exception {
        var options = Map.of("broker.id", 0, "ssl.protocol", "TLS", "shards", 2,
            "listeners", "A://127.0.0.1:0,B://127.0.0.1:0", "listener.security.protocol.map", "A:PLAINTEXT,B:PLAINTEXT");
        try (Broker broker = new Broker(1, options)) {
            broker.restart(0);
            assertEquals(broker.bootstrapServers(), broker.listeners().get("A"));
            assertNotEquals(broker.bootstrapServers(), broker.listeners().get("B"));
            assertEquals(broker.httpUrl(), "http://" + broker.addresses(0).get("http"));
            assertEquals("[]", new String(URI.create(broker.schemaRegistryUrl() + "/subjects").toURL().openStream().readAllBytes()).strip());
            assertTrue(assertThrows(ControlException.class, broker::reset).getMessage().contains("shards"));
        }
    }

    @Nested
    class InstanceField {
        @RegisterExtension
        ChronikExtension own = new ChronikExtension().withNodes(3);

        @RepeatedTest(2)
        void aNewClusterLosesANode(RepetitionInfo round) throws Exception {
            int node = round.getCurrentRepetition();
            assertEquals(node - 1, produce(shared, "nested", 0, "x"));
            assertEquals(0, produce(own, "t", 0, "one"));
            assertEquals(3, own.move("t", 0, 3));
            own.broker().kill(node);
            int port = Integer.parseInt(own.bootstrapServers().split(",")[node - 1].split(":")[1]);
            assertThrows(IOException.class, () -> new Socket("127.0.0.1", port));
            produce(own, "t", 0, "two");
            own.broker().start(node);

            List<String> values = new ArrayList<>();
            Map<String, Object> config = Map.of("bootstrap.servers", own.bootstrapServers(), "group.id", "g", "auto.offset.reset", "earliest");
            try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of("t"));
                while (values.size() < 2) consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
            assertEquals(List.of("one", "two"), values);
        }
    }
}
