import dev.leasehold.LeaseholdClient;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.UUID;

/** Times uncontended lock cycles, through the client or as plain HTTP requests. */
final class Bench {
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

    private static void send(String method, String url) throws IOException, InterruptedException {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(url)).method(method, HttpRequest.BodyPublishers.noBody()).build();
        HttpResponse<String> response = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IOException(response.body());
    }
}
