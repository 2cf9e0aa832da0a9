// Package verify measures `state verify` on a real broker, beside an instance and after its kill.
package verify
