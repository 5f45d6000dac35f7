import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.grpc.stub.StreamObserver;

class JetcdProgram extends Program implements StreamObserver<LeaseKeepAliveResponse> {
  Step open(String recipe, String address, String name, int copy) throws Exception {
    var client = Client.builder().endpoints("http://" + address).build();
    long lease = client.getLeaseClient().grant(60).get().getID();
    client.getLeaseClient().keepAlive(lease, this);
    return () -> {
      var key = client.getLockClient().lock(ByteSequence.from(name.getBytes()), lease).get().getKey();
      work();
      client.getLockClient().unlock(key).get();
    };
  }

  public void onNext(LeaseKeepAliveResponse response) {}

  public void onError(Throwable failure) {
    report("disconnect", failure);
  }

  public void onCompleted() {
    report("lost-hold", "the lease has ended");
  }
}
