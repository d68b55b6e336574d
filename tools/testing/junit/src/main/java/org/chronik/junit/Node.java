package org.chronik.junit;

import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** One chronikd under the script supervise, and the sockets that hold its ports. */
final class Node {
    private static final int START_TIMEOUT_S = 60;

    private final int id;
    private final Path folder;
    private final Path log;
    private final Map<String, Socket> ports = new HashMap<>();
    private Process process;
    private CompletableFuture<Boolean> ready;

    Node(int id, Path folder) throws IOException {
        this.id = id;
        this.folder = folder;
        log = folder.resolve("node" + id + ".log");
        for (String name : List.of("kafka", "wal", "raft", "http")) {
            Socket holder = new Socket();
            holder.setReuseAddress(true);
            holder.bind(new InetSocketAddress("127.0.0.1", 0));
            ports.put(name, holder);
        }
    }

    String address(String port) {
        return "127.0.0.1:" + ports.get(port).getLocalPort();
    }

    String peer() {
        return address("kafka") + ":" + ports.get("wal").getLocalPort() + ":" + ports.get("raft").getLocalPort();
    }

    boolean runs() {
        return process != null;
    }

    void launch(List<String> flags, Map<String, String> env) {
        if (runs()) return;
        List<String> command = new ArrayList<>(List.of(
            "/bin/sh", folder + "/supervise", folder.toString(), folder + "/chronikd", "start", "--node-id=" + id, "--data-dir=" + folder + "/node" + id));
        ports.forEach((name, holder) -> command.add("--" + name + "-port=" + holder.getLocalPort()));
        command.addAll(flags);
        ProcessBuilder builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.appendTo(log.toFile()));
        builder.environment().clear();
        builder.environment().putAll(env);
        try {
            process = builder.start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Scanner output = new Scanner(process.getInputStream());
        ready = CompletableFuture.supplyAsync(() -> output.hasNext("ready"), task -> new Thread(task, "chronik-start").start());
    }

    void awaitReady() {
        if (ready.completeOnTimeout(false, START_TIMEOUT_S, TimeUnit.SECONDS).join()) return;
        end("KILL");
        throw new IllegalStateException("chronikd has ended, or is not ready after " + START_TIMEOUT_S + " s. The log of " + log());
    }

    void end(String signal) {
        if (!runs()) return;
        try (PrintStream input = new PrintStream(process.getOutputStream())) {
            input.println(signal);
        }
        process.onExit().join();
        process = null;
    }

    String log() {
        try {
            return "node " + id + ":\n" + Files.readString(log);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void close() throws IOException {
        end("KILL");
        for (Socket holder : ports.values()) holder.close();
    }
}
