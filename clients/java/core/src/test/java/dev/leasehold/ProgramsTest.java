package dev.leasehold;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import java.io.File;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the programs in src/test/programs, each in a JVM whose shared threads it can occupy. */
class ProgramsTest {
    private static final String JAVA = Path.of(System.getProperty("java.home"), "bin", "java").toString();

    @TempDir
    private static Path classes;

    @BeforeAll
    static void compile() throws IOException {
        Stream<String> options = Stream.of("-Xlint:all", "-Werror", "-cp", "target/classes", "-d", classes.toString());
        try (Stream<Path> programs = Files.list(Path.of("src/test/programs"))) {
            String[] arguments = Stream.concat(options, programs.map(Path::toString)).toArray(String[]::new);
            assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments));
        }
    }

    @Test
    void renewalsAndLossesDoNotNeedTheSharedThreadsOfTheJdk() throws Exception {
        try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
            assertEquals(List.of("LOST"), run(server, "BusyThreads"));
        }
    }

    @Test
    void aLogHandlerSurvivesAGarbageCollectionBeforeTheFirstWarning() throws Exception {
        try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
            assertEquals(List.of("logged the loss"), run(server, "LogHandler"));
        }
    }

    @Test
    void aStuckLeaderHaltsTheJvmDespiteAShutdownHookAndALogHandlerThatHang() throws Exception {
        for (String entry : List.of("start", "lead")) {
            try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
                assertEquals(List.of("leads"), run(1, server, "StuckLeader", entry));
                String errors = Files.readString(classes.resolve("StuckLeader.err"));
                assertTrue(errors.contains("Halting the JVM: the leader of election stuck"), errors);
                assertTrue(errors.contains("awaitStop()") && errors.contains("use a lock"), errors);
            }
        }
    }

    @Test
    void aStuckLeaderHaltsNeitherWithTheOptOutNorUnderTheFake() throws Exception {
        try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
            assertEquals(List.of("survived"), run(server, "ExemptLeaders"));
        }
    }

    @Test
    void workThatTheShutdownMayHaveCutShortIsReportedAsInterrupted() throws Exception {
        Map<String, String> outcomes = new ConcurrentHashMap<>();
        try (StubServer server = new StubServer(exchange -> {
            String outcome = exchange.getRequestHeaders().getFirst("Leasehold-Outcome");
            if (outcome != null) outcomes.put(exchange.getRequestURI().getPath().split("/")[2], outcome);
            StubServer.grant(exchange, 600);
        })) {
            run(server, "Shutdown");
        }
        assertEquals(Map.of(
                "before", "done",
                "returns", "done",
                "releases", "done",
                "throws", "interrupted",
                "restores-interrupt", "interrupted",
                "closes", "interrupted"), outcomes);
    }

    @Test
    void aModularApplicationCanUseTheLibrary(@TempDir Path application) throws Exception {
        assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null,
                "-Xlint:all", "-Werror", "--module-path", "target/classes", "-d", application.toString(),
                "src/test/modular/module-info.java", "src/test/modular/app/Main.java"));
        try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
            // As in an image of jlink, only the modules that the application requires exist.
            List<String> arguments = List.of(
                    "--limit-modules", "app",
                    "--module-path", application + File.pathSeparator + "target/classes",
                    "--module", "app/app.Main");
            assertEquals(List.of("dev.leasehold: LOST"), run(0, server, "modular", arguments));
        }
    }

    @Test
    void virtualThreadsShareALockOnOneCarrierAndCannotStarveRenewals() throws Exception {
        try (StubServer server = new StubServer(ProgramsTest::loseAtRenewal)) {
            assertEquals(List.of("100 increments", "LOST"), run(server, "VirtualThreads"));
        }
    }

    @Test
    void aDeadHttpClientIsReplaced() throws Exception {
        Set<String> seen = new HashSet<>();
        AtomicInteger ignored = new AtomicInteger();
        try (StubServer server = new StubServer(exchange -> {
            String path = exchange.getRequestURI().getPath();
            if (path.equals("/release-requests/ignored")) {
                StubServer.respond(exchange, 200, "{\"holders\":" + ignored.getAndSet(0) + "}");
            } else if (path.equals("/locks/slow") && seen.add(path)) {
                ignored.incrementAndGet();
            } else {
                StubServer.grant(exchange, 600);
            }
        })) {
            assertEquals(List.of("valid: true"), run(server, "DeadThreads"));
        }
    }

    @Test
    void onlyTheEndOfTheProcessClosesItsConnection() throws Exception {
        try (SocketSidecar sidecar = new SocketSidecar(200)) {
            var builder = new ProcessBuilder(JAVA, "-XX:TieredStopAtLevel=1", "-cp", classes.toString(), "Survivor");
            builder.environment().put("LEASEHOLD_URL", sidecar.url());
            Process process = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start();
            try {
                assertEquals("shutting down", process.inputReader().readLine());
                Socket socket = sidecar.registrations.take().socket();
                socket.setSoTimeout(50);
                assertThrows(SocketTimeoutException.class, socket.getInputStream()::read);
                process.getOutputStream().close();
                socket.setSoTimeout(0);
                assertEquals(-1, socket.getInputStream().read());
            } finally {
                process.destroyForcibly();
            }
        }
    }

    /** Only a renewal can report this loss: the hold itself is valid for longer than any test. */
    private static void loseAtRenewal(HttpExchange exchange) throws IOException {
        if (exchange.getRequestMethod().equals("PUT")) StubServer.respond(exchange, 410, "{\"code\":\"LOST\"}");
        else StubServer.grant(exchange, 600);
    }

    private static List<String> run(StubServer server, String program) throws Exception {
        return run(0, server, program, "");
    }

    private static List<String> run(int exitCode, StubServer server, String program, String argument)
            throws Exception {
        return run(exitCode, server, program, List.of(
                "-Djava.util.concurrent.ForkJoinPool.common.parallelism=2",
                "-Djdk.virtualThreadScheduler.parallelism=1",
                "-Djdk.virtualThreadScheduler.maxPoolSize=1",
                "-cp",
                classes + File.pathSeparator + "target/classes",
                program,
                argument));
    }

    private static List<String> run(int exitCode, StubServer server, String name, List<String> arguments)
            throws Exception {
        Path output = classes.resolve(name + ".out");
        Path errors = classes.resolve(name + ".err");
        ProcessBuilder builder = new ProcessBuilder(JAVA, "-XX:TieredStopAtLevel=1")
                .redirectOutput(output.toFile())
                .redirectError(errors.toFile());
        builder.command().addAll(arguments);
        builder.environment().put("LEASEHOLD_URL", server.url());
        Process process = builder.start();
        try {
            assertEquals(exitCode, process.waitFor(), Files.readString(errors));
        } finally {
            process.destroyForcibly();
        }
        return Files.readAllLines(output);
    }
}
