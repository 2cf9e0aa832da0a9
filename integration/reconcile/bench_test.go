//go:build unix

package reconcile

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

var (
	keyCounts = flag.String("keys", "2000", "the numbers of keys of TestCosts and TestBackfillAllCosts, with commas")
	memory    = flag.Int64("mib", 256, "Config.Memory, in MiB")
)

// TestCosts counts two records for each key, and prints what the verbs cost beside the application.
func TestCosts(t *testing.T) {
	for count := range strings.SplitSeq(*keyCounts, ",") {
		t.Run(count, func(t *testing.T) {
			p := newProgram(t, "count")
			keys, err := strconv.Atoi(count)
			p.ok(err)
			p.send(p.client, 2*keys, func(i int) *kgo.Record {
				return &kgo.Record{Topic: p.name + ".events", Key: fmt.Appendf(nil, "key-%08x", uint32(i%keys)*2654435761),
					Value: []byte("v")}
			})
			show := func(what string, r *run) {
				t.Logf("%-12s %6.2f CPU seconds per million records, %4d of %d MiB, %4d with mapped files", what,
					r.cpu.Seconds()*1e6/float64(2*keys), r.memory, *memory, r.withFiles)
			}
			processed := p.process(func() bool { return true }, p.name+".events")
			show("application", processed)
			app := p.start("run")
			p.await(app, func() bool { return len(app.output()) > 0 })
			restore, err := time.ParseDuration(strings.TrimSpace(string(app.output())))
			p.ok(err)

			r := p.verb(0, "reconcile")
			if want := fmt.Sprintf("equal: %d rows", 2*keys); !strings.Contains(string(r.output()), want) {
				t.Errorf("want %q:\n%s", want, r.output())
			}
			show("reconcile", r)
			dir := t.TempDir() + "/savepoint"
			created := p.verb(0, "savepoint", "create", dir, "--execute")
			s, err := savepoint.Open(dir)
			p.ok(err)
			show("savepoint", created)
			t.Logf("reconcile takes %.1f s, a restore %.1f s, a savepoint %.1f s with a pause of %d ms",
				r.took.Seconds(), restore.Seconds(), created.took.Seconds(), s.Paused)
			if keys < 1_000_000 {
				return // the start of a process outweighs the work
			}
			if max(r.memory, created.memory) > *memory {
				t.Error("a verb exceeds Memory")
			}
			if r.cpu > processed.cpu {
				t.Error("reconcile takes more CPU time than the application")
			}
		})
	}
}
