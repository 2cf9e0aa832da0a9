// Package formats compares records in Avro and Protobuf with those of Java programs and of
// Confluent's Python client: each side reads what the other has written, by way of a real schema
// registry.
package formats
