import java.util.Scanner;
import org.apache.kafka.common.test.KafkaClusterTestKit;
import org.apache.kafka.common.test.TestKitNodes;

/** Each line of standard input is a number of nodes. It closes the last cluster, starts the next, and prints its address. 0 starts none. */
public final class TestKit {
    public static void main(String[] args) throws Exception {
        KafkaClusterTestKit cluster = null;

        for (Scanner input = new Scanner(System.in); input.hasNextInt(); ) {
            int nodes = input.nextInt();
            if (cluster != null) cluster.close();

            cluster = nodes > 0 ? start(nodes) : null;
            System.out.println("ready " + (cluster == null ? "" : cluster.bootstrapServers()));
        }

        if (cluster != null) cluster.close();
        System.exit(0);
    }

    private static KafkaClusterTestKit start(int nodes) throws Exception {
        TestKitNodes layout = new TestKitNodes.Builder().setCombined(true).setNumBrokerNodes(nodes).setNumControllerNodes(1).build();
        KafkaClusterTestKit cluster = new KafkaClusterTestKit.Builder(layout)
            .setConfigProp("offsets.topic.replication.factor", Integer.toString(nodes))
            .setConfigProp("offsets.topic.num.partitions", "3")
            .setConfigProp("group.initial.rebalance.delay.ms", "0")
            .build();

        cluster.format();
        cluster.startup();
        cluster.waitForReadyBrokers();
        return cluster;
    }
}
