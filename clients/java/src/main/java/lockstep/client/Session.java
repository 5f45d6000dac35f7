package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import lockstep.wire.AuthenticateRequest;
import lockstep.wire.TxnRequest;
import lockstep.wire.TxnResponse;

/**
 * One gRPC channel to one member, with one login. Each failover makes a new session. So a dead
 * connection that still looks open is never used again, and gRPC's back-off, which grows to minutes,
 * never applies.
 */
final class Session {
  private static final Metadata.Key<String> TOKEN = Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);
  /** With this header, a member without a leader refuses requests, instead of stalling them. */
  private static final Metadata.Key<String> HAS_LEADER = Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER);

  final String address;
  final Watches watches;
  final Pipeline pipeline;
  String token;
  private final ManagedChannel channel;

  Session(Endpoint to, Addresses addresses, BiConsumer<Session, Failure> onFailure) throws Failure {
    address = to.address();
    watches = new Watches(this, failure -> onFailure.accept(this, failure));
    pipeline = new Pipeline(failure -> onFailure.accept(this, failure));
    try {
      channel = addresses.newChannel().directExecutor()
          .userAgent("lockstep-client-java").maxInboundMessageSize(Integer.MAX_VALUE).build();
    } catch (RuntimeException unusable) {
      throw new Failure(Status.UNAVAILABLE.withCause(unusable), true);
    }
  }

  /** A transaction that must not be repeated is a call of its own, which can show that it was never sent. */
  TxnResponse txn(TxnRequest request, boolean isRepeatable, long limit) throws Failure, InterruptedException {
    boolean isPipelined = isRepeatable && pipeline.isOffered() && request.getSerializedSize() <= Pipeline.REQUEST_BYTES_MAX;
    return isPipelined ? pipeline.txn(request, limit) : call(Methods.TXN, request, limit);
  }

  void logIn(String user, String password, long limit) throws Failure, InterruptedException {
    var request = AuthenticateRequest.newBuilder().setName(user).setPassword(password).build();
    try {
      token = call(Methods.AUTHENTICATE, request, limit).getToken();
    } catch (Failure failure) {
      if (!failure.says("authentication is not enabled")) throw failure;
    }
  }

  /** Sends the request, and returns the first reply. The method may be a stream. */
  <Q, R> R call(MethodDescriptor<Q, R> method, Q request, long limit) throws Failure, InterruptedException {
    var reply = new CompletableFuture<R>();
    var isSent = new AtomicBoolean();
    var options = CallOptions.DEFAULT.withDeadlineAfter(limit, NANOSECONDS).withStreamTracerFactory(noting(isSent));
    var call = open(method, options, new ClientCall.Listener<R>() {
      @Override
      public void onMessage(R message) {
        reply.complete(message);
      }

      @Override
      public void onClose(Status status, Metadata trailers) {
        if (reply.isDone()) return;
        boolean isUnsent = !isSent.get() && status.getCode() == Status.Code.UNAVAILABLE;
        var cause = status.isOk() ? Status.INTERNAL.withDescription("empty reply") : status;
        reply.completeExceptionally(new Failure(cause, isUnsent));
      }
    });
    call.sendMessage(request);
    call.halfClose();
    try {
      return reply.get();
    } catch (ExecutionException failed) {
      throw (Failure) failed.getCause();
    } catch (InterruptedException interrupt) {
      call.cancel("interrupted", null);
      throw interrupt;
    }
  }

  /** The listener runs on a network thread, and must not block. */
  <Q, R> ClientCall<Q, R> open(MethodDescriptor<Q, R> method, CallOptions options, ClientCall.Listener<R> listener) {
    var headers = new Metadata();
    headers.put(HAS_LEADER, "true");
    if (token != null) headers.put(TOKEN, token);
    var call = channel.newCall(method, options);
    call.start(listener, headers);
    call.request(Integer.MAX_VALUE);
    return call;
  }

  /** Ends the streams. Other calls may still be answered, until their deadlines. */
  void leave() {
    channel.shutdown();
    pipeline.close();
    watches.close();
  }

  void close() {
    channel.shutdownNow();
    watches.close();
  }

  private static ClientStreamTracer.Factory noting(AtomicBoolean isSent) {
    return new ClientStreamTracer.Factory() {
      @Override
      public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
        return new ClientStreamTracer() {
          @Override
          public void streamCreated(Attributes transport, Metadata headers) {
            isSent.set(true);
          }
        };
      }
    };
  }
}
