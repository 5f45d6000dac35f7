package org.apache.curator.test;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZKUtil;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * Precedes curator-test's class of this name on the class path. Instead of starting a ZooKeeper, it
 * relays a port to the server at the property `server.port`, and gives each test an empty chroot.
 * Stopping it closes the port and its connections. The server keeps running, so sessions can expire.
 */
public class TestingServer implements Closeable {
  private static final InetAddress HOST = InetAddress.ofLiteral("127.0.0.1");
  /** Used in turn. Another process could take a port of the system's choice while it is closed. */
  private static final String[] PORTS = System.getProperty("relay.ports").split(",");
  private static final AtomicInteger TURN = new AtomicInteger();
  /** Clients keep their connect string, so a later instance on a port needs the same chroot. */
  private static final Map<Integer, String> CHROOTS = new ConcurrentHashMap<>();
  private static final Map<Integer, ZooKeeper> ADMINS = new HashMap<>();

  /** A test that sets ZooKeeper's interval for deleting containers gets a server with a short one. */
  private final int serverPort = Integer.getInteger(
      System.getProperty("znode.container.checkIntervalMs") == null ? "server.port" : "reaping.port");
  private final List<Socket> sockets = new ArrayList<>();
  private final String chroot;
  private final int port;
  private ServerSocket listener;
  private CompletableFuture<Void> accepting;

  public TestingServer() throws Exception {
    this(0);
  }

  public TestingServer(int port) throws Exception {
    this(port, true);
  }

  public TestingServer(int port, boolean start) throws Exception {
    this(port, null, start);
  }

  public TestingServer(int port, File data) throws Exception {
    this(port, data, true);
  }

  /** With `data`, the nodes of the last instance on this port are kept. */
  private TestingServer(int port, File data, boolean start) throws Exception {
    this.port = port == 0 ? Integer.parseInt(PORTS[TURN.getAndIncrement() % PORTS.length]) : port;
    chroot = port == 0 ? create("/test-", CreateMode.PERSISTENT_SEQUENTIAL) : CHROOTS.get(port);
    CHROOTS.put(this.port, chroot);
    if (port != 0 && data == null) {
      ZKUtil.deleteRecursive(admin(serverPort), chroot);
      create(chroot, CreateMode.PERSISTENT);
    }
    if (start) restart();
  }

  public int getPort() {
    return port;
  }

  public String getConnectString() {
    return HOST.getHostAddress() + ":" + port + chroot;
  }

  /** Tests only pass it to the constructor. No such directory exists. */
  public File getTempDirectory() {
    return new File(chroot);
  }

  public synchronized void restart() throws IOException {
    stop();
    var opened = new ServerSocket();
    opened.setReuseAddress(true);
    opened.bind(new InetSocketAddress(HOST, port), 1000);
    listener = opened;
    accepting = CompletableFuture.runAsync(() -> accept(opened), Thread.ofPlatform().daemon()::start);
  }

  public synchronized void stop() throws IOException {
    if (listener == null) return;
    listener.close();
    // The port is not free until the blocked `accept` has returned.
    accepting.join();
    for (Socket socket : sockets) socket.close();
    sockets.clear();
  }

  @Override
  public void close() throws IOException {
    stop();
  }

  private String create(String path, CreateMode mode) throws Exception {
    return admin(serverPort).create(path, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, mode);
  }

  private static synchronized ZooKeeper admin(int port) throws IOException {
    if (!ADMINS.containsKey(port)) ADMINS.put(port, new ZooKeeper("127.0.0.1:" + port, 20_000, _ -> {}));
    return ADMINS.get(port);
  }

  private void accept(ServerSocket from) {
    try {
      while (true) relay(from.accept());
    } catch (IOException failure) {
      if (!from.isClosed()) failure.printStackTrace();
    }
  }

  private void relay(Socket client) throws IOException {
    var server = new Socket(HOST, serverPort);
    sockets.addAll(List.of(client, server));
    Thread.ofPlatform().daemon().start(() -> copy(client, server));
    Thread.ofPlatform().daemon().start(() -> copy(server, client));
  }

  private static void copy(Socket from, Socket to) {
    try (from; to) {
      to.setTcpNoDelay(true);
      from.getInputStream().transferTo(to.getOutputStream());
    } catch (IOException _) {
      // One side has closed the connection, and now both are closed.
    }
  }
}
