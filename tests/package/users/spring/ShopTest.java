package shop;

import static org.chronik.junit.FaultRule.api;
import static org.chronik.junit.Until.*;
import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.chronik.spring.*;
import org.junit.jupiter.api.*;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import org.springframework.test.annotation.DirtiesContext;

/** Tests as a user of the annotation writes them. ci_spring runs them, and expects one to fail. */
@SpringBootTest
@ChronikTest(topics = {"orders", "charges"})
class ShopTest {
    static final Duration PATIENCE = Duration.ofMinutes(2);

    @Autowired
    Chronik kafka;

    @RepeatedTest(2)
    void eachTestBeginsEmpty() {
        kafka.send("orders", Map.of("id", 1));
        kafka.waitFor("billing", DRAINED, PATIENCE);
        assertEquals(List.of("{\"id\":1}"), kafka.records("charges").stream().map(record -> record.value()).toList());
    }

    @Test
    void chaosFindsTheSecondCharge() {
        kafka.waitFor("billing", READY, 1, PATIENCE);
        kafka.chaos(7);
        kafka.send("orders", "tea");
        kafka.waitFor("billing", DRAINED, PATIENCE);

        assertEquals(1, kafka.report("charges").redelivered().size());
        assertEquals("tea", kafka.report("charges").duplicates().get(0).get("value"));
    }

    @Test
    void springsUtilitiesWork(@Autowired EmbeddedKafkaBroker embedded, @Autowired ConsumerFactory<?, ?> consumers) {
        assertEquals(kafka.schemaRegistryUrl(), consumers.getConfigurationProperties().get("schema.registry.url"));
        embedded.addTopics("refunds");
        assertNotNull(embedded.addTopicsWithResults("refunds").get("refunds"));
        kafka.send("refunds", "early");

        Map<String, Object> config = KafkaTestUtils.consumerProps("audit", "false", embedded);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            embedded.consumeFromAnEmbeddedTopic(consumer, true, "refunds");
            kafka.send("refunds", "late");
            assertEquals("late", KafkaTestUtils.getSingleRecord(consumer, "refunds").value());
        }
    }

    @Test
    void failsBecauseItsFaultNeverFires() {
        kafka.fault(api("Produce").topic("misspelt").drop());
    }

    @Nested
    @ChronikTest(topics = {"orders", "${shop.charges}"}, partitions = 2, nodes = 3, options = {"broker.id=0", "ssl.protocol=TLS"})
    class Cluster {
        @Test
        @DirtiesContext
        void survivesAMove(@Autowired Chronik cluster) {
            assertEquals(0, cluster.move("charges", 1, 0));
            cluster.send("orders", "tea");
            assertEquals(1, cluster.records("charges", 1, PATIENCE).size());
        }
    }
}
