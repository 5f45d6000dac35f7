import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Scanner;
import java.util.concurrent.Callable;

class Stock {
  /** Repeats a call that may fail while a member stops or a leader is elected. */
  static <T> T retry(Callable<T> call) throws Exception {
    for (int attempt = 0; ; attempt++) {
      try {
        return call.call();
      } catch (Exception error) {
        if (attempt == 40) throw error;
        Thread.sleep(250);
      }
    }
  }

  private static volatile int current;

  /**
   * A member that answers the probe, for libraries that take one address.
   * A connection alone proves nothing, because the kernel also accepts it for a frozen member.
   */
  static InetSocketAddress anyOf(String probe, String... members) throws IOException {
    var failure = new IOException("No member is reachable.");
    for (int i = 0, first = current; i < members.length; i++) {
      int at = (first + i) % members.length;
      String member = members[at];
      var address = new InetSocketAddress(member.split(":")[0], Integer.parseInt(member.split(":")[1]));
      try (var socket = new Socket()) {
        socket.connect(address, 1000);
        socket.setSoTimeout(1000);
        socket.getOutputStream().write(probe.getBytes());
        if (socket.getInputStream().read(new byte[1024]) < 0) continue;
        current = at;
        return address;
      } catch (IOException error) {
        failure.addSuppressed(error);
      }
    }
    throw failure;
  }

  /** Writes while the lock is held. The token 0 stands for a lock that is already lost. */
  static void sell(long token, Callable<Boolean> isHeld) throws Exception {
    try (var db = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
        var fence = db.prepareStatement("SELECT lockstep_fence('stock', ?)");
        var update = db.prepareStatement("UPDATE stock SET books = books - 1")) {
      db.setAutoCommit(false);
      fence.setLong(1, token);
      var input = new Scanner(System.in);
      while (token != 0 && retry(isHeld)) {
        System.out.println("Holding token " + token + ". Press Enter to sell a book.");
        if (!input.hasNextLine()) return;
        input.nextLine();
        // The lock may have ended since isHeld. Only the fence makes the write safe.
        try {
          fence.execute();
          update.execute();
          db.commit();
        } catch (SQLException error) {
          if (!"LS001".equals(error.getSQLState())) throw error;
          throw new IllegalStateException("Refused: a newer holder has written.", error);
        }
      }
      throw new IllegalStateException("Lost the lock.");
    }
  }
}
