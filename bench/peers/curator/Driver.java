import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Executors;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;

/**
 * Implements ../../primitives/driver.ts for Apache Curator.
 * Reads `ID ACTION PRIMITIVE TIMES` or `ID contend PRIMITIVE FROM UNTIL`,
 * and answers with a line of JSON.
 */
class Driver {
  interface Action {
    void run() throws Exception;
  }

  record Primitive(Action acquire, Action release) {
    static Primitive of(InterProcessLock lock) {
      return new Primitive(lock::acquire, lock::release);
    }
  }

  static Lease permit;
  static LeaderLatch candidate;

  public static void main(String[] arguments) throws Exception {
    var client = CuratorFrameworkFactory.newClient(arguments[0], new RetryNTimes(100, 50));
    client.start();
    client.blockUntilConnected();
    var bare = "/bare-" + ProcessHandle.current().pid();
    var semaphore = new InterProcessSemaphoreV2(client, "/semaphore", 2);
    var catalogue = new InterProcessReadWriteLock(client, "/catalogue");
    var gate = new DistributedBarrier(client, "/gate");
    var barrier = new DistributedDoubleBarrier(client, "/barrier", 3);
    var counter = new DistributedAtomicLong(client, "/counter", new RetryNTimes(10, 10));
    var primitives = Map.of(
        "bare", new Primitive(
            () -> client.create().withMode(CreateMode.EPHEMERAL).forPath(bare),
            () -> client.delete().forPath(bare)),
        "mutex", Primitive.of(new InterProcessMutex(client, "/mutex")),
        "semaphore", new Primitive(() -> permit = semaphore.acquire(), () -> permit.close()),
        "reading", Primitive.of(catalogue.readLock()),
        "writing", Primitive.of(catalogue.writeLock()),
        "leadership", new Primitive(
            () -> {
              candidate = new LeaderLatch(client, "/leadership");
              candidate.start();
              candidate.await();
            },
            () -> candidate.close()),
        "shutting", new Primitive(gate::setBarrier, gate::removeBarrier),
        "passing", new Primitive(gate::waitOnBarrier, () -> {}),
        "barrier", new Primitive(barrier::enter, barrier::leave),
        "counter", new Primitive(
            () -> {
              while (!counter.increment().succeeded());
            },
            () -> {}));

    // A lock of Curator belongs to the thread that has taken it.
    var thread = Executors.newSingleThreadExecutor();
    var lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      var words = lines.nextLine().split(" ");
      var primitive = primitives.get(words[2]);
      if (words[1].equals("contend")) {
        var from = Double.parseDouble(words[3]);
        var until = Double.parseDouble(words[4]);
        thread.submit(() -> System.out.println(contend(words[0], primitive, from, until)));
        continue;
      }
      var action = words[1].equals("acquire") ? primitive.acquire() : primitive.release();
      var times = Integer.parseInt(words[3]);
      thread.submit(() -> System.out.println(answer(words[0], action, times)));
    }
    thread.shutdownNow();
    client.close();
  }

  static String answer(String id, Action action, int times) {
    try {
      var start = now();
      for (var done = 0; done < times; done++) action.run();
      return "{\"id\":" + id + ",\"result\":" + List.of(start, now()) + "}";
    } catch (Exception exception) {
      return "{\"id\":" + id + ",\"error\":\"" + exception.getClass().getName() + "\"}";
    }
  }

  static String contend(String id, Primitive primitive, double from, double until) {
    try {
      var turns = 0;
      while (now() < until) {
        primitive.acquire().run();
        var begun = now();
        if (begun >= from && begun < until) turns++;
        Thread.sleep(5);
        primitive.release().run();
      }
      return "{\"id\":" + id + ",\"result\":" + turns + "}";
    } catch (Exception exception) {
      return "{\"id\":" + id + ",\"error\":\"" + exception.getClass().getName() + "\"}";
    }
  }

  /** As Node has it: the monotonic clock of the machine, in milliseconds. */
  static double now() {
    return System.nanoTime() / 1e6;
  }
}
