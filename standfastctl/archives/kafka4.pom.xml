<?xml version="1.0" encoding="UTF-8"?>
<!-- What goes into the archive of Kafka 4, for brokers and controllers on KRaft. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>standfast</groupId>
  <artifactId>kafka4-archive</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <!-- Kafka 4.3.2 has later patch releases of these than 4.4.0 asks for: an upgrade keeps them. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>at.yawk.lz4</groupId>
        <artifactId>lz4-java</artifactId>
        <version>1.11.4</version>
      </dependency>
      <dependency>
        <groupId>org.xerial.snappy</groupId>
        <artifactId>snappy-java</artifactId>
        <version>1.1.10.13</version>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>4.4.0</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka-tools</artifactId>
      <version>4.4.0</version>
      <!-- Kafka Connect, which brings a web server: no tool in bin/ uses it. -->
      <exclusions>
        <exclusion><groupId>org.apache.kafka</groupId><artifactId>connect-runtime</artifactId></exclusion>
      </exclusions>
    </dependency>
    <!-- Leads Kafka's SLF4J to the Log4j2 that kafka-server asks for: keep the versions equal. -->
    <dependency>
      <groupId>org.apache.logging.log4j</groupId>
      <artifactId>log4j-slf4j-impl</artifactId>
      <version>2.25.6</version>
    </dependency>
  </dependencies>
</project>
