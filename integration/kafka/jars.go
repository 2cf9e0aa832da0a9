package kafka

import (
	"context"
	"fmt"
	"strings"
	"testing/fstest"

	"github.com/kolkstreams/kolk/integration/maven"
)

// versionPOM has a broker of one version, and the logging library that this version uses.
const versionPOM = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.github.kolkstreams</groupId><artifactId>broker</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>%s</version></dependency>
    <dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>
  </dependencies>
</project>
`

// jars returns the class path of a version of Kafka.
func jars(ctx context.Context, cache, version string) (string, error) {
	if version == "" {
		return maven.Build(ctx, cache, "broker", pom)
	}
	text := fmt.Appendf(nil, versionPOM, version, "org.apache.logging.log4j", "log4j-slf4j-impl", "2.25.4")
	if strings.HasPrefix(version, "3.") {
		text = fmt.Appendf(nil, versionPOM, version, "org.slf4j", "slf4j-simple", "1.7.36")
	}
	return maven.Build(ctx, cache, "broker-"+version, fstest.MapFS{"pom.xml": {Data: text}})
}
