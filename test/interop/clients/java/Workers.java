import java.time.Duration;
import java.time.ZoneOffset;
import java.util.concurrent.CompletableFuture;
import lockstep.client.GroupOptions;
import lockstep.client.JobOptions;
import lockstep.client.LockstepClient;

/** Its main thread ends at once. The JVM must last as long as a worker does, and no longer. */
public class Workers {
  public static void main(String[] args) throws Exception {
    var client = LockstepClient.builder().endpoints(args[0]).timeout(Duration.ofMinutes(1)).grace(Duration.ofSeconds(1)).build();
    var wrong = client.startJob("wrong", JobOptions.cron("60 * * * *", ZoneOffset.UTC), (hold, run) -> {});
    CompletableFuture<Void> hasRun = new CompletableFuture<>(), isServing = new CompletableFuture<>();
    var job = client.startJob("report", JobOptions.every(Duration.ofSeconds(1)), (hold, run) -> {
      if (hasRun.complete(null)) System.out.println("virtual: " + Thread.currentThread().isVirtual());
    });
    client.startGroup("orders", GroupOptions.partitions(1), (hold, partition) -> {
      isServing.complete(null);
      new CompletableFuture<Void>().join(); // It ignores every signal.
    });
    Thread.ofVirtual().start(() -> {
      CompletableFuture.allOf(hasRun, isServing).join();
      System.out.println(wrong.ended().handle((_, failure) -> failure.getCause().getClass().getSimpleName()).join());
      job.close();
      job.ended().join();
      System.out.println("closed");
      client.close();
    });
  }
}
