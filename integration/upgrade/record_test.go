package upgrade

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// recordAs runs the case of a recording, whose application has the same name.
func recordAs(t *testing.T, name string, scope everystate.Scope, body func(r *run, dir string)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		body(newRun(t, strings.TrimSuffix(name, ".txt"), scope, name == everystate.Killed), t.TempDir())
	})
}

// recordRelease writes what the release has stored after the first half, at each moment, and after each
// script. It writes the uninterrupted output of new parts, and checks that of the others.
func recordRelease(t *testing.T, binary string) {
	for scope, file := range everystate.OutputFiles {
		recordAs(t, file, scope, func(r *run, dir string) {
			r.steps(binary, dir, 0, end)
			_, err := os.Stat(filepath.Join(testdata, file))
			if errors.Is(err, fs.ErrNotExist) {
				r.write(file, []byte(strings.Join(r.Output(), "\n")+"\n"))
				return
			}
			r.compare(r.Output())
		})
	}
	recordBase(t, binary)
	recordExtension(t, binary)
	recordAs(t, "tables", everystate.TablesOnly, func(r *run, dir string) {
		in := r.start(binary, dir)
		r.Process(0, half)
		r.AwaitHalf()
		r.archive(dir, r.Record(in.stop))
	})
	for name, script := range everystate.Scripts {
		recordAs(t, name, everystate.PaymentsOnly, func(r *run, dir string) {
			// Tests begin ten minutes after the recording.
			script(r.Driver, scripted{r, binary, dir}, time.Now().Add(15*time.Minute))
			r.archive(dir, r.Stored())
		})
	}
	for _, name := range everystate.TradeMoments {
		recordAs(t, name, everystate.TradesOnly, func(r *run, dir string) {
			recording := r.leaveTrades(name, binary, dir)
			if name == everystate.AtCursor || name == everystate.Strict {
				r.call(binary, "savepoint", "create", filepath.Join(dir, "savepoint"))
			}
			r.archive(dir, recording)
		})
	}
}

func recordBase(t *testing.T, binary string) {
	recordAs(t, "app", everystate.BaseOnly, func(r *run, dir string) {
		in := r.start(binary, dir)
		r.Process(0, half)
		r.awaitWatermark(".owners", time.Minute+time.Second)
		r.write(everystate.Latest+"/kafka.json", r.encode(r.Record(in.stop)))
		r.write(everystate.Latest+"/statedir.zip", r.pack(dir))
	})
	for name, scope := range map[string]everystate.Scope{
		everystate.Aborted: everystate.BaseOnly,
		everystate.Killed:  everystate.ScopeOf(everystate.Latest),
	} {
		recordAs(t, name, scope, func(r *run, dir string) {
			recording := r.Record(r.untilKill(binary, dir).kill)
			if r.repeats() == repeatedRecords {
				r.t.Fatal("a commit has failed, so results may repeat; record this case again")
			}
			r.archive(dir, recording)
		})
	}
	recordAs(t, everystate.Formats, everystate.FormatsOnly, func(r *run, dir string) {
		fake := r.useRegistry()
		in := r.start(binary, dir)
		r.Process(0, half)
		recording := r.Record(in.stop)
		must(r.t, os.WriteFile(filepath.Join(dir, "schemas.json"), r.schemas(fake.URL()), 0o644))
		r.archive(dir, recording)
	})
}

// schemas returns all versions of all subjects of a registry, as JSON.
func (r *run) schemas(url string) []byte {
	client, err := sr.NewClient(sr.URLs(url))
	must(r.t, err)
	subjects, err := client.Subjects(r.ctx)
	must(r.t, err)
	var schemas []sr.SubjectSchema
	for _, subject := range subjects {
		versions, err := client.Schemas(r.ctx, subject)
		must(r.t, err)
		schemas = append(schemas, versions...)
	}
	text, err := json.Marshal(schemas)
	must(r.t, err)
	return text
}

func recordExtension(t *testing.T, binary string) {
	for _, m := range everystate.Moments {
		recordAs(t, m.Name, everystate.ExtensionOnly, func(r *run, dir string) {
			in := r.reach(m, binary, dir)
			r.archive(dir, r.Record(func() { in.leave(m) }))
		})
	}
	recordAs(t, "savepoint", everystate.ExtensionOnly, func(r *run, dir string) {
		m := everystate.Moments[slices.IndexFunc(everystate.Moments,
			func(m everystate.Moment) bool { return m.Name == "calls" })]
		in := r.reach(m, binary, r.t.TempDir())
		r.call(binary, "savepoint", "create", dir)
		r.archive(dir, r.Record(in.kill)) // for the outputs
	})
}

// awaitWatermark waits until the tasks with records of an input have committed a stream time. A
// watermark that no result waits for comes seconds after the records, and changes the metadata.
func (r *run) awaitWatermark(input string, after time.Duration) {
	r.await("the last watermark of "+input, func() bool {
		for _, o := range r.Committed()[r.App+input] {
			m := everystate.MetaOf(o)
			if m.PartitionTime >= 0 && m.StreamTime() < epoch.Add(after).UnixMilli() {
				return false
			}
		}
		return true
	})
}

// scripted is the everystate.Build of a binary.
type scripted struct {
	*run
	binary, dir string
}

func (s scripted) Start(application string) (stop func()) {
	in := s.spawn(s.binary, s.commandLine(application, s.dir, "run"))
	s.watch(in)
	s.await("the instance to join", func() bool { return in.said("assigned tasks") })
	return in.stop
}

func (s scripted) Call(code int, args ...string) {
	cmd := exec.CommandContext(s.ctx, s.binary, s.commandLine(s.App, s.dir, args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("%q: %v, want exit code %d\n%s", args, err, code, out)
	}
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
		r.await("the instance to hang after a commit between two steps", func() bool {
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

// call runs a command of a build.
func (r *run) call(binary string, args ...string) {
	r.t.Helper()
	scripted{r, binary, r.t.TempDir()}.Call(0, append(args, "--execute")...)
}

func (r *run) commandLine(application, dir string, args ...string) []string {
	return slices.Concat(args, r.parts, []string{"--topics", r.App, "--application", application,
		"--brokers", strings.Join(kafka.Shared(r.t).Seeds(), ","), "--state-dir", dir})
}

// archive writes a recording together with a directory.
func (r *run) archive(dir string, recording *everystate.Recording) {
	must(r.t, os.WriteFile(filepath.Join(dir, "kafka.json"), r.encode(recording), 0o644))
	r.write(everystate.Latest+"/"+r.App+".zip", r.pack(dir))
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
