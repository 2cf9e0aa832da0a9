// Package upgrade tests upgrades, rolling deploys and rollbacks between the releases and the
// working tree, on a real broker. make upgrade runs all cases.
//
// The output must equal that of an uninterrupted run, or a batch over the input. Under
// at-least-once, results may repeat, and none may be missing. Kafka 2.8.2 was tested only with
// 0.2.0.
package upgrade
