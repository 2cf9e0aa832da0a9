// Package catalog builds and runs every exported operator of package topology, and checks what its
// nodes and stores declare to the tools. It has only tests.
package catalog
