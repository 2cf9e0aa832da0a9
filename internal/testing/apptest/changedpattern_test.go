//go:build scenarios

package apptest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// findingSteps takes steps such as "a !b c*". A step fits the value that is its first letter. The
// space in the serde's name hides the pattern from the hash of the format.
func findingSteps(steps string, within time.Duration) *topology.Builder {
	var p topology.Pattern[string]
	for step := range strings.FieldsSeq(steps) {
		name := strings.Trim(step, "!*")
		is := func(v string) bool { return v == name[:1] }
		if step[0] == '!' {
			p = p.ThenNot(name, is)
		} else if p = p.Then(name, is); step != name {
			p = p.Times(2)
		}
	}
	b := topology.NewUnordered()
	b.Stream(words).WithValue(leadByte{"a b;c", '1'}).
		Sequence("steps", p.Within(within), func(string, topology.Match[string]) string { return steps }).To(texts)
	return b
}

func TestPatternThatWouldMisreadPartialMatchesIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		old, next     string
		within        time.Duration // of next; an hour before
		before, after string
		isRefused     bool
	}{
		{"a b", "b a", time.Hour, "a", "ab", true},
		{"a b", "x a b", time.Hour, "a", "ab", true},
		{"a b c", "a c", time.Hour, "ab", "c", true},
		{"a b c", "a b", time.Hour, "ab", "c", true},
		{"a b", "a !x b", time.Hour, "ax", "b", true},
		{"a b", "a* b", time.Hour, "aa", "b", true},
		{"a !b", "a !b", time.Minute, "a", "", true},
		{"a !b", "a !b", 2 * time.Hour, "a", "", false},
		{"a b", "a b", time.Minute, "a", "b", false},
		{"a b", "a2 b2", time.Hour, "a", "b", false},
		{"a b", "a b c", time.Hour, "a", "bc", false},
		{"a b c", "a b", time.Hour, "a", "b", false},
		{"a b", "a b*", time.Hour, "a", "bb", false},
		{"a* b", "a* c b", time.Hour, "a", "acb", false},
		{"a b", "a b !c", time.Minute, "a", "b", false},
		{"a b", "b a", time.Hour, "ab", "ba", false}, // no partial match is left
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			d := topologytest.New(t, jsonBuild(t, findingSteps(c.old, time.Hour)))
			send := func(values string) {
				for _, v := range values {
					d.Input(words).SendAt(d.At(0), "k", string(v))
				}
			}
			send(c.before)
			want, err := c.next, d.Upgrade(jsonBuild(t, findingSteps(c.next, c.within)))
			if c.isRefused {
				want = c.old
				wantTypeRefused(t, err, "partial matches")
			} else if err != nil {
				t.Fatal(err)
			}
			send(c.after)
			d.Input(words).SendAt(d.At(3*time.Hour), "later", "z")
			if got := d.Output(texts).Map()["k"]; got != want {
				t.Errorf("the last match is of %q, want %q", got, want)
			}
		})
	}
}

func TestWithinCannotBecomeShorterThanAPartialMatch(t *testing.T) {
	t.Parallel()
	d := topologytest.New(t, jsonBuild(t, findingSteps("a b c", time.Hour)))
	d.Input(words).SendAt(d.At(0), "k", "a")
	d.Input(words).SendAt(d.At(90*time.Second), "k", "b")
	wantTypeRefused(t, d.Upgrade(jsonBuild(t, findingSteps("a b c", time.Minute))), "longer Within")
}

func TestOldPartialMatchCountsAfterManyEndedOnes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		begun, ended := []string{"k=a"}, []string{}
		for i := range 600 {
			begun, ended = append(begun, fmt.Sprint(i, "=a")), append(ended, fmt.Sprint(i, "=b"))
		}
		c := w.Config("app")
		w.version(findingSteps("a b", time.Hour), c, begun...)
		w.version(findingSteps("a b", time.Hour), c, ended...)
		wantTypeRefused(w.T, w.Start(findingSteps("b a", time.Hour), c).Started(), "partial matches")
		w.version(findingSteps("a b", time.Hour), c, "k=b")
		w.version(findingSteps("b a", time.Hour), c, "k=b", "k=a")
		if all := w.Read("texts"); len(all) != 602 || string(all[601].Value) != "b a" {
			w.T.Errorf("%d matches, want 601 of the old pattern and one of the new", len(all))
		}
	})
}
