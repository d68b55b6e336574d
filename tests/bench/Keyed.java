// keyed.c with Java's clients. It knows the commands `window` and `end`.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Keyed {
    static final int PRODUCERS = 20, MEMBERS = 3, PARTITIONS = 100, RECORD_BYTES = 1024, NOISE_BYTES = 1 << 20, PATIENCE_S = 90;

    static class Progress {
        final long[] count = new long[PARTITIONS], digest = new long[PARTITIONS];
        long total;

        void add(int partition, long offset, long number) {
            total++;
            count[partition]++;
            digest[partition] += mix(mix(number) + offset);
        }
    }

    static final byte[] noise = new byte[NOISE_BYTES + RECORD_BYTES];
    static final Map<String, Object> properties = new HashMap<>();
    static final Progress acked = new Progress(), tailed = new Progress();
    static final List<Double> latencies = new ArrayList<>();
    static final CountDownLatch joined = new CountDownLatch(MEMBERS);
    static volatile boolean stopping;
    static long sent, reported;
    static String topic;

    static void die(Object why) {
        System.err.println("Keyed: " + why);
        Runtime.getRuntime().halt(1);
    }

    static long mix(long n) {
        for (int i = 0; i < 3; i++) n = (n ^ n >>> 31) * 0x9e3779b97f4a7c15L + 1;
        return n ^ n >>> 32;
    }

    static byte[] value(long number) {
        return ByteBuffer.allocate(RECORD_BYTES).putLong(number).put(noise, Math.floorMod(mix(number), NOISE_BYTES), RECORD_BYTES - 8).array();
    }

    static synchronized void delivered(RecordMetadata m, Exception e, long number, boolean last, long due) {
        if (e != null) die(e);
        acked.add(m.partition(), m.offset(), number);
        if (last) latencies.add((System.nanoTime() - due) / 1e6);
    }

    static void produce(List<Producer<Long, byte[]>> producers, int records, int batchesPerSecond) {
        long began = System.nanoTime();
        for (long batch = 0; !stopping; batch++) {
            long due = began + batch * 1_000_000_000 / batchesPerSecond;
            while (System.nanoTime() < due) LockSupport.parkNanos(due - System.nanoTime());

            for (int i = 1; i <= records; i++) {
                long number = sent++;
                boolean last = i == records;
                producers.get((int) (batch % PRODUCERS))
                    .send(new ProducerRecord<>(topic, mix(batch), value(number)), (m, e) -> delivered(m, e, number, last, due));
            }
        }
    }

    static synchronized void read(ConsumerRecord<Long, byte[]> r) {
        long number = ByteBuffer.wrap(r.value()).getLong();
        if (!Arrays.equals(r.value(), value(number))) die("wrong bytes");
        if (r.offset() > tailed.count[r.partition()]) die("an offset is missing");
        if (r.offset() == tailed.count[r.partition()]) tailed.add(r.partition(), r.offset(), number);
    }

    static void tail() {
        var config = new HashMap<>(properties);
        config.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest"));
        var consumer = new KafkaConsumer<>(config, new LongDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (Math.abs(consumer.assignment().size() - PARTITIONS / MEMBERS) > 1) consumer.poll(Duration.ofMillis(100));

        joined.countDown();
        while (true) consumer.poll(Duration.ofSeconds(1)).forEach(Keyed::read);
    }

    static void window() {
        List<Double> sorted;
        long records, lag;
        synchronized (Keyed.class) {
            sorted = new ArrayList<>(latencies.isEmpty() ? List.of(0.0) : latencies);
            latencies.clear();
            records = acked.total - reported;
            reported = acked.total;
            lag = acked.total - tailed.total;
        }

        Collections.sort(sorted);
        System.out.printf(Locale.ROOT, "bytes=%d lag_bytes=%d p50_ms=%.2f p99_ms=%.2f%n", records * RECORD_BYTES, lag * RECORD_BYTES,
                          sorted.get(sorted.size() / 2), sorted.get(sorted.size() * 99 / 100));
    }

    static synchronized boolean allReadBack() {
        return acked.total == sent && Arrays.equals(acked.count, tailed.count) && Arrays.equals(acked.digest, tailed.digest);
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> die(e));
        topic = args[0];
        for (int i = 3; i < args.length; i++) properties.put(args[i].split("=", 2)[0], args[i].split("=", 2)[1]);
        new Random(1).nextBytes(noise);

        for (int i = 0; i < MEMBERS; i++) new Thread(Keyed::tail).start();
        var producers = new ArrayList<Producer<Long, byte[]>>();
        for (int i = 0; i < PRODUCERS; i++) { // by default they are idempotent, and linger for 5 ms
            producers.add(new KafkaProducer<>(properties, new LongSerializer(), new ByteArraySerializer()));
            producers.get(i).partitionsFor(topic);
        }
        if (!joined.await(PATIENCE_S, TimeUnit.SECONDS)) die("the group does not form");

        var load = new Thread(() -> produce(producers, Integer.parseInt(args[1]), Integer.parseInt(args[2])));
        load.start();
        System.out.println("Java " + Runtime.version());

        var commands = new BufferedReader(new InputStreamReader(System.in));
        while ("window".equals(commands.readLine())) window();

        stopping = true;
        load.join();
        for (int i = 0; i < PATIENCE_S * 50 && !allReadBack(); i++) Thread.sleep(20);
        System.out.printf("verified=%d records=%d%n", allReadBack() ? 1 : 0, sent);
        Runtime.getRuntime().halt(allReadBack() ? 0 : 1);
    }
}
