/* Kafka's own client against a broker that wants logins, for ci_security: as secure.py.
 *
 *     Secure CA-FILE USER PASSWORD PROTOCOL=ADDRESS…
 *
 * With -Drenew=true it sends numbers instead, until something comes on its standard input, and prints how many. */
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class Secure {
    static Map<String, Object> options(String ca, String user, String password, String protocol, String address, String mechanism) {
        String module = mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram";
        Map<String, Object> o = new HashMap<>(Map.of("bootstrap.servers", address, "security.protocol", protocol, "sasl.mechanism", mechanism,
            "sasl.jaas.config", "org.apache.kafka.common.security." + module + "LoginModule required username=\"" + user + "\" password=\"" + password + "\";",
            "max.block.ms", "20000", "group.id", "secure"));
        if (protocol.endsWith("SSL")) o.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", ca));
        return o;
    }

    static String thereAndBack(String topic, Map<String, Object> o) throws Exception {
        try (var p = new KafkaProducer<>(o, new StringSerializer(), new StringSerializer())) {
            p.send(new ProducerRecord<>(topic, 0, null, "there and back")).get(30, TimeUnit.SECONDS);
        }
        try (var c = new KafkaConsumer<>(o, new StringDeserializer(), new StringDeserializer())) {
            c.assign(List.of(new TopicPartition(topic, 0)));
            c.seekToBeginning(c.assignment());
            for (int i = 0; i < 30; i++)
                for (var r : c.poll(Duration.ofSeconds(1))) return r.value();
        }
        return "nothing";
    }

    static void tell(String name, String topic, Map<String, Object> o, boolean right) {
        String found;
        try {
            found = thereAndBack(topic, o);
        } catch (Exception e) {
            found = String.valueOf(e);
        }
        boolean ok = right ? found.equals("there and back") : found.contains("Authentication failed");
        System.out.println(ok ? "ok " + name : "FAIL " + name + ": " + found);
    }

    static void keepSending(Map<String, Object> o) throws Exception {
        try (var p = new KafkaProducer<>(o, new StringSerializer(), new StringSerializer())) {
            int n = 0;
            for (; System.in.available() == 0; Thread.sleep(2)) p.send(new ProducerRecord<>("renewed", 0, null, "" + n++));
            System.out.println(n);
        }
    }

    public static void main(String[] a) throws Exception {
        if (Boolean.getBoolean("renew")) {
            keepSending(options(a[0], a[1], a[2], "SASL_SSL", a[3].split("=")[1], "SCRAM-SHA-512"));
            return;
        }
        for (int i = 3; i < a.length; i++) {
            String[] door = a[i].split("=");
            for (String mechanism : List.of("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"))
                tell(door[0] + " " + mechanism, "java-" + door[0] + "-" + mechanism, options(a[0], a[1], a[2], door[0], door[1], mechanism), true);
        }
        String[] door = a[3].split("=");
        tell("a wrong password", "java-nobody", options(a[0], a[1], a[2] + "?", door[0], door[1], "PLAIN"), false);
    }
}
