// Package cost has the benchmarks of operators, and the tests that count their allocations. They
// need inlining, which "make test" turns off for the many tests of package topology.
package cost
