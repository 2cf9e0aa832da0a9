package statedir

import (
	"os"
	"strings"
)

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // empty means unknown
	return strings.TrimSpace(string(id))
}
