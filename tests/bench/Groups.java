// The clients of `groups`, which describes the rows. Prints "ROUND BROKER FIGURE VALUE", separated by tabs.
//
//   Groups ROUNDS SECONDS RECORDS NAME,ADDRESS,PID…
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Groups {
    static final int PARTITIONS = 8, CONSUMERS = 8, WORKERS = 32, JOBS_A_SECOND_MAX = 50_000;
    static final Duration POLL = Duration.ofMillis(100);
    static final ExecutorService THREADS = Executors.newCachedThreadPool();
    static int round, seconds, records;
    final String name, address;
    final ProcessHandle process;
    final Admin admin;

    public static void main(String[] argv) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> { e.printStackTrace(); Runtime.getRuntime().halt(1); });
        int rounds = Integer.parseInt(argv[0]);
        seconds = Integer.parseInt(argv[1]);
        records = Integer.parseInt(argv[2]);
        var brokers = Arrays.stream(argv).skip(3).map(text -> new Groups(text.split(","))).toList();
        List<Queue> streams = new ArrayList<>(), jobs = new ArrayList<>();
        for (Groups broker : brokers) {
            streams.add(broker.new Queue("stream", CONSUMERS, false));
            jobs.add(broker.new Queue("jobs", WORKERS, true));
        }
        for (Queue queue : streams) queue.settle();
        for (Queue queue : jobs) queue.settle();
        for (round = 0; round <= rounds; round++) for (Queue queue : streams) queue.stream();
        for (round = 0; round <= rounds; round++) for (Queue queue : jobs) queue.jobs();
        for (round = 1; round <= rounds; round++) for (Groups broker : brokers) broker.joins();
        System.exit(0);
    }

    Groups(String[] words) {
        name = words[0];
        address = words[1];
        process = ProcessHandle.of(Long.parseLong(words[2])).orElseThrow();
        admin = Admin.create(Map.of("bootstrap.servers", address));
    }

    void tell(String figure, double value) { System.out.println(round + "\t" + name + "\t" + figure + "\t" + value); }
    double cpuSeconds() { return process.info().totalCpuDuration().orElseThrow().toNanos() / 1e9; }
    static double now() { return System.nanoTime() / 1e9; }

    Map<String, Object> config(String group, Map<String, Object> more) {
        var config = new HashMap<>(more);
        config.putAll(Map.of("bootstrap.servers", address, "group.id", group, "key.deserializer", ByteArrayDeserializer.class, "value.deserializer", ByteArrayDeserializer.class));
        return config;
    }

    void startAtEarliest(String group) throws Exception {
        var option = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(option))).all().get();
    }

    /** Both mostly wait, so they run side by side. */
    void joins() throws Exception {
        Future<Double> first = THREADS.submit(this::firstRecord);
        tell("a second member has partitions, s", secondMember());
        tell("a new share consumer has a record, s", first.get());
    }

    double secondMember() {
        var config = config("members-" + round, Map.of("group.protocol", "consumer"));
        try (var a = new KafkaConsumer<>(config); var b = new KafkaConsumer<>(config)) {
            a.subscribe(List.of("jobs"));
            while (a.assignment().size() < PARTITIONS) a.poll(Duration.ofMillis(5));
            for (double until = now() + 1.1; now() < until; ) a.poll(Duration.ofMillis(5));
            double began = now();
            b.subscribe(List.of("jobs"));
            while (b.assignment().size() < PARTITIONS / 2) for (var member : List.of(a, b)) member.poll(Duration.ofMillis(5));
            return now() - began;
        }
    }

    double firstRecord() throws Exception {
        startAtEarliest("new-" + round);
        try (var consumer = new KafkaShareConsumer<>(config("new-" + round, Map.of()))) {
            double began = now();
            consumer.subscribe(List.of("jobs"));
            while (consumer.poll(POLL).isEmpty()) continue;
            return now() - began;
        }
    }

    interface Step { void run(KafkaShareConsumer<byte[], byte[]> member) throws Exception; }

    /** A topic and a share group of the same name. The members stay through all rounds. A value begins with its record's number. */
    class Queue {
        final String topic;
        final List<KafkaShareConsumer<byte[], byte[]>> members = new ArrayList<>();
        final BitSet seen = new BitSet();
        final AtomicInteger taken = new AtomicInteger();
        int produced;

        Queue(String topic, int count, boolean single) throws Exception {
            this.topic = topic;
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 1))).all().get();
            startAtEarliest(topic);
            var config = config(topic, single ? Map.of("max.poll.records", 1, "share.acquire.mode", "record_limit") : Map.of("check.crcs", false, "receive.buffer.bytes", 2 << 20));
            config.put("max.poll.interval.ms", Integer.MAX_VALUE);
            for (int i = 0; i < count; i++) members.add(new KafkaShareConsumer<>(config));
            each(member -> { member.subscribe(List.of(topic)); member.poll(POLL); });
        }

        void each(Step step) throws Exception {
            var results = new ExecutorCompletionService<Void>(THREADS);
            for (var member : members) results.submit(() -> { step.run(member); return null; });
            for (int i = 0; i < members.size(); i++) results.take().get();
        }

        void settle() throws Exception {
            for (long ready = 0; ready < members.size(); ) {
                each(member -> member.poll(Duration.ofMillis(500)));
                var group = admin.describeShareGroups(List.of(topic)).all().get().get(topic);
                ready = group.members().stream().filter(m -> m.memberEpoch() == group.groupEpoch() && !m.assignment().topicPartitions().isEmpty()).count();
            }
        }

        /** Produces until so many records wait. */
        void fill(int backlog, int bytes, int batchBytes) {
            Map<String, Object> config = Map.of("bootstrap.servers", address, "batch.size", batchBytes, "linger.ms", 50);
            try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
                for (; produced < taken.get() + backlog; produced++)
                    producer.send(new ProducerRecord<>(topic, produced % PARTITIONS, null, ByteBuffer.allocate(bytes).putInt(produced).array()));
            }
        }

        synchronized int count(ConsumerRecords<byte[], byte[]> polled) {
            for (var record : polled) {
                int number = ByteBuffer.wrap(record.value()).getInt();
                if (seen.get(number)) throw new IllegalStateException(name + " has delivered record " + number + " twice");
                seen.set(number);
            }
            taken.addAndGet(polled.count());
            return polled.count();
        }

        void commit(KafkaShareConsumer<?, ?> member) {
            for (var error : member.commitSync().values()) if (error.isPresent()) throw error.get();
        }

        void stream() throws Exception {
            fill(records, 1024, 128 << 10);
            var ended = new DoubleAccumulator(Math::max, Double.NEGATIVE_INFINITY);
            double cpu = cpuSeconds(), began = now();
            each(member -> {
                while (taken.get() < produced) if (count(member.poll(POLL)) > 0) ended.accumulate(now());
                commit(member);
            });
            tell("8 consumers: records/s", records / (ended.get() - began));
            tell("8 consumers: broker's CPU, s for a million records", (cpuSeconds() - cpu) * 1e6 / records);
        }

        void jobs() throws Exception {
            int duration = round == 0 ? 3 * seconds : seconds;
            fill(duration * JOBS_A_SECOND_MAX, 100, 16 << 10);
            List<Double> times = Collections.synchronizedList(new ArrayList<>());
            double began = now();
            each(member -> {
                for (double asked = now(); now() < began + duration; ) {
                    if (count(member.poll(POLL)) == 0) continue;
                    commit(member);
                    times.add(now() - asked);
                    asked = now();
                }
            });
            if (taken.get() == produced) throw new IllegalStateException("the jobs have run out: raise JOBS_A_SECOND_MAX");
            tell("32 workers: jobs/s", times.size() / (now() - began));
            Collections.sort(times);
            tell("32 workers: p99, ms", 1000 * times.get(times.size() * 99 / 100));
        }
    }
}
