import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;

class WithJetcd extends Driver implements ClientInterceptor {
  private Client client;
  private long lease;
  private ByteSequence key;

  /** A timeout on jetcd's future would leave the call running, so the limit is a gRPC deadline. */
  public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    boolean isLimited = method.getServiceName().equals("v3lockpb.Lock");
    return next.newCall(method, isLimited ? options.withDeadlineAfter(LIMIT_MS, TimeUnit.MILLISECONDS) : options);
  }

  void open(String[] addresses) throws Exception {
    String[] urls = Arrays.stream(addresses).map((address) -> "http://" + address).toArray(String[]::new);
    client = Client.builder().endpoints(urls).loadBalancerPolicy("round_robin").interceptor(this).build();
    lease = client.getLeaseClient().grant(LEASE_MS / 1000).get().getID();
  }

  boolean acquire(String name) throws Exception {
    key = client.getLockClient().lock(ByteSequence.from(name.getBytes()), lease).get().getKey();
    return true;
  }

  void release(String name) throws Exception {
    client.getLockClient().unlock(key).get();
  }
}
