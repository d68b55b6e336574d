/* Ten of Kafka's consumers change from the classic protocol to the consumer protocol, one by one, and back again, while a
 * producer writes. They begin with an eager assignor and end with a cooperative one. Each record must be read exactly once.
 * Halfway it prints "consumer" and waits for a line, so that its caller can restart nodes.
 *
 *   java -cp KAFKA-JARS:CLASSES Migration HOST:PORT,… */
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

class Migration extends Thread implements ConsumerRebalanceListener {
    static final int MEMBERS = 10, PARTITIONS = 20;
    static final Migration[] members = new Migration[MEMBERS];
    static final Set<Integer> read = ConcurrentHashMap.newKeySet();
    static final AtomicReferenceArray<Migration> owners = new AtomicReferenceArray<>(PARTITIONS);
    static Map<String, Object> common;
    static Admin admin;

    final KafkaConsumer<Integer, Integer> consumer;
    final Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();
    volatile boolean stops;

    /** Without an assignor, it uses the consumer protocol. */
    Migration(Class<?> assignor) {
        Map<String, Object> config = new HashMap<>(common);
        config.putAll(Map.of("group.id", "g", "enable.auto.commit", false, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 200));
        config.putAll(assignor == null ? Map.of("group.protocol", "consumer")
            : Map.of("partition.assignment.strategy", assignor.getName(), "heartbeat.interval.ms", 200));
        consumer = new KafkaConsumer<>(config, new IntegerDeserializer(), new IntegerDeserializer());
        start();
    }

    static void require(boolean holds, String why) {
        if (holds) return;
        System.out.println(why);
        Runtime.getRuntime().halt(1);
    }

    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        for (TopicPartition p : partitions) require(owners.compareAndSet(p.partition(), null, this), "DOUBLED: two members own " + p);
    }

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        commit();
        for (TopicPartition p : partitions) owners.compareAndSet(p.partition(), this, null);
    }

    public void onPartitionsLost(Collection<TopicPartition> partitions) { require(false, "a member was fenced, with " + partitions); }

    void commit() {
        if (!uncommitted.isEmpty()) consumer.commitSync(uncommitted);
        uncommitted.clear();
    }

    public void run() {
        consumer.subscribe(List.of("t"), this);
        while (!stops || !uncommitted.isEmpty()) {
            for (var r : consumer.poll(Duration.ofMillis(100))) {
                require(read.add(r.value()), "DOUBLED: record " + r.value());
                uncommitted.put(new TopicPartition("t", r.partition()), new OffsetAndMetadata(r.offset() + 1));
            }
            try {
                commit();
            } catch (RebalanceInProgressException e) { /* the next poll goes on with the rebalance */ }
        }
        consumer.close();
    }

    static void await(String why, Callable<Boolean> condition) throws Exception {
        for (int i = 0; !condition.call(); i++, Thread.sleep(100)) require(i < 1200, why);
    }

    static void rest(GroupType type) throws Exception {
        await("STUCK: no stable " + type + " group", () -> {
            List<Migration> all = new ArrayList<>();
            for (int p = 0; p < PARTITIONS; p++) all.add(owners.get(p));
            if (Arrays.stream(members).anyMatch(m -> Collections.frequency(all, m) != PARTITIONS / MEMBERS)) return false;
            var group = admin.describeConsumerGroups(List.of("g")).all().get().get("g");
            return group.type() == type && group.groupState() == GroupState.STABLE;
        });
    }

    static void replaceAll(Class<?> assignor, GroupType last) throws Exception {
        for (int i = 0; i < MEMBERS; i++) {
            members[i].stops = true;
            members[i].join();
            members[i] = new Migration(assignor);
            rest(i == MEMBERS - 1 ? last : GroupType.CONSUMER);
        }
    }

    public static void main(String[] args) throws Exception {
        setDefaultUncaughtExceptionHandler((thread, e) -> require(false, e + ", from " + e.getCause()));
        common = Map.of("bootstrap.servers", args[0]);
        admin = Admin.create(common);
        admin.createTopics(List.of(new NewTopic("t", PARTITIONS, (short) -1))).all().get();
        for (int i = 0; i < MEMBERS; i++) members[i] = new Migration(RangeAssignor.class);
        rest(GroupType.CLASSIC);
        var producer = new KafkaProducer<>(common, new IntegerSerializer(), new IntegerSerializer());
        var clock = Executors.newSingleThreadScheduledExecutor();
        var sent = new AtomicInteger();
        clock.scheduleWithFixedDelay(() -> {
            for (int p = 0; p < PARTITIONS; p++)
                producer.send(new ProducerRecord<>("t", p, null, sent.incrementAndGet()), (m, e) -> require(e == null, "the producer fails: " + e));
        }, 0, 50, TimeUnit.MILLISECONDS);
        replaceAll(null, GroupType.CONSUMER);
        System.out.println("consumer");
        System.in.read();
        replaceAll(CooperativeStickyAssignor.class, GroupType.CLASSIC);
        clock.shutdown();
        clock.awaitTermination(1, TimeUnit.MINUTES);
        producer.close();
        await("LOST: some records are never read", () -> read.size() == sent.get());
        System.out.println(sent + " records, each read once");
        System.exit(0);
    }
}
