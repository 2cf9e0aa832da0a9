// Package erasing checks that an erased key leaves all stores and the rankings of closed windows,
// or that the command says where it stays. It has only tests.
package erasing
