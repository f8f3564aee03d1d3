package dev.leasehold;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.StringJoiner;
import java.util.regex.Pattern;

/** The HTTP API of docs/openapi.json. */
final class HttpTransport implements Transport {
    /** Shorter than the time for which the sidecar keeps the place of a disconnected waiter. */
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final Pattern SECONDS = Pattern.compile("\\d{1,7}(\\.\\d{1,9})?");

    private final String baseUrl;
    private final ProcessConnection process;
    private final ReservedConnections reserved;
    private volatile Duration ttl = Duration.ZERO;

    HttpTransport(String baseUrl) {
        this.baseUrl = baseUrl;
        process = ProcessConnection.to(baseUrl);
        reserved = ReservedConnections.to(baseUrl);
        // The first client is slow to start, which must not count against the validity of a hold.
        SupervisedHttpClient.get();
    }

    @Override
    public Response send(Request request) throws IOException, InterruptedException {
        HttpRequest.Builder builder = HttpRequest.newBuilder(uri(request))
                .method(method(request.operation()), HttpRequest.BodyPublishers.noBody());
        if (request.operation() == Operation.ACQUIRE && !request.parameters().containsKey("hold")) {
            process.id().ifPresent(id -> builder.header("Leasehold-Process", id));
        }
        if (request.outcome() != null) builder.header("Leasehold-Outcome", request.outcome().headerValue());
        HttpResponse<String> response = readHeaders(switch (request.operation()) {
            case RENEW -> reserved.renew(builder, request.timeout());
            case RELEASE -> reserved.release(request.id(), builder, request.timeout());
            default -> SupervisedHttpClient.get().send(builder, request.timeout());
        });
        try {
            return new Response(response.statusCode(), Json.parseObject(response.body()));
        } catch (IllegalArgumentException e) {
            throw new IOException("the response with status " + response.statusCode() + " is not JSON", e);
        }
    }

    @Override
    public void reserve(String id) {
        reserved.add(id);
    }

    @Override
    public void unreserve(String id) {
        reserved.remove(id);
    }

    @Override
    public Duration ttl() {
        return ttl;
    }

    @Override
    public void discoverTtl() throws InterruptedException {
        if (!ttl.isZero()) return;
        try {
            HttpRequest.Builder probe = HttpRequest.newBuilder(URI.create(baseUrl + "/healthz"));
            readHeaders(SupervisedHttpClient.get().send(probe, PROBE_TIMEOUT));
        } catch (IOException e) {
            // The next request reports an unreachable sidecar.
        }
    }

    @Override
    public String toString() {
        return baseUrl;
    }

    private HttpResponse<String> readHeaders(HttpResponse<String> response) {
        response.headers().firstValue("Leasehold-Process-Unknown").ifPresent(process::forget);
        response.headers().firstValue("Leasehold-Ttl")
                .filter(SECONDS.asMatchPredicate())
                .ifPresent(seconds -> ttl = Duration.parse("PT" + seconds + "S"));
        return response;
    }

    private static String method(Operation operation) {
        return switch (operation) {
            case ACQUIRE, REQUEST_RELEASE -> "POST";
            case RENEW -> "PUT";
            case WATCH, STATUS -> "GET";
            case RELEASE -> "DELETE";
        };
    }

    private URI uri(Request request) {
        Resource resource = request.resource();
        StringBuilder url = new StringBuilder(baseUrl);
        if (resource.server() != null) url.append("/servers/").append(encode(resource.server()));
        url.append(switch (resource.kind()) {
            case LOCK -> request.operation() == Operation.REQUEST_RELEASE ? "/release-requests/" : "/locks/";
            case ELECTION -> "/elections/";
            case JOB -> "/jobs/";
        });
        url.append(encode(resource.name()));
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        if (request.operation() == Operation.ACQUIRE) query.add("id=" + request.id());
        else if (request.id() != null) url.append('/').append(request.id());
        request.parameters().forEach((name, value) -> query.add(name + "=" + encode(value)));
        return URI.create(url.append(query).toString());
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, UTF_8).replace("+", "%20");
    }
}
