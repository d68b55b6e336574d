import java.time.Duration;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts both Kafka modules of Testcontainers for Java. Prints each address, and goes on after a line of input. */
class Containers {
    public static void main(String[] arguments) throws Exception {
        DockerImageName image = DockerImageName.parse(arguments[0]);
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.withStartupTimeout(Duration.ofMinutes(5)).start();
            System.out.println(kafka.getBootstrapServers());
            System.in.read();
        }
        try (var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.withStartupTimeout(Duration.ofMinutes(5)).start();
            System.out.println(kafka.getBootstrapServers());
            System.in.read();
        }
    }
}
