import java.io.StringReader;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.curator.framework.imps.EnsembleTracker;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;
import org.apache.zookeeper.server.quorum.flexible.QuorumMaj;

/**
 * Prints one line for each file: what ZooKeeper reads from a zoo.cfg, or what Curator reads from a
 * copy of /zookeeper/config.
 */
public class ConfigReader {
  public static void main(String[] paths) {
    for (String path : paths) {
      try {
        System.out.println(path.endsWith(".cfg") ? zooCfg(path) : configNode(path));
      } catch (Exception refusal) {
        System.out.println("refused: " + refusal + ", " + refusal.getCause());
      }
    }
  }

  static String zooCfg(String path) throws Exception {
    QuorumPeerConfig.setStandaloneEnabled(true);
    QuorumPeerConfig config = new QuorumPeerConfig();
    config.parse(path);
    boolean isEnsemble = config.isDistributed();
    return String.join(
        " ",
        "data=" + config.getDataDir(),
        "client=" + address(config.getClientPortAddress()),
        "secure=" + address(config.getSecureClientPortAddress()),
        "tick=" + config.getTickTime(),
        "sessions=" + config.getMinSessionTimeout() + "-" + config.getMaxSessionTimeout(),
        "myid=" + (isEnsemble ? config.getServerId() : "none"),
        "everywhere=" + config.getQuorumListenOnAllIPs(),
        "servers=" + (isEnsemble ? sorted(config.getQuorumVerifier().toString()) : ""));
  }

  static String configNode(String path) throws Exception {
    Properties lines = new Properties();
    lines.load(new StringReader(Files.readString(Path.of(path))));
    QuorumMaj servers = new QuorumMaj(lines);
    return sorted(servers.toString()) + " " + EnsembleTracker.configToConnectionString(servers);
  }

  static String sorted(String text) {
    return String.join(",", text.lines().filter(line -> line.startsWith("server.")).sorted().toList());
  }

  static String address(InetSocketAddress address) {
    if (address == null) return "none";
    String host = address.getAddress().isAnyLocalAddress() ? "0.0.0.0" : address.getHostString();
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + address.getPort();
  }
}
