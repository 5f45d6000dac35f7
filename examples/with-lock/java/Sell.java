import io.etcd.jetcd.Client;
import java.sql.DriverManager;
import java.time.Duration;
import java.util.Scanner;

/** A demonstration of the fence. It waits for Enter between its check of the lock and its write. */
public class Sell {
  public static void main(String[] args) throws Exception {
    String[] members = {"http://127.0.0.1:2379", "http://127.0.0.1:22379", "http://127.0.0.1:32379"};
    try (var client = Locks.connect(Client.builder().endpoints(members));
        var db = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
        var sql = db.createStatement()) {
      db.setAutoCommit(false);
      Locks.withLock(client, "stock", Duration.ofHours(1), token -> {
        for (var input = new Scanner(System.in); !Thread.currentThread().isInterrupted(); input.nextLine()) {
          System.out.println("Holding token " + token + ". Press Enter to sell a book.");
          if (!input.hasNextLine()) break;
          sql.execute("SELECT lockstep_fence('stock', " + token + ")");
          sql.execute("UPDATE stock SET books = books - 1");
          db.commit();
        }
        return null;
      });
    }
  }
}
