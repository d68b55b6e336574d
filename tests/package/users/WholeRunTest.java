import static org.chronik.junit.FaultRule.api;
import static org.junit.jupiter.api.Assertions.*;

import java.util.*;
import java.util.concurrent.*;
import org.chronik.junit.*;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Each test has a new extension, and all share one broker. Two of them must fail: ci_junit reads their output. */
@TestMethodOrder(MethodOrderer.MethodName.class)
class WholeRunTest {
    @RegisterExtension
    ChronikExtension kafka = new ChronikExtension().shared();

    @Test
    void aKillsItsBroker() {
        kafka.send("orders", "x");
        kafka.broker().kill();
    }

    @Test
    void bHasAnUnfiredFault() {
        kafka.fault(api("Produce").topic("misspelt").drop());
    }

    @Test
    void cFailsInChaos() {
        kafka.chaos(7);
        fail("on purpose");
    }

    @Test
    void dFindsItEmpty() {
        assertEquals(List.of(), kafka.records("orders"));
        assertEquals(1, kafka.send("orders", "y"));

        Executor parallel = task -> new Thread(task).start();
        Throwable refusal = assertThrows(CompletionException.class, CompletableFuture.runAsync(kafka.broker()::beginTest, parallel)::join);
        assertTrue(refusal.getMessage().contains("Another test is using this broker"));
        assertEquals(1, kafka.records("orders").size());
    }

    /** The JVM dies without its shutdown hooks. */
    public static void main(String[] unused) {
        new Broker(1, Map.of()).send("orders", "x");
        Runtime.getRuntime().halt(0);
    }
}
