// Package upgrade tests upgrades, rolling deploys and rollbacks between the latest release and the
// working tree, on a real broker. make upgrade runs all cases. With -record, it writes the
// recordings of that release for package everystate.
//
// The output must equal that of an uninterrupted run, or a batch over the input. Under
// at-least-once, results may repeat, and none may be missing.
package upgrade
