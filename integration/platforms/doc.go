// Package platforms checks the files in deploy/kubernetes with a real API server, and runs kolk on
// ARM64 under QEMU. The tests have the build tag "platforms", and only "make platforms" runs them.
package platforms
