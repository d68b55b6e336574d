/* Kafka's producer, or Spring's KafkaTemplate, for test_tokens.py. It produces numbers to the topic NAME until a line comes on standard input, and
 * prints how many.
 *
 *   Bearer NAME BROKERS TOKEN_URL     with OAUTHBEARER; the name spring chooses Spring
 *   Bearer NAME BROKERS ID PASSWORD   with a delegation token
 *   Bearer                            prints the APIs of Kafka's broker */
import java.util.*;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.*;

class Bearer {
    static final String SECURITY = "org.apache.kafka.common.security.";

    static Map<String, Object> login(String[] args) {
        if (args.length > 3) return Map.of("sasl.mechanism", "SCRAM-SHA-256", "sasl.jaas.config",
            SECURITY + "scram.ScramLoginModule required username=\"%s\" password=\"%s\" tokenauth=\"true\";".formatted(args[2], args[3]));
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", args[2]);
        return Map.of("sasl.mechanism", "OAUTHBEARER", "sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;",
            "sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler", "sasl.oauthbearer.token.endpoint.url", args[2],
            "sasl.oauthbearer.client.credentials.client.id", args[0], "sasl.oauthbearer.client.credentials.client.secret", "secret",
            "sasl.login.refresh.window.factor", "0.5");
    }

    static void produce(Function<String, Future<?>> send) throws Exception {
        int n = 0;
        do {
            send.apply("" + n++).get();
            Thread.sleep(100);
        } while (System.in.available() == 0);
        System.out.println(n);
    }

    public static void main(String[] args) throws Exception {
        if (args.length == 0) {
            for (ApiKeys api : ApiKeys.brokerApis()) System.out.println(api.name() + " " + api.oldestVersion() + "-" + api.latestVersion());
            return;
        }
        /* The client never refreshes a first token that expires while it loads these classes. */
        new com.fasterxml.jackson.databind.ObjectMapper().readTree("{\"a\":1}");
        Map<String, Object> config = new HashMap<>(login(args));
        config.putAll(Map.of("client.id", args[0], "bootstrap.servers", args[1], "security.protocol", "SASL_PLAINTEXT",
            "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class));
        if (args[0].equals("spring")) {
            var factory = new DefaultKafkaProducerFactory<String, String>(config);
            var template = new KafkaTemplate<>(factory);
            produce(value -> template.send(args[0], value));
            factory.destroy();
        } else {
            try (var producer = new KafkaProducer<String, String>(config)) {
                produce(value -> producer.send(new ProducerRecord<>(args[0], value)));
            }
        }
    }
}
