import java.io.File;
import java.util.concurrent.CompletableFuture;
import org.redisson.Redisson;
import org.redisson.config.Config;

/** Holds locks and a latch while other tenants do, and then wakes its own waiters. */
public class WithRedisson {
  public static void main(String[] args) throws Exception {
    // EXAMPLE
    var redisson = Redisson.create(config);
    var prefix = System.getenv("PREFIX");
    var lock = redisson.getLock(prefix + "lock");
    var latch = redisson.getCountDownLatch(prefix + "latch");
    var topic = redisson.getTopic(prefix + "topic");
    assert lock.tryLock();
    assert latch.trySetCount(1);
    assert redisson.getFencedLock(prefix + "fenced").tryLockAndGetToken() != null;
    assert redisson.getSemaphore(prefix + "semaphore").trySetPermits(1);
    var next = lock.lockAsync(-1);
    var opened = latch.awaitAsync();
    var heard = new CompletableFuture<String>();
    topic.addListener(String.class, (channel, message) -> heard.complete(message));
    System.out.println("holding");
    System.in.read();
    assert !next.isDone() && !opened.isDone();
    lock.unlock();
    latch.countDown();
    next.get();
    opened.get();
    assert topic.publish(System.getenv("TENANT")) == 1;
    System.out.println("saw " + heard.get() + ".");
  }
}
