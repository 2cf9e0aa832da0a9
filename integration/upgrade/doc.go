// Package upgrade tests upgrades, rolling deploys and rollbacks between the releases and the
// working tree, on a real broker. make upgrade runs all cases.
package upgrade
