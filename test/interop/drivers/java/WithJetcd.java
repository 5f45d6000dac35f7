import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.TimeUnit;

/** etcd's Lock service, through jetcd. */
class WithJetcd extends Client implements ClientInterceptor, StreamObserver<LeaseKeepAliveResponse> {
  private io.etcd.jetcd.Client etcd;
  private volatile long lease;
  private ByteSequence key;

  /** A timeout on jetcd's future would leave the call running, so the limit is a gRPC deadline. */
  public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    boolean isLimited = LIMIT_MS > 0 && method.getServiceName().equals("v3lockpb.Lock");
    return next.newCall(method, isLimited ? options.withDeadlineAfter(LIMIT_MS, TimeUnit.MILLISECONDS) : options);
  }

  void open(String recipe, String addresses) {
    etcd = io.etcd.jetcd.Client.builder().endpoints(nodesOf(addresses, "http://"))
        .loadBalancerPolicy("round_robin").interceptor(this).build();
  }

  void acquire(String name) throws Exception {
    if (lease == 0) {
      lease = etcd.getLeaseClient().grant(LEASE_MS > 0 ? LEASE_MS / 1000 : 60).get().getID();
      etcd.getLeaseClient().keepAlive(lease, this);
    }
    key = etcd.getLockClient().lock(ByteSequence.from(name.getBytes()), lease).get().getKey();
  }

  void token() throws Exception {
    for (var found : etcd.getKVClient().get(key).get().getKvs()) report("token", found.getCreateRevision());
  }

  void release() throws Exception {
    etcd.getLockClient().unlock(key).get();
  }

  public void onNext(LeaseKeepAliveResponse response) {}

  public void onError(Throwable failure) {
    if (failure instanceof EtcdException refusal && refusal.getErrorCode() == ErrorCode.NOT_FOUND) onCompleted();
    else report("disconnect", failure);
  }

  public void onCompleted() {
    lease = 0;
    report("lost-hold", "the lease has ended");
  }
}
