//go:build scenarios

package recording

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

var (
	update = flag.Bool("update", false, "rewrite testdata/commits.txt")
	dump   = flag.String("dump", "", "write the recorded lines of each case into this `directory`")
)

// A family is one way to draw cases.
type family struct {
	name  string
	cases uint64
	draw  func(seed uint64) *catalog.Case
}

var families = []family{
	{"drawn", 160, catalog.Draw},
	{"strict", 40, catalog.DrawStrict},
	{"service", 12, catalog.DrawService},
	{"arriving", 12, func(seed uint64) *catalog.Case {
		return catalog.DrawArriving(seed, catalog.Hazards{Delays: true, WrongDates: true, TimedDeletes: true})
	}},
	{"calls", 24, drawWith("Stream.LookUpAsync")},
}

// drawWith draws only cases that have an operator, which is rare among the others.
func drawWith(operator string) func(seed uint64) *catalog.Case {
	return func(seed uint64) *catalog.Case {
		for candidate := (seed + 1) << 20; ; candidate++ {
			c := catalog.Draw(candidate)
			if slices.Contains(c.Operators(), operator) {
				return c
			}
		}
	}
}

// A tape has the lines of one case.
type tape struct {
	commits, reports bytes.Buffer
	events           map[string]int // of all cases so far
}

func (p *tape) commit(format string, args ...any) { fmt.Fprintf(&p.commits, format+"\n", args...) }
func (p *tape) report(format string, args ...any) { fmt.Fprintf(&p.reports, format+"\n", args...) }

func (p *tape) hashes() string {
	commits, reports := sha256.Sum256(p.commits.Bytes()), sha256.Sum256(p.reports.Bytes())
	return fmt.Sprintf("%x %x", commits[:6], reports[:6])
}

func (p *tape) dumpTo(t *testing.T, path string) {
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path+".commits", p.commits.Bytes(), 0o644))
	check(t, os.WriteFile(path+".reports", p.reports.Bytes(), 0o644))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCommitsAreAsRecorded(t *testing.T) {
	const file = "testdata/commits.txt"
	var got []string
	events := make(map[string]int)
	for _, f := range families {
		for seed := range f.cases {
			name, p := fmt.Sprint(f.name, "-", seed), &tape{events: events}
			newWorld(t, f.draw(seed), seed, p).play()
			got = append(got, name+" "+p.hashes())
			if *dump != "" {
				p.dumpTo(t, filepath.Join(*dump, name))
			}
		}
	}
	t.Log(events)
	for _, event := range allEvents {
		if events[event] < 20 {
			t.Errorf("the cases have %q only %d times, which guards too little", event, events[event])
		}
	}
	if *update {
		check(t, os.WriteFile(file, []byte(strings.Join(got, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(file)
	check(t, err)
	want := strings.Split(strings.TrimSpace(string(text)), "\n")
	different := slices.DeleteFunc(slices.Clone(got), func(line string) bool { return slices.Contains(want, line) })
	if len(different) > 0 || len(got) != len(want) {
		t.Errorf("%d of %d cases differ from the %d in %s; go doc says what to do. The first are:\n%s",
			len(different), len(got), len(want), file, strings.Join(different[:min(5, len(different))], "\n"))
	}
}
