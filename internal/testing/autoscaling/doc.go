// Package autoscaling checks what the metrics and status say about the load of an application. It
// has only tests.
package autoscaling
