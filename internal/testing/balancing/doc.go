// Package balancing checks how tasks move between the workers of an instance. It has only tests.
package balancing
