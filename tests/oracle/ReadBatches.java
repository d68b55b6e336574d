/* Reads each file of a folder as Kafka's consumer reads fetched batches. Prints a line for each: its name, a tab, and
 * the count and the CRC-32 of its values, or the exception. */
import java.io.File;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.zip.CRC32;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;

public class ReadBatches {
    static String read(byte[] bytes) {
        CRC32 crc = new CRC32();
        int count = 0;

        try {
            for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(bytes)).batches()) {
                batch.ensureValid();
                try (var records = batch.streamingIterator(BufferSupplier.create())) {
                    for (; records.hasNext(); count++) crc.update(records.next().value());
                }
            }
        } catch (RuntimeException e) {
            return e.toString();
        }
        return count + " " + crc.getValue();
    }

    public static void main(String[] arguments) throws Exception {
        for (File file : new File(arguments[0]).listFiles())
            System.out.println(file.getName() + "\t" + read(Files.readAllBytes(file.toPath())));
    }
}
