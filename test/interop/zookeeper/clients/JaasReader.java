import java.lang.reflect.Method;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.URIParameter;
import java.util.Map;
import java.util.StringJoiner;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.zookeeper.server.ServerCnxnFactory;

/** Prints one line for each JAAS file: the SASL users that ZooKeeper finds in it, URL-encoded. */
public class JaasReader {
  public static void main(String[] paths) throws Exception {
    Method usersOf =
        ServerCnxnFactory.class.getDeclaredMethod(
            "getDigestMd5Credentials", AppConfigurationEntry[].class);
    usersOf.setAccessible(true);
    for (String path : paths) {
      AppConfigurationEntry[] modules;
      try {
        URIParameter file = new URIParameter(Path.of(path).toUri());
        modules =
            Configuration.getInstance("JavaLoginConfig", file).getAppConfigurationEntry("Server");
      } catch (Exception refusal) {
        System.out.println("refused");
        continue;
      }
      System.out.println(
          modules == null ? "no SASL" : encoded((Map<?, ?>) usersOf.invoke(null, (Object) modules)));
    }
  }

  static String encoded(Map<?, ?> users) {
    StringJoiner line = new StringJoiner("&", "?", "");
    users.forEach((user, password) -> line.add(encoded(user) + "=" + encoded(password)));
    return line.toString();
  }

  static String encoded(Object text) {
    return URLEncoder.encode(text.toString(), StandardCharsets.UTF_8);
  }
}
