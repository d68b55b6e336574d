/* Logins with good and bad JWTs, delegation tokens, clients' metrics, loggers, log directories, and changes of the quorum. Apache Kafka 4.4's
 * answers are kafka-tokens.txt.
 *
 *   java -cp KAFKA-JARS:CLASSES Tokens --keys      writes jwks.json, and the private keys, into CLASSES
 *   java -cp KAFKA-JARS:CLASSES Tokens HOST:PORT   on a new broker that trusts these keys, with the users of Security.java */
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.Socket;
import java.nio.file.*;
import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.AlterReplicaLogDirsRequestData.*;
import org.apache.kafka.common.message.CreateDelegationTokenRequestData.CreatableRenewers;
import org.apache.kafka.common.message.DescribeDelegationTokenRequestData.DescribeDelegationTokenOwner;
import org.apache.kafka.common.metrics.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.server.telemetry.*;
import org.jose4j.jwk.*;
import org.jose4j.jws.JsonWebSignature;
import org.jose4j.keys.*;

class Tokens extends Security {
    static final int LOGGER = 8, SUBSCRIPTION = 16, TOKEN = 6, USER = 7, CREATE_TOKENS = 13, DESCRIBE_TOKENS = 14;
    static final long HOUR = 3600000;
    static JsonWebKeySet keySet;

    /** Kafka takes clients' metrics only with such a plugin. */
    public static class Reporter implements MetricsReporter, ClientTelemetryExporterProvider {
        public void configure(Map<String, ?> configs) { }
        public void init(List<KafkaMetric> metrics) { }
        public void metricChange(KafkaMetric metric) { }
        public void metricRemoval(KafkaMetric metric) { }
        public void close() { }
        public ClientTelemetryExporter clientTelemetryExporter() { return (context, payload) -> { }; }
    }

    static Path file(String name) throws Exception { return Path.of(Tokens.class.getProtectionDomain().getCodeSource().getLocation().toURI()).resolve(name); }

    /** Kafka's broker learns of a change after its controller has answered. It has all of them once it shows a later ACL. */
    static void settle() throws Exception {
        String asking = user, mark = "mark" + correlation;
        user = "admin";
        give(acl(TOPIC, mark, LITERAL, "User:them", READ, ALLOW));
        while (!call(ApiKeys.DESCRIBE_ACLS, 3, find(TOPIC, mark, LITERAL, null, ANY, ANY)).toString().contains(mark)) Thread.sleep(50);
        Thread.sleep(Long.getLong("settle.ms", 0)); /* for the controller's own cache of tokens */
        user = asking;
    }

    /* ---- OAUTHBEARER ---- */

    static void writeKeys() throws Exception {
        JsonWebKeySet set = new JsonWebKeySet();
        Map.of("rsa", RsaJwkGenerator.generateJwk(2048), "weak", RsaJwkGenerator.generateJwk(1024), "ES256", EcJwkGenerator.generateJwk(EllipticCurves.P256),
            "ES384", EcJwkGenerator.generateJwk(EllipticCurves.P384), "ES512", EcJwkGenerator.generateJwk(EllipticCurves.P521)).forEach((id, key) -> {
                key.setKeyId(id);
                set.addJsonWebKey(key);
            });
        Files.writeString(file("jwks.json"), set.toJson(JsonWebKey.OutputControlLevel.PUBLIC_ONLY));
        Files.writeString(file("private.json"), set.toJson(JsonWebKey.OutputControlLevel.INCLUDE_PRIVATE));
    }

    static long now() { return System.currentTimeMillis() / 1000; }

    static String jwt(String algorithm, String key, Consumer<ObjectNode> claim, Consumer<JsonWebSignature> change) throws Exception {
        ObjectNode claims = new ObjectMapper().createObjectNode().put("iss", "us").put("aud", "kafka").put("sub", "some").put("iat", now() - 600).put("exp", now() + 600);
        claim.accept(claims);
        JsonWebSignature s = new JsonWebSignature();
        s.setPayload(claims.toString());
        s.setAlgorithmHeaderValue(algorithm);
        s.setAlgorithmConstraints(org.jose4j.jwa.AlgorithmConstraints.NO_CONSTRAINTS);
        s.setDoKeyValidation(false);
        s.setKeyIdHeaderValue(key);
        s.setKey(((PublicJsonWebKey) keySet.findJsonWebKey(key, null, null, null)).getPrivateKey());
        change.accept(s);
        return s.getCompactSerialization();
    }

    static void greet(String name, String message, boolean refused) throws Exception {
        drop(kept);
        kept = new Socket(host, port);
        user = keptFor = "a bearer";
        call(ApiKeys.SASL_HANDSHAKE, 1, new SaslHandshakeRequestData().setMechanism("OAUTHBEARER"));
        show(name, ApiKeys.SASL_AUTHENTICATE, 2, 2, v -> new SaslAuthenticateRequestData().setAuthBytes(message.getBytes()));
        if (refused) show(name + ", then 0x01", ApiKeys.SASL_AUTHENTICATE, 2, 2, v -> new SaslAuthenticateRequestData().setAuthBytes(new byte[] {1}));
    }

    static void bear(String name, String token) throws Exception { greet(name, "n,,\1auth=Bearer " + token + "\1\1", false); }

    static void claimCase(String name, Consumer<ObjectNode> claim) throws Exception { bear(name, jwt("RS256", "rsa", claim, s -> { })); }

    static void bearerCases() throws Exception {
        for (String a : "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512".split(" ")) bear(a, jwt(a, a.startsWith("ES") ? a : "rsa", c -> { }, s -> { }));
        for (String name : "iss aud sub iat exp".split(" ")) claimCase("no " + name, c -> c.remove(name));
        claimCase("another issuer", c -> c.put("iss", "them"));
        claimCase("another audience", c -> c.put("aud", "kafka2"));
        claimCase("one of several audiences", c -> c.putArray("aud").add("x").add("kafka"));
        claimCase("expired", c -> c.put("exp", now() - 60));
        claimCase("expired within the skew", c -> c.put("exp", now() - 2));
        claimCase("not valid yet", c -> c.put("nbf", now() + 300));
        claimCase("early within the skew", c -> c.put("nbf", now() + 20));
        claimCase("issued in the future", c -> c.put("iat", now() + 300));
        claimCase("issued after its expiry", c -> c.put("iat", now() + 900));
        claimCase("exp as a text", c -> c.put("exp", "" + (now() + 600)));
        claimCase("an empty subject", c -> c.put("sub", ""));
        claimCase("a number as subject", c -> c.put("sub", 5));
        claimCase("the subject ANONYMOUS", c -> c.put("sub", "ANONYMOUS"));
        claimCase("15 KiB", c -> c.put("groups", "x".repeat(11000)));
        bear("a repeated claim", jwt("RS256", "rsa", c -> { }, s -> s.setPayload(s.getUnverifiedPayload().replace("}", ",\"sub\":\"admin\"}"))));
        bear("unsigned", jwt("none", "rsa", c -> { }, s -> s.setKey(null)));
        bear("HMAC with the public key", jwt("HS256", "rsa", c -> { }, s -> s.setKey(new HmacKey(keySet.findJsonWebKey("rsa", null, null, null).getKey().getEncoded()))));
        bear("a short key", jwt("RS256", "weak", c -> { }, s -> { }));
        bear("another key's signature", jwt("RS256", "weak", c -> { }, s -> s.setKeyIdHeaderValue("rsa")));
        bear("an unknown key", jwt("RS256", "rsa", c -> { }, s -> s.setKeyIdHeaderValue("nope")));
        bear("a critical header", jwt("RS256", "rsa", c -> { }, s -> s.setCriticalHeaderNames("x")));
        String good = "\1auth=Bearer " + jwt("RS256", "rsa", c -> { }, s -> { }) + "\1";
        greet("no JWT", "n,,\1auth=Bearer a.b.c\1\1", true);
        greet("an extension", "n,," + good + "cluster=one\1\1", false);
        greet("as the subject", "n,a=some," + good + "\1", false);
        greet("as somebody else", "n,a=admin," + good + "\1", false);
        greet("no end", "n,," + good, false);
        greet("another scheme", "n,," + good.replace("Bearer", "Basic") + "\1", false);
    }

    /* ---- delegation tokens ---- */

    static CreateDelegationTokenRequestData token(long lifetime, String... renewers) {
        return new CreateDelegationTokenRequestData().setMaxLifetimeMs(lifetime).setRenewers(Arrays.stream(renewers)
            .map(r -> new CreatableRenewers().setPrincipalType(r.split(":")[0]).setPrincipalName(r.split(":")[1])).toList());
    }

    static byte[] hmac;
    static String tokenId;

    static void renew(String what, byte[] of, long ms) throws Exception {
        one(what, ApiKeys.RENEW_DELEGATION_TOKEN, 1, 2, v -> new RenewDelegationTokenRequestData().setHmac(of).setRenewPeriodMs(ms));
    }

    static void expire(String what, byte[] of, long ms) throws Exception {
        one(what, ApiKeys.EXPIRE_DELEGATION_TOKEN, ms < 0 ? 2 : 1, 2, v -> new ExpireDelegationTokenRequestData().setHmac(of).setExpiryTimePeriodMs(ms));
    }

    static void tokens(String what, List<String> owners) throws Exception {
        settle();
        one(what, ApiKeys.DESCRIBE_DELEGATION_TOKEN, 1, 3, v -> new DescribeDelegationTokenRequestData().setOwners(owners == null ? null
            : owners.stream().map(o -> new DescribeDelegationTokenOwner().setPrincipalType("User").setPrincipalName(o)).toList()));
    }

    static void delegationCases() throws Exception {
        ApiKeys create = ApiKeys.CREATE_DELEGATION_TOKEN;
        user = "some";
        one("a renewer of another type", create, 1, 3, v -> token(-1, "Group:looks"));
        one("for another owner", create, 3, 3, v -> token(-1).setOwnerPrincipalType("User").setOwnerPrincipalName("them"));
        one("with a renewer", create, 3, 3, v -> token(48 * HOUR, "User:looks"));
        byte[] first = hmac;
        settle();
        for (String who : new String[] {"none", "looks", "some", "admin"}) {
            user = who;
            renew("for two hours", first, 2 * HOUR);
            expire("in three hours", first, 3 * HOUR);
            tokens("all", null);
        }
        for (String owner : new String[] {"some", "looks", "none"}) tokens("of " + owner, List.of(owner));
        tokens("of nobody", List.of());
        renew("unknown", new byte[64], -1);
        expire("unknown", new byte[0], -1);
        give(acl(USER, "User:them", LITERAL, "User:some", CREATE_TOKENS, ALLOW), acl(TOKEN, tokenId, LITERAL, "User:none", DESCRIBE, ALLOW),
            acl(USER, "User:them", LITERAL, "User:looks", DESCRIBE_TOKENS, ALLOW));
        settle();
        user = "some";
        one("for another owner, with the right", create, 3, 3, v -> token(HOUR).setOwnerPrincipalType("User").setOwnerPrincipalName("them"));
        for (String who : new String[] {"none", "looks", "some"}) {
            user = who;
            tokens("with rights", null);
        }
        renew("as its requester", hmac, -1);
        renew("for too long", first, 1000 * HOUR);
        renew("by default", first, -1);
        expire("beyond its lifetime", first, 1000 * HOUR);
        settle();
        expire("at once", first, -1);
        settle();
        expire("once more", first, -1);
        one("by default", create, 1, 3, v -> token(-1));
        one("for too long", create, 3, 3, v -> token(Long.MAX_VALUE));
        settle();
        one("for a moment", create, 3, 3, v -> token(1));
        Thread.sleep(10);
        settle();
        renew("expired", hmac, -1);
        expire("expired, later", hmac, HOUR);
        expire("expired, at once", hmac, -1);
    }

    /* ---- subscriptions and loggers ---- */

    /** changes: "OPERATION NAME VALUE" */
    static void configure(int type, String name, String... changes) throws Exception {
        var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource().setResourceType((byte) type).setResourceName(name);
        for (String change : changes) {
            String[] words = change.split(" ");
            resource.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig().setName(words[1]).setValue(words.length > 2 ? words[2] : null)
                .setConfigOperation((byte) List.of("set", "delete", "append", "subtract").indexOf(words[0])));
        }
        var request = new IncrementalAlterConfigsRequestData();
        request.resources().add(resource);
        one(type + " '" + name + "' " + String.join(", ", changes), ApiKeys.INCREMENTAL_ALTER_CONFIGS, 1, 1, v -> request);
    }

    static void configured(String what, int type, String name) throws Exception {
        settle();
        one(what, ApiKeys.DESCRIBE_CONFIGS, 4, 4, v -> new DescribeConfigsRequestData().setIncludeSynonyms(true).setResources(List.of(
            new DescribeConfigsRequestData.DescribeConfigsResource().setResourceType((byte) type).setResourceName(name).setConfigurationKeys(type == LOGGER ? List.of("root") : null))));
    }

    static Uuid instance;
    static int subscriptionId;

    static void subscribe(String what, Uuid id) throws Exception {
        Thread.sleep(5); /* Kafka orders an instance's requests by their milliseconds */
        one(what, ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS, 0, 0, v -> new GetTelemetrySubscriptionsRequestData().setClientInstanceId(id));
    }

    static void push(String what, Consumer<PushTelemetryRequestData> change) throws Exception {
        var request = new PushTelemetryRequestData().setClientInstanceId(instance).setSubscriptionId(subscriptionId).setMetrics(java.nio.ByteBuffer.wrap(new byte[] {10, 0}));
        change.accept(request);
        one(what, ApiKeys.PUSH_TELEMETRY, 0, 0, v -> request);
    }

    static void telemetryCases() throws Exception {
        user = "admin";
        subscribe("without a subscription", Uuid.ZERO_UUID);
        for (String change : new String[] {"set interval.ms 99", "set interval.ms 3600001", "set interval.ms x", "set nope 1", "set match nope=x", "set match client_id",
            "set match client_id=(", "append interval.ms 1"}) configure(SUBSCRIPTION, "bad", change);
        configure(SUBSCRIPTION, "", "set metrics *");
        configure(SUBSCRIPTION, "a", "set metrics a.,b.", "set interval.ms 200000");
        configure(SUBSCRIPTION, "b", "set metrics b.,c.", "set interval.ms 100000", "set match client_id=di.*");
        configure(SUBSCRIPTION, "others", "set metrics *", "set interval.ms 100", "set match client_id=di");
        for (String name : new String[] {"a", "b", "bad", ""}) configured("subscription '" + name + "'", SUBSCRIPTION, name);
        one("subscriptions", ApiKeys.LIST_CONFIG_RESOURCES, 0, 0, v -> new ListConfigResourcesRequestData());
        subscribe("new", Uuid.ZERO_UUID);
        subscribe("too early", instance);
        push("no instance", r -> r.setClientInstanceId(Uuid.ZERO_UUID));
        push("another subscription", r -> r.setSubscriptionId(subscriptionId + 1));
        subscribe("after another subscription", instance);
        push("an unknown codec", r -> r.setCompressionType((byte) 9));
        subscribe("after an unknown codec", instance);
        push("first", r -> { });
        push("too early", r -> { });
        push("last", r -> r.setTerminating(true));
        push("after the last", r -> r.setTerminating(true));
        subscribe("with its own id", UNKNOWN);
        push("too large", r -> r.setMetrics(java.nio.ByteBuffer.allocate((1 << 20) + 1)));
        subscribe("a third", Uuid.ZERO_UUID);
        push("no gzip", r -> r.setCompressionType((byte) 1));
        configure(SUBSCRIPTION, "others", "delete match");
        settle();
        push("after a change", r -> { });
        subscribe("after a change", instance);
    }

    /* ---- the rest ---- */

    static void move(String what, String path, String topic, Integer... partitions) throws Exception {
        var dir = new AlterReplicaLogDir().setPath(path);
        dir.topics().add(new AlterReplicaLogDirTopic().setName(topic).setPartitions(List.of(partitions)));
        var request = new AlterReplicaLogDirsRequestData();
        request.dirs().add(dir);
        one(what, ApiKeys.ALTER_REPLICA_LOG_DIRS, 1, 2, v -> request);
    }

    static void otherCases() throws Exception {
        user = "admin";
        String dir = ((JsonNode) call(ApiKeys.DESCRIBE_LOG_DIRS, 4, new DescribeLogDirsRequestData())).findValue("logDir").asText();
        for (String change : new String[] {"set root LOUD", "set nope INFO", "delete root", "append root INFO"}) configure(LOGGER, "1", change);
        configure(LOGGER, "2", "set root WARN");
        configured("another node's loggers", LOGGER, "2");
        for (String who : new String[] {"admin", "none"}) {
            user = who;
            configure(LOGGER, "1", "set root ERROR");
            configured("loggers", LOGGER, "1");
            configured("a subscription", SUBSCRIPTION, "a");
            configure(SUBSCRIPTION, "a", "subtract metrics a.");
            move("where it is", dir, "other", 0, 7);
            move("an unknown topic", dir, "nope", 0);
            move("elsewhere", "/nope", "other", 0);
            one("", ApiKeys.UNREGISTER_BROKER, 0, 0, v -> new UnregisterBrokerRequestData().setBrokerId(9));
            one("", ApiKeys.UNREGISTER_CONTROLLER, 0, 0, v -> new UnregisterControllerRequestData().setControllerId(9));
            one("", ApiKeys.ADD_RAFT_VOTER, 0, 1, v -> new AddRaftVoterRequestData().setClusterId(null).setVoterId(9));
            one("", ApiKeys.REMOVE_RAFT_VOTER, 0, 0, v -> new RemoveRaftVoterRequestData().setClusterId(null).setVoterId(9));
        }
    }

    /** Keeps the ids for the next requests. Shows times as hours from now, and secrets by their lengths. */
    static void hide(Message m, JsonNode shown) {
        if (m instanceof CreateDelegationTokenResponseData r && r.errorCode() == 0) {
            hmac = r.hmac();
            tokenId = r.tokenId();
        }
        if (m instanceof GetTelemetrySubscriptionsResponseData r && r.errorCode() == 0) {
            instance = r.clientInstanceId();
            subscriptionId = r.subscriptionId();
            ((ObjectNode) shown).put("clientInstanceId", id(instance.toString())).remove("subscriptionId");
        }
        if (m instanceof SaslAuthenticateResponseData r)
            ((ObjectNode) shown).put("authBytes", new String(r.authBytes())).put("sessionLifetimeMs", r.sessionLifetimeMs() > 1000 ? "long" : "" + r.sessionLifetimeMs());
        for (String name : "issueTimestamp expiryTimestamp maxTimestamp issueTimestampMs expiryTimestampMs maxTimestampMs".split(" "))
            for (JsonNode o : shown.findParents(name))
                ((ObjectNode) o).put(name, o.get(name).asLong() <= 0 ? "none" : Math.round((o.get(name).asLong() - now() * 1000.0) / HOUR) + " h");
        for (JsonNode o : shown.findParents("hmac")) ((ObjectNode) o).put("hmac", o.get("hmac").asText().length()).put("tokenId", o.get("tokenId").asText().length());
    }

    public static void main(String[] args) throws Exception {
        if (args[0].equals("--keys")) {
            writeKeys();
            return;
        }
        begin(args);
        keySet = new JsonWebKeySet(Files.readString(file("private.json")));
        more = Tokens::hide;
        UNORDERED.addAll(Set.of("tokens", "requestedMetrics", "partitions"));
        user = "admin";
        prepare(topic("other", 1, 1, KEEP));
        bearerCases();
        delegationCases();
        telemetryCases();
        otherCases();
    }
}
