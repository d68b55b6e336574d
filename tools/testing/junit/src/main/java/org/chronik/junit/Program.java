package org.chronik.junit;

import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/** The jar's chronikd, unpacked once for this JVM. */
final class Program {
    /** Its input ends with the JVM. Unlike a shutdown hook, it also runs after SIGKILL. */
    private static final String CLEANER = "trap '' INT TERM HUP; read -r line; rm -rf \"$0\"";

    private static Process cleaner; // the reference keeps its input open
    private static Path path;

    private Program() {}

    static synchronized Path path() throws IOException {
        if (path != null) return path;

        String platform = System.getProperty("os.name") + "-" + System.getProperty("os.arch").replace("aarch64", "arm64");
        String resource = platform.toLowerCase(Locale.ROOT) + "/chronikd";
        try (InputStream in = Program.class.getResourceAsStream(resource)) {
            if (in == null) throw new UnsupportedOperationException("This jar has no " + resource + ". Use Chronik's image for Testcontainers.");

            Path folder = Files.createTempDirectory("chronik-program-");
            cleaner = new ProcessBuilder("/bin/sh", "-c", CLEANER, folder.toString())
                .redirectOutput(Redirect.DISCARD)
                .redirectError(Redirect.DISCARD)
                .start();

            Path file = folder.resolve("chronikd");
            Files.copy(in, file);
            file.toFile().setExecutable(true);
            path = file;
        }
        return path;
    }
}
