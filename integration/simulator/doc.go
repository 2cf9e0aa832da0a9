// Package simulator runs histories of internal/testing/simulator on Apache Kafka, in real time. It
// shows whether the in-process broker has misled the simulator.
//
//	make simulate KAFKA_HISTORIES=50
//
// All moves but a new leader happen as in virtual time. A failure is not shrunk here: try its
// history in virtual time first.
package simulator
