// Package versions tests kolk on several versions of Apache Kafka. Each test starts its own
// brokers, so the tests have the build tag "brokers", and only "make brokers" runs them.
package versions
