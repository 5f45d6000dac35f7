package lockstep.client;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import lockstep.wire.Event;
import lockstep.wire.WatchCancelRequest;
import lockstep.wire.WatchCreateRequest;
import lockstep.wire.WatchRequest;
import lockstep.wire.WatchResponse;

/** All watches of a session, on one stream. The monitor guards the sending side of that stream. */
final class Watches extends ClientCall.Listener<WatchResponse> {
  final class Watch implements AutoCloseable {
    /** Completes with the member's reason if it cancels the watch, and with null if the session ends. */
    final CompletableFuture<String> ended = new CompletableFuture<>();
    private final CompletableFuture<Long> id = new CompletableFuture<>();
    private final Consumer<List<Event>> onEvents;

    private Watch(Consumer<List<Event>> onEvents) {
      this.onEvents = onEvents;
    }

    @Override
    public void close() {
      if (!open.remove(this)) return;
      id.thenAccept(known -> {
        byId.remove(known);
        send(WatchRequest.newBuilder().setCancelRequest(WatchCancelRequest.newBuilder().setWatchId(known)), null);
      });
    }
  }

  private final Session session;
  private final Consumer<Failure> onFailure;
  private final Set<Watch> open = ConcurrentHashMap.newKeySet();
  private final Map<Long, Watch> byId = new ConcurrentHashMap<>();
  /** The member confirms watches in the order of their requests. */
  private final Queue<Watch> creating = new ConcurrentLinkedQueue<>();
  private ClientCall<WatchRequest, WatchResponse> stream;
  private volatile boolean isClosed;

  Watches(Session session, Consumer<Failure> onFailure) {
    this.session = session;
    this.onFailure = onFailure;
  }

  /** Reports the changes after a revision. {@code onEvents} gets an empty list first, and must not block. */
  Watch add(ByteString key, ByteString rangeEnd, long after, Consumer<List<Event>> onEvents) {
    var watch = new Watch(onEvents);
    open.add(watch);
    var create = WatchCreateRequest.newBuilder().setKey(key).setRangeEnd(rangeEnd).setStartRevision(after + 1);
    send(WatchRequest.newBuilder().setCreateRequest(create), watch);
    if (isClosed) watch.ended.complete(null);
    return watch;
  }

  void close() {
    isClosed = true;
    synchronized (this) {
      if (stream != null) stream.cancel("the client has left this member", null);
    }
    for (var watch : open) watch.ended.complete(null);
  }

  @Override
  public void onMessage(WatchResponse reply) {
    var watch = reply.getCreated() ? creating.poll() : byId.get(reply.getWatchId());
    if (watch == null) return;
    if (reply.getCanceled()) {
      watch.ended.complete(reply.getCancelReason());
      return;
    }
    if (reply.getCreated()) {
      byId.put(reply.getWatchId(), watch);
      watch.id.complete(reply.getWatchId());
    }
    if (open.contains(watch)) watch.onEvents.accept(reply.getEventsList());
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    onFailure.accept(new Failure(status.isOk() ? status.withDescription("the member ended the watches") : status, false));
  }

  private synchronized void send(WatchRequest.Builder request, Watch created) {
    if (isClosed) return;
    if (stream == null) stream = session.open(Methods.WATCH, CallOptions.DEFAULT, this);
    if (created != null) creating.add(created);
    stream.sendMessage(request.build());
  }
}
