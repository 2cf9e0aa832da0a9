// Package release tests the script of "make release" in a small repository, and runs the examples
// of the latest release with this code.
package release
