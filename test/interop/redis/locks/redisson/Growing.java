import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import org.redisson.Redisson;
import org.redisson.api.RFuture;
import org.redisson.api.RateType;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Runs the scripts whose work grows with use. Arguments: the address and the number of items. */
public class Growing {
  static int count;

  static void fill(IntFunction<RFuture<?>> add) {
    var pending = new ArrayList<RFuture<?>>();
    for (int i = 0; i < count; i++) {
      pending.add(add.apply(i));
      if (pending.size() < 24 && i < count - 1) continue;
      pending.forEach(one -> one.toCompletableFuture().join());
      pending.clear();
    }
  }

  static void check(String name, BooleanSupplier works) {
    try {
      System.out.println((works.getAsBoolean() ? "ok " : "FAILED ") + name);
    } catch (RuntimeException failure) {
      System.out.printf("FAILED %s: %.120s%n", name, failure.getMessage());
    }
  }

  public static void main(String[] args) {
    count = Integer.parseInt(args[1]);
    var config = new Config().setCodec(StringCodec.INSTANCE);
    config.useSingleServer().setAddress("redis://" + args[0]).setTimeout(120_000);
    var redisson = Redisson.create(config);
    var hour = TimeUnit.HOURS;

    check("RRateLimiter", () -> {
      var limiter = redisson.getRateLimiter("limiter");
      limiter.trySetRate(RateType.OVERALL, count, Duration.ofHours(1));
      fill(i -> limiter.tryAcquireAsync());
      if (limiter.tryAcquire()) return false;
      // Instead of waiting for the interval to pass.
      redisson.getMap("limiter").put("interval", "1");
      return limiter.tryAcquire();
    });
    check("RReadWriteLock", () -> {
      var lock = redisson.getReadWriteLock("shared").readLock();
      fill(i -> lock.tryLockAsync(0, 1, hour, i));
      lock.unlockAsync(0).toCompletableFuture().join();
      return lock.isLocked();
    });
    check("RFairLock after its waiters have died", () -> {
      var queue = redisson.getList("redisson_lock_queue:{fair}");
      fill(i -> queue.addAsync("waiter:" + i));
      fill(i -> redisson.getScoredSortedSet("redisson_lock_timeout:{fair}").addAsync(i, "waiter:" + i));
      return redisson.getFairLock("fair").tryLock() && queue.isEmpty();
    });
    check("RMapCache", () -> {
      var cache = redisson.getMapCache("cache");
      fill(i -> cache.fastPutAsync("key" + i, "value", 1, hour, 1, hour));
      return cache.readAllMap().size() == count && !cache.containsValue("other");
    });
    check("RSetMultimap", () -> {
      var map = redisson.getSetMultimap("multimap");
      fill(i -> map.putAsync("key" + i, "value"));
      return map.size() == count && map.expire(Duration.ofHours(1)) && map.delete();
    });
    check("RTimeSeries", () -> {
      var series = redisson.getTimeSeries("series");
      fill(i -> series.addAsync(i, "value"));
      return series.range(0, count).size() == count && series.removeRange(0, count) == count;
    });
    check("RList", () -> {
      var list = redisson.getList("list");
      fill(i -> list.addAsync("item" + i));
      return list.retainAll(List.of("item7")) && list.size() == 1;
    });
    System.exit(0);
  }
}
