//go:build !linux

package proxy

func newPreciseSleeper() sleeper { return newPlainSleeper() }
