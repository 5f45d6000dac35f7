import java.sql.DriverManager;
import java.util.Scanner;
import lockstep.client.LockstepClient;

/** A demonstration of the fence. It waits for Enter between its check of the lock and its write. */
public class Sell {
  public static void main(String[] args) throws Exception {
    String[] members = {"127.0.0.1:2379", "127.0.0.1:22379", "127.0.0.1:32379"};
    try (var client = LockstepClient.builder().endpoints(members).connect();
        var db = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
        var sql = db.createStatement()) {
      db.setAutoCommit(false);
      client.withLock("stock", hold -> {
        long token = hold.token();
        for (var input = new Scanner(System.in); !hold.isSignalled(); input.nextLine()) {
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
