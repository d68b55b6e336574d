// Kafka's client and Spring, each as a member of a consumer group and of a share group. test_groups.py describes the arguments and the output.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.kafka.core.*;
import org.springframework.kafka.listener.*;

public class Members {
    static final Duration POLL = Duration.ofMillis(100);
    static String address;

    public static void main(String[] argv) throws Exception {
        address = argv[0];
        List<MessageListenerContainer> containers = List.of(springReader(), springWorker());
        containers.forEach(MessageListenerContainer::start);
        var explicit = config("java", "workers");
        explicit.put("share.acknowledgement.mode", "explicit");
        try (var reader = new KafkaConsumer<String, String>(readerConfig("java")); var worker = new KafkaShareConsumer<String, String>(explicit)) {
            reader.subscribe(new SubscriptionPattern("ev.*"));
            worker.subscribe(List.of("events"));
            while (System.in.available() == 0) {
                for (var record : reader.poll(POLL)) tell("java", "read", record);
                for (var record : worker.poll(POLL)) worker.acknowledge(record, work("java", record));
            }
        } finally {
            containers.forEach(MessageListenerContainer::stop);
        }
    }

    static MessageListenerContainer springReader() {
        var properties = new ContainerProperties("events");
        properties.setMessageListener((MessageListener<String, String>) record -> tell("spring", "read", record));
        return new KafkaMessageListenerContainer<>(new DefaultKafkaConsumerFactory<>(readerConfig("spring")), properties);
    }

    static MessageListenerContainer springWorker() {
        var properties = new ContainerProperties("events");
        properties.setShareAckMode(ContainerProperties.ShareAckMode.MANUAL);
        properties.setMessageListener((AcknowledgingShareConsumerAwareMessageListener<String, String>) (record, answer, consumer) -> {
            switch (work("spring", record)) {
                case REJECT -> answer.reject();
                case RELEASE -> answer.release();
                default -> answer.acknowledge();
            }
        });
        var container = new ShareKafkaMessageListenerContainer<>(new DefaultShareConsumerFactory<>(config("spring", "workers")), properties);
        container.setBeanName("spring");
        return container;
    }

    static AcknowledgeType work(String client, ConsumerRecord<String, String> record) {
        boolean bad = record.value().startsWith("bad"), again = record.value().startsWith("retry") && record.deliveryCount().orElseThrow() == 1;
        tell(client, bad ? "rejected" : again ? "released" : "accepted", record);
        return bad ? AcknowledgeType.REJECT : again ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }

    static void tell(String client, String verb, ConsumerRecord<String, String> record) {
        System.out.print(client + " " + verb + " " + record.value() + "\n"); // one write: other processes share the file
    }

    static Map<String, Object> readerConfig(String client) {
        var config = config(client, "readers");
        config.putAll(Map.of("group.protocol", "consumer", "auto.offset.reset", "earliest", "auto.commit.interval.ms", 500));
        return config;
    }

    static Map<String, Object> config(String client, String group) {
        return new HashMap<>(Map.of("bootstrap.servers", address, "group.id", group, "client.id", client,
            "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
    }
}
