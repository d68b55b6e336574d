// Two instances of Kafka Streams count words with group.protocol=streams, and Kafka's tool looks at their group.
//
//   StreamsGroups BROKERS STATE GUARANTEE KILLS     prints "kill" KILLS times under load, and waits for a line each time
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.tools.streams.StreamsGroupCommand;

public class StreamsGroups {
    static final String APP = "app";
    static final Map<String, Long> sent = new TreeMap<>(), counted = new TreeMap<>();
    static String brokers, state, guarantee;
    static KafkaProducer<String, String> producer;
    static KafkaConsumer<String, Long> consumer;

    static KafkaStreams start(int number) {
        Properties p = new Properties();
        p.putAll(Map.of("application.id", APP, "bootstrap.servers", brokers, "group.protocol", "streams", "processing.guarantee", guarantee,
            "state.dir", state + number, "application.server", "127.0.0.1:" + number, "commit.interval.ms", "300", "statestore.cache.max.bytes", "0",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        StreamsBuilder b = new StreamsBuilder();
        b.<String, String>stream("words").groupBy((key, word) -> word).count(Materialized.as(Stores.inMemoryKeyValueStore("store")))
            .toStream().to("counts", Produced.valueSerde(Serdes.Long()));
        KafkaStreams streams = new KafkaStreams(b.build(), p);
        streams.start();
        return streams;
    }

    static void until(String goal, Callable<Boolean> reached) throws Exception {
        for (long end = System.nanoTime() + 180_000_000_000L; !reached.call(); Thread.sleep(100))
            if (System.nanoTime() > end) throw new IllegalStateException("waited in vain for " + goal + ": " + counted + " of " + sent);
    }

    static void send() {
        for (int i = 0; i < 20; i++) {
            producer.send(new ProducerRecord<>("words", i % 2, null, "w" + i % 7));
            sent.merge("w" + i % 7, 1L, Long::sum);
        }
    }

    /** A word's counts come as 1, 2, 3, …, so a loss or a repetition shows. */
    static void catchUp() throws Exception {
        send();
        until("the counts", () -> {
            for (var r : consumer.poll(Duration.ofMillis(100)))
                if (!counted.merge(r.key(), 1L, Long::sum).equals(r.value())) throw new IllegalStateException(r + " does not match " + counted);
            return counted.equals(sent);
        });
    }

    static void tool(String arguments, String expected) {
        PrintStream out = System.out;
        ByteArrayOutputStream said = new ByteArrayOutputStream();
        System.setOut(new PrintStream(said));
        int code = StreamsGroupCommand.execute(("--bootstrap-server " + brokers + " " + arguments).split(" "));
        System.setOut(out);
        if (code != 0 || !said.toString().matches("(?s).*" + expected + ".*")) throw new IllegalStateException(arguments + ": " + said.toString().replace('\n', '|'));
    }

    static void run(Admin admin, int kills) throws Exception {
        KafkaStreams first = start(1);
        catchUp();
        KafkaStreams second = start(2);
        until("two endpoints, each with two active tasks and a standby", () -> first.metadataForAllStreamsClients().stream()
            .filter(m -> m.topicPartitions().size() == 2 && m.standbyTopicPartitions().size() == 1).count() == 2);
        catchUp();
        tool("--list --state", "app +Stable");
        tool("--describe --group app --members --verbose", "ACTIVE.*STANDBY");
        tool("--describe --group app --offsets", "app +words +1");
        for (int i = 0; i < kills; i++) {
            System.out.println("kill");
            until("the restart", () -> { send(); return System.in.available() > 0; });
            System.in.read();
            catchUp();
        }
        first.close();
        catchUp();
        second.close();
        until("an empty group", () -> admin.describeStreamsGroups(List.of(APP)).all().get().get(APP).groupState() == GroupState.EMPTY);
        tool("--reset-offsets --group app --input-topic words --to-offset 3 --execute", "app +words +1 +3");
        tool("--delete --group app --delete-all-internal-topics", "successful");
        until("the internal topics to go", () -> admin.listTopics().names().get().equals(Set.of("words", "counts")));
    }

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> { e.printStackTrace(); Runtime.getRuntime().halt(1); });
        brokers = args[0];
        state = args[1];
        guarantee = args[2];
        Admin admin = Admin.create(Map.of("bootstrap.servers", brokers));
        admin.createTopics(List.of(new NewTopic("words", 2, (short) -1), new NewTopic("counts", 1, (short) -1))).all().get();
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, APP),
            List.of(new AlterConfigOp(new ConfigEntry("streams.num.standby.replicas", "1"), AlterConfigOp.OpType.SET)))).all().get();
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", brokers), new StringSerializer(), new StringSerializer());
        consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "isolation.level", "read_committed", "auto.offset.reset", "earliest"),
            new StringDeserializer(), new LongDeserializer());
        consumer.assign(List.of(new TopicPartition("counts", 0)));
        run(admin, Integer.parseInt(args[3]));
        System.exit(0);
    }
}
