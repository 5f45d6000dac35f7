package lockstep.client;

import io.grpc.EquivalentAddressGroup;
import io.grpc.Grpc;
import io.grpc.ManagedChannelBuilder;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import io.grpc.Status;
import io.grpc.StatusOr;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The addresses of an endpoint's host, for one channel. gRPC's own resolver refuses names such as
 * Compose's {@code etcd_1}, and logs a stack trace for each look-up that fails.
 */
final class Addresses extends NameResolver {
  private static final String SCHEME = "lockstep";
  private static final Args.Key<Addresses> KEY = Args.Key.create(SCHEME);

  /** Gives each channel its addresses. The registry belongs to the jar's own copy of gRPC. */
  private static final class Provider extends NameResolverProvider {
    @Override
    public NameResolver newNameResolver(URI target, Args args) {
      return args.getArg(KEY);
    }

    @Override
    public String getDefaultScheme() {
      return SCHEME;
    }

    @Override
    protected boolean isAvailable() {
      return true;
    }

    @Override
    protected int priority() {
      return 0;
    }
  }

  static {
    NameResolverRegistry.getDefaultRegistry().register(new Provider());
  }

  private final Endpoint endpoint;
  private final List<EquivalentAddressGroup> all = new ArrayList<>();

  private Addresses(Endpoint endpoint) throws UnknownHostException {
    this.endpoint = endpoint;
    for (var ip : InetAddress.getAllByName(endpoint.host())) all.add(new EquivalentAddressGroup(new InetSocketAddress(ip, endpoint.port())));
    Collections.shuffle(all); // A name may stand for several members, and the first may be the silent one.
  }

  /** The JVM's look-up has no time limit, so it runs on another thread. */
  static Addresses of(Endpoint endpoint, Threads threads, long limit) throws Failure, InterruptedException {
    var found = new CompletableFuture<Addresses>();
    threads.start(() -> {
      try {
        found.complete(new Addresses(endpoint));
      } catch (UnknownHostException unknown) {
        found.complete(null);
      }
    });
    if (Clock.await(found, Clock.now() + limit) && found.join() != null) return found.join();
    throw new Failure(Status.UNAVAILABLE.withDescription("the host name does not resolve"), true);
  }

  ManagedChannelBuilder<?> newChannel() {
    return Grpc.newChannelBuilder(SCHEME + ":///", endpoint.security()).setNameResolverArg(KEY, this);
  }

  @Override
  public String getServiceAuthority() {
    return endpoint.address();
  }

  @Override
  public void start(Listener2 listener) {
    listener.onResult(ResolutionResult.newBuilder().setAddressesOrError(StatusOr.fromValue(all)).build());
  }

  @Override
  public void shutdown() {}
}
