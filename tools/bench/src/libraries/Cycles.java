import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.Stream;
import lockstep.client.LockstepClient;

/**
 * Takes turns between our Java client and jetcd's lock, and prints both rates for each turn.
 * Arguments: PORT CALLERS LOCKS TURNS SECONDS WARM_UP_SECONDS
 */
public class Cycles {
  static double rate(List<Callable<?>> cycles, int seconds) throws Exception {
    var callers = Executors.newCachedThreadPool();
    long start = System.nanoTime(), count = 0;
    var loops = cycles.stream().map(cycle -> callers.submit(() -> {
      long done = 0;
      for (; System.nanoTime() - start < seconds * 1e9; done++) cycle.call();
      return done;
    })).toList();
    for (var loop : loops) count += loop.get();
    callers.shutdown();
    return count * 1e9 / (System.nanoTime() - start);
  }

  public static void main(String[] words) throws Exception {
    int[] args = Stream.of(words).mapToInt(Integer::parseInt).toArray();
    var endpoint = "http://127.0.0.1:" + args[0];
    try (var client = LockstepClient.builder().endpoints(endpoint).connect();
        var etcd = Client.builder().endpoints(endpoint).build()) {
      List<Callable<?>> ours = new ArrayList<>(), theirs = new ArrayList<>();
      var locks = etcd.getLockClient();
      for (int caller = 0; caller < args[1]; caller++) {
        var name = "bench-" + caller % args[2];
        var bytes = ByteSequence.from(name.getBytes());
        // Callers with one lease would share a key. It outlasts the run, so jetcd renews nothing.
        long lease = etcd.getLeaseClient().grant(86_400).get().getID();
        ours.add(() -> client.withLock(name, hold -> null));
        theirs.add(() -> locks.unlock(locks.lock(bytes, lease).get().getKey()).get());
      }
      rate(ours, args[5]);
      rate(theirs, args[5]);
      for (int turn = 0; turn < args[3]; turn++) System.out.println(rate(ours, args[4]) + " " + rate(theirs, args[4]));
    }
    System.exit(0);
  }
}
