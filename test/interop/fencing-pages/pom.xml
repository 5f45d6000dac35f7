<!-- The Consul client of examples/existing-locks/java; .ci/install-clients copies it beside the other tools. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>lockstep</groupId>
  <artifactId>consul-java</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>com.ecwid.consul</groupId>
      <artifactId>consul-api</artifactId>
      <version>1.4.5</version>
    </dependency>
  </dependencies>
</project>
