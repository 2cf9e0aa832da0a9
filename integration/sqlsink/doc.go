// Package sqlsink tests package sqlsink of kolk on PostgreSQL and Apache Kafka. The build tag sink
// adds MariaDB, SQLite, and PostgreSQL behind pgbouncer.
package sqlsink
