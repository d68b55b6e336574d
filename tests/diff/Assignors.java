/* Compares the broker's assignors with Apache Kafka's classes, on random groups whose members join, leave and subscribe anew.
 * Both begin with the broker's last target. `range` must be equal. `uniform` must be at least as balanced, by the sum of
 * the squares of the loads; where it is just as balanced, it must not move more partitions.
 *
 *   java -cp KAFKA-JARS:CLASSES Assignors HOST:PORT GROUPS */
import static org.apache.kafka.common.protocol.ApiKeys.*;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.coordinator.group.api.assignor.*;
import org.apache.kafka.coordinator.group.assignor.*;
import org.apache.kafka.coordinator.group.modern.*;

class Assignors extends Consumers implements SubscribedTopicDescriber {
    static final int[] SIZES = {1, 2, 3, 7, 12, 12, 30};
    static final Random random = new Random(848);
    static final Map<Uuid, Integer> sizes = new HashMap<>();
    static int compared, moreBalanced, fewerMoves;

    record Place(Uuid topic, int partition) { }

    public int numPartitions(Uuid topic) { return sizes.get(topic); }

    public Set<String> racksForPartition(Uuid topic, int partition) { return Set.of(); }

    /** Instance ids have another order than member ids. */
    static String instance(String member) { return member.hashCode() % 3 == 0 ? "i" + (10000 - member.hashCode()) : null; }

    static List<String> someTopics() {
        List<String> all = new ArrayList<>(new TreeSet<>(ids.keySet()));
        Collections.shuffle(all, random);
        return all.subList(0, 1 + random.nextInt(all.size()));
    }

    static void require(boolean holds, Object why) { if (!holds) throw new AssertionError(group + ": " + why); }

    static Map<Place, String> ours(Map<String, List<String>> subscriptions) throws Exception {
        Map<Place, String> owners = new HashMap<>();
        for (JsonNode m : ((JsonNode) call(CONSUMER_GROUP_DESCRIBE, 1, description())).at("/groups/0/members"))
            for (JsonNode t : m.at("/targetAssignment/topicPartitions")) {
                String member = m.get("memberId").asText(), topic = t.get("topicName").asText();
                require(subscriptions.get(member).contains(topic), "a topic is not subscribed");
                for (JsonNode p : t.get("partitions")) require(owners.put(new Place(ids.get(topic), p.asInt()), member) == null, "two owners");
            }
        return owners;
    }

    static Map<Place, String> kafkas(PartitionAssignor assignor, Map<String, List<String>> subscriptions, Map<Place, String> old) {
        Map<String, MemberSubscriptionAndAssignmentImpl> specs = new HashMap<>();
        Map<Uuid, Map<Integer, String>> inverted = new HashMap<>();
        subscriptions.forEach((member, topics) -> {
            Map<Uuid, Set<Integer>> has = new HashMap<>();
            old.forEach((place, owner) -> {
                if (!owner.equals(member)) return;
                has.computeIfAbsent(place.topic, t -> new HashSet<>()).add(place.partition);
                inverted.computeIfAbsent(place.topic, t -> new HashMap<>()).put(place.partition, member);
            });
            specs.put(member, new MemberSubscriptionAndAssignmentImpl(Optional.empty(), Optional.ofNullable(instance(member)),
                new HashSet<>(topics.stream().map(ids::get).toList()), new Assignment(has)));
        });
        boolean equal = subscriptions.values().stream().map(HashSet::new).distinct().count() == 1;
        Map<Place, String> owners = new HashMap<>();
        assignor.assign(new GroupSpecImpl(specs, equal ? SubscriptionType.HOMOGENEOUS : SubscriptionType.HETEROGENEOUS, inverted), new Assignors())
            .members().forEach((member, a) -> a.partitions().forEach((t, numbers) -> numbers.forEach(p -> owners.put(new Place(t, p), member))));
        return owners;
    }

    static int squares(Map<Place, String> owners) { return owners.values().stream().mapToInt(m -> Collections.frequency(owners.values(), m)).sum(); }

    static long kept(Map<Place, String> owners, Map<Place, String> old) { return owners.entrySet().stream().filter(old.entrySet()::contains).count(); }

    static void compare(PartitionAssignor assignor, List<String> common) throws Exception {
        TreeMap<String, List<String>> subscriptions = new TreeMap<>();
        Map<Place, String> old = Map.of();
        for (int step = 0; step < 25; step++) {
            String member = "m" + random.nextInt(10);
            if (subscriptions.size() > 1 && random.nextBoolean() && subscriptions.remove(member) != null) {
                call(CONSUMER_GROUP_HEARTBEAT, 1, as(member, -1));
                member = subscriptions.firstKey(); /* its heartbeat makes the target */
            } else {
                subscriptions.put(member, common != null ? common : someTopics());
            }
            call(CONSUMER_GROUP_HEARTBEAT, 1,
                joining(member).setInstanceId(instance(member)).setSubscribedTopicNames(subscriptions.get(member)).setServerAssignor(assignor.name()));
            Map<Place, String> ours = ours(subscriptions), kafkas = kafkas(assignor, subscriptions, old);
            require(ours.keySet().equals(kafkas.keySet()), "other partitions are assigned");
            require(assignor instanceof UniformAssignor || ours.equals(kafkas), "the ranges differ");
            require(squares(ours) <= squares(kafkas), "less balanced");
            require(squares(ours) < squares(kafkas) || kept(ours, old) >= kept(kafkas, old), "more partitions move");
            compared++;
            if (squares(ours) < squares(kafkas)) moreBalanced++;
            if (kept(ours, old) > kept(kafkas, old)) fewerMoves++;
            old = ours;
        }
    }

    public static void main(String[] args) throws Exception {
        begin(args);
        for (int i = 0; i < SIZES.length; i++) {
            create("t" + i, SIZES[i]);
            sizes.put(ids.get("t" + i), SIZES[i]);
        }
        coordinator();
        for (int n = 0; n < Integer.parseInt(args[1]); n++) {
            group = "g" + n;
            compare(n % 4 == 0 ? new RangeAssignor() : new UniformAssignor(), n % 3 == 0 ? someTopics() : null);
        }
        System.out.printf("%d targets; %d are more balanced than Kafka's, and %d move fewer partitions%n", compared, moreBalanced, fewerMoves);
    }
}
