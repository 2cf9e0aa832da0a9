//go:build scenarios

package everystate_test

import (
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// afterScript runs body on what each chosen release has left after a script, with the fixed topology.
func afterScript(t *testing.T, script string, body func(w *releaseWorld)) {
	t.Parallel()
	for _, release := range chosenReleases(script) {
		t.Run(release, func(t *testing.T) {
			runRelease(t, release, script, func(w *releaseWorld) {
				w.isFixed = true
				w.driver.Replay(&w.recorded)
				body(w)
			})
		})
	}
}

func TestDeadLettersOfReleasesAreReplayedOnce(t *testing.T) {
	afterScript(t, "letters", func(w *releaseWorld) {
		w.startIn(w.stateDir, "letters")
		w.says(w.call(0, "dlq", "list"), "dead/0@0 replayed", "dead/0@2 dismissed", "dead/0@4 waiting")
		w.call(0, "resume", "--execute")
		w.call(0, "dlq", "replay", "--execute")
		w.finishPayments("ann bad3+gold", "ann bad5+gold")
	})
}

func TestRolesOfReleasesHold(t *testing.T) {
	afterScript(t, "cutover", func(w *releaseWorld) {
		d := w.driver
		w.says(w.call(verbs.Negative, "pause", "--execute"), "--application "+d.DualRun())
		retired := w.startIn(w.stateDir, d.App)
		d.Group = d.DualRun()
		w.startIn(w.stateDir, d.Group)
		w.finishPayments()
		if retired.App.Health().Ready {
			w.T.Error("the retired version is ready")
		}
	})
}

func TestResetOfReleasesIsRemembered(t *testing.T) {
	afterScript(t, "reset", func(w *releaseWorld) {
		w.startIn(w.T.TempDir(), "reset")
		w.says(w.call(0, "dlq", "list"), "3 before-reset")
		w.finishPayments("ann p1+gold", "bob p2-", "ann bad3+gold", "ann bad4+gold", "ann bad5+gold")
	})
}

func TestFailureOfReleasesIsReported(t *testing.T) {
	afterScript(t, "poison", func(w *releaseWorld) {
		w.says(w.call(verbs.Negative, "status"), "run --skip poison.payments/0@5:", `at "parse": refused`)
	})
}

func TestRemarksOfReleasesAreCarriedOn(t *testing.T) {
	afterScript(t, "poison", func(w *releaseWorld) {
		d := w.driver
		marks := everystate.MetaOf(d.Committed()["poison.invoices"][0]).Marks
		if marks == nil || !marks.HasLimits { // they have tag 2
			w.T.Error("the marks do not say that the task has limits")
		}
		w.startIn(w.stateDir, d.App)
		d.SendOne("invoices", "dan", "late again", -100)
		w.finishPayments("ann poison+gold")
		var unjoined, late int64
		hasChosen := false
		for _, o := range d.Committed().Sorted() {
			m := everystate.MetaOf(o)
			unjoined += m.Unjoined
			late += m.Lost["late"].Records
			if m.Chosen != nil {
				hasChosen = m.Chosen.Since == 0 && m.Chosen.Last[meta.NameHash("poison.out-paid")] > 0
			}
		}
		if unjoined != 2 || late != 2 || !hasChosen {
			w.T.Errorf("%d unjoined and %d late, want 2 each; the chosen topics are complete: %t", unjoined, late, hasChosen)
		}
	})
}

func TestWallClockTimerOfReleasesFiresWhenDue(t *testing.T) {
	afterScript(t, "poison", func(w *releaseWorld) {
		w.Wait(time.Until(w.due()) - 10*time.Second)
		w.startIn(w.T.TempDir(), "poison")
		w.driver.OutputWith("alarm ann rings")
		if delay := time.Since(w.due()); delay < 0 || delay > 2*time.Second {
			w.T.Errorf("the timer has fired %v after it was due", delay)
		}
	})
}

func TestEndOfInputOfReleasesIsNotPassedAgain(t *testing.T) {
	afterScript(t, "ended", func(w *releaseWorld) {
		goal := func() int64 {
			m := everystate.MetaOf(w.driver.Committed()["ended.invoices"][0])
			at := m.Marked().End.Goal.Or(-1)
			return at
		}
		w.driver.OutputWith("invoices cat ") // only the end of the input has closed this window
		before := goal()
		w.callIn(w.stateDir, 0, "run", "--until-end")
		if after := goal(); before <= 0 || after != before {
			w.T.Errorf("the release has advanced to %d, and a second run to %d", before, after)
		}
		w.startIn(w.stateDir, "ended")
		w.finishPayments()
	})
}

func (w *releaseWorld) startIn(dir, application string) *apptest.Instance {
	c := w.Config(application)
	c.StateDir = dir
	return w.Start(w.topology(), c).Ready()
}

// due returns the time for which the release has set its timer.
func (w *releaseWorld) due() time.Time {
	at, err := time.Parse(time.RFC3339, string(w.recorded.Topics[w.driver.App+".alarms"].Partitions[0].Records[0].Value))
	w.OK(err)
	return at
}

// says checks that the output of a command has each text. Runs of white space count as one space.
func (w *releaseWorld) says(output string, texts ...string) {
	w.T.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			w.T.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

// finishPayments sends a duplicate, two payments, and what closes the windows. The outputs must have
// the results of these and of the release's good records, and more.
func (w *releaseWorld) finishPayments(more ...string) {
	w.T.Helper()
	d := w.driver
	d.Settle()
	d.SendOne("payments", "ann", "p1", 7)
	d.SendOne("payments", "ann", "p8", 8)
	d.SendOne("payments", "bob", "p9", 9)
	d.SendOne("invoices", "eve", "i4", 100)
	d.SendOne("receipts", "eve", "r4", 100)
	d.Settle()
	want := append(more, "ann p1+gold", "bob p2-", "ann p8+gold", "bob p9-",
		"invoices ann 0-10 i1r1", "invoices bob 0-10 i2-", "invoices cat 30-40 i3r3")
	slices.Sort(want)
	if diff := cmp.Diff(want, d.OutputWith("invoices cat ")); diff != "" {
		w.T.Errorf("the output differs (-want +got):\n%s", diff)
	}
}

// If this test fails, see internal/stored-formats.md.
func TestCommandsWriteAsThoseOfTheLastRelease(t *testing.T) {
	t.Parallel()
	for name, script := range everystate.Scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runRelease(t, everystate.Latest, name, func(w *releaseWorld) {
				script(w.driver, inProcess{w}, w.due())
				want := w.storedByScript(&w.recorded)
				for key, value := range want {
					want[key] = noLongerWritten.ReplaceAllString(value, "")
				}
				got := w.storedByScript(w.driver.Stored())
				if name == "cutover" { // the retired version notes where its table output has ended
					const role, starts = `cutover-control-topic "role/2/"`, `,"Starts":{"cutover.out":{"0":0}}`
					before, after, hasStarts := strings.Cut(got[role], starts)
					if !hasStarts {
						w.T.Errorf("the role lacks %s: %s", starts, got[role])
					}
					got[role] = before + after
				}
				if name == "reset" { // it retires the kept records too, which the release does not list
					before := len(got)
					maps.DeleteFunc(got, func(key, value string) bool { return resetOfKept.MatchString(key) && value == "{}" })
					if n := before - len(got); n != 1 {
						w.T.Errorf("%d entries retire the kept records, want 1", n)
					}
				}
				if name == "letters" {
					w.takeOut(got, copyHeader)
					w.takeOut(got, offsetOfCopy)
					w.takeOut(got, originalOfCopy)
					const announcement = `letters-control-topic "replays"`
					if got[announcement] != "true" {
						w.T.Errorf("%s is %q, want true", announcement, got[announcement])
					}
					delete(got, announcement)
				}
				if diff := cmp.Diff(want, got); diff != "" {
					w.T.Errorf("Kafka (-release +now):\n%s", diff)
				}
			})
		})
	}
}

var resetOfKept = regexp.MustCompile(`^reset-replayed-topic "reset reset-dropped-topic\.[0-9a-f]{32}\.0 [1-9]\d*"$`)

// These match what a replay adds, so that its record counts once. The release ignores them.
var (
	copyHeader     = regexp.MustCompile(` ?\{"kolk\.replay\.of" "letters\.payments [0-9a-f]{32} 0 2( [1-9]\d*){3}"\}`)
	offsetOfCopy   = regexp.MustCompile(`"copy":5,`)
	originalOfCopy = regexp.MustCompile(`,"of":"letters\.payments [0-9a-f]{32} 0 2( [1-9]\d*){3}","reason":"skipped"`)
)

// takeOut removes an addition, which exactly one of the stored values must have.
func (w *releaseWorld) takeOut(stored map[string]string, addition *regexp.Regexp) {
	found := 0
	for key, value := range stored {
		if addition.MatchString(value) {
			stored[key] = addition.ReplaceAllString(value, "")
			found++
		}
	}
	if found != 1 {
		w.T.Errorf("%d values match %s, want 1", found, addition)
	}
}

// inProcess is the everystate.Build of the working tree.
type inProcess struct{ w *releaseWorld }

// newDir returns a state directory with the process id that the release had.
func (b inProcess) newDir(application string) string {
	w, dir := b.w, b.w.T.TempDir()
	w.OK(os.Mkdir(filepath.Join(dir, application), 0o755))
	w.OK(os.WriteFile(filepath.Join(dir, application, "process"), w.file(w.stateDir, application, "process"), 0o644))
	return dir
}

func (b inProcess) Start(application string) (stop func()) {
	in := b.w.startIn(b.newDir(application), application)
	return func() { b.w.OK(in.Stop()) }
}

func (b inProcess) Call(code int, args ...string) {
	b.w.callIn(b.newDir(b.w.driver.App), code, args...)
}

// These match what differs from run to run in JSON records: random ids, hashes of them, and the
// wall clock.
var (
	randomKey     = regexp.MustCompile(`^(role/\d+/|chosen/)\w+`)
	varyingMember = regexp.MustCompile(`("(?:ID|Pause|Epoch)":")[^"]*|(")\d{4}-\d\d-\d\dT[^"]+|(:)\d{10}\b`)
)

// storedByScript returns the offset metadata of the first version, the records of the user's topics,
// and the last value of each key in the others.
func (w *releaseWorld) storedByScript(from *everystate.Recording) map[string]string {
	out := make(map[string]string)
	for name, topic := range from.Topics {
		if strings.HasSuffix(name, "-dropped-topic") { // the release neither writes nor reads it
			continue
		}
		p := topic.Partitions[0]
		out[name+" metadata"] = w.withoutWallClock(exactlyonce.SplitMetadata(p.Metadata))
		for i, r := range p.Records {
			key := fmt.Sprintf("%s %q", name, randomKey.ReplaceAll(r.Key, []byte("$1")))
			switch {
			case strings.HasPrefix(name, w.driver.App+"."):
				out[fmt.Sprint(key, " ", i)] = fmt.Sprintf("%q %q at %d", r.Value, r.Headers, r.Time)
			case strings.HasPrefix(string(r.Key), "pause/savepoint-"): // a stage may outlive its request, or not
			case w.driver.App == "ended" && strings.HasPrefix(string(r.Key), "ack/"): // the exit may precede the last one
			case r.Value == nil:
				delete(out, key)
			case strings.HasSuffix(name, "-changelog"):
				out[key] = fmt.Sprintf("%q %q at %d", r.Value, r.Headers, r.Time)
			default:
				value := jsontext.Value(slices.Clone(r.Value))
				w.OK(value.Format(jsontext.ReorderRawObjects(true)))
				out[key] = varyingMember.ReplaceAllString(string(value), "$1$2$3")
				for _, h := range r.Headers { // "seen" has an offset, which depends on timing
					out[key] += " " + h.Key
				}
			}
		}
	}
	return out
}
