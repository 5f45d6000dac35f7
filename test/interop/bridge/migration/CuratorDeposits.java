import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.data.Stat;

/** The fleet's second worker: adds to a row under Curator's mutex until it is given a line. */
public class CuratorDeposits {
  static final String READ =
      "UPDATE account SET fencing_token = ? WHERE fencing_token <= ? RETURNING balance";
  static final String WRITE = "UPDATE account SET balance = ? WHERE fencing_token = ?";
  static Connection database;

  public static void main(String[] args) throws Exception {
    String url = "jdbc:postgresql://127.0.0.1:" + System.getenv("PGPORT") + "/postgres";
    database = DriverManager.getConnection(url, System.getenv("PGUSER"), "");
    CuratorFramework curator =
        CuratorFrameworkFactory.newClient(System.getenv("ZOOKEEPER"), new RetryNTimes(10, 500));
    curator.start();
    for (; System.in.available() == 0; Thread.sleep(200)) {
      var mutex = new InterProcessMutex(curator, "/account") {
        long token() throws Exception {
          Stat node = new Stat();
          curator.getData().storingStatIn(node).forPath(getLockPath());
          return node.getCzxid();
        }
      };
      mutex.acquire();
      try {
        deposit(mutex.token());
      } finally {
        mutex.release();
      }
    }
    curator.close();
  }

  static void deposit(long token) throws Exception {
    try (PreparedStatement read = database.prepareStatement(READ);
        PreparedStatement write = database.prepareStatement(WRITE)) {
      read.setLong(1, token);
      read.setLong(2, token);
      ResultSet row = read.executeQuery();
      Thread.sleep(50);
      boolean isCurrent = row.next();
      if (isCurrent) {
        write.setLong(1, row.getLong(1) + 1);
        write.setLong(2, token);
        isCurrent = write.executeUpdate() == 1;
      }
      System.out.println(isCurrent ? "written" : "stale");
    }
  }
}
