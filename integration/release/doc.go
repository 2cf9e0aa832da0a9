// Package release tests the script of "make release" in a small repository.
package release
