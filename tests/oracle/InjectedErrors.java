/* Decodes error responses with Kafka's own classes.
 *
 *   java -cp JARS InjectedErrors.java < LINES        a line: API key, version, the request's frame and the response's, in hex
 *
 * Prints a line of JSON for each: the error codes that Kafka finds in the response, "unknown" for a version that this release lacks,
 * or the failure. */
import java.io.*;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;

public class InjectedErrors {
    static String codes(AbstractResponse response) {
        return response.errorCounts().keySet().stream().filter(e -> e != Errors.NONE).map(Errors::code).toList().toString();
    }

    static String decode(short key, short version, ByteBuffer request, ByteBuffer response) {
        if (!ApiKeys.hasId(key)) return "\"unknown\"";
        ApiKeys api = ApiKeys.forId(key);
        if (version < api.oldestVersion() || version > api.latestVersion(true)) return "\"unknown\"";

        RequestHeader header = RequestHeader.parse(request);
        AbstractResponse decoded = AbstractResponse.parseResponse(response, header);
        if (response.hasRemaining()) throw new IllegalStateException(response.remaining() + " bytes are left");

        return codes(decoded);
    }

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null;) {
            String[] words = line.split(" ");
            String result;
            try {
                result = decode(Short.parseShort(words[0]), Short.parseShort(words[1]), ByteBuffer.wrap(HexFormat.of().parseHex(words[2])),
                    ByteBuffer.wrap(HexFormat.of().parseHex(words[3])));
            } catch (Exception e) {
                result = "\"" + e.toString().replaceAll("[\"\\\\\n]", " ") + "\"";
            }
            System.out.println(result);
        }
    }
}
