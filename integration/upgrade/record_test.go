package upgrade

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// recordRelease writes what a release has stored after the first half and at each moment, and its
// uninterrupted output.
func recordRelease(t *testing.T, release string) {
	binary := buildRelease(t, release)
	as := func(name string, scope everystate.Scope, body func(r *run, dir string)) {
		t.Run(name, func(t *testing.T) {
			app := "app" // short names keep the recordings small
			if name != "half" {
				app = strings.TrimSuffix(name, ".txt")
			}
			body(newRun(t, app, scope, false), t.TempDir())
		})
	}
	output := func(scope everystate.Scope) {
		as(everystate.OutputFiles[scope], scope, func(r *run, dir string) {
			r.steps(binary, dir, 0, end)
			r.write(everystate.OutputFiles[scope], []byte(strings.Join(r.Output(), "\n")+"\n"))
		})
	}
	output(everystate.BaseOnly)
	as("half", everystate.BaseOnly, func(r *run, dir string) {
		in := r.start(binary, dir)
		r.Process(0, half)
		r.write(release+"/kafka.json", r.encode(r.Record(in.stop)))
		r.write(release+"/statedir.zip", r.pack(dir))
	})
	if everystate.ScopeOf(release) == everystate.BaseOnly {
		return
	}
	output(everystate.ExtensionOnly)
	for _, m := range everystate.Moments {
		as(m.Name, everystate.ExtensionOnly, func(r *run, dir string) {
			in := r.reach(m, binary, dir)
			recording := r.encode(r.Record(func() { in.leave(m) }))
			must(r.t, os.WriteFile(filepath.Join(dir, "kafka.json"), recording, 0o644))
			r.write(release+"/"+m.Name+".zip", r.pack(dir))
		})
	}
	as("savepoint", everystate.ExtensionOnly, func(r *run, dir string) {
		m := everystate.Moments[slices.IndexFunc(everystate.Moments,
			func(m everystate.Moment) bool { return m.Name == "calls" })]
		in := r.reach(m, binary, r.t.TempDir())
		r.call(binary, "savepoint", "create", dir)
		must(r.t, os.WriteFile(filepath.Join(dir, "kafka.json"), r.encode(r.Record(in.kill)), 0o644)) // for the outputs
		r.write(release+"/savepoint.zip", r.pack(dir))
	})
}

// reach brings a build to a moment, and leaves it running.
func (r *run) reach(m everystate.Moment, binary, dir string) *instance {
	r.steps(binary, dir, 0, m.Step)
	in := r.start(binary, dir, static, "-stall", m.Name)
	if m.Kind == everystate.Paused {
		r.call(binary, "pause")
	}
	r.Send(m.Step)
	switch m.Kind {
	case everystate.Stopped:
		r.AwaitHalf()
		r.Settle()
	case everystate.CallsUnderWay:
		r.AwaitCalls()
	case everystate.BetweenSteps:
		r.Until("the instance hangs after a commit between two steps", func() bool {
			return in.said("hangs\n") && everystate.Left(r.Committed()) == m.Kind
		})
	}
	return in
}

// leave ends an instance so that its work stays as it is at a moment.
func (in *instance) leave(m everystate.Moment) {
	if m.Kind == everystate.Stopped || m.Kind == everystate.Paused {
		in.stop()
	} else {
		in.kill()
	}
}

// call runs a verb of a build on the extension.
func (r *run) call(binary string, args ...string) {
	r.t.Helper()
	must(r.t, command(".", binary, append(args, "--execute", "--extended", "--without-base", "--topics", r.App,
		"--application", r.App, "--brokers", strings.Join(kafka.Shared(r.t).Seeds(), ","), "--state-dir", r.t.TempDir())...))
}

// encode returns JSON with a line for each topic.
func (r *run) encode(recording *everystate.Recording) []byte {
	text, err := json.Marshal(recording, json.Deterministic(true))
	must(r.t, err)
	return append(bytes.ReplaceAll(text, []byte(`]}]},"`), []byte("]}]},\n\"")), '\n')
}

func (r *run) pack(dir string) []byte {
	packed, err := everystate.Pack(dir)
	must(r.t, err)
	return packed
}

func (r *run) write(name string, content []byte) {
	path := filepath.Join(testdata, name)
	must(r.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(r.t, os.WriteFile(path, content, 0o644))
}
