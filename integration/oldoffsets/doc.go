// Package oldoffsets makes a real group coordinator answer with old offsets. Its test takes minutes,
// and needs the build tag brokers: see "make oldoffsets".
package oldoffsets
