package shop;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.sql.DriverManager;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import lockstep.client.LockstepClient;
import lockstep.client.Write;

/** Writes under a lock, reads that with jetcd, and finds MySQL's driver. */
public class Plain {
  static void work(String endpoint) throws Exception {
    var value = UUID.randomUUID().toString();
    try (var client = LockstepClient.builder().endpoints(endpoint).timeout(Duration.ofMinutes(2)).connect();
        var etcd = Client.builder().endpoints("http://" + endpoint).build()) {
      client.withLock("job", hold -> hold.commit(Write.put("host", value)));
      var read = etcd.getKVClient().get(ByteSequence.from("host".getBytes())).get(60, TimeUnit.SECONDS);
      System.out.println("jetcd has read it: " + read.getKvs().get(0).getValue().toString().equals(value));
    }
    System.out.println("The driver is " + DriverManager.getDriver("jdbc:mysql://127.0.0.1/shop").getClass().getName());
  }

  public static void main(String[] args) {
    try {
      work(args[0]);
      System.exit(0);
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1); // jetcd's threads would keep the process running.
    }
  }
}
