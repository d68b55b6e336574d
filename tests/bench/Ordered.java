// The clients of `ordered`, which describes the rows. Prints "ROUND LOAD SIDE JOBS-A-SECOND", separated by tabs.
//
//   Ordered ADDRESS ROUNDS JOBS
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.function.Supplier;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Ordered {
    static final Duration POLL = Duration.ofMillis(100);
    static final ExecutorService THREADS = Executors.newCachedThreadPool();
    static String address;
    static Admin admin;
    static int topics;

    enum Side { UNORDERED, ORDERED, PARTITIONS }
    record Load(String title, int workers, int keys, int jobs, int handlerMs, String codec, Side other) {}
    record Member(Supplier<ConsumerRecords<byte[], byte[]>> poll, AutoCloseable client) {}

    public static void main(String[] argv) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> { e.printStackTrace(); Runtime.getRuntime().halt(1); });
        address = argv[0];
        admin = Admin.create(Map.of("bootstrap.servers", address));
        int rounds = Integer.parseInt(argv[1]), jobs = Integer.parseInt(argv[2]);
        var loads = List.of(
            new Load("8 consumers, 10,000 keys", 8, 10_000, jobs, 0, "none", Side.UNORDERED),
            new Load("the same with zstd", 8, 10_000, jobs, 0, "zstd", Side.UNORDERED),
            new Load("10 ms handlers, 32 workers, 1,000 keys", 32, 1000, 8000, 10, "none", Side.PARTITIONS));

        for (Load load : loads) {
            var groups = List.of(new Group(load, load.other), new Group(load, Side.ORDERED));
            for (int round = 0; round <= rounds; round++)
                for (Group group : groups) System.out.println(round + "\t" + load.title + "\t" + group.side + "\t" + group.rate());
            for (Group group : groups) group.close();
        }
        System.exit(0);
    }

    /** A topic and a group of one name. Its members stay through all rounds. A value begins with the job's number within its key. */
    static class Group {
        final Load load;
        final Side side;
        final String topic = "jobs-" + topics++;
        final List<Member> members = new ArrayList<>();
        final AtomicIntegerArray done;
        final AtomicInteger left = new AtomicInteger();
        final int[] added;

        Group(Load load, Side side) throws Exception {
            this.load = load;
            this.side = side;
            done = new AtomicIntegerArray(load.keys);
            added = new int[load.keys];

            admin.createTopics(List.of(new NewTopic(topic, side == Side.PARTITIONS ? 8 : 1, (short) 1))).all().get();
            var options = List.of(set("share.auto.offset.reset", "earliest"), set("share.order", side == Side.ORDERED ? "key" : "none"));
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, topic), options)).all().get();
            for (int i = 0; i < load.workers; i++) members.add(join());

            long until = System.nanoTime() + 7_000_000_000L; // until all have their partitions
            each(member -> { while (System.nanoTime() < until) member.poll.get(); });
        }

        static AlterConfigOp set(String name, String value) { return new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET); }

        Member join() {
            var config = new HashMap<String, Object>(Map.of("bootstrap.servers", address, "group.id", topic,
                "key.deserializer", ByteArrayDeserializer.class, "value.deserializer", ByteArrayDeserializer.class));
            if (side == Side.PARTITIONS) {
                config.put("auto.offset.reset", "earliest");
                var consumer = new KafkaConsumer<byte[], byte[]>(config);
                consumer.subscribe(List.of(topic));
                return new Member(() -> consumer.poll(POLL), consumer);
            }

            var consumer = new KafkaShareConsumer<byte[], byte[]>(config);
            consumer.subscribe(List.of(topic));
            return new Member(() -> consumer.poll(POLL), consumer);
        }

        interface Step { void run(Member member) throws Exception; }

        void each(Step step) throws Exception {
            var results = new ExecutorCompletionService<Void>(THREADS);
            for (var member : members) results.submit(() -> { step.run(member); return null; });
            for (int i = 0; i < members.size(); i++) results.take().get();
        }

        void produce() {
            var random = new Random(added[0]);
            var config = Map.<String, Object>of("bootstrap.servers", address, "compression.type", load.codec);
            try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
                for (int i = 0; i < load.jobs; i++) {
                    int key = random.nextInt(load.keys);
                    byte[] value = ByteBuffer.allocate(100).putInt(added[key]++).putLong(random.nextLong()).array();
                    producer.send(new ProducerRecord<>(topic, ByteBuffer.allocate(4).putInt(key).array(), value));
                }
            }
        }

        void handle(ConsumerRecord<byte[], byte[]> job) throws InterruptedException {
            if (load.handlerMs > 0) Thread.sleep(load.handlerMs);
            int number = done.getAndIncrement(ByteBuffer.wrap(job.key()).getInt());
            if (side != Side.UNORDERED && number != ByteBuffer.wrap(job.value()).getInt())
                throw new IllegalStateException("offset " + job.offset() + " of " + topic + " is out of order");
        }

        double rate() throws Exception {
            produce();
            left.set(load.jobs);
            var ended = new AtomicLong();
            long began = System.nanoTime();
            each(member -> {
                while (left.get() > 0)
                    for (var job : member.poll.get()) {
                        handle(job);
                        if (left.decrementAndGet() == 0) ended.set(System.nanoTime());
                    }
                member.poll.get(); // acknowledges the last jobs
            });

            for (int key = 0; key < load.keys; key++)
                if (done.get(key) != added[key]) throw new IllegalStateException("a job of " + topic + " is lost or duplicated");
            return load.jobs / ((ended.get() - began) / 1e9);
        }

        void close() throws Exception { each(member -> member.client.close()); }
    }
}
