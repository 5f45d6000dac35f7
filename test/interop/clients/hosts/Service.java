package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Does the work of Plain while a web server runs on Spring Boot's own Netty. */
@SpringBootApplication
public class Service {
  public static void main(String[] args) {
    SpringApplication.run(Service.class, "--server.address=127.0.0.1", "--server.port=0");
    Plain.main(args);
  }
}
