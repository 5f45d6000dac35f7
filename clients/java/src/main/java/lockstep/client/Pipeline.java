package lockstep.client;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import lockstep.wire.PipelineRequest;
import lockstep.wire.PipelineResponse;
import lockstep.wire.TxnRequest;
import lockstep.wire.TxnResponse;

/** Lockstep's stream of transactions, which spares both sides an HTTP/2 stream for each. */
final class Pipeline extends ClientCall.Listener<PipelineResponse> {
  static final int REQUEST_BYTES_MAX = 16_000;

  /** How many contenders may share a lease. It is 0 for etcd, and at old feature levels. */
  volatile int keysPerLease;
  /** Completes with null at the member's greeting, or with why the stream has ended before it. */
  private final CompletableFuture<Failure> greeted = new CompletableFuture<>();
  /** A reply is null if the stream has ended. */
  private final Map<Integer, CompletableFuture<PipelineResponse>> pending = new ConcurrentHashMap<>();
  private final Consumer<Failure> onFailure;
  private ClientCall<PipelineRequest, PipelineResponse> stream;
  private int lastId;
  private volatile boolean isClosed;

  Pipeline(Consumer<Failure> onFailure) {
    this.onFailure = onFailure;
  }

  void open(Session session, long limit) throws Failure, InterruptedException {
    synchronized (this) {
      stream = session.open(Methods.PIPELINE, CallOptions.DEFAULT, this);
    }
    if (!Clock.await(greeted, Clock.now() + limit)) throw new Failure(Status.DEADLINE_EXCEEDED, false);
    if (!isOffered() && greeted.join().isTransient() && !greeted.join().isUnimplemented()) throw greeted.join();
  }

  /** etcd has no pipeline. */
  boolean isOffered() {
    return greeted.join() == null;
  }

  TxnResponse txn(TxnRequest request, long limit) throws Failure, InterruptedException {
    var replied = new CompletableFuture<PipelineResponse>();
    int id;
    synchronized (this) {
      id = lastId = lastId % (1 << 30) + 1;
      pending.put(id, replied);
      if (isClosed) replied.complete(null);
      else stream.sendMessage(PipelineRequest.newBuilder().setId(id).setTxn(request).build());
    }
    try {
      if (!Clock.await(replied, Clock.now() + limit)) throw new Failure(Status.DEADLINE_EXCEEDED, false);
      var reply = replied.join();
      // Whatever has ended the stream, its transactions may have been proposed.
      if (reply == null) throw new Failure(Status.UNAVAILABLE.withDescription("the connection has ended"), false);
      var status = Status.fromCodeValue(reply.getCode());
      if (!status.isOk()) throw new Failure(status.withDescription(reply.getDetails()), false);
      return reply.getTxn();
    } finally {
      pending.remove(id);
    }
  }

  /** The member then withdraws the transactions that it has not proposed. */
  synchronized void close() {
    isClosed = true;
    if (stream != null) stream.cancel("the client has left this member", null);
  }

  @Override
  public void onMessage(PipelineResponse reply) {
    keysPerLease = reply.getKeysPerLease();
    greeted.complete(null);
    var replied = pending.get(reply.getId());
    if (replied != null) replied.complete(reply);
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    isClosed = true;
    var failure = new Failure(status.isOk() ? status.withDescription("the member ended the pipeline") : status, false);
    if (!greeted.complete(failure)) onFailure.accept(failure);
    for (var replied : pending.values()) replied.complete(null);
  }
}
