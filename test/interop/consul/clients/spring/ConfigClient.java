package example;

import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A Spring program that shows one property from Consul, and the instances that it finds there. */
@SpringBootApplication
@RestController
public class ConfigClient {
  private final Environment environment;
  private final DiscoveryClient discovery;

  ConfigClient(Environment environment, DiscoveryClient discovery) {
    this.discovery = discovery;
    this.environment = environment;
  }

  @GetMapping("/greeting")
  String greeting() {
    return environment.getProperty("greeting");
  }

  @GetMapping("/hosts")
  List<String> hosts() {
    return discovery.getInstances("shop").stream().map(one -> one.getHost()).sorted().toList();
  }

  public static void main(String[] args) {
    SpringApplication.run(ConfigClient.class, args);
    // Until here Spring drops changes, even after it has logged its start.
    System.out.println("The program is ready");
  }
}
