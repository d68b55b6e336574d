package org.chronik.spring;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.chronik.junit.Broker;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;

/** Starts the broker of a context, before its beans are created. */
final class ChronikCustomizerFactory implements ContextCustomizerFactory {
    /** The properties of a kind of client override the common ones, and could name a real cluster. So all are set. */
    private static final List<String> PREFIXES = List.of("spring.kafka.", "spring.kafka.consumer.", "spring.kafka.producer.", "spring.kafka.streams.");

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        ChronikTest test = TestContextAnnotationUtils.findMergedAnnotation(testClass, ChronikTest.class);
        return test == null ? null : new Customizer(List.of(test.topics()), test.partitions(), test.nodes(), List.of(test.options()));
    }

    /** Its components are a part of the key by which Spring caches the context. */
    private record Customizer(List<String> topics, int partitions, int nodes, List<String> options) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            ConfigurableEnvironment environment = context.getEnvironment();
            List<String> names = topics.stream().map(environment::resolveRequiredPlaceholders).distinct().toList();
            Chronik chronik = new Chronik(new Broker(nodes, brokerOptions(environment, names)), names, partitions);

            // Spring destroys beans in the reverse order of their registration, so the clients close before the broker.
            DefaultSingletonBeanRegistry beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(Chronik.BEAN_NAME, chronik);
            beans.registerDisposableBean(Chronik.BEAN_NAME, chronik);

            environment.getPropertySources().addFirst(new MapPropertySource("chronik", properties(chronik)));
        }

        private Map<String, String> brokerOptions(ConfigurableEnvironment environment, List<String> names) {
            Map<String, String> all = new LinkedHashMap<>();
            for (String option : options) {
                String[] pair = environment.resolveRequiredPlaceholders(option).split("=", 2);
                if (pair.length < 2) throw new IllegalArgumentException("the option '" + option + "' of @ChronikTest has no value; write name=value");
                all.put(pair[0].strip(), pair[1].strip());
            }

            for (String name : names) all.merge("create.topics", name + ":" + partitions + ":-1", (list, topic) -> list + "," + topic);
            return all;
        }
    }

    private static Map<String, Object> properties(Chronik chronik) {
        Map<String, Object> properties = new HashMap<>();
        properties.put(Chronik.SPRING_EMBEDDED_KAFKA_BROKERS, chronik.bootstrapServers());

        for (String prefix : PREFIXES) {
            properties.put(prefix + "bootstrap-servers", chronik.bootstrapServers());
            if (chronik.schemaRegistryUrl() != null) properties.put(prefix + "properties.schema.registry.url", chronik.schemaRegistryUrl());
        }
        return properties;
    }
}
