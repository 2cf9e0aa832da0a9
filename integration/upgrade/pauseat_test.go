package upgrade

import (
	"path/filepath"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// recordPausesAtOffsets writes what "pause --at" of 0.7.0 leaves.
func recordPausesAtOffsets(t *testing.T, binary string) {
	for _, name := range []string{"overtaken", "peeked", "unreached"} {
		recordAs(t, name, everystate.VisitsOnly, func(r *run, dir string) {
			if name == "peeked" {
				r.parts = append(r.parts, "--ordered")
			}
			send := func(topic string, seconds ...int) {
				for _, second := range seconds {
					r.SendOne(topic, "ann", "visit", second)
				}
			}
			send("web", 1)
			send("phone", 2)
			b := scripted{r, binary, dir}
			stop := b.Start(r.App)
			r.Settle()
			r.call(binary, "pause")
			send("web", 5, 7, 15, 25)
			send("phone", 6, 16, 100)
			if name == "unreached" {
				b.Call(4, "pause", "--at", r.App+".web/0@50", "--wait", "20s", "--execute")
			} else {
				r.call(binary, "pause", "--at", r.App+".web/0@2")
				r.call(binary, "savepoint", "create", filepath.Join(dir, "savepoint"))
			}
			stop()
			r.archive(dir, r.Stored())
		})
	}
}
