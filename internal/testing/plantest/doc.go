// Package plantest checks what `plan` and a refused start say about a deploy, and follows their
// advice. It has only tests.
package plantest
