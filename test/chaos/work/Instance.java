import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import lockstep.client.*;

/** Like instance.mjs. */
class Instance {
  String table;

  void step(String resource, Hold hold, long due, String kind) throws IOException {
    var address = "%s/%s/%d/%d/%s".formatted(table, resource, hold.token(), due, kind);
    URI.create(address).toURL().openStream().close();
  }

  void main(String[] words) throws Exception {
    table = words[1];
    var client = LockstepClient.builder().endpoints(words[0].split(",")).build();
    var terms = LockOptions.defaults().withTtl(Duration.ofSeconds(3));
    var job = JobOptions.every(Duration.ofSeconds(2)).withMissed(JobOptions.Missed.ALL);
    client.startGroup("orders", GroupOptions.partitions(9), terms, (hold, partition) -> {
      while (!hold.isStopping()) step("orders-" + partition, hold, 0, "batch");
    });
    client.schedule("report", job.withBackoff(Duration.ofMillis(10)), terms, (hold, run) -> {
      step("report", hold, run.due().toEpochMilli(), "begin");
      hold.assertHeld();
      step("report", hold, run.due().toEpochMilli(), "done");
    });
  }
}
