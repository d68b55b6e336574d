// The calls that ksqlDB 8.5 makes to a broker, from its start to the end of a query. A wrong answer ends the program with status 1.
//
//   KsqlCalls BROKER NODES STATE
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

public class KsqlCalls {
    static final String COMMANDS = "_confluent-ksql-default__command_topic", QUERY = "_confluent-ksql-default_query_CTAS_COUNTS_1";
    static final String VIEWS = "views", COUNTS = "COUNTS";
    static final int PARTITIONS = 2, PAGES = 5, WINDOWS = 3, VIEWS_EACH = 40;
    static final Duration WINDOW = Duration.ofMinutes(1), GRACE = Duration.ofHours(1), PATIENCE = Duration.ofMinutes(3);
    static String broker;
    static Admin admin;

    public static void main(String[] args) {
        try {
            broker = args[0];
            admin = Admin.create(Map.of("bootstrap.servers", broker));
            short replicas = describeCluster(Integer.parseInt(args[1]));
            createCommandTopic(replicas);
            writeStatements();
            createStreams(replicas);
            runQuery(args[2]);
            dropQuery();
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    /** Returns the default replication factor, which ksqlDB sends with each new topic. */
    static short describeCluster(int nodes) throws Exception {
        until("nodes", nodes, () -> admin.describeCluster().nodes().get().size());
        var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        expect("length of the cluster's id", 22, cluster.clusterId().get().length());
        expect("may create topics", true, cluster.authorizedOperations().get().contains(AclOperation.CREATE));
        for (Node node : cluster.nodes().get()) {
            var resource = new ConfigResource(ConfigResource.Type.BROKER, node.idString());
            expect("authorizer", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", option(resource, "authorizer.class.name"));
            expect("default replicas", "" + nodes, option(resource, "default.replication.factor"));
        }
        return (short) nodes;
    }

    static void createCommandTopic(short replicas) throws Exception {
        var options = Map.of("retention.ms", "-1", "cleanup.policy", "delete", "min.insync.replicas", "1", "unclean.leader.election.enable", "false");
        var topic = List.of(new NewTopic(COMMANDS, 1, replicas).configs(options));
        admin.createTopics(topic, new CreateTopicsOptions().validateOnly(true)).all().get();
        expect("a topic that was only validated", UnknownTopicOrPartitionException.class, failure(() -> describe(COMMANDS)));
        admin.createTopics(topic).all().get();
        expect("a second creation", TopicExistsException.class, failure(() -> admin.createTopics(topic).all().get()));
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, COMMANDS);
        for (String name : options.keySet()) until(name, options.get(name), () -> option(resource, name));
        for (String retention : List.of("86400000", "-1")) {
            var change = new AlterConfigOp(new ConfigEntry("retention.ms", retention), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
            until("changed retention", retention, () -> option(resource, "retention.ms"));
        }
    }

    /** Each statement has a new producer. All share one transactional id, so a new one aborts an open statement. */
    static void writeStatements() throws Exception {
        List<String> committed = new ArrayList<>();
        for (String statement : List.of("CREATE STREAM", "CREATE TABLE", "TERMINATE")) {
            try (var overtaken = beginStatement("overtaken"); var producer = beginStatement(statement)) {
                producer.commitTransaction();
                Class<?> fenced = failure(() -> { overtaken.commitTransaction(); return null; });
                expect("fenced, with " + fenced, true, fenced == ProducerFencedException.class || fenced == InvalidProducerEpochException.class);
            }
            committed.add(statement);
            until("statements", committed, () -> read(COMMANDS).stream().map(ConsumerRecord::value).toList());
        }
    }

    static Producer<String, String> beginStatement(String text) throws Exception {
        var producer = producer(Map.of("bootstrap.servers", broker, "transactional.id", "default_"));
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(COMMANDS, 0, "statement", text)).get();
        return producer;
    }

    static void createStreams(short replicas) throws Exception {
        admin.createTopics(List.of(new NewTopic(VIEWS, PARTITIONS, replicas),
            new NewTopic(COUNTS, 1, replicas).configs(Map.of("cleanup.policy", "compact,delete")))).all().get();
        until("topics", Set.of(COMMANDS, VIEWS, COUNTS), () -> admin.listTopics().names().get());
        until("replicas", (int) replicas, () -> describe(VIEWS).partitions().get(0).replicas().size());
        until("may read and write", true, () -> describe(VIEWS).authorizedOperations().containsAll(Set.of(AclOperation.READ, AclOperation.WRITE)));
    }

    static void runQuery(String state) throws Exception {
        Map<String, String> wanted = writeViews();
        try (KafkaStreams streams = countViews(state)) {
            streams.start();
            until("counts", wanted, () -> {
                Map<String, String> counts = new TreeMap<>();
                read(COUNTS).forEach(record -> counts.put(record.key(), record.value()));
                return counts;
            });
            expect("groups", List.of(QUERY), groups());
            until("members", 1, KsqlCalls::members);
            for (int p = 0; p < PARTITIONS; p++) {
                var partition = new TopicPartition(VIEWS, p);
                long end = PAGES * WINDOWS * VIEWS_EACH / PARTITIONS;
                expect("first offset", 0L, offset(partition, OffsetSpec.earliest()));
                expect("end offset", end, offset(partition, OffsetSpec.latest()));
                until("committed offset", Optional.of(end), () -> Optional.ofNullable(
                    admin.listConsumerGroupOffsets(QUERY).partitionsToOffsetAndMetadata().get().get(partition)).map(OffsetAndMetadata::offset));
            }
            expect("deleting a running query's group", GroupNotEmptyException.class, failure(() -> admin.deleteConsumerGroups(List.of(QUERY)).all().get()));
        }
    }

    /** Returns the count of each page in each window. */
    static Map<String, String> writeViews() {
        Map<String, String> counts = new TreeMap<>();
        long first = System.currentTimeMillis() / WINDOW.toMillis() - WINDOWS;
        try (var producer = producer(Map.of("bootstrap.servers", broker))) {
            for (int n = 0; n < PAGES * WINDOWS * VIEWS_EACH; n++) {
                long start = (first + n / (PAGES * VIEWS_EACH)) * WINDOW.toMillis();
                producer.send(new ProducerRecord<>(VIEWS, n % PARTITIONS, start + n, "user" + n, "page" + n % PAGES));
                counts.put("page" + n % PAGES + "@" + start, "" + VIEWS_EACH);
            }
        }
        return counts;
    }

    /** SELECT page, COUNT(*) FROM views WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY page, exactly once. */
    static KafkaStreams countViews(String state) {
        Properties config = new Properties();
        config.putAll(Map.of("application.id", QUERY, "bootstrap.servers", broker, "state.dir", state, "processing.guarantee", "exactly_once_v2",
            "session.timeout.ms", "6000", "heartbeat.interval.ms", "1000",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(VIEWS).groupBy((user, page) -> page, Grouped.as("pages"))
            .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, GRACE))
            .count(Materialized.as(Stores.inMemoryWindowStore("counts", GRACE.plus(WINDOW), WINDOW, false)))
            .toStream().map((page, count) -> KeyValue.pair(page.key() + "@" + page.window().start(), count.toString())).to(COUNTS);
        return new KafkaStreams(builder.build(), config);
    }

    static void dropQuery() throws Exception {
        until("members after the query", 0, KsqlCalls::members);
        admin.deleteConsumerGroups(List.of(QUERY)).all().get();
        until("groups after the query", List.of(), KsqlCalls::groups);
        admin.deleteTopics(List.of(COUNTS, QUERY + "-pages-repartition", QUERY + "-counts-changelog")).all().get();
        until("topics after the query", Set.of(COMMANDS, VIEWS), () -> admin.listTopics().names().get());
    }

    // ---- single calls

    static Producer<String, String> producer(Map<String, Object> config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    /** The committed records of partition 0, up to its end offset. */
    static List<ConsumerRecord<String, String>> read(String topic) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition(topic, 0);
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            while (consumer.position(partition) < end) consumer.poll(Duration.ofMillis(100)).forEach(records::add);
            return records;
        }
    }

    static TopicDescription describe(String topic) throws Exception {
        return admin.describeTopics(List.of(topic), new DescribeTopicsOptions().includeAuthorizedOperations(true)).allTopicNames().get().get(topic);
    }

    static String option(ConfigResource resource, String name) throws Exception {
        return admin.describeConfigs(List.of(resource)).all().get().get(resource).get(name).value();
    }

    static long offset(TopicPartition partition, OffsetSpec which) throws Exception {
        return admin.listOffsets(Map.of(partition, which)).partitionResult(partition).get().offset();
    }

    static List<String> groups() throws Exception {
        return admin.listGroups(ListGroupsOptions.forConsumerGroups()).all().get().stream().map(GroupListing::groupId).toList();
    }

    static int members() throws Exception {
        return admin.describeConsumerGroups(List.of(QUERY)).all().get().get(QUERY).members().size();
    }

    // ---- checks

    static void expect(String what, Object wanted, Object found) {
        if (!wanted.equals(found)) throw new AssertionError(what + ": " + found + " instead of " + wanted);
    }

    /** For answers that may lag behind a change. */
    static void until(String what, Object wanted, Callable<?> call) throws Exception {
        Object found = null;
        for (long began = System.nanoTime(); System.nanoTime() - began < PATIENCE.toNanos(); Thread.sleep(500)) {
            try {
                found = call.call();
            } catch (ExecutionException e) {
                if (!(e.getCause() instanceof RetriableException)) throw e;
                found = e.getCause();
            }
            if (wanted.equals(found)) return;
        }
        expect(what, wanted, found);
    }

    /** The class of the call's exception, or null. */
    static Class<?> failure(Callable<?> call) {
        try {
            call.call();
            return null;
        } catch (Exception e) {
            return (e instanceof ExecutionException ? e.getCause() : e).getClass();
        }
    }
}
