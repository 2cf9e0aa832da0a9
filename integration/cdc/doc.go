// Package cdc has the tests of "make cdc". They start PostgreSQL or MariaDB, Kafka, a schema
// registry, and Kafka Connect with Debezium. They have the build tag cdc, so "make test" leaves
// them out.
package cdc
