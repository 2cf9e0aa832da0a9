<!-- The published server of Apicurio Registry. "mvn dependency:unpack" writes it to target/dependency. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.kolkstreams</groupId><artifactId>registry</artifactId><version>1</version><packaging>pom</packaging>
  <properties>
    <apicurio.version>3.3.3</apicurio.version>
    <artifact>io.apicurio:apicurio-registry-app:${apicurio.version}:tar.gz:all</artifact>
  </properties>
</project>
