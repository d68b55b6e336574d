package shop;

import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** Charges each order that it reads, so a redelivered one is charged twice. */
@SpringBootApplication
public class Billing {
    private final KafkaTemplate<String, String> kafka;

    Billing(KafkaTemplate<String, String> kafka) {
        this.kafka = kafka;
    }

    @KafkaListener(id = "billing", topics = "orders")
    void charge(String order) {
        kafka.send("charges", order).join();
    }
}
