package org.chronik.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;

/**
 * One node, or a cluster on this machine. Nodes have the ids 1, 2, 3 and so on, unless {@code node.id} names another first one.
 * A method that is given no ids acts on all nodes. Data and addresses last until {@link #close}.
 * The process behind it is {@code chronikd test}: see chronikd(1).
 */
public final class Broker implements Controls, AutoCloseable {
    private static final int PATIENCE_MS = 420_000; // the longest wait that the broker allows, and two minutes

    private final Process process;
    private final BufferedReader replies;
    private final Map<String, Object> firstLine;
    private final AtomicReference<Thread> user = new AtomicReference<>(); // runs the test that has reset the broker
    private boolean closed;

    private volatile String controlUrl; // null while no node serves HTTP
    private volatile boolean hasFaults;
    private volatile Object chaosSeed;
    private volatile RuntimeException failureAtClose;

    /** Starts at once, with no data. If a node does not start, an IllegalStateException has its log. */
    public Broker(int count, Map<String, ?> options) {
        process = launch(count, options);
        replies = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));

        try {
            firstLine = reply();
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    @Override
    public Broker broker() {
        return this;
    }

    /** Returns when the running nodes serve. A minority cannot serve, so then it returns at once. */
    public synchronized void start(int... ids) {
        command("start", ids);
    }

    /** Stops in order, with SIGTERM. */
    public synchronized void stop(int... ids) {
        if (!closed) command("stop", ids);
    }

    /** Ends as in a crash, with SIGKILL. */
    public synchronized void kill(int... ids) {
        if (!closed) command("kill", ids);
    }

    public synchronized void restart(int... ids) {
        command("restart", ids);
    }

    public synchronized String log(int... ids) {
        return (String) command("log", ids).get("log");
    }

    /** For test frameworks: prepares a broker that earlier tests have used. They may have killed nodes. It fails while another thread's test runs. */
    public void beginTest() {
        if (isOfAnotherTest(user.compareAndExchange(null, Thread.currentThread()))) {
            throw new ControlException("Another test is using this broker, and a reset would delete its records. "
                + "Run one test at a time: give their classes @ResourceLock(\"chronik\"), or turn JUnit's parallel mode off.", 0);
        }

        start();
        Object warning = control("reset", Map.of("between_tests", true)).get("warning");
        if (warning != null) System.err.println("chronik: WARNING: " + warning);
    }

    /** For test frameworks: fails if a fault has never fired, and removes all faults. A failed test prints the log and the seed of chaos. */
    public void endTest(boolean hasFailed) {
        if (isOfAnotherTest(user.get())) return;

        boolean passes = false;
        try {
            if (!hasFailed) verify();
            passes = !hasFailed;
        } finally {
            try {
                if (!passes) printEvidence();
                forgetFaults();
            } finally {
                user.compareAndSet(Thread.currentThread(), null);
            }
        }
    }

    /** Ends all nodes, and deletes their data. A later {@link #verify} gives the result of this moment. */
    @Override
    public synchronized void close() {
        try {
            verify();
        } catch (RuntimeException e) {
            failureAtClose = e;
        }

        closed = true;
        controlUrl = null;
        process.destroy();
        process.onExit().join();
    }

    @Override
    public Map<String, Object> control(String verb, Map<String, ?> members) {
        Map<String, Object> response = request("/_test/" + verb, members);

        if (verb.equals("fault") || verb.equals("chaos")) hasFaults = true;
        if (verb.equals("chaos")) chaosSeed = response.get("seed");
        return response;
    }

    @Override
    public void verify() {
        if (failureAtClose != null) throw failureAtClose;
        if (!hasFaults || closed) return;

        if (controlUrl == null) start();
        control("verify", Map.of());
    }

    /** A member of the first line of {@code chronikd test}. */
    Object described(String member) {
        return firstLine.get(member);
    }

    /** Posts the body, or sends GET if it is null. */
    Map<String, Object> request(String path, Map<String, ?> body) {
        String url = controlUrl;
        if (url == null) throw new ControlException("no node serves HTTP; start one, and leave http.enable on", 0);

        try {
            HttpURLConnection http = (HttpURLConnection) URI.create(url + path).toURL().openConnection(Proxy.NO_PROXY);
            http.setReadTimeout(PATIENCE_MS);
            http.setRequestProperty("X-API-Key", adminKey());
            http.setRequestProperty("Accept", "application/json");
            http.setRequestProperty("Connection", "close"); // a kept connection would not survive a restart
            if (body != null) post(http, Json.write(body).getBytes(UTF_8));

            int status = http.getResponseCode();
            try (InputStream in = status < 400 ? http.getInputStream() : http.getErrorStream()) {
                Map<String, Object> response = in == null ? Map.of() : Json.parse(new String(in.readAllBytes(), UTF_8));
                if (status == 200) return response;

                Object error = response.getOrDefault("error", "HTTP status " + status + ": " + response);
                boolean lacksTopic = status == 404 && body == null; // only records() sends GET
                throw new ControlException(error + (lacksTopic ? ". To expect no records, create the topic first, as with the option create.topics" : ""), status);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static boolean isOfAnotherTest(Thread thread) {
        return thread != null && thread != Thread.currentThread();
    }

    private static void post(HttpURLConnection http, byte[] body) throws IOException {
        http.setDoOutput(true);
        http.setRequestProperty("Content-Type", "application/json");
        http.setFixedLengthStreamingMode(body.length); // otherwise the JDK repeats a failed POST

        try (OutputStream out = http.getOutputStream()) {
            out.write(body);
        }
    }

    private synchronized void printEvidence() {
        if (!closed) System.err.print(log());
        if (chaosSeed != null) System.err.println("chronik: chaos(" + chaosSeed + "L)");
    }

    private void forgetFaults() {
        try {
            if ((hasFaults || chaosSeed != null) && controlUrl != null) clear();
        } catch (ControlException e) {
            if (e.status() != HttpURLConnection.HTTP_CONFLICT) throw e; // a fault never fired, which endTest has judged
        }

        hasFaults = false;
        failureAtClose = null;
        chaosSeed = null;
    }

    private static Process launch(int count, Map<String, ?> options) {
        try {
            List<String> words = new ArrayList<>(List.of(Program.path().toString(), "test", "--nodes=" + count));
            options.forEach((name, value) -> words.add("--" + name + "=" + value));

            ProcessBuilder builder = new ProcessBuilder(words);
            builder.environment().clear();
            builder.environment().putAll(Map.of("PATH", "/bin:/usr/bin", "TMPDIR", System.getProperty("java.io.tmpdir")));
            return builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Map<String, Object> command(String verb, int... ids) {
        if (closed) throw new IllegalStateException("the broker is closed");

        String line = verb + Arrays.stream(ids).mapToObj(id -> " " + id).collect(Collectors.joining()) + "\n";
        try {
            process.getOutputStream().write(line.getBytes(UTF_8));
            process.getOutputStream().flush();
        } catch (IOException e) {
            throw new UncheckedIOException("chronikd test has ended", e);
        }
        return reply();
    }

    private Map<String, Object> reply() {
        Map<String, Object> reply;
        try {
            String line = replies.readLine();
            if (line == null) throw new IllegalStateException("chronikd test has ended.\n" + new String(process.getErrorStream().readAllBytes(), UTF_8));
            reply = Json.parse(line);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }

        String error = (String) reply.get("error");
        if (error != null) throw reply.get("code").equals("nodes") ? new IllegalArgumentException(error) : new IllegalStateException(error);

        controlUrl = (String) reply.get("control_url");
        return reply;
    }
}
