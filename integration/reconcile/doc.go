// Package reconcile tests and measures the verbs reconcile and savepoint on a real broker.
package reconcile
