import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KStream;

/**
 * Two services on Kafka's Java clients. One JVM serves many runs, each in a thread of its own.
 * The line "BROKER BUG TWIN FOLDER" on its input starts a service, and "BROKER" stops it. It prints BROKER once that service has ended.
 */
public final class Billing {
    private final String servers;
    private final boolean isBroken;
    private final CountDownLatch stop = new CountDownLatch(1);

    private Billing(String servers, boolean isBroken) {
        this.servers = servers;
        this.isBroken = isBroken;
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Billing> running = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));

        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ", 4);
            if (words.length == 1) {
                running.remove(line).stop.countDown();
                continue;
            }

            Billing service = new Billing(words[0], words[2].equals("broken"));
            running.put(words[0], service);
            new Thread(() -> service.run(words[1], words[3])).start();
        }
        System.exit(0);
    }

    private void run(String bug, String folder) {
        Map<String, Object> config = Map.of("bootstrap.servers", servers);

        try (var charges = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (bug.equals("no_deduplication")) work(charges);
            else stream(charges, folder);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        } finally {
            System.out.println(servers);
        }
    }

    /** The broken worker charges each delivery. */
    private void work(KafkaProducer<String, String> charges) {
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", "billing");
        Set<String> charged = new HashSet<>();

        try (var orders = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            orders.subscribe(List.of("orders"));
            while (stop.getCount() > 0) {
                for (var order : orders.poll(Duration.ofMillis(100))) {
                    if (isBroken || charged.add(order.value())) charge(charges, order.value());
                }
            }
        }
    }

    /** The broken topology writes with a producer of its own, which is no part of the transaction. */
    private void stream(KafkaProducer<String, String> charges, String folder) throws InterruptedException {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> orders = builder.stream("orders");
        if (isBroken) orders.foreach((key, order) -> charge(charges, order));
        else orders.to("charges");

        Properties config = new Properties();
        config.putAll(Map.of("bootstrap.servers", servers, "application.id", "billing", "state.dir", folder,
            "group.protocol", "streams", "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));

        try (KafkaStreams streams = new KafkaStreams(builder.build(), config)) {
            streams.start();
            stop.await();
        }
    }

    private static void charge(KafkaProducer<String, String> charges, String order) {
        try {
            charges.send(new ProducerRecord<>("charges", order)).get();
        } catch (ExecutionException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
