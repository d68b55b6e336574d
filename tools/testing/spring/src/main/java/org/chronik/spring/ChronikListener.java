package org.chronik.spring;

import org.chronik.junit.Broker;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.support.AbstractTestExecutionListener;

/** Resets the broker before each test, and checks the test's faults after it. It has the last order, so it runs inside {@code @DirtiesContext}. */
final class ChronikListener extends AbstractTestExecutionListener {
    @Override
    public void beforeTestMethod(TestContext context) {
        ChronikTest test = annotation(context);
        if (test != null && test.reset()) broker(context).beginTest();
    }

    @Override
    public void afterTestMethod(TestContext context) {
        if (annotation(context) != null && context.hasApplicationContext()) broker(context).endTest(context.getTestException() != null);
    }

    private static ChronikTest annotation(TestContext context) {
        return TestContextAnnotationUtils.findMergedAnnotation(context.getTestClass(), ChronikTest.class);
    }

    private static Broker broker(TestContext context) {
        return context.getApplicationContext().getBean(Chronik.class).broker();
    }
}
