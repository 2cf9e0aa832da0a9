// Package callers checks what handlers get from Send, reads with a token, and Watch, also in
// outages, pauses and stops. It has only tests.
package callers
