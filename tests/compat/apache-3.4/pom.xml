<?xml version="1.0" encoding="UTF-8"?>
<!-- The last server of Apache's release 3.4, for `npm run suite 'recipes with 3.4 and 3.5'`. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>tskeeper</groupId>
  <artifactId>apache-server</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.zookeeper</groupId>
      <artifactId>zookeeper</artifactId>
      <version>3.4.14</version>
    </dependency>
  </dependencies>
</project>
