package lockstep.client;

import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;

/** A member's address, and how to secure the connection. */
record Endpoint(String host, int port, ChannelCredentials security) {
  private static final Pattern FORM =
      Pattern.compile("(?:(https?)://)?((?:[\\w-]++\\.?)++|\\[[\\da-f:.]+\\])(?::(\\d{1,5}))?/?");

  String address() {
    return host + ":" + port;
  }

  /** {@code tls} may be null. */
  static List<Endpoint> parseAll(String list, Tls tls) {
    var all = Pattern.compile("[^,\\s]+").matcher(list).results().map(one -> parse(one.group(), tls)).toList();
    Arguments.require(!all.isEmpty(), "endpoints is empty; give at least one host:port");
    return all;
  }

  private static Endpoint parse(String text, Tls tls) {
    // The messages below would print the password.
    Arguments.require(!text.contains("@"), "Give the password or secret to the builder, not in an endpoint");
    var malformed = "Endpoint \"" + text + "\" must be host:port or https://host:port";
    var match = FORM.matcher(text.toLowerCase(Locale.ROOT));
    Arguments.require(match.matches(), malformed);
    int port = match.group(3) == null ? 2379 : Integer.parseInt(match.group(3));
    Arguments.require(port > 0 && port < 65536, malformed);
    try {
      new URI("//" + match.group(2)); // Checks an IPv6 address.
    } catch (URISyntaxException cause) {
      throw new IllegalArgumentException(malformed, cause);
    }
    Arguments.require(tls == null || !"http".equals(match.group(1)), "Endpoint \"" + text + "\" contradicts tls");
    if (tls != null) return new Endpoint(match.group(2), port, tls.credentials());
    return new Endpoint(match.group(2), port, "https".equals(match.group(1)) ? TlsChannelCredentials.create() : InsecureChannelCredentials.create());
  }
}
