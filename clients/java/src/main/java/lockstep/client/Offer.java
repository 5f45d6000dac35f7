package lockstep.client;

import com.google.gson.JsonObject;
import com.google.protobuf.ByteString;
import java.security.SecureRandom;
import java.util.HexFormat;
import lockstep.client.Recipe.Turn;
import lockstep.wire.KeyValue;

/** The hold by which an instance asks for work, and the order that answers it. docs/internals/controller.md has the protocol. */
final class Offer implements AutoCloseable {
  /** Its revision is 0 while there is none. {@code outdated} fires when it goes or changes. */
  record Order(JsonObject fields, long revision, Signal outdated) {}

  interface Obey {
    /** {@code unwanted} fires when the order is outdated or the offer is stopping. If this returns before that, it is called again. */
    void obey(Offer offer, Order order, Signal unwanted) throws InterruptedException;
  }

  private static final SecureRandom RANDOM = new SecureRandom();

  final String id;
  final Turn turn;
  private final Requests requests;
  private final ByteString key;
  private final Signal closed = new Signal();
  private volatile Order order = new Order(new JsonObject(), 0, new Signal());

  private Offer(Requests requests, String id, Turn turn, String key) {
    this.requests = requests;
    this.id = id;
    this.turn = turn;
    this.key = ByteString.copyFromUtf8(key);
    requests.listeners.incrementAndGet();
    requests.connection.threads.chore(this::follow);
  }

  /** Offers this instance, and again after each loss. The order's key begins with {@code orders}. */
  static void serve(Recipe recipe, JsonObject fields, String orders, Obey obey) throws InterruptedException {
    var value = Json.with(fields, "owner", recipe.options.owner).toString();
    recipe.persistUntil(recipe.stop, () -> recipe.requests.checkOffer(Write.put(recipe.folder, value)));
    while (true) {
      var id = HexFormat.of().toHexDigits(RANDOM.nextLong()); // An order from before a loss is for another id.
      recipe.withLock(recipe.stop, Claim.offer(recipe.folder + "instances/" + id, recipe.options.withOwner(value)), turn -> {
        try (var offer = new Offer(recipe.requests, id, turn, recipe.folder + orders + id)) {
          while (!turn.isStopping()) offer.pass(offer.order, obey);
        }
      });
    }
  }

  @Override
  public void close() {
    closed.fire();
    requests.listeners.decrementAndGet();
  }

  private void pass(Order given, Obey obey) throws InterruptedException {
    if (given.fields().has("refused")) throw new RefusedException(Json.text(given.fields(), "refused"), false);
    try (var unwanted = Signal.firstOf(given.outdated(), turn.stopping())) {
      obey.obey(this, given, unwanted);
    } catch (InterruptedException interrupt) {
      if (!given.outdated().isFired()) throw interrupt;
    }
  }

  /** It keeps no thread, because a program may have thousands of jobs. */
  private void follow() throws InterruptedException {
    if (closed.isFired()) return;
    var threads = requests.connection.threads;
    Runnable again = () -> threads.after(TimeLimits.PAUSE, () -> threads.chore(this::follow));
    try {
      var read = requests.run(Requests.get(key));
      see(read.keys(0).isEmpty() ? KeyValue.getDefaultInstance() : read.keys(0).getFirst());
      var watch = read.session().watches.add(key, ByteString.EMPTY, read.revision(),
          events -> events.forEach(event -> see(event.getIsDelete() ? KeyValue.getDefaultInstance() : event.getKv())));
      watch.ended.thenRun(closed.listen(watch::close)).thenRun(watch::close).thenRun(again);
    } catch (LockstepException failure) {
      again.run();
    }
  }

  private void see(KeyValue kv) {
    var before = order;
    if (kv.getModRevision() == before.revision()) return;
    var fields = Json.objectOf(kv.getValue().toByteArray());
    if (fields.isEmpty() && kv.getModRevision() != 0) fields.addProperty("refused", Report.quoted(key.toStringUtf8()) + " is no order.");
    order = new Order(fields, kv.getModRevision(), new Signal());
    before.outdated().fire();
  }
}
