package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A Spring program that only reads its configuration from Consul, and shows one property. */
@SpringBootApplication
@RestController
public class ConfigClient {
  private final Environment environment;

  ConfigClient(Environment environment) {
    this.environment = environment;
  }

  @GetMapping("/greeting")
  String greeting() {
    return environment.getProperty("greeting");
  }

  public static void main(String[] args) {
    SpringApplication.run(ConfigClient.class, args);
  }
}
