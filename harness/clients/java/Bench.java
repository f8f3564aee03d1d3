import dev.leasehold.LeaseholdClient;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

/** Measures uncontended lock cycles, through the client or as plain HTTP requests. */
final class Bench {
    private static final int CYCLES_PER_CALLER = 20;
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private Bench() {}

    /** Returns the total time in nanoseconds. */
    static long run(LeaseholdClient client, String via, String name, int cycles)
            throws IOException, InterruptedException {
        String url = System.getenv("DRIVER_URL") + "/locks/" + name;
        long start = System.nanoTime();
        for (int i = 0; i < cycles; i++) {
            if (via.equals("client")) {
                client.lock(name).acquire(Duration.ofSeconds(30)).close();
            } else {
                UUID id = UUID.randomUUID();
                send("POST", url + "?id=" + id + "&wait=30s");
                send("DELETE", url + "/" + id);
            }
        }
        return System.nanoTime() - start;
    }

    /** Returns the peak of the platform threads that start while this many virtual threads take short locks. */
    static int furtherThreads(LeaseholdClient client, String name, int callers) throws InterruptedException {
        ThreadMXBean threads = ManagementFactory.getThreadMXBean();
        int before = threads.getThreadCount();
        threads.resetPeakThreadCount();
        List<Callable<Long>> tasks = IntStream.range(0, callers)
                .<Callable<Long>>mapToObj(caller -> () -> run(client, "client", name + "-" + caller, CYCLES_PER_CALLER))
                .toList();
        try (ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor()) {
            executor.invokeAll(tasks).forEach(Future::resultNow); // Throws if a caller has failed.
        }
        return threads.getPeakThreadCount() - before;
    }

    private static void send(String method, String url) throws IOException, InterruptedException {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(url)).method(method, HttpRequest.BodyPublishers.noBody()).build();
        HttpResponse<String> response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IOException(response.body());
    }
}
