import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.config.Config;

/** Holds three kinds of locks for an hour, each with a thread that waits and reports its grant. */
public class Unlocked {
  public static void main(String[] args) throws Exception {
    var config = new Config();
    config.useSingleServer().setAddress("redis://127.0.0.1:" + args[0]);
    config.setLockWatchdogTimeout(3_600_000);
    var redisson = Redisson.create(config);
    var readWrite = redisson.getReadWriteLock("rw");
    contend(redisson.getLock("plain"), redisson.getLock("plain"));
    contend(redisson.getFairLock("fair"), redisson.getFairLock("fair"));
    contend(readWrite.writeLock(), readWrite.readLock());
    System.in.read();
    System.exit(0);
  }

  static void contend(RLock held, RLock wanted) {
    held.lock();
    new Thread(() -> {
      wanted.lock();
      wanted.unlock();
      System.out.println("granted " + wanted.getName());
    }).start();
  }
}
