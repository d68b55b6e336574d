/* Transactions: requests to Apache Kafka 4.4, most of them wrong on purpose; its answers are kafka-txn.txt.
 *
 *   java -cp KAFKA-JARS:CLASSES Txn HOST:PORT          on a broker that has just been started on an empty directory */
import com.fasterxml.jackson.databind.JsonNode;
import java.io.*;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData.*;
import org.apache.kafka.common.message.CreateTopicsRequestData.*;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.FetchRequestData.*;
import org.apache.kafka.common.message.MetadataRequestData.MetadataRequestTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData.*;
import org.apache.kafka.common.message.ProduceRequestData.*;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.*;
import org.apache.kafka.common.message.UpdateFeaturesRequestData.FeatureUpdateKey;
import org.apache.kafka.common.message.WriteTxnMarkersRequestData.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.coordinator.transaction.generated.*;

class Txn extends Wire {
    /** A producer with its transactional id. */
    record Producer(String id, long pid, short epoch) {
        Producer next(int n) { return new Producer(id, pid, (short) (epoch + n)); }
        Producer other() { return new Producer(id, pid + 1000000, epoch); }
    }

    static int count;
    static final long now = System.currentTimeMillis(); /* Kafka gives markers a segment of their own where records are older by a week */

    /* ---- requests ---- */

    static InitProducerIdRequestData init(String id, int timeout) {
        return new InitProducerIdRequestData().setTransactionalId(id).setTransactionTimeoutMs(timeout);
    }

    static InitProducerIdRequestData again(int v, Producer p) {
        InitProducerIdRequestData r = init(p.id, 60000);
        return v < 3 ? r : r.setProducerId(p.pid).setProducerEpoch(p.epoch);
    }

    static AddPartitionsToTxnTopicCollection topics(Object... pairs) {
        AddPartitionsToTxnTopicCollection c = new AddPartitionsToTxnTopicCollection();
        for (int i = 0; i < pairs.length; i += 2)
            c.add(new AddPartitionsToTxnTopic().setName((String) pairs[i]).setPartitions((List<Integer>) pairs[i + 1]));
        return c;
    }

    static AddPartitionsToTxnRequestData add(int v, Producer p, boolean verify, Object... pairs) {
        if (v < 4)
            return new AddPartitionsToTxnRequestData().setV3AndBelowTransactionalId(p.id).setV3AndBelowProducerId(p.pid)
                .setV3AndBelowProducerEpoch(p.epoch).setV3AndBelowTopics(topics(pairs));
        AddPartitionsToTxnTransactionCollection c = new AddPartitionsToTxnTransactionCollection();
        c.add(new AddPartitionsToTxnTransaction().setTransactionalId(p.id).setProducerId(p.pid).setProducerEpoch(p.epoch)
            .setVerifyOnly(verify).setTopics(topics(pairs)));
        return new AddPartitionsToTxnRequestData().setTransactions(c);
    }

    static AddOffsetsToTxnRequestData offsets(Producer p, String group) {
        return new AddOffsetsToTxnRequestData().setTransactionalId(p.id).setProducerId(p.pid).setProducerEpoch(p.epoch).setGroupId(group);
    }

    static EndTxnRequestData end(Producer p, boolean commit) {
        return new EndTxnRequestData().setTransactionalId(p.id).setProducerId(p.pid).setProducerEpoch(p.epoch).setCommitted(commit);
    }

    static TxnOffsetCommitRequestData commit(int v, Producer p, String group, String topic, int partition, long offset) {
        TxnOffsetCommitRequestTopic t = new TxnOffsetCommitRequestTopic().setPartitions(List.of(
            new TxnOffsetCommitRequestPartition().setPartitionIndex(partition).setCommittedOffset(offset).setCommittedMetadata("")));
        return new TxnOffsetCommitRequestData().setTransactionalId(p.id).setProducerId(p.pid).setProducerEpoch(p.epoch).setGroupId(group)
            .setTopics(List.of(v >= 6 ? t.setTopicId(ids.getOrDefault(topic, UNKNOWN)) : t.setName(topic)));
    }

    static ProduceRequestData produce(int v, Producer p, String topic, int partition, int sequence) {
        ProduceRequestData r = new ProduceRequestData().setTransactionalId(p.id).setAcks((short) -1).setTimeoutMs(5000);
        TopicProduceData t = new TopicProduceData().setPartitionData(List.of(new PartitionProduceData().setIndex(partition).setRecords(
            MemoryRecords.withTransactionalRecords(Compression.NONE, p.pid, p.epoch, sequence, new SimpleRecord(now, "k".getBytes(), "v".getBytes())))));
        r.topicData().add(v >= 13 ? t.setTopicId(ids.getOrDefault(topic, UNKNOWN)) : t.setName(topic));
        return r;
    }

    /* ---- steps, repeated while the transaction before is being completed or the coordinator loads ---- */

    static int error(JsonNode n) {
        for (Iterator<Map.Entry<String, JsonNode>> i = n.fields(); i.hasNext();) {
            Map.Entry<String, JsonNode> e = i.next();
            if (e.getKey().toLowerCase().endsWith("errorcode") && e.getValue().asInt() != 0) return e.getValue().asInt();
            if (e.getValue().isContainerNode() && error(e.getValue()) != 0) return error(e.getValue());
        }
        for (JsonNode item : n.isArray() ? n : List.<JsonNode>of()) if (error(item) != 0) return error(item);
        return 0;
    }

    static JsonNode must(ApiKeys api, int version, Message request) throws Exception {
        for (int i = 0; ; i++) {
            Object answer = call(api, version, request);
            int error = answer instanceof JsonNode n ? error(n) : -1;
            if (error == 0) return (JsonNode) answer;
            if (i == 300 || !Set.of(14, 15, 16, 19, 51).contains(error)) throw new IOException(api + ": " + answer);
            Thread.sleep(20);
        }
    }

    static Producer producer() throws Exception {
        String id = "p" + ++count;
        JsonNode n = must(ApiKeys.INIT_PRODUCER_ID, 4, init(id, 60000));
        return new Producer(id, n.get("producerId").asLong(), (short) n.get("producerEpoch").asInt());
    }

    static Producer open(Object... pairs) throws Exception {
        Producer p = producer();
        must(ApiKeys.ADD_PARTITIONS_TO_TXN, 3, add(3, p, false, pairs.length > 0 ? pairs : new Object[] {"t", List.of(0)}));
        return p;
    }

    static Producer over(boolean commit) throws Exception {
        Producer p = open();
        must(ApiKeys.END_TXN, 3, end(p, commit));
        must(ApiKeys.END_TXN, 3, end(p, commit)); /* until the markers are there */
        return p;
    }

    /* ---- the cases ---- */

    static void prepare() throws Exception {
        CreateTopicsRequestData r = new CreateTopicsRequestData().setTimeoutMs(10000);
        for (String name : new String[] {"t", "read"}) r.topics().add(new CreatableTopic().setName(name).setNumPartitions(3).setReplicationFactor((short) 1));
        for (JsonNode t : must(ApiKeys.CREATE_TOPICS, 7, r).get("topics")) ids.put(t.get("name").asText(), Uuid.fromString(t.get("topicId").asText()));
        epoch = must(ApiKeys.METADATA, 12, new MetadataRequestData().setTopics(List.of(new MetadataRequestTopic().setName("t"))))
            .get("topics").get(0).get("partitions").get(0).get("leaderEpoch").asInt();
        Producer nobody = new Producer("nobody", 5, (short) 0);
        show("before there are transactions", ApiKeys.END_TXN, 0, 5, v -> end(nobody, true));
        show("before there are transactions", ApiKeys.LIST_TRANSACTIONS, 0, 2, v -> new ListTransactionsRequestData());
        for (int type : new int[] {0, 1})
            must(ApiKeys.FIND_COORDINATOR, 3, new FindCoordinatorRequestData().setKey("x").setKeyType((byte) type));
        must(ApiKeys.OFFSET_FETCH, 7, new OffsetFetchRequestData().setGroupId("g"));
        producer();
        Thread.sleep(1000);
    }

    static void initCases() throws Exception {
        for (int timeout : new int[] {0, -1, 900000, 900001})
            show("timeout " + timeout, ApiKeys.INIT_PRODUCER_ID, 0, 5, v -> init("timeout" + timeout + "-" + v, timeout));
        show("the next producer", ApiKeys.INIT_PRODUCER_ID, 0, 5, v -> init(producer().id, 60000));
        show("itself again", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> again(v, producer()));
        show("itself, repeated", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> {
            Producer p = producer();
            must(ApiKeys.INIT_PRODUCER_ID, 4, again(4, p));
            return again(v, p);
        });
        show("one before", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> {
            Producer p = producer();
            must(ApiKeys.INIT_PRODUCER_ID, 4, init(p.id, 60000));
            return again(v, p);
        });
        show("a later epoch", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> again(v, producer().next(1)));
        show("another producer id", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> again(v, producer().other()));
        show("an id that is new, with a producer id", ApiKeys.INIT_PRODUCER_ID, 3, 5, v -> again(v, new Producer("new" + v, 7, (short) 3)));
        show("after a transaction", ApiKeys.INIT_PRODUCER_ID, 0, 5, v -> init(over(v % 2 == 0).id, 60000));
    }

    static void addCases() throws Exception {
        show("one", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer(), false, "t", List.of(0)));
        show("several", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer(), false, "t", List.of(0, 2), "read", List.of(1)));
        show("again", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, open(), false, "t", List.of(0)));
        show("nothing", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 3, v -> add(v, producer(), false));
        show("an unknown partition", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer(), false, "t", List.of(0, 9)));
        show("an unknown topic", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer(), false, "t", List.of(0), "nope", List.of(0)));
        show("an unknown id", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, new Producer("nobody", 5, (short) 0), false, "t", List.of(0)));
        show("an empty id", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, new Producer("", 5, (short) 0), false, "t", List.of(0)));
        show("another producer id", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer().other(), false, "t", List.of(0)));
        show("an earlier epoch", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer().next(-1), false, "t", List.of(0)));
        show("a later epoch", ApiKeys.ADD_PARTITIONS_TO_TXN, 0, 5, v -> add(v, producer().next(1), false, "t", List.of(0)));
        show("is it in", ApiKeys.ADD_PARTITIONS_TO_TXN, 4, 5, v -> add(v, open(), true, "t", List.of(0, 1)));
        show("is it in, without a transaction", ApiKeys.ADD_PARTITIONS_TO_TXN, 4, 5, v -> add(v, producer(), true, "t", List.of(0)));
        show("is it in, of an earlier epoch", ApiKeys.ADD_PARTITIONS_TO_TXN, 4, 5, v -> add(v, open().next(-1), true, "t", List.of(0)));
        show("a group", ApiKeys.ADD_OFFSETS_TO_TXN, 0, 4, v -> offsets(producer(), "g"));
        show("a group, of an unknown id", ApiKeys.ADD_OFFSETS_TO_TXN, 0, 4, v -> offsets(new Producer("nobody", 5, (short) 0), "g"));
        show("a group, of a later epoch", ApiKeys.ADD_OFFSETS_TO_TXN, 0, 4, v -> offsets(producer().next(1), "g"));
        show("a group without a name", ApiKeys.ADD_OFFSETS_TO_TXN, 0, 4, v -> offsets(producer(), ""));
    }

    static void endCases() throws Exception {
        for (boolean commit : new boolean[] {true, false}) {
            String how = commit ? "commit" : "abort";
            show(how, ApiKeys.END_TXN, 0, 5, v -> end(open(), commit));
            show(how + " without a transaction", ApiKeys.END_TXN, 0, 5, v -> end(producer(), commit));
            show(how + " again", ApiKeys.END_TXN, 0, 5, v -> end(over(commit), commit));
            show(how + " after the other", ApiKeys.END_TXN, 0, 5, v -> end(over(!commit), commit));
            show(how + " of an unknown id", ApiKeys.END_TXN, 0, 5, v -> end(new Producer("nobody", 5, (short) 0), commit));
            show(how + " of an empty id", ApiKeys.END_TXN, 0, 5, v -> end(new Producer("", 5, (short) 0), commit));
            show(how + " of another producer id", ApiKeys.END_TXN, 0, 5, v -> end(open().other(), commit));
            show(how + " of an earlier epoch", ApiKeys.END_TXN, 0, 5, v -> end(open().next(-1), commit));
            show(how + " of a later epoch", ApiKeys.END_TXN, 0, 5, v -> end(open().next(1), commit));
            show(how + " of the second version, again", ApiKeys.END_TXN, 5, 5, v -> {
                Producer p = open();
                must(ApiKeys.END_TXN, 5, end(p, commit));
                must(ApiKeys.INIT_PRODUCER_ID, 4, again(4, p.next(1)));
                Producer q = open();
                must(ApiKeys.END_TXN, 5, end(q, commit));
                must(ApiKeys.END_TXN, 5, end(q, commit));
                return end(q, commit);
            });
        }
    }

    static void produceCases() throws Exception {
        exactOffsets = false;
        show("within a transaction", ApiKeys.PRODUCE, 3, 13, v -> produce(v, open(), "t", 0, 0));
        show("not added", ApiKeys.PRODUCE, 3, 13, v -> produce(v, open(), "t", 1, 0));
        show("without a transaction", ApiKeys.PRODUCE, 3, 13, v -> produce(v, producer(), "t", 0, 0));
        show("of an unknown id", ApiKeys.PRODUCE, 3, 13, v -> produce(v, new Producer("nobody", 123456, (short) 0), "t", 0, 0));
        show("of another producer id", ApiKeys.PRODUCE, 3, 13, v -> produce(v, open().other(), "t", 0, 0));
        show("of an earlier epoch", ApiKeys.PRODUCE, 3, 13, v -> {
            Producer p = producer();
            must(ApiKeys.INIT_PRODUCER_ID, 4, init(p.id, 60000));
            return produce(v, p, "t", 0, 0);
        });
        show("after its end", ApiKeys.PRODUCE, 3, 13, v -> produce(v, over(true), "t", 0, 0));
    }

    static void offsetCases() throws Exception {
        show("offsets within a transaction", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> {
            Producer p = producer();
            must(ApiKeys.ADD_OFFSETS_TO_TXN, 3, offsets(p, "a" + v));
            return commit(v, p, "a" + v, "t", 0, 5);
        });
        show("offsets, not added", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> commit(v, producer(), "b" + v, "t", 0, 5));
        show("offsets of an unknown id", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> commit(v, new Producer("nobody", 123456, (short) 0), "b" + v, "t", 0, 5));
        show("offsets of a later epoch", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> {
            Producer p = producer();
            must(ApiKeys.ADD_OFFSETS_TO_TXN, 3, offsets(p, "c" + v));
            return commit(v, p.next(1), "c" + v, "t", 0, 5);
        });
        show("offsets of an unknown topic", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> commit(v, producer(), "d" + v, "nope", 0, 5));
        show("offsets of a generation that is not", ApiKeys.TXN_OFFSET_COMMIT, 3, 6, v -> {
            Producer p = producer();
            must(ApiKeys.ADD_OFFSETS_TO_TXN, 3, offsets(p, "e" + v));
            return commit(v, p, "e" + v, "t", 0, 5).setGenerationIdOrMemberEpoch(3).setMemberId("m");
        });
        show("offsets with much metadata", ApiKeys.TXN_OFFSET_COMMIT, 0, 6, v -> {
            Producer p = producer();
            must(ApiKeys.ADD_OFFSETS_TO_TXN, 3, offsets(p, "g" + v));
            TxnOffsetCommitRequestData r = commit(v, p, "g" + v, "t", 0, 5);
            r.topics().get(0).partitions().get(0).setCommittedMetadata("m".repeat(5000));
            return r;
        });
        for (boolean commit : new boolean[] {true, false}) {
            Producer p = producer();
            String group = "f" + commit;
            must(ApiKeys.ADD_OFFSETS_TO_TXN, 3, offsets(p, group));
            must(ApiKeys.TXN_OFFSET_COMMIT, 3, commit(3, p, group, "t", 0, 5));
            show("offsets that are not decided, stable", ApiKeys.OFFSET_FETCH, 7, 7, v -> stored(group).setRequireStable(true));
            show("offsets that are not decided", ApiKeys.OFFSET_FETCH, 7, 7, v -> stored(group));
            must(ApiKeys.END_TXN, 3, end(p, commit));
            must(ApiKeys.END_TXN, 3, end(p, commit));
            show("offsets, " + (commit ? "committed" : "aborted"), ApiKeys.OFFSET_FETCH, 7, 7, v -> stored(group).setRequireStable(true));
        }
    }

    static OffsetFetchRequestData stored(String group) {
        return new OffsetFetchRequestData().setGroupId(group).setTopics(List.of(new OffsetFetchRequestTopic().setName("t").setPartitionIndexes(List.of(0, 1))));
    }

    static FetchRequestData fetch(int isolation, long offset) {
        return new FetchRequestData().setMaxWaitMs(0).setMinBytes(0).setMaxBytes(1000000).setIsolationLevel((byte) isolation).setTopics(List.of(new FetchTopic()
            .setTopic("read").setPartitions(List.of(new FetchPartition().setPartition(0).setFetchOffset(offset).setPartitionMaxBytes(1000000)))));
    }

    /** Committed, aborted and open ones, one after the other and within each other. */
    static void readCases() throws Exception {
        exactOffsets = true;
        Producer[] p = new Producer[4];
        for (int i = 0; i < 4; i++) p[i] = open("read", List.of(0));
        for (int sequence = 0; sequence < 2; sequence++)
            for (int i = 0; i < 4; i++) must(ApiKeys.PRODUCE, 9, produce(9, p[i], "read", 0, sequence));
        for (int i = 0; i < 3; i++) {
            must(ApiKeys.END_TXN, 3, end(p[i], i == 1));
            must(ApiKeys.END_TXN, 3, end(p[i], i == 1));
        }
        for (int isolation = 0; isolation < 2; isolation++) {
            int level = isolation;
            for (long offset : new long[] {0, 2, 3, 9, 11})
                show("isolation " + level + " from " + offset, ApiKeys.FETCH, 4, 12, v -> fetch(level, offset));
            show("isolation " + level, ApiKeys.LIST_OFFSETS, 2, 7, v -> new ListOffsetsRequestData().setReplicaId(-1).setIsolationLevel((byte) level)
                .setTopics(List.of(new ListOffsetsRequestData.ListOffsetsTopic().setName("read").setPartitions(List.of(
                    new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(0).setTimestamp(-1))))));
        }
        show("producers", ApiKeys.DESCRIBE_PRODUCERS, 0, 0, v -> {
            DescribeProducersRequestData r = new DescribeProducersRequestData();
            r.topics().add(new DescribeProducersRequestData.TopicRequest().setName("read").setPartitionIndexes(List.of(0)));
            return r;
        });
        must(ApiKeys.END_TXN, 3, end(p[3], true));
        must(ApiKeys.END_TXN, 3, end(p[3], true));
        show("isolation 1, all decided", ApiKeys.FETCH, 4, 12, v -> fetch(1, 0));
    }

    static void lookCases() throws Exception {
        Producer one = open("t", List.of(0, 2), "read", List.of(1)), two = over(true), three = producer();
        show("open, over, new, unknown, empty", ApiKeys.DESCRIBE_TRANSACTIONS, 0, 0, v ->
            new DescribeTransactionsRequestData().setTransactionalIds(List.of(one.id, two.id, three.id, "nobody", "")));
        show("an unknown state", ApiKeys.LIST_TRANSACTIONS, 0, 2, v -> new ListTransactionsRequestData().setStateFilters(List.of("Odd")));
        show("by producer", ApiKeys.LIST_TRANSACTIONS, 0, 2, v -> new ListTransactionsRequestData().setProducerIdFilters(List.of(one.pid, two.pid)));
        show("by producer and state", ApiKeys.LIST_TRANSACTIONS, 0, 2, v ->
            new ListTransactionsRequestData().setProducerIdFilters(List.of(one.pid, two.pid)).setStateFilters(List.of("Ongoing")));
        show("the topic of transactions", ApiKeys.METADATA, 12, 12, v -> new MetadataRequestData().setAllowAutoTopicCreation(false)
            .setTopics(List.of(new MetadataRequestTopic().setName("__transaction_state"))));
        show("the topic of transactions", ApiKeys.DESCRIBE_CONFIGS, 4, 4, v -> new DescribeConfigsRequestData().setResources(List.of(new DescribeConfigsResource()
            .setResourceType((byte) 2).setResourceName("__transaction_state").setConfigurationKeys(List.of("cleanup.policy", "compression.type", "segment.bytes")))));
        records(List.of(one.id, two.id, three.id));
        expressions();
    }

    /** Each answer names ids of this list alone. */
    static void expressions() throws Exception {
        List<Long> producers = new ArrayList<>();
        for (String id : List.of("orders-1", "orders-22", "Orders.3", "a{,2}", "zwölf [&]", "two\nlines", "\013"))
            producers.add(must(ApiKeys.INIT_PRODUCER_ID, 4, init(id, 60000)).get("producerId").asLong());
        String[] all = {"", "orders", "orders-.*", "orders-\\d", "orders-\\d{2,}", "^orders-1$", "\\Aorders-1\\z", ".*", "(?s).*s", ".*?2+?", "orders-(1|22)|x", "(((((((((((o)))))))))))r.*",
            "(?i)ORDERS.\\d", "(?i:O)rders.*", "(?i)o(?-i)RDERS.*", "((?i)o)RDERS.*", "(?i)[n-p]rders.*", "(?i)[^o].*", "(?U)o.*", "(?m)two$\\n^lines", "two$\\n^lines", "(?P<name>o).*", "(?<name>O).*",
            "[[:upper:]][[:alpha:]]+[[:punct:]][[:digit:]]", "[[:^lower:]].*", "zw.lf\\s[[]&]", "zw\\x{f6}lf.*", "\\x4frders.*", "\\117rders.*", "\\QOrders.\\E3", "\\Qorders-2\\E+", "\\Qa{,2}", "a{,2}",
            "orders\\b.*", "order\\B.*", "order\\b.*", "\\s", "\\v", "[[:space:]]", "[]o].*", "\\W", "(.*)*(.*)*(.*)*x", "\\pL+-1",
            "(", ")", "[", "*", "a**", "a++", "a{2,1}", "a{1001}", "[z-a]", "\\", "\\1", "\\e", "\\x4", "(?=a)", "(?x)", "(?-)", "(?P<>a)", "[[:odd:]]"};
        for (String e : all)
            show("expression '" + e + "'", ApiKeys.LIST_TRANSACTIONS, 2, 2, v -> new ListTransactionsRequestData().setProducerIdFilters(producers).setTransactionalIdPattern(e));
        show("a wrong expression and an unknown state", ApiKeys.LIST_TRANSACTIONS, 2, 2, v -> new ListTransactionsRequestData().setStateFilters(List.of("Odd", "Empty")).setTransactionalIdPattern("("));
    }

    /** What is stored of these ids, as Kafka's own classes read it. */
    static void records(List<String> wanted) throws Exception {
        Map<String, List<String>> found = new TreeMap<>();
        for (int partition = 0; partition < 50; partition++) {
            int at = partition;
            ByteBuffer b = exchange(ApiKeys.FETCH, (short) 12, body(new FetchRequestData().setMaxWaitMs(0).setMaxBytes(10000000).setTopics(List.of(new FetchTopic()
                .setTopic("__transaction_state").setPartitions(List.of(new FetchPartition().setPartition(at).setPartitionMaxBytes(10000000))))), (short) 12));
            FetchResponseData answer = new FetchResponseData(new ByteBufferAccessor(b), (short) 12);
            for (var r : ((MemoryRecords) answer.responses().get(0).partitions().get(0).records()).records()) {
                TransactionLogKey key = new TransactionLogKey(new ByteBufferAccessor(r.key().duplicate().position(2)), (short) 0);
                if (!wanted.contains(key.transactionalId())) continue;
                short version = r.value().getShort(r.value().position());
                TransactionLogValue value = new TransactionLogValue(new ByteBufferAccessor(r.value().duplicate().position(r.value().position() + 2)), version);
                value.unknownTaggedFields().clear(); /* ours */
                if (value.previousProducerId() == value.producerId()) value.setPreviousProducerId(-1); /* Kafka says so of new ones */
                value.setTransactionLastUpdateTimestampMs(0).setTransactionStartTimestampMs(Math.min(value.transactionStartTimestampMs(), 0));
                if (value.transactionPartitions() != null) {
                    value.transactionPartitions().sort(Comparator.comparing(TransactionLogValue.PartitionsSchema::topic));
                    value.transactionPartitions().forEach(t -> t.setPartitionIds(t.partitionIds().stream().sorted().toList()));
                }
                found.computeIfAbsent(key.transactionalId(), k -> new ArrayList<>()).add(version + " " + plain("", TransactionLogValueJsonConverter.write(value, version)));
            }
        }
        int n = 0;
        for (String id : wanted) {
            n++;
            int i = 0;
            for (String line : found.getOrDefault(id, List.of())) System.out.println("Fetch 12-12 stored of id " + n + ", " + i++ + ": " + line);
        }
    }

    static WriteTxnMarkersRequestData marker(int v, Producer p, int coordinator, int version, boolean commit, String topic, Integer... partitions) {
        WritableTxnMarker m = new WritableTxnMarker().setProducerId(p.pid).setProducerEpoch(p.epoch).setTransactionResult(commit).setCoordinatorEpoch(coordinator)
            .setTopics(List.of(new WritableTxnMarkerTopic().setName(topic).setPartitionIndexes(List.of(partitions))));
        return new WriteTxnMarkersRequestData().setMarkers(List.of(v < 2 ? m : m.setTransactionVersion((byte) version)));
    }

    /** What an administrator does about a transaction that hangs. */
    static void markerCases() throws Exception {
        for (int end = 0; end < 3; end++) {
            int how = end;
            show("a marker " + List.of("that aborts", "that commits", "of an epoch before").get(end), ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> {
                Producer p = producer();
                must(ApiKeys.ADD_PARTITIONS_TO_TXN, 3, add(3, p, false, "t", List.of(0)));
                must(ApiKeys.PRODUCE, 11, produce(11, p, "t", 0, 0));
                if (how == 2) must(ApiKeys.WRITE_TXN_MARKERS, 1, marker(1, p.next(1), 0, 0, false, "t", 0));
                return marker(v, p, 0, 0, how == 1, "t", 0);
            });
        }
        show("a late marker, transaction.version 2", ApiKeys.WRITE_TXN_MARKERS, 2, 2, v -> {
            Producer p = producer();
            must(ApiKeys.ADD_PARTITIONS_TO_TXN, 3, add(3, p, false, "t", List.of(0)));
            must(ApiKeys.PRODUCE, 11, produce(11, p, "t", 0, 0));
            return marker(v, p, 0, 2, false, "t", 0);
        });
        show("a marker of a later epoch", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> marker(v, producer().next(3), 0, 2, false, "t", 0, 1));
        show("a marker without a transaction", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> marker(v, producer(), 0, 0, false, "t", 0, 1));
        show("a marker of nobody", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> marker(v, new Producer("nobody", 5123456, (short) 2), 0, 0, false, "t", 0));
        show("a marker for no topic", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> marker(v, producer(), 0, 0, false, "nope", 0));
        show("a marker for no partition", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> marker(v, producer(), 0, 0, false, "t", 0, 77, 1));
        show("a marker of an earlier coordinator", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> {
            Producer p = producer();
            must(ApiKeys.WRITE_TXN_MARKERS, 1, marker(1, p, 9, 0, false, "t", 0));
            return marker(v, p, 8, 0, false, "t", 0);
        });
        show("no markers", ApiKeys.WRITE_TXN_MARKERS, 1, 2, v -> new WriteTxnMarkersRequestData());
    }

    static FeatureUpdateKey version(int level, int type) {
        return new FeatureUpdateKey().setFeature("transaction.version").setMaxVersionLevel((short) level).setUpgradeType((byte) type);
    }

    static void feature(String name, boolean validate, FeatureUpdateKey... keys) throws Exception {
        for (int version = 1; version <= 2; version++) {
            show(name, ApiKeys.UPDATE_FEATURES, version, version, v -> {
                UpdateFeaturesRequestData r = new UpdateFeaturesRequestData().setTimeoutMs(5000).setValidateOnly(validate);
                for (FeatureUpdateKey k : keys) r.featureUpdates().add(k.duplicate());
                return r;
            });
            ByteBuffer b = exchange(ApiKeys.API_VERSIONS, (short) 4, body(new ApiVersionsRequestData().setClientSoftwareName("a").setClientSoftwareVersion("1"), (short) 4));
            ApiVersionsResponseData answer = new ApiVersionsResponseData(new ByteBufferAccessor(b), (short) 4);
            var level = answer.finalizedFeatures().find("transaction.version");
            var range = answer.supportedFeatures().find("transaction.version");
            System.out.println("ApiVersions 4-4 after " + name + ", " + version + ": " + level + " of " + range);
        }
    }

    static void featureCases() throws Exception {
        feature("the level that it has", false, version(2, 1));
        feature("a level above the newest", false, version(3, 1));
        feature("a lower level, as an upgrade", false, version(1, 1));
        feature("a lower level, checked only", true, version(1, 2));
        feature("a lower level", false, version(1, 2));
        feature("level 0", false, version(0, 2));
        feature("a higher level, as a downgrade", false, version(1, 2));
        feature("a higher level, unsafe", false, version(1, 3));
        feature("level 1", false, version(1, 1));
        feature("a lower level, unsafe", false, version(0, 3));
        feature("with an unknown one", false, version(2, 1), new FeatureUpdateKey().setFeature("no.such.feature").setMaxVersionLevel((short) 1).setUpgradeType((byte) 1));
        feature("negative", false, version(-1, 2));
        feature("an unknown kind", false, version(2, 9));
        feature("level 2", false, version(2, 1));
    }

    /** Times, and the coordinator's epoch, are different each time: that there are some is not. */
    static void plainTimes(JsonNode n) {
        for (JsonNode item : n) plainTimes(item);
        if (!(n instanceof com.fasterxml.jackson.databind.node.ObjectNode o)) return;
        for (String name : List.of("lastTimestamp", "transactionStartTimeMs", "coordinatorEpoch"))
            if (o.has(name) && o.get(name).asLong() >= 0) o.put(name, "some");
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        more = (m, shown) -> plainTimes(shown);
        UNORDERED.addAll(List.of("resultsByTopicV3AndBelow", "resultsByPartition", "topicResults", "transactionStates", "partitions", "abortedTransactions"));
        prepare();
        initCases();
        addCases();
        endCases();
        produceCases();
        offsetCases();
        readCases();
        lookCases();
        markerCases();
        featureCases();
    }
}
