package lockstep.client;

import com.google.protobuf.ByteString;
import com.google.protobuf.Empty;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.UnknownFieldSet.Field;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * Lockstep's stream of transactions, which spares both sides an HTTP/2 stream for each. Its fields
 * travel as the unknown fields of an empty message, so that the library needs no generated code of its own.
 */
final class Pipeline extends ClientCall.Listener<Empty> {
  static final int REQUEST_BYTES_MAX = 16_000;
  private static final int ID = 1, TXN = 2, CODE = 3, DETAILS = 4, KEYS_PER_LEASE = 5;
  private static final MethodDescriptor.Marshaller<Empty> MESSAGE = ProtoUtils.marshaller(Empty.getDefaultInstance());
  private static final MethodDescriptor<Empty, Empty> METHOD = MethodDescriptor.newBuilder(MESSAGE, MESSAGE)
      .setType(MethodDescriptor.MethodType.BIDI_STREAMING).setFullMethodName("lockstep.Client/Pipeline").build();

  /** How many contenders may share a lease. It is 0 for etcd, and at old feature levels. */
  volatile int keysPerLease;
  /** Completes with null at the member's greeting, or with why the stream has ended before it. */
  private final CompletableFuture<Failure> greeted = new CompletableFuture<>();
  /** A reply is null if the stream has ended. */
  private final Map<Integer, CompletableFuture<UnknownFieldSet>> pending = new ConcurrentHashMap<>();
  private final Consumer<Failure> onFailure;
  private ClientCall<Empty, Empty> stream;
  private int lastId;
  private volatile boolean isClosed;

  Pipeline(Consumer<Failure> onFailure) {
    this.onFailure = onFailure;
  }

  void open(Session session, long limit) throws Failure, InterruptedException {
    synchronized (this) {
      stream = session.open(METHOD, CallOptions.DEFAULT, this);
    }
    if (!Clock.await(greeted, Clock.now() + limit)) throw new Failure(Status.DEADLINE_EXCEEDED, false);
    if (!isOffered() && greeted.join().isTransient()) throw greeted.join();
  }

  /** etcd, and Lockstep before 0.7, have no pipeline. */
  boolean isOffered() {
    return greeted.join() == null;
  }

  TxnResponse txn(TxnRequest request, long limit) throws Failure, InterruptedException {
    var fields = UnknownFieldSet.newBuilder().addField(TXN, Field.newBuilder().addLengthDelimited(request.toByteString()).build());
    var replied = new CompletableFuture<UnknownFieldSet>();
    int id;
    synchronized (this) {
      id = lastId = lastId % (1 << 30) + 1;
      pending.put(id, replied);
      if (isClosed) replied.complete(null);
      else stream.sendMessage(Empty.newBuilder().setUnknownFields(fields.mergeVarintField(ID, id).build()).build());
    }
    try {
      if (!Clock.await(replied, Clock.now() + limit)) throw new Failure(Status.DEADLINE_EXCEEDED, false);
      var reply = replied.join();
      // Whatever has ended the stream, its transactions may have been proposed.
      if (reply == null) throw new Failure(Status.UNAVAILABLE.withDescription("the connection has ended"), false);
      var status = Status.fromCodeValue(number(reply, CODE));
      if (!status.isOk()) throw new Failure(status.withDescription(bytes(reply, DETAILS).toStringUtf8()), false);
      return TxnResponse.parseFrom(bytes(reply, TXN));
    } catch (InvalidProtocolBufferException malformed) {
      throw new Failure(Status.INTERNAL.withCause(malformed), false);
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
  public void onMessage(Empty message) {
    var reply = message.getUnknownFields();
    keysPerLease = number(reply, KEYS_PER_LEASE);
    greeted.complete(null);
    var replied = pending.get(number(reply, ID));
    if (replied != null) replied.complete(reply);
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    isClosed = true;
    var failure = new Failure(status.isOk() ? status.withDescription("the member ended the pipeline") : status, false);
    if (!greeted.complete(failure)) onFailure.accept(failure);
    for (var replied : pending.values()) replied.complete(null);
  }

  private static int number(UnknownFieldSet fields, int field) {
    var values = fields.getField(field).getVarintList();
    return values.isEmpty() ? 0 : values.get(0).intValue();
  }

  private static ByteString bytes(UnknownFieldSet fields, int field) {
    var values = fields.getField(field).getLengthDelimitedList();
    return values.isEmpty() ? ByteString.EMPTY : values.get(0);
  }
}
