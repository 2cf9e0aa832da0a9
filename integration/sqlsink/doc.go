// Package sqlsink tests package sqlsink of kolk on PostgreSQL and Apache Kafka.
package sqlsink
