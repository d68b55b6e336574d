import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads lines with a reader's schema, a tab and a writer's. Prints Avro's verdict, a tab, and its text of the reader. */
public class Verdicts {
    static Schema parse(String text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text);
    }

    public static void main(String[] arguments) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            Schema reader = parse(line.split("\t")[0]), writer = parse(line.split("\t")[1]);
            System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() + "\t" + reader);
        });
    }
}
