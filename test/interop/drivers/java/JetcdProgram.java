import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.grpc.stub.StreamObserver;

class JetcdProgram extends Program implements StreamObserver<LeaseKeepAliveResponse> {
  private volatile long lease;

  Step open(String recipe, String address, String name, int copy) throws Exception {
    String[] urls = ("http://" + address.replace(",", ",http://")).split(",");
    var client = Client.builder().endpoints(urls).loadBalancerPolicy("round_robin").build();
    return () -> {
      if (lease == 0) {
        lease = client.getLeaseClient().grant(60).get().getID();
        client.getLeaseClient().keepAlive(lease, this);
      }
      var key = client.getLockClient().lock(ByteSequence.from(name.getBytes()), lease).get().getKey();
      hold("exclusive");
      client.getLockClient().unlock(key).get();
    };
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
