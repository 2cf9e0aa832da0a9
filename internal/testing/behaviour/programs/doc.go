// Package programs has the seeded programs of package behaviour, and runs one of them on a broker
// in virtual time.
//
// The package is compiled against releases too, so it uses only kolk's public API. What a release
// has added goes into a file since_<commit>.go, which builds against earlier releases leave out.
//
// To add a program, add a function to families. It must draw everything from its seed. The
// failures of failures.go are added to it.
package programs
