// InRack ADDRESS TOPIC RACK prints each record's partition and offset, for tests/cluster/test_rack_reads.py.
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class InRack {
    public static void main(String[] args) {
        Map<String, Object> options = Map.of("bootstrap.servers", args[0], "client.rack", args[2], "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(options, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(consumer.partitionsFor(args[1]).stream().map(p -> new TopicPartition(args[1], p.partition())).toList());
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) System.out.println(record.partition() + " " + record.offset());
            }
        }
    }
}
