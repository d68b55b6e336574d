import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.*;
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
        assertThrows(IllegalStateException.class, () -> new ChronikExtension().bootstrapServers());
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
