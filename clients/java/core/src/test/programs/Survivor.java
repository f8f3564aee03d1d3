import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ref.Cleaner;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Does all that could close the process connection, and then stays alive in a shutdown hook. */
final class Survivor {
    public static void main(String[] arguments) throws Exception {
        ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();
        executor.submit(Survivor::lockInDiscardedClassLoader).get();
        executor.shutdownNow();
        Thread.getAllStackTraces().keySet().forEach(Thread::interrupt);
        Thread.interrupted();
        for (int round = 0; round < 3; round++) {
            CountDownLatch cleaned = new CountDownLatch(1);
            Cleaner.create().register(new Object(), cleaned::countDown);
            System.gc();
            cleaned.await();
        }
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            System.out.println("shutting down");
            try {
                System.in.read();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }));
    }

    private static Void lockInDiscardedClassLoader() throws Exception {
        URL[] path = {Path.of("target/classes").toUri().toURL()};
        try (URLClassLoader loader = new URLClassLoader(path, ClassLoader.getPlatformClassLoader())) {
            Object client = loader.loadClass("dev.leasehold.LeaseholdClient").getMethod("create").invoke(null);
            Object lock = client.getClass().getMethod("lock", String.class).invoke(client, "x");
            AutoCloseable hold = (AutoCloseable) lock.getClass().getMethod("acquire").invoke(lock);
            Thread.currentThread().interrupt();
            hold.close();
        }
        return null;
    }
}
