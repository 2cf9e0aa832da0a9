// Package alerting checks that the notices of wrong results reach the metrics and Health of whole
// applications, and change nothing else. It has only tests.
package alerting
