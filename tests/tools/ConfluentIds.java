// Lets Apicurio's Avro converter get its schema ids through Confluent's API. Its own resolver knows only Apicurio's.
import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.resolver.*;
import io.apicurio.registry.resolver.data.Record;
import io.apicurio.registry.resolver.strategy.*;
import io.apicurio.registry.rest.client.RegistryClient;
import io.apicurio.registry.serde.data.KafkaSerdeMetadata;
import java.net.URI;
import java.net.http.*;
import java.util.Map;
import org.apache.avro.Schema;

public class ConfluentIds<T> implements SchemaResolver<Schema, T> {
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final ObjectMapper json = new ObjectMapper();
    private SchemaParser<Schema, T> parser;
    private String url;

    public void configure(Map<String, ?> options, SchemaParser<Schema, T> parser) {
        this.parser = parser;
        url = (String) options.get("schema.registry.url");
    }

    public SchemaLookupResult<Schema> resolveSchema(Record<T> record) {
        var place = (KafkaSerdeMetadata) record.metadata();
        var parsed = parser.getSchemaFromData(record, true);
        long id = register(place.getTopic() + (place.isKey() ? "-key" : "-value"), parsed.getParsedSchema());
        return SchemaLookupResult.<Schema>builder().parsedSchema(parsed).globalId(id).contentId(id).build();
    }

    private long register(String subject, Schema schema) {
        try {
            var body = HttpRequest.BodyPublishers.ofString(json.writeValueAsString(Map.of("schema", schema.toString())));
            var request = HttpRequest.newBuilder(URI.create(url + "/subjects/" + subject + "/versions")).POST(body).build();
            var response = http.send(request, HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != 200) throw new IllegalStateException(response.body());
            return json.readTree(response.body()).get("id").asLong();
        } catch (java.io.IOException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    public SchemaParser<Schema, T> getSchemaParser() { return parser; }
    public SchemaLookupResult<Schema> resolveSchemaByArtifactReference(ArtifactReference reference) { throw new UnsupportedOperationException(); }
    public void setClient(RegistryClient client) {}
    public void setArtifactResolverStrategy(ArtifactReferenceResolverStrategy<Schema, T> strategy) {}
    public void reset() {}
    public void close() {}
}
