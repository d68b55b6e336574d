import static org.chronik.junit.FaultRule.api;
import static org.junit.jupiter.api.Assertions.*;

import org.chronik.junit.ChronikExtension;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The forms that the manual names, with nothing that JUnit 5.1 lacks. Three tests must fail: test_java_versions.py reads their output. */
class FormsTest {
    @RegisterExtension
    ChronikExtension own = new ChronikExtension();

    @RegisterExtension
    ChronikExtension shared = new ChronikExtension().shared();

    @RegisterExtension
    static ChronikExtension cluster = new ChronikExtension().withNodes(3);

    @RepeatedTest(2)
    void beginsEmpty() {
        assertEquals(0, own.send("orders", "key", "tea"));
        shared.send("orders", "key", "tea");
        assertEquals(1, shared.records("orders").size());
    }

    @Test
    void hasThreeNodes() {
        assertEquals(3, cluster.bootstrapServers().split(",").length);
    }

    @Test
    void failsWithAnUnfiredFault() {
        shared.fault(api("Produce").topic("misspelt").drop());
    }

    @Test
    void failsAfterIdleChaos() {
        own.chaos(7);
    }

    @Test
    void failsThoughItClosesItsBroker() {
        own.fault(api("Produce").topic("closed-early").drop());
        own.broker().close();
    }
}
