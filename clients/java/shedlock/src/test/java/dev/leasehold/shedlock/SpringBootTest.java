package dev.leasehold.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.leasehold.FakeLeasehold;
import dev.leasehold.LeaseholdClient;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.tools.ToolProvider;
import net.javacrumbs.shedlock.core.LockAssert;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs Spring Boot applications with a database, on the sidecar at LEASEHOLD_URL or else on the fake. */
class SpringBootTest {
    private static final String IMPORTS = """
            import dev.leasehold.*;
            import dev.leasehold.shedlock.*;
            import net.javacrumbs.shedlock.spring.annotation.*;
            import org.springframework.context.annotation.*;
            import org.springframework.scheduling.annotation.*;
            import org.springframework.stereotype.*;
            import org.springframework.transaction.annotation.*;
            """;

    @Configuration
    @EnableAutoConfiguration
    static class Boot {}

    /** With equal orders, the nesting of the lock and the transaction depends on the order of the configurations. */
    @Configuration
    @EnableTransactionManagement
    static class ExplicitTransactions {}

    @Configuration
    @EnableTransactionManagement(order = 0)
    static class TransactionsAroundLocks {}

    @Configuration
    @EnableSchedulerLock(defaultLockAtMostFor = "10m")
    static class Locks {
        @Bean
        LeaseholdClient leasehold() {
            return System.getenv("LEASEHOLD_URL") == null ? new FakeLeasehold().client() : LeaseholdClient.create();
        }

        @Bean
        LeaseholdLockProvider lockProvider(LeaseholdClient leasehold) {
            return new LeaseholdLockProvider(leasehold);
        }
    }

    static class Invoices {
        private final JdbcTemplate database;

        Invoices(JdbcTemplate database) {
            this.database = database;
            database.execute("CREATE TABLE invoice (number int)");
        }

        @SchedulerLock(name = "${lock}")
        @Transactional
        public void add(Runnable then) {
            LockAssert.assertLocked();
            database.update("INSERT INTO invoice SELECT count(*) + 1 FROM invoice");
            then.run();
        }

        @SchedulerLock(name = "${lock}", lockAtLeastFor = "5m")
        @Transactional
        public void addRarely() {
            add(() -> {});
        }

        public List<Integer> numbers() {
            return database.queryForList("SELECT number FROM invoice ORDER BY number", Integer.class);
        }
    }

    /** Records whether the lock is held at the end of each commit and rollback, as the sidecar sees it. */
    private static final class Application implements AutoCloseable, TransactionExecutionListener {
        final ConfigurableApplicationContext context;
        final List<Boolean> heldAtCompletion = new ArrayList<>();
        private final String lock;

        Application(Class<?>... sources) {
            this(UUID.randomUUID().toString(), SpringBootTest.class.getClassLoader(), sources);
        }

        Application(String lock, ClassLoader loader, Class<?>... sources) {
            this.lock = lock;
            context = new SpringApplicationBuilder(new DefaultResourceLoader(loader), sources)
                    .sources(Boot.class)
                    .properties("lock=" + lock, "spring.main.banner-mode=off")
                    .run();
            context.getBean(JdbcTransactionManager.class).addListener(this);
        }

        @Override
        public void beforeCommit(TransactionExecution transaction) {
            heldAtCompletion.add(isHeld());
        }

        @Override
        public void beforeRollback(TransactionExecution transaction) {
            heldAtCompletion.add(isHeld());
        }

        boolean isHeld() {
            try {
                return context.getBean(LeaseholdClient.class).lock(lock).status().held();
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        }

        void inTransaction(int propagation, Runnable work) {
            var template = new TransactionTemplate(context.getBean(JdbcTransactionManager.class));
            template.setPropagationBehavior(propagation);
            template.executeWithoutResult(status -> work.run());
        }

        @Override
        public void close() {
            context.close();
        }
    }

    @Test
    void theLockCoversACommitAndARollbackInEachOrderOfTheConfigurations() {
        for (Class<?>[] sources : List.of(
                new Class<?>[] {Locks.class, Invoices.class},
                new Class<?>[] {ExplicitTransactions.class, Locks.class, Invoices.class},
                new Class<?>[] {Locks.class, TransactionsAroundLocks.class, Invoices.class})) {
            try (Application application = new Application(sources)) {
                Invoices invoices = application.context.getBean(Invoices.class);
                invoices.add(() -> {});
                assertFalse(application.isHeld());
                assertThrows(ArithmeticException.class, () -> invoices.add(() -> { throw new ArithmeticException(); }));
                assertFalse(application.isHeld());
                assertEquals(List.of(true, true), application.heldAtCompletion);
                assertEquals(List.of(1), invoices.numbers());
            }
        }
    }

    @Test
    void anOuterTransactionCanCallATaskAgainAndKeepsTheLockUntilItsCommit() {
        try (Application application = new Application(Locks.class, Invoices.class)) {
            Invoices invoices = application.context.getBean(Invoices.class);
            application.inTransaction(TransactionDefinition.PROPAGATION_REQUIRED, () -> {
                invoices.add(() -> {});
                invoices.add(() -> LockExtender.extendActiveLock(Duration.ofHours(1), Duration.ZERO));
                application.inTransaction(TransactionDefinition.PROPAGATION_REQUIRES_NEW, () -> invoices.add(() -> {}));
            });
            assertEquals(List.of(true, true), application.heldAtCompletion);
            assertFalse(application.isHeld());
            assertEquals(3, invoices.numbers().size());
        }
    }

    @Test
    void lockAtLeastForSkipsASecondCallInTheSameTransaction() {
        try (Application application = new Application(Locks.class, Invoices.class)) {
            Invoices invoices = application.context.getBean(Invoices.class);
            application.inTransaction(TransactionDefinition.PROPAGATION_REQUIRED, () -> {
                invoices.addRarely();
                invoices.addRarely();
            });
            assertEquals(List.of(1), invoices.numbers());
            assertFalse(application.isHeld());
        }
    }

    @Test
    void theLockOfTheReadmesExampleCoversItsCommit(@TempDir Path directory) throws Exception {
        Matcher example = Pattern.compile("(?s)## Spring Boot.*?```java\n(.*?)```")
                .matcher(Files.readString(Path.of("../README.md")));
        assertTrue(example.find());
        String source = example.group(1)
                .replace("LeaseholdClient.create()", "new FakeLeasehold().client()")
                .replace("0 0 * * * *", "-"); // Only the test calls the method.
        Path file = Files.writeString(directory.resolve("Example.java"), IMPORTS + source);
        assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", file.toString()));

        try (URLClassLoader loader = new URLClassLoader(new URL[] {directory.toUri().toURL()})) {
            Class<?> reports = loader.loadClass("Reports");
            Class<?>[] sources = {ExplicitTransactions.class, loader.loadClass("Scheduling"), reports};
            try (Application application = new Application("reports", loader, sources)) {
                Method send = reports.getMethod("send");
                send.setAccessible(true);
                send.invoke(application.context.getBean(reports));
                assertEquals(List.of(true), application.heldAtCompletion);
            }
        }
    }
}
