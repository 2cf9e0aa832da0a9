//go:build !linux && !darwin

package statedir

func identifyLock(string) lockID { return lockID{} }
