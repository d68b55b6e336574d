package kafkatests;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs a jar's tests, some at a time, and writes a line for each.
 * Arguments: suite, jar, class path of Kafka, output folder, and a pattern for the names of tests.
 */
public final class Runner extends Thread implements TestExecutionListener {
    private record Job(String type, String method, String parameters) {}

    private static final int JOBS = Integer.getInteger("jobs", 4);
    private static final int LIMIT = Integer.getInteger("limit", 180);
    private static final int GRACE = 45;
    private static final Pattern ID = Pattern.compile(
        "class:(?:[^\\]]*\\.)?([^\\]]*)\\]/\\[[a-z-]*:([^(]*)\\([^\\]]*\\](?:/\\[[a-z-]*:#(\\d+)\\])?");
    private static final PrintStream OUT = System.out;
    private static final Deque<Job> QUEUE = new ConcurrentLinkedDeque<>();
    private static final Map<String, String> LINES = new ConcurrentSkipListMap<>();
    private static final Set<String> DONE = ConcurrentHashMap.newKeySet();
    private static URL[] path;
    private static Pattern names;
    private static Path table;
    private static Path logs;

    private final Worker worker = new Worker(path);
    private volatile Job job;
    private volatile boolean abandoned;

    public static void main(String[] args) throws Exception {
        List<URL> urls = new ArrayList<>();
        for (String entry : args[2].split(":"))
            urls.add(new File(entry).toURI().toURL());
        path = urls.toArray(new URL[0]);
        table = Path.of(args[3], args[0] + ".tsv");
        logs = Files.createDirectories(Path.of(args[3], args[0]));
        names = Pattern.compile(args[4]);
        if (Boolean.getBoolean("again") && Files.exists(table))
            Files.readAllLines(table).forEach(line -> LINES.put(line.split("\t")[0], line));
        LINES.forEach((name, line) -> {
            if (!line.startsWith(name + "\tfail"))
                DONE.add(name);
        });
        Files.write(table, LINES.values());
        System.setOut(new PrintStream(OutputStream.nullOutputStream()));
        discover(args[1]);
        System.setErr(System.out);

        List<Runner> runners = new ArrayList<>();
        while (!QUEUE.isEmpty() || !runners.isEmpty()) {
            if (runners.size() < JOBS && !QUEUE.isEmpty()) {
                runners.add(new Runner());
                runners.get(runners.size() - 1).start();
            }
            Thread.sleep(1000);
            runners.removeIf(runner -> !runner.watch());
        }
        Files.write(table, LINES.values());
        Runtime.getRuntime().halt(0);
    }

    private static void discover(String jar) throws IOException {
        try (ZipFile zip = new ZipFile(jar); Worker loader = new Worker(path)) {
            for (String entry : zip.stream().map(ZipEntry::getName).sorted().toList()) {
                String name = entry.replaceFirst("\\.class$", "").replace('/', '.');
                if (!entry.endsWith(".class") || !name.endsWith("Test"))
                    continue;
                try {
                    Class<?> type = loader.loadClass(name);
                    if (Modifier.isAbstract(type.getModifiers()))
                        continue;
                    ReflectionSupport.findMethods(type, method -> Arrays.stream(method.getAnnotations())
                            .anyMatch(a -> a.annotationType().getSimpleName().matches("ClusterTests?|ClusterTemplate")), HierarchyTraversalMode.TOP_DOWN)
                        .stream().filter(method -> mayMatch(name.replaceFirst(".*\\.", "") + "." + method.getName())).sorted(Comparator.comparing(Method::getName))
                        .forEach(method -> QUEUE.add(new Job(name, method.getName(),
                            String.join(",", Arrays.stream(method.getParameterTypes()).map(Class::getName).toList()))));
                } catch (ClassNotFoundException | LinkageError e) {
                    // A unit test, for which the pom lacks a jar.
                    if (new String(zip.getInputStream(zip.getEntry(entry)).readAllBytes()).contains("/ClusterInstance"))
                        System.err.println("cannot load " + name + ": " + e);
                }
            }
        }
    }

    private static boolean mayMatch(String method) {
        return names.matcher(method).find() || IntStream.range(1, 100).anyMatch(n -> names.matcher(method + "[" + n + "]").find());
    }

    /** Class.method[n], or null for a whole class. */
    private static String name(String id) {
        Matcher m = ID.matcher(id);
        return m.find() ? m.group(1) + "." + m.group(2) + (m.group(3) == null ? "" : "[" + m.group(3) + "]") : null;
    }

    public static boolean wanted(String id) {
        String name = name(id);
        if (name == null || id.contains("[test-template:") && !name.endsWith("]"))
            return true;
        return names.matcher(name).find() && !DONE.contains(name);
    }

    @Override
    public void run() {
        setContextClassLoader(worker);
        var launcher = LauncherFactory.create();
        while (!abandoned && (job = QUEUE.poll()) != null)
            launcher.execute(LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectMethod(worker, job.type, job.method, job.parameters)).build(), this);
    }

    /** Ends a late test: first by interrupts, then by giving up its thread. False if this runner is gone. */
    private boolean watch() {
        synchronized (worker) {
            Trial trial = worker.trial;
            if (trial == null || DONE.contains(trial.name) || trial.seconds() < LIMIT)
                return isAlive();
            if (trial.late == null)
                trial.late = "no end in " + LIMIT + " s" + place(getStackTrace());
            trial.kill();
            interrupt();
            if (trial.seconds() < LIMIT + GRACE)
                return true;
            report(trial, new Error());
            QUEUE.addFirst(job);
            abandoned = true;
            return false;
        }
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest() && !abandoned)
            worker.trial = trial(name(test.getUniqueId()));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        synchronized (worker) {
            Thread.interrupted();
            Throwable cause = result.getThrowable().orElse(null);
            String method = job.type.replaceFirst(".*\\.", "") + "." + job.method;
            if (abandoned)
                return;
            if (test.isTest())
                report(worker.trial, cause);
            else if (cause != null)
                report(trial(method), cause);
        }
    }

    private static Trial trial(String name) {
        try {
            return new Trial(name);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void report(Trial trial, Throwable cause) {
        trial.kill();
        if (cause instanceof NoSuchFieldException)
            trial.needs("the broker's field " + cause.getMessage());
        String result = cause == null && trial.late == null ? "pass" : trial.needed != null ? "not-runnable" : "fail";
        String why = result.equals("pass") ? "" : trial.needed != null ? "needs " + trial.needed
            : trial.late != null ? trial.late : summary(cause);
        String line = String.join("\t", trial.name, result, why, String.join("; ", trial.notes))
            .replace(System.getProperty("java.io.tmpdir"), "TMP").replaceAll("[\\p{Cntrl}&&[^\t]]", "?");
        synchronized (LINES) {
            DONE.add(trial.name);
            LINES.put(trial.name, line);
            OUT.printf("%-12s %3d s  %s%n", result, trial.seconds(), trial.name);
            try {
                Files.writeString(table, line + "\n", StandardOpenOption.APPEND);
                Path log = logs.resolve(trial.name + ".txt");
                Files.deleteIfExists(log);
                if (cause != null) {
                    StringWriter trace = new StringWriter();
                    cause.printStackTrace(new PrintWriter(trace));
                    Files.write(log, (trace.toString().replaceAll("\t+at (org\\.junit|java\\.base).*\n", "") + trial.logs()).getBytes());
                }
                trial.delete();
            } catch (IOException e) {
                OUT.println(e);
            }
        }
    }

    private static String summary(Throwable cause) {
        String text = cause.toString().lines().findFirst().orElse("").replaceAll("\\b(?:[a-z][a-z0-9]*\\.){2,}(?=[A-Z])", "").replace('\t', ' ');
        return text.substring(0, Math.min(text.length(), 300)) + place(cause.getStackTrace());
    }

    private static String place(StackTraceElement[] frames) {
        return Arrays.stream(frames).filter(f -> f.getFileName() != null && f.getFileName().matches(".*Test\\.(java|scala)"))
            .map(f -> " (" + f.getFileName() + ":" + f.getLineNumber() + ")").findFirst().orElse("");
    }
}
