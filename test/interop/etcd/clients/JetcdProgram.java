import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.kv.TxnResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.CloseableClient;
import io.etcd.jetcd.support.Observers;
import io.etcd.jetcd.watch.WatchEvent;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * jetcd as people use it: workers that count under the Lock service, a lease kept alive, a watch
 * that must see every version, transactions, an election. Prints "half" when half of the rounds are
 * done and ends with "ok"; whoever runs it kills the leader in between.
 *
 * <pre>java -cp JARS JetcdProgram.java HOST:PORT,HOST:PORT,… ROUNDS</pre>
 */
public class JetcdProgram {
  static final int WORKERS = 3;
  static final ByteSequence COUNTER = bytes("java/counter");
  static final AtomicInteger done = new AtomicInteger();
  static Client client;
  static int rounds;

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  /** Repeats what may safely be done twice until it succeeds. */
  static <T> T again(Callable<CompletableFuture<T>> act) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(120);
    while (true) {
      try {
        return act.call().get(10, TimeUnit.SECONDS);
      } catch (Exception error) {
        if (System.nanoTime() > deadline) throw error;
        Thread.sleep(20);
      }
    }
  }

  static void check(boolean holds, String what) {
    if (!holds) throw new IllegalStateException(what);
  }

  static int count() throws Exception {
    List<KeyValue> found = again(() -> client.getKVClient().get(COUNTER)).getKvs();
    return found.isEmpty() ? 0 : Integer.parseInt(found.get(0).getValue().toString());
  }

  static void work() {
    try {
      long lease = again(() -> client.getLeaseClient().grant(30)).getID();
      client.getLeaseClient().keepAlive(lease, Observers.observer(answer -> {}));
      for (int round = 0; round < rounds; round++) {
        ByteSequence key = again(() -> client.getLockClient().lock(bytes("java/lock"), lease)).getKey();
        ByteSequence next = bytes(String.valueOf(count() + 1));
        again(() -> client.getKVClient().put(COUNTER, next));
        again(() -> client.getLockClient().unlock(key));
        if (done.incrementAndGet() == rounds * WORKERS / 2) System.out.println("half");
      }
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  public static void main(String[] args) throws Exception {
    String[] endpoints = args[0].split(",");
    for (int i = 0; i < endpoints.length; i++) endpoints[i] = "http://" + endpoints[i];
    rounds = Integer.parseInt(args[1]);
    client = Client.builder().endpoints(endpoints).build();

    LinkedBlockingQueue<Long> versions = new LinkedBlockingQueue<>();
    WatchOption fromTheStart = WatchOption.builder().withRevision(1).build();
    Watch.Watcher watcher = client.getWatchClient().watch(COUNTER, fromTheStart, answer -> {
      for (WatchEvent event : answer.getEvents()) versions.add(event.getKeyValue().getVersion());
    }, error -> System.out.println("the watch was told: " + error + ", " + error.getCause()));
    long lease = client.getLeaseClient().grant(15).get().getID();
    CloseableClient kept = client.getLeaseClient().keepAlive(lease, Observers.observer(answer -> {}));
    PutOption leased = PutOption.builder().withLeaseId(lease).build();
    client.getKVClient().put(bytes("java/leased"), bytes("x"), leased).get();

    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < WORKERS; i++) threads.add(new Thread(JetcdProgram::work));
    for (Thread thread : threads) thread.start();
    for (Thread thread : threads) thread.join();

    check(count() == rounds * WORKERS, "the counter is at " + count());
    long last = again(() -> client.getKVClient().get(COUNTER)).getKvs().get(0).getVersion();
    for (long expected = 1; expected <= last; expected++) {
      Long version = versions.poll(60, TimeUnit.SECONDS);
      check(version != null && version == expected, expected + " was told as " + version);
    }
    watcher.close();
    check(again(() -> client.getKVClient().get(bytes("java/leased"))).getCount() == 1, "lease lost");
    kept.close();
    client.getLeaseClient().revoke(lease).get();
    keysAndTransactions(client.getKVClient());
    elect();
    System.out.println("ok");
    System.exit(0);
  }

  static void keysAndTransactions(KV kv) throws Exception {
    check(kv.get(bytes("java/leased")).get().getCount() == 0, "a revoked lease left its key");
    ByteSequence once = bytes("java/once");
    Cmp absent = new Cmp(once, Cmp.Op.EQUAL, CmpTarget.createRevision(0));
    for (boolean expected : new boolean[] {true, false}) {
      TxnResponse answer = kv.txn().If(absent)
          .Then(Op.put(once, bytes("1"), PutOption.DEFAULT))
          .Else(Op.get(once, GetOption.DEFAULT)).commit().get();
      check(answer.isSucceeded() == expected, "a key was created twice");
    }
    for (String name : new String[] {"b", "a", "c"}) kv.put(bytes("java/list/" + name), once).get();
    GetOption descending = GetOption.builder().isPrefix(true).withLimit(2)
        .withSortField(GetOption.SortTarget.KEY).withSortOrder(GetOption.SortOrder.DESCEND).build();
    var found = kv.get(bytes("java/list/"), descending).get();
    check(found.getCount() == 3 && found.isMore(), "three keys, two shown");
    check(found.getKvs().get(1).getKey().toString().equals("java/list/b"), "not sorted");
    DeleteOption all = DeleteOption.builder().isPrefix(true).build();
    check(kv.delete(bytes("java/list/"), all).get().getDeleted() == 3, "three keys were there");
  }

  static void elect() throws Exception {
    Election election = client.getElectionClient();
    ByteSequence boss = bytes("java/boss");
    long lease = client.getLeaseClient().grant(30).get().getID();
    var won = election.campaign(boss, lease, bytes("first")).get();
    check(election.leader(boss).get().getKv().getValue().toString().equals("first"), "not leading");
    election.proclaim(won.getLeader(), bytes("louder")).get();
    check(election.leader(boss).get().getKv().getValue().toString().equals("louder"), "not heard");
    election.resign(won.getLeader()).get();
  }
}
