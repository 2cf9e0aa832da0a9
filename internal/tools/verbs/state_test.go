//go:build scenarios

package verbs_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

// stateRig is an application with its binary, whose requests go straight to the handlers.
type stateRig struct {
	binary
	w       *apptest.World
	declare func() *topology.Builder
	hosts   sync.Map
	// tamper, if set, stands between the binary and the instances.
	tamper func(r *http.Request, serve func()) error
}

func newStateRig(w *apptest.World, declare func() *topology.Builder) *stateRig {
	r := &stateRig{binary: binaryOf(w, "shop", declare), w: w, declare: declare}
	r.Config.HTTP = kolk.HTTP{Token: "read", WriteToken: "write", Transport: r}
	r.Config.CheckpointEvery = time.Second
	return r
}

func (r *stateRig) RoundTrip(req *http.Request) (_ *http.Response, err error) {
	h, ok := r.hosts.Load(req.URL.Host)
	if !ok {
		return nil, errors.New("connection refused")
	}
	out := httptest.NewRecorder()
	if serve := func() { h.(http.Handler).ServeHTTP(out, req) }; r.tamper == nil {
		serve()
	} else if err = r.tamper(req, serve); err != nil {
		return nil, err
	}
	return out.Result(), nil
}

// run starts an instance. Only "a" has the state directory of the binary.
func (r *stateRig) run(name string) *apptest.Instance {
	c := r.Config
	if c.Kafka, c.HTTP.URL = nil, "http://"+name; name != "a" {
		c.StateDir = r.t.TempDir()
	}
	in := r.w.Start(r.declare(), c)
	r.hosts.Store(name, in.App.Handler())
	return in.Ready()
}

// entries returns the sorted lines that `state` prints as JSON.
func (r *stateRig) entries(args ...string) []string {
	r.t.Helper()
	return slices.Sorted(strings.Lines(r.ok(append([]string{"state", "-o", "json"}, args...)...).stdout))
}

func (r *stateRig) verify(code int, args ...string) []diff.Report {
	r.t.Helper()
	var out struct{ Reports []diff.Report }
	r.exits(code, append([]string{"state", "verify", "-o", "json"}, args...)...).decode(&out)
	return out.Reports
}

// stateCommands returns the commands in an output, as a shell splits them.
func stateCommands(o outcome) (all [][]string) {
	for line := range strings.Lines(o.stdout + o.stderr) {
		if strings.HasPrefix(line, "    shop ") || strings.HasPrefix(line, "    mv ") {
			words, err := exec.Command("bash", "-c", `printf '%s\0'`+line).Output()
			if err != nil {
				o.t.Fatal(line, err)
			}
			all = append(all, strings.Split(string(words[:len(words)-1]), "\x00"))
		}
	}
	return all
}

func stateOfEveryKind(t *testing.T, body func(*stateRig, *everystate.Driver, *apptest.Instance)) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		r := newStateRig(w, func() *topology.Builder { return everystate.Topology("shop", func(_, _ string) {}) })
		d := everystate.NewDriver(w.T.Context(), w.T, "shop", kgo.SeedBrokers(w.Fake.ListenAddrs()...),
			kgo.Dialer(w.Net.DialContext))
		d.CreateTopics()
		d.FillGlobal()
		in := r.run("a")
		d.Process(0, everystate.Steps-1)
		w.Wait(3 * time.Second)
		body(r, d, in)
	})
}

func stateOfShop(t *testing.T, body func(*stateRig)) {
	t.Parallel()
	apptest.Run(t, shoptest.Shop{}.Topics(2), func(w *apptest.World) { body(newStateRig(w, shoptest.Shop{}.Builder)) })
}

// stateFiles describes all files below a directory.
func stateFiles(w *apptest.World, dir string) (all []string) {
	w.OK(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		w.OK(err)
		sum := sha256.New()
		if f, err := os.Open(path); err == nil {
			io.CopyN(sum, f, 64<<10)
			f.Close()
		}
		all = append(all, fmt.Sprint(path, info.Size(), info.ModTime(), sum.Sum(nil)))
		return nil
	}))
	return all
}

// stateSpoil changes the last byte of each row in a directory, and returns the stores with rows.
func stateSpoil(w *apptest.World, dir string) (names []string) {
	s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 1 << 20})
	w.OK(err)
	data, err := meta.DecodeCheckpoint(s.Data())
	w.OK(err)
	for name := range data.StoreFormats {
		held, ok := data.Stores[name]
		if !ok && len(data.StoreFormats) > 1 {
			continue
		}
		var rows []state.Row
		spoil := func(key, value []byte) bool {
			value = slices.Clone(value)
			value[len(value)-1] ^= 1
			rows = append(rows, state.Row{Key: slices.Clone(key), Value: value})
			names = append(names, strings.TrimSuffix(name, "-v2"))
			return true
		}
		w.OK(s.Scan(2*held.Slot, nil, nil, false, spoil))
		w.OK(s.Apply([]state.Batch{{Slot: 2 * held.Slot, Rows: rows}}, s.Data()))
		for _, n := range s.Segments(2 * held.Slot) {
			seg := state.Segment{Slot: 2 * held.Slot, Number: n}
			rows = nil
			w.OK(s.ScanSegment(seg, nil, nil, false, spoil))
			w.OK(s.ApplySegments(nil, []state.SegmentBatch{{Segment: seg, Rows: rows}}, nil, s.Data()))
		}
	}
	w.OK(s.Close(true))
	return names
}

func TestStateOfEveryKindIsReadAndVerified(t *testing.T) {
	stateOfEveryKind(t, func(r *stateRig, d *everystate.Driver, in *apptest.Instance) {
		w := r.w
		r.Config.Kafka = append(r.Config.Kafka, admintest.ReadsOnly(w.T))
		for _, query := range []string{"scan count", "scan memory", "scan ttl", "scan previous", "scan tumbling",
			"scan hopping", "scan sliding", "scan daily", "scan session", "scan regrouped", "scan rates", "scan names",
			"scan shops", "scan count --from B --to C", "scan count --prefix A", "get count A", "get rates A",
			"get rates A --at 1700000001000", "get tumbling A --from 2023-11-14T23:14:00+01:00",
			"scan tumbling --to 1700000050000", "scan session --from 1700000230000"} {
			online := r.entries(strings.Fields(query + " --instance a")...)
			if diff := cmp.Diff(online, r.entries(strings.Fields(query+" --changelog")...)); diff != "" || len(online) == 0 {
				t.Errorf("%s: %d entries (-instance +changelog):\n%s", query, len(online), diff)
			}
		}
		r.verify(0) // while the instance runs
		if !tier.IsLong() {
			return
		}
		killed := t.TempDir()
		w.OK(statedir.Copy(w.T.Context(), r.Config.StateDir, killed))
		w.OK(in.Stop())

		dirs, _ := filepath.Glob(r.Config.StateDir + "/shop/*/*/rows")
		var spoiled []string
		for _, dir := range dirs {
			spoiled = append(spoiled, stateSpoil(w, filepath.Dir(dir))...)
		}
		o := r.exits(3, "state", "verify")
		if slices.Sort(spoiled); len(slices.Compact(slices.Clone(spoiled))) < 24 {
			t.Errorf("only %v have rows", spoiled)
		}
		for _, name := range slices.Compact(spoiled) {
			o.says(" " + name + " different ")
		}
		for _, mv := range stateCommands(o) {
			w.OK(os.Rename(mv[1], mv[2]))
		}
		r.run("a")
		d.Process(everystate.Steps-1, everystate.Steps) // all windows expire
		w.Wait(35 * time.Second)
		r.verify(0)

		before := stateFiles(w, killed)
		for _, report := range r.verify(4, "--state-dir", killed) {
			if report.Unknown > 0 {
				t.Errorf("an old checkpoint: %+v", report)
			}
		}
		if diff := cmp.Diff(before, stateFiles(w, killed)); diff != "" {
			t.Error(diff)
		}
	})
}

func TestStateVerifyTellsFaultsFromCompaction(t *testing.T) {
	stateOfShop(t, func(r *stateRig) {
		w, s := r.w, shoptest.Shop{}
		in := r.run("a")
		input := produce(w, s.Plans(), s.Events(0, 100))
		totalsBecome(w, s, input)
		w.OK(in.Stop())
		in = r.run("b")
		totalsBecome(w, s, append(input, produce(w, s.Events(100, 110))...))
		w.OK(in.Stop())
		if got := r.verify(0, "totals")[0]; got.Equal != shoptest.Customers || len(got.Notes) != 1 {
			t.Errorf("%+v", got)
		}
		w.Compact()
		r.exits(4, "state", "verify", "totals").says("after the next checkpoint")

		in = r.run("a")
		const log = "shop-plans-changelog"
		produce(w, []*kgo.Record{{Topic: log, Key: []byte("c0")}, {Topic: log, Key: []byte("c1"), Value: []byte("x")},
			{Topic: log, Key: []byte("c+"), Value: []byte("y")}}, s.Plans()[2:])
		w.Wait(3 * time.Second)
		r.verify(0, "totals")
		r.exits(3, "state", "verify", "plans").says("plans different 38 1 1 1 0", "c0 gold", "c1 x basic", "c+ y")
		r.ok("state", "set", "plans", "c0", "gold", "--execute") // the local store is right
		w.OK(in.Stop())
		r.exits(3, "state", "verify", "plans").says("plans different 39 1 0 1 0")

		tables, _ := filepath.Glob(r.Config.StateDir + "/shop/tasks/seen_0/rows/*.sst")
		w.OK(os.Truncate(tables[0], 100))
		r.exits(3, "state", "verify", "seen").says("damaged", "mv ")
		r.exits(4, "state", "verify", "--state-dir", t.TempDir()).says("--state-dir")
		r.exits(2, "state", "verify", "total").says("totals")
	})
}

func TestStateIsListedWithAndWithoutInstances(t *testing.T) {
	stateOfShop(t, func(r *stateRig) {
		w, s := r.w, shoptest.Shop{}
		plans := []*kgo.Record{s.Plan("=1&\x1b[2J", strings.Repeat("x", 3000)), s.Plan("", "")}
		for i := range 11_000 {
			plans = append(plans, s.Plan(fmt.Sprint("k", i), "basic"), s.Plan("k7", "gold"))
		}
		produce(w, plans)
		in := r.run("a")
		w.Settled("shop", "plans")
		w.Wait(time.Second)
		tool := r.binary
		tool.Topology = nil
		check := func(b binary) {
			if n := strings.Count(b.ok("state", "scan", "plans", "-o", "csv").says(`'=1&\x1b[2J`).stdout, "\n"); n != 11_003 {
				t.Errorf("%d lines", n)
			}
			if n := strings.Count(b.ok("state", "scan", "plans").says("--limit 0").stdout, "\n"); n != 101 {
				t.Errorf("%d lines", n)
			}
			b.ok("state", "get", "plans", "k7").says("k7 gold 2023-11-13T23:00:00Z")
			b.ok("state", "get", "plans", "", "-o", "json").says(`{"key":"","value":"",`)
			b.exits(3, "state", "get", "plans", "nobody")
			b.exits(2, "state", "get", "plan", "k7").says("plans")
			b.exits(2, "state", "get", "plans", "k7", "--at", "1").says("--at")
			b.exits(2, "state", "scan", "hourly", "--from", "soon").says("--from")
			b.ok("state", "top", "plans", "--limit", "1").says("large plans", ` =1&\x1b[2J 3007`)
		}
		check(tool)
		tool.ok("state", "top").says("hot plans", " k7 ")
		w.OK(in.Stop())
		tool.exits(1, "state", "get", "plans", "k7").says("no instance")
		check(r.binary)
	})
}
