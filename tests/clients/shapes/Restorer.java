// The application on Kafka Streams of ../test_shapes.py, which describes its arguments and output.
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

public class Restorer {
    public static void main(String[] args) {
        var text = Serdes.String();
        var topology = new Topology();
        for (String name : List.of(args).subList(1, args.length)) {
            topology.addSource("from-" + name, text.deserializer(), text.deserializer(), name)
                .addProcessor("look-up-" + name, () -> new LookUp(name), "from-" + name)
                .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(name), text, text), "look-up-" + name);
        }

        var options = new Properties();
        options.put("bootstrap.servers", args[0]);
        options.put("application.id", "app");
        options.put("state.dir", "state");
        options.put("processing.guarantee", "exactly_once_v2");
        new KafkaStreams(topology, options).start();
    }

    static class LookUp extends ContextualProcessor<String, String, Void, Void> {
        final String name;

        LookUp(String name) {
            this.name = name;
        }

        @Override
        public void process(Record<String, String> input) {
            KeyValueStore<String, String> store = context().getStateStore(name);
            System.out.println(name + " " + input.value() + " " + store.get(input.value()));
        }
    }
}
