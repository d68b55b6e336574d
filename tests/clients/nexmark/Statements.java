import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

/** Runs each line of its input in Flink SQL, and prints the CPU seconds from the job's submission to its end. */
public class Statements {
    static double cpuSeconds() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
    }

    public static void main(String[] args) throws Exception {
        TableEnvironment tables = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        tables.getConfig().set("parallelism.default", "1").set("table.local-time-zone", "UTC").set("pipeline.object-reuse", "true");
        for (String part : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) {
            tables.getConfig().set(part, "127.0.0.1");
        }
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null;) {
            TableResult result = tables.executeSql(line);
            double before = cpuSeconds();
            result.await();
            System.out.println(cpuSeconds() - before);
        }
        System.exit(0);
    }
}
