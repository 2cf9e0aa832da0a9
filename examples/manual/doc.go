// Package manual has the programs with which the pages on writing in docs/ begin, as Examples.
// They share their types, because the operators are compiled again for each pair of types.
package manual
