<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.github.conclavehq</groupId>
    <artifactId>conclave-parent</artifactId>
    <version>0.8.0</version>
  </parent>

  <artifactId>conclave-junit</artifactId>
  <name>Conclave for JUnit</name>
  <description>Runs an application's tests against a real, temporary Conclave node</description>

  <dependencies>
    <dependency>
      <groupId>io.github.conclavehq</groupId>
      <artifactId>conclave-client</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>6.1.3</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <finalName>${project.artifactId}</finalName>
    <plugins>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>io.github.conclavehq.conclave.junit</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
