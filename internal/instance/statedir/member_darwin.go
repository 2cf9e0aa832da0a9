package statedir

import "syscall"

func bootID() string {
	id, _ := syscall.Sysctl("kern.bootsessionuuid") // empty means unknown
	return id
}
