package org.chronik.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Gives a Spring test a broker, as the bean {@link Chronik}, and points {@code spring.kafka.*} at it and at its schema registry.
 * The broker lives as long as the cached context, so classes with equal annotations share it.
 * A test's faults end with it, and fail it if they have never fired. A failed test prints the broker's log.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Inherited
public @interface ChronikTest {
    /** They exist before the application starts. A name may have placeholders, such as <code>${app.topic}</code>. */
    String[] topics() default {};

    /** Of each of the topics. */
    int partitions() default 1;

    /** One, or at least three. */
    int nodes() default 1;

    /** Options of chronikd or of Kafka, each as {@code name=value}. They may have placeholders. */
    String[] options() default {};

    /** Whether all topics are emptied before each test. Turn it off for parallel tests, or if an option excludes the controls. */
    boolean reset() default true;
}
