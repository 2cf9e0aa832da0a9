//go:build scenarios

package everystate_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

// releaseWorld has the topics of a release's recording, still empty.
type releaseWorld struct {
	*apptest.World
	release  string
	driver   *everystate.Driver
	recorded everystate.Recording
	stateDir string // as the release has left it
	isFixed  bool   // see everystate.AddPayments
	sorts    bool   // the builder is everystate.Sorting
}

// runRelease runs body for the recording with a name. That of the base is "app".
func runRelease(t *testing.T, release, name string, body func(w *releaseWorld)) {
	w := &releaseWorld{World: &apptest.World{T: t}, release: release, stateDir: t.TempDir()}
	scope, packed, recording := everystate.ExtensionOnly, name+".zip", w.stateDir
	switch {
	case name == "tables":
		scope = everystate.TablesOnly
	case everystate.Scripts[name] != nil:
		scope = everystate.PaymentsOnly
	case slices.Contains(everystate.TradeMoments, name):
		scope = everystate.TradesOnly
	case slices.Contains(pausesAtOffsets, name):
		scope = everystate.VisitsOnly
	case name == everystate.Formats:
		scope = everystate.FormatsOnly
	case name == everystate.Killed:
		scope = everystate.ScopeOf(release)
	case name == everystate.Aborted:
		scope = everystate.BaseOnly
	case name == "app":
		scope, packed, recording = everystate.BaseOnly, "statedir.zip", "testdata/"+release
	}
	written, err := everystate.Unpack(filepath.Join("testdata", release, packed), w.stateDir)
	w.OK(err)
	w.OK(json.Unmarshal(w.file(recording, "kafka.json"), &w.recorded))
	// A checkpoint is trusted only for a while after it was written.
	apptest.RunAt(t, written.Add(10*time.Minute), nil, func(world *apptest.World) {
		w.World = world
		var toBroker, toClient []string
		for name, topic := range w.recorded.Topics {
			created, err := w.Admin.CreateTopic(w.T.Context(), int32(len(topic.Partitions)), 1, topic.Config, name)
			w.OK(err)
			toBroker = append(toBroker, string(topic.ID[:]), string(created.ID[:]))
			toClient = append(toClient, string(created.ID[:]), string(topic.ID[:]))
		}
		requests, responses := strings.NewReplacer(toBroker...), strings.NewReplacer(toClient...)
		w.WrapConn = func(c net.Conn) net.Conn { return &topicIDConn{Conn: c, requests: requests, responses: responses} }
		ctx, cancel := context.WithTimeout(w.T.Context(), 20*time.Minute)
		defer cancel()
		w.driver = everystate.NewDriver(ctx, w.T, name, kgo.SeedBrokers(w.Fake.ListenAddrs()...),
			kgo.Dialer(w.Net.DialContext), kgo.DisableClientMetrics())
		w.driver.Scope = scope
		body(w)
	}, kfake.ClusterID(w.recorded.Cluster))
}

func (w *releaseWorld) file(path ...string) []byte {
	w.T.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	w.OK(err)
	return content
}

// keepBoot makes it look as if the machine had not been started anew since the release was killed.
// It reports whether the stores can then be trusted: some systems have no id for a boot.
func (w *releaseWorld) keepBoot() bool {
	type mark struct {
		Format   int    `json:"format"`
		State    string `json:"state"`
		Boot     string `json:"boot"`
		Memtable int64  `json:"memtable"`
		Sum      uint32 `json:"sum,omitzero"`
	}
	var now mark
	dir := w.T.TempDir()
	s, err := badgerstore.OpenOrWipe(dir, badgerstore.Config{MinFree: 1})
	w.OK(err)
	w.OK(json.Unmarshal(w.file(dir, "STATE"), &now))
	w.OK(s.Close(false))
	paths, err := filepath.Glob(filepath.Join(w.stateDir, w.driver.App, "*/*/STATE")) // of tasks and of global tables
	w.OK(err)
	for _, path := range paths {
		var m mark
		w.OK(json.Unmarshal(w.file(path), &m))
		m.Boot = now.Boot
		if m.Sum != 0 { // 0.1.0 and 0.2.0 have none
			m.Sum = max(1, crc32.Checksum(fmt.Appendln(nil, m.Format, m.State, m.Boot, m.Memtable),
				crc32.MakeTable(crc32.Castagnoli)))
		}
		text, err := json.Marshal(m)
		w.OK(errors.Join(err, os.WriteFile(path, text, 0o644)))
	}
	return now.Boot != ""
}

// topology declares what was recorded.
func (w *releaseWorld) topology() *topology.Builder {
	switch app := w.driver.App; {
	case w.sorts:
		return w.declare(everystate.Sorting())
	case app == everystate.Strict:
		return w.declare(topology.NewStrict(everystate.TradesIdle))
	case app == peeked || w.driver.Scope == everystate.TradesOnly:
		return w.declare(everystate.Ordered(0))
	}
	return w.declare(topology.NewUnordered())
}

// declare adds the recorded parts to a builder.
func (w *releaseWorld) declare(b *topology.Builder) *topology.Builder {
	app := w.driver.App
	if w.driver.Scope.HasBase() {
		everystate.AddBase(b, app, func(_, _ string) {})
	}
	switch w.driver.Scope {
	case everystate.TablesOnly:
		return everystate.AddTables(b, app)
	case everystate.PaymentsOnly:
		return everystate.AddPayments(b, app, w.isFixed)
	case everystate.TradesOnly:
		return everystate.AddTrades(b, app, "")
	case everystate.VisitsOnly:
		return everystate.AddVisits(b, app)
	case everystate.ExtensionOnly, everystate.Both:
		return everystate.Extend(b, app, func(context.Context, string) {})
	}
	return b
}

// config returns the settings for what was recorded.
func (w *releaseWorld) config(application string) kolk.Config {
	c := w.Config(application)
	if w.driver.Scope == everystate.TradesOnly {
		c.MaxIdle = everystate.TradesIdle
	}
	if w.driver.App == everystate.Killed {
		c.Guarantee = kolk.AtLeastOnce
	}
	return c
}

// dial connects a command as World connects an instance.
func (w *releaseWorld) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := w.Net.DialContext(ctx, network, addr)
	if err == nil && w.WrapConn != nil {
		conn = w.WrapConn(conn)
	}
	return conn, err
}

// call runs a command for the driver's group. It must exit with code. call returns what it prints.
func (w *releaseWorld) call(code int, args ...string) string {
	w.T.Helper()
	return w.callIn(w.T.TempDir(), code, args...)
}

// callIn is call with a state directory.
func (w *releaseWorld) callIn(dir string, code int, args ...string) string {
	w.T.Helper()
	c := w.Config(w.driver.Group)
	c.StateDir = dir
	c.Kafka = []kgo.Opt{kgo.Dialer(w.dial), kgo.DisableClientMetrics()}
	env := &verbs.Env{Service: verbs.Service{Config: c, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.topology().Build() }}}
	var out logtest.Buffer
	root := env.Root("program")
	root.SetOut(&out)
	root.SetErr(&out)
	ctx, cancel := context.WithTimeout(w.T.Context(), 5*time.Minute)
	defer cancel()
	if got := env.Execute(ctx, root, args); got != code {
		w.T.Fatalf("%q: exit code %d, want %d\n%s", args, got, code, out.String())
	}
	return out.String()
}

// finish processes the steps from first on. The release has left those from unfinished on to this
// build. The output must be that of an uninterrupted run, except for the results of some kinds.
func (w *releaseWorld) finish(unfinished, first int, except ...string) {
	w.T.Helper()
	w.driver.Settle()
	w.driver.Process(first, everystate.Steps)
	want := w.driver.Uninterrupted("testdata")
	for _, c := range w.driver.Corrections("testdata") {
		if c.Step >= unfinished || everystate.IsBefore(c.Release, w.release) {
			want = c.Apply(want)
		}
	}
	isExcepted := func(line string) bool { return slices.Contains(except, strings.Fields(line)[0]) }
	want, got := slices.DeleteFunc(want, isExcepted), slices.DeleteFunc(w.driver.Output(), isExcepted)
	if diff := cmp.Diff(want, got); diff != "" {
		w.T.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
	}
}

// topicIDConn shows an instance the topic ids of a recording. Offsets and checkpoints refer to
// them, and kfake chooses its own.
type topicIDConn struct {
	net.Conn
	requests, responses *strings.Replacer
	unread              strings.Reader
}

func (c *topicIDConn) Write(request []byte) (int, error) {
	return io.WriteString(c.Conn, c.requests.Replace(string(request)))
}

func (c *topicIDConn) Read(p []byte) (int, error) {
	if c.unread.Len() == 0 {
		var response bytes.Buffer
		_, err := io.CopyN(&response, c.Conn, 4)
		if err == nil {
			_, err = io.CopyN(&response, c.Conn, int64(binary.BigEndian.Uint32(response.Bytes())))
		}
		if err != nil {
			return 0, err
		}
		c.unread.Reset(c.responses.Replace(response.String()))
	}
	return c.unread.Read(p)
}
