package main

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyWorkersCountAsWaiting(t *testing.T) {
	const profile = `--- contention:
cycles/second=2000
9000 1 @ 0x1
#	0x1	kolk/worker.(*Worker).run.func1+0x1	worker.go:1

3000 7 @ 0x2 0x3
#	0x2	kolk/worker.(*Worker).commit+0x1	commit.go:1
#	0x3	kolk/worker.(*Worker).run+0x1	worker.go:2

1000 2 @ 0x4
#	0x4	kolk/worker.(*Worker).run+0x2	worker.go:3
`
	if got, err := workerWaits(profile); got != 2*time.Second || err != nil {
		t.Errorf("got %v, %v; want 2s", got, err)
	}
	if _, err := workerWaits(strings.ReplaceAll(profile, "run", "loop")); err == nil {
		t.Error("a profile without workers was accepted")
	}
}
