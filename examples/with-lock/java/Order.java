import io.etcd.jetcd.Client;
import java.sql.DriverManager;
import java.time.Duration;

public class Order {
  static void sellBook(Client client) throws Exception {
    Locks.withLock(client, "stock", Duration.ofMinutes(1), token -> {
      try (var db = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
          var fence = db.prepareStatement("SELECT lockstep_fence('stock', ?)");
          var update = db.prepareStatement("UPDATE stock SET books = books - 1")) {
        db.setAutoCommit(false);
        fence.setLong(1, token);
        fence.execute();
        update.execute();
        db.commit();
        return null;
      }
    });
  }

  public static void main(String[] args) throws Exception {
    String[] members = {"http://127.0.0.1:2379", "http://127.0.0.1:22379", "http://127.0.0.1:32379"};
    try (var client = Locks.connect(Client.builder().endpoints(members))) {
      sellBook(client);
      System.out.println("Sold a book.");
    }
  }
}
