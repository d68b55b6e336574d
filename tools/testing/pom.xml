<?xml version="1.0" encoding="UTF-8"?>
<!-- Builds both jars in one run of Maven. It is not shipped. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>org.chronik</groupId>
  <artifactId>chronik-testing</artifactId>
  <version>0-SNAPSHOT</version>
  <packaging>pom</packaging>
  <modules>
    <module>junit</module>
  </modules>
  <profiles>
    <profile>
      <id>spring</id>
      <activation>
        <jdk>[17,)</jdk>
      </activation>
      <modules>
        <module>spring</module>
      </modules>
    </profile>
  </profiles>
</project>
