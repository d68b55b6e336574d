// The readers in Java of ../test_shapes.py, which describes their arguments and output.
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class Reader {
    public static void main(String[] args) {
        var options = new HashMap<String, Object>(Map.of("bootstrap.servers", args[1], "group.id", args[2]));
        var topics = List.of(args).subList(3, args.length);
        var bytes = new ByteArrayDeserializer();

        if (args[0].equals("share")) {
            var consumer = new KafkaShareConsumer<>(options, bytes, bytes);
            consumer.subscribe(topics);
            show(consumer::poll);
        } else {
            options.putAll(Map.of("isolation.level", args[2], "auto.offset.reset", "earliest"));
            var consumer = new KafkaConsumer<>(options, bytes, bytes);
            consumer.subscribe(topics);
            show(consumer::poll);
        }
    }

    static void show(Function<Duration, ConsumerRecords<byte[], byte[]>> poll) {
        while (true) {
            for (var r : poll.apply(Duration.ofSeconds(1))) {
                System.out.println(r.topic() + " " + r.offset() + " " + HexFormat.of().formatHex(r.key()) + " " + r.value().length);
            }
        }
    }
}
