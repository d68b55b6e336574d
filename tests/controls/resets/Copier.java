// The application on Kafka's Java client of ../test_resets.py. Arguments: the group's protocol, and the broker.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Copier {
    public static void main(String[] args) throws Exception {
        Map<String, Object> reading = Map.of(
            "bootstrap.servers", args[1], "group.id", "app", "group.protocol", args[0], "enable.auto.commit", false);
        Map<String, Object> writing = Map.of("bootstrap.servers", args[1]);

        try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
            consumer.subscribe(List.of("in"));

            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var record : records) producer.send(new ProducerRecord<>("out", record.key(), record.value())).get();
                if (!records.isEmpty()) consumer.commitSync();
            }
        }
    }
}
