import java.util.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Tries each option of Kafka's broker with ordinary and extreme values, and prints the verdict of Kafka's own check.
 *  A setting is a line of KEY=VALUE, with tabs between several. The first argument is the setting that all others add to. The rest are further
 *  settings to try. The output has SETTING|accepted|VALUE or SETTING|refused|REASON, with the value that the first key has in force. */
public class Starts {
    static final List<String> NUMBERS = List.of("-9223372036854775808", "-2147483648", "-2", "-1", "0", "1", "2", "3", "10", "100", "1000",
            "20000", "32767", "100000", "1048576", "200000000", "2147483647", "9223372036854775807");

    static List<String> values(ConfigDef.ConfigKey key) {
        List<String> all = new ArrayList<>(List.of(""));
        if (key.hasDefault() && key.defaultValue != null) all.add(ConfigDef.convertToString(key.defaultValue, key.type));
        switch (key.type) {
            case BOOLEAN -> all.addAll(List.of("true", "false", "TRUE"));
            case SHORT, INT, LONG -> all.addAll(NUMBERS);
            case DOUBLE -> all.addAll(List.of("0", "0.5", "1", "1e9", "-1"));
            case CLASS -> all.add("java.lang.Object");
            default -> all.addAll(List.of("word", "w".repeat(300)));
        }
        String choices = String.valueOf(key.validator);
        if (choices.matches("\\[[\\w, -]+]")) all.addAll(List.of(choices.substring(1, choices.length() - 1).split(", ")));
        return all;
    }

    static String verdict(String base, String setting) {
        Properties p = new Properties();
        for (String pair : (base + "\t" + setting).split("\t")) p.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        try {
            KafkaConfig config = KafkaConfig.fromProps(p, false);
            // The broker checks the defaults of topics when it opens its logs.
            LogConfig.validateBrokerLogConfigValues(config.extractLogConfigMap(), false);
            new LogConfig(config.extractLogConfigMap());
            ConfigDef.ConfigKey key = KafkaConfig.configDef().configKeys().get(setting.split("=")[0]);
            return "accepted|" + (key == null ? p.get(setting.split("=")[0]) : ConfigDef.convertToString(config.values().get(key.name), key.type));
        } catch (RuntimeException e) {
            return "refused|" + String.valueOf(e.getMessage()).replace('\n', ' ');
        }
    }

    public static void main(String[] args) {
        Set<String> settings = new TreeSet<>(List.of(args).subList(1, args.length));
        for (ConfigDef.ConfigKey key : KafkaConfig.configDef().configKeys().values())
            for (String value : values(key)) settings.add(key.name + "=" + value);
        for (String setting : settings) System.out.println(setting + "|" + verdict(args[0], setting));
    }
}
