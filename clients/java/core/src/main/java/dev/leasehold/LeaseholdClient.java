package dev.leasehold;

import java.net.URI;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A client of {@code leasehold sidecar}. Create one and share it. It needs no closing, and sends no
 * request until a lock, election or job is used.
 *
 * <pre>{@code
 * LeaseholdClient leasehold = LeaseholdClient.create();
 * try (Hold hold = leasehold.lock("invoices").acquire(Duration.ofSeconds(30))) {
 *     while (hold.isValid() && invoices.hasNext()) send(invoices.next(), hold.fence());
 * }
 * }</pre>
 */
public final class LeaseholdClient {
    private static final String DEFAULT_URL = "http://127.0.0.1:7117";
    private static final Pattern SIDECAR_URL =
            Pattern.compile("(https?://[^/?#]+[^?#]*?)(?:/servers/([^/?#]+))?/*");
    private static final Pattern SERVER_NAME = Pattern.compile("[-_.A-Za-z0-9]{1,1024}");
    private static final int MAX_PERMITS = 1_000_000;

    private final Acquirer acquirer;
    /** Null for locks in Leases. */
    private final String server;
    private final Options defaults;

    LeaseholdClient(Transport transport, Clock clock) {
        this(new Acquirer(new Sidecar(transport, clock)), null, new Options(Map.of()));
        Log.retainLogger();
    }

    private LeaseholdClient(Acquirer acquirer, String server, Options defaults) {
        this.acquirer = acquirer;
        this.server = server;
        this.defaults = defaults;
    }

    /** Returns a client of the sidecar at {@code LEASEHOLD_URL}, or else at http://127.0.0.1:7117. */
    public static LeaseholdClient create() {
        String url = System.getenv("LEASEHOLD_URL");
        return create(url == null || url.isEmpty() ? DEFAULT_URL : url);
    }

    /**
     * Returns a client of the sidecar at this URL. A URL that ends in {@code /servers/NAME} selects
     * a {@linkplain #server lock server}.
     */
    public static LeaseholdClient create(String url) {
        Matcher parts = SIDECAR_URL.matcher(url);
        if (!parts.matches() || URI.create(url).getHost() == null) {
            throw new IllegalArgumentException(
                    "the URL of the sidecar (LEASEHOLD_URL) must look like " + DEFAULT_URL + ", but is '" + url + "'");
        }
        LeaseholdClient client = new LeaseholdClient(new HttpTransport(parts.group(1)), Clock.SYSTEM);
        return parts.group(2) == null ? client : client.server(parts.group(2));
    }

    /** Returns a client whose locks and semaphores are on this lock server. Elections and jobs stay in Leases. */
    public LeaseholdClient server(String name) {
        if (!SERVER_NAME.matcher(name).matches()) {
            throw new IllegalArgumentException("'" + name + "' is not the name of a lock server's Service");
        }
        return new LeaseholdClient(acquirer, name, defaults);
    }

    /**
     * Returns a client that applies {@link DistributedLock#withRenewalTimeout} to all its locks,
     * elections and jobs. Use it if their work runs in subprocesses.
     */
    public LeaseholdClient withRenewalTimeout(Duration timeout) {
        return new LeaseholdClient(acquirer, server, defaults.withRenewalTimeout(timeout));
    }

    /** Returns an exclusive lock. It is also the write lock that belongs to {@link #readLock}. */
    public DistributedLock lock(String name) {
        return lock(name, Map.of());
    }

    /** Returns a lock that many readers can hold while nobody holds the {@link #lock} of this name. */
    public DistributedLock readLock(String name) {
        return lock(name, Map.of("mode", "read"));
    }

    /** Returns a lock for up to {@code permits} holders. If programs differ, the lowest number applies. */
    public DistributedLock semaphore(String name, int permits) {
        if (permits < 1 || permits > MAX_PERMITS) {
            throw new IllegalArgumentException("permits must be from 1 to " + MAX_PERMITS + ", but is " + permits);
        }
        return lock(name, Map.of("permits", String.valueOf(permits)));
    }

    /** Returns a leader election. */
    public Election election(String name) {
        return new Election(acquirer, new Resource(Resource.Kind.ELECTION, null, name), defaults, true);
    }

    /**
     * Returns a job that ticks at a fixed interval.
     *
     * @param every from 1 second to 24 days, counted from 1970 in UTC: one hour means each full hour
     * @param atMost how long a run may take, from 1 second to 7 days
     */
    public Job job(String name, Duration every, Duration atMost) {
        Durations.requireBetween("every", every, Duration.ofSeconds(1), Durations.MAX);
        return job(name, Map.of("every", Durations.format(every)), atMost);
    }

    /**
     * Returns a job that ticks by a cron expression.
     *
     * @param cron minute, hour, day of the month, month and day of the week; a second may come first
     * @param zone the time zone of the expression
     * @param atMost how long a run may take, from 1 second to 7 days
     */
    public Job job(String name, String cron, ZoneId zone, Duration atMost) {
        // The sidecar knows offsets such as "+02:00", but neither "GMT+02:00" nor "Z".
        ZoneId normalized = zone.normalized();
        String timeZone = normalized.equals(ZoneOffset.UTC) ? "UTC" : normalized.getId();
        return job(name, Map.of("cron", cron, "timeZone", timeZone), atMost);
    }

    @Override
    public String toString() {
        return "LeaseholdClient[" + acquirer.sidecar.transport + (server == null ? "" : "/servers/" + server) + "]";
    }

    private DistributedLock lock(String name, Map<String, String> options) {
        return new DistributedLock(acquirer, new Resource(Resource.Kind.LOCK, server, name), defaults.with(options));
    }

    private Job job(String name, Map<String, String> schedule, Duration atMost) {
        Durations.requireBetween("atMost", atMost, Duration.ofSeconds(1), Duration.ofDays(7));
        Options options = defaults.with(schedule).with("atMost", Durations.format(atMost));
        return new Job(acquirer, new Resource(Resource.Kind.JOB, null, name), options);
    }
}
