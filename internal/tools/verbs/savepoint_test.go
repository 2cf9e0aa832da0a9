//go:build scenarios

package verbs_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

var savepointStride = flag.Int("savepoints", 0, "run all cases of savepoints, and interrupt at every `n`th request")

const savepointData = "../../testing/everystate/testdata/"

func savepointWorld(t *testing.T, topics map[string]int32, body func(*apptest.World), more ...kfake.Opt) {
	apptest.RunAt(t, time.Unix(1_700_200_000, 0), topics, body, more...)
}

func savepointDriver(w *apptest.World) *everystate.Driver {
	ctx, cancel := context.WithTimeout(w.T.Context(), 3*time.Hour)
	w.T.Cleanup(cancel)
	return everystate.NewDriver(ctx, w.T, "app", kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext))
}

func savepointGrowing() *topology.Builder { return everystate.Growing("app") }

func savepointEvery() *topology.Builder { return everystate.Topology("app", func(_, _ string) {}) }

// whileRunning calls f while an instance runs.
func (b binary) whileRunning(f func()) {
	b.t.Helper()
	_, stop := b.start("run")
	defer stop()
	f()
	if o := stop(); o.code != 0 {
		b.t.Fatal(o.stderr)
	}
}

func (b binary) savepoint() string {
	b.t.Helper()
	dir := b.t.TempDir()
	b.ok("savepoint", "create", dir, "--execute")
	return dir
}

func (b binary) restore(code int, args ...string) outcome {
	b.t.Helper()
	return b.exits(code, append([]string{"savepoint", "restore", "--execute"}, args...)...)
}

func savepointEquals(w *apptest.World, file string, got []string) {
	w.T.Helper()
	want, err := os.ReadFile(savepointData + file)
	w.OK(err)
	if diff := cmp.Diff(strings.Split(strings.TrimSuffix(string(want), "\n"), "\n"), got); diff != "" {
		w.T.Errorf("the output differs (-uninterrupted +got):\n%s", diff)
	}
}

// The savepoint in testdata was made on another cluster, with four partitions, after the first half.
// Its repartition topics have unread records. output.txt has the results until then.
func TestSavepointOfFormat1GoesOnWithMorePartitions(t *testing.T) {
	t.Parallel()
	savepointWorld(t, nil, func(w *apptest.World) {
		d, b, dir := savepointDriver(w), binaryOf(w, "app", savepointGrowing), w.T.TempDir()
		archive, err := zip.OpenReader(savepointData + "savepoint1.zip")
		w.OK(err)
		defer archive.Close()
		w.OK(os.CopyFS(dir, archive))
		binaryOf(w, "", nil).ok("savepoint", "inspect", dir).says("app-count-changelog changelog 4", "checksums are right")
		b.restore(verbs.Negative, dir).says("app.events does not exist; create it")
		d.Recreate(6, append(everystate.Inputs, "out")...)
		b.restore(verbs.Negative, dir).says("needs a multiple, such as 8")
		d.Grow(8, everystate.Inputs...)
		b.restore(verbs.Negative, dir, "--convert=owners").says("left table of the foreign-key join", "unread records")
		b.restore(0, dir)
		var before []*kgo.Record
		content, err := os.ReadFile(filepath.Join(dir, "output.txt"))
		w.OK(err)
		for line := range strings.Lines(string(content)) {
			key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			if before = append(before, &kgo.Record{Topic: "app.out", Key: []byte(key)}); value != "" {
				before[len(before)-1].Value = []byte(value)
			}
		}
		d.Produce(before)
		b.whileRunning(func() {
			d.Settle()
			d.ProcessSpread(everystate.Half, everystate.Steps)
			savepointEquals(w, "spread.txt", d.SpreadOutput())
		})
	}, kfake.ClusterID("another"))
}

func TestSavepointOfWhatReleasesStoredGoesOn(t *testing.T) {
	t.Parallel()
	for i, release := range everystate.Releases {
		if i > 0 && *savepointStride == 0 {
			break
		}
		savepointWorld(t, nil, func(w *apptest.World) {
			var recorded everystate.Recording
			content, err := os.ReadFile(savepointData + release + "/kafka.json")
			w.OK(err)
			w.OK(json.Unmarshal(content, &recorded))
			savepointRelog(w, &recorded)
			d := savepointDriver(w)
			d.Replay(&recorded)
			d.Group = "app2"
			b := binaryOf(w, d.Group, savepointEvery)
			b.restore(0, binaryOf(w, "app", savepointEvery).savepoint())
			b.whileRunning(func() {
				d.Process(everystate.Half, everystate.Steps)
				savepointEquals(w, "output.txt", d.Output())
			})
		})
	}
}

// savepointRelog creates the topics of a recording, and puts their ids into its offset metadata.
func savepointRelog(w *apptest.World, r *everystate.Recording) {
	logs := make(map[uint16]uint16)
	for name, topic := range r.Topics {
		created, err := w.Admin.CreateTopic(w.T.Context(), int32(len(topic.Partitions)), 1, topic.Config, name)
		w.OK(err)
		logs[meta.LogHash(topic.ID)] = meta.LogHash(created.ID)
	}
	for _, topic := range r.Topics {
		for i := range topic.Partitions {
			text := exactlyonce.SplitMetadata(topic.Partitions[i].Metadata)
			m, _ := meta.DecodeMeta(text)
			raw, _ := base64.StdEncoding.DecodeString(text)
			for _, p := range m.Parts {
				before := p.Name // the four bytes before the hash
				if m.V1 {
					before = uint32(p.Format >> 16)
				}
				with := func(log uint16) []byte {
					return []byte{byte(before >> 24), byte(before >> 16), byte(before >> 8), byte(before), byte(log >> 8), byte(log)}
				}
				raw = bytes.ReplaceAll(raw, with(p.Log), with(logs[p.Log]))
			}
			topic.Partitions[i].Metadata = base64.StdEncoding.EncodeToString(raw)
		}
	}
}

// savedShop is the service after some events.
type savedShop struct {
	shoptest.Shop
	binary
	w     *apptest.World
	input []*kgo.Record
}

func withSavedShop(t *testing.T, body func(*apptest.World, *savedShop)) {
	savepointWorld(t, shoptest.Shop{}.Topics(2), func(w *apptest.World) {
		s := &savedShop{w: w}
		s.binary, s.input = s.named("shop"), produce(w, s.Plans())
		s.send(0, 150)
		s.finish(s.binary)
		body(w, s)
	})
}

func (s *savedShop) named(app string) binary { return binaryOf(s.w, app, s.Builder) }

func (s *savedShop) send(from, to int) {
	s.input = append(s.input, produce(s.w, s.Events(from, to))...)
}

func (s *savedShop) finish(b binary) {
	s.t.Helper()
	b.whileRunning(func() {
		s.w.Wait(2 * time.Second)
		totalsBecome(s.w, s.Shop, s.input)
	})
}

func savepointGrow(w *apptest.World, n int, topics ...string) {
	got, err := w.Admin.UpdatePartitions(w.T.Context(), n, topics...)
	w.OK(errors.Join(err, got.Error()))
	w.Client.ForceMetadataRefresh()
	w.Wait(time.Second)
}

func TestSavepointUnderLoadAndCompactionIsReprocessed(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir := w.T.TempDir()
		s.whileRunning(func() {
			slow, done := s.binary, make(chan outcome)
			slow.Config.Kafka = savepointDialer(w, func() bool { <-time.After(20 * time.Millisecond); return true })
			go func() { done <- slow.call(w.T.Context(), "savepoint", "create", dir, "--execute") }()
			for i := 150; ; i += 3 {
				select {
				case o := <-done:
					o.says("The application paused for")
					s.send(i, i+20)
					totalsBecome(w, s.Shop, s.input)
					return
				case <-time.After(90 * time.Millisecond):
					s.send(i, i+3)
					w.Compact()
				}
			}
		})
		s.restore(verbs.Negative, dir).says("run `reset` first")
		s.ok("reset", "--execute")
		allow := admintest.ForbidWrites(w.T, w.Fake)
		s.ok("savepoint", "restore", dir).says("totals has results from after the savepoint", "Nothing was changed")
		allow()
		s.restore(0, dir)
		s.restore(0, dir).says("has finished before")
		s.send(2000, 2050)
		s.finish(s.binary) // with its old disk
	})
}

func TestSavepointMissesNoChangeDuringTheCopy(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		ctx, dir := w.T.Context(), w.T.TempDir()
		_, err := w.Admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new("5000")}},
			"shop-plans-changelog")
		w.OK(err)
		var isBusy atomic.Bool
		service := s.Service
		service.Config.Kafka = savepointDialer(w, func() bool {
			if isBusy.Load() {
				produce(w, s.Plans())
				<-time.After(120 * time.Millisecond)
			}
			return true
		})
		target, err := (&verbs.Env{Service: service}).Target()
		w.OK(err)
		c, err := admin.Open(ctx, target.Admin())
		w.OK(err)
		defer c.Close()
		create := func(dir string, inPlaceOfPause func()) error {
			_, err := savepoint.Create(ctx, c, dir, savepoint.CreateOptions{Pause: func(context.Context) (func() error, error) {
				inPlaceOfPause()
				return func() error { isBusy.Store(false); return nil }, nil
			}})
			return err
		}
		s.whileRunning(func() {
			w.OK(create(dir, func() { // the broker removes the tombstone of a row that is copied already
				plans := s.Plans()
				plans[0].Value = nil
				for _, records := range [][]*kgo.Record{plans, s.Plans()[1:], s.Plans()[1:]} {
					produce(w, records)
					w.Wait(6 * time.Second)
					w.Compact()
				}
			}))
			if err := create(w.T.TempDir(), func() { isBusy.Store(true) }); !strings.Contains(fmt.Sprint(err), "has changed") {
				t.Errorf("with a pause that does not hold: %v", err)
			}
		})
		rows := s.ok("savepoint", "inspect", dir, "--rows", "plans").stdout
		if strings.Contains(rows, `"c0"`) || strings.Count(rows, "\n") != shoptest.Customers-1 {
			t.Errorf("want all rows except c0:\n%s", rows)
		}
	})
}

func TestSavepointOfGrownInputsWaitsForTheBacklog(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		s.send(150, 260)
		s.named("shop2").restore(verbs.Negative, s.savepoint(), "--assume-partitions=8").says("2 to 8", "only assumed")
		savepointGrow(w, 4, "events")
		savepointGrow(w, 6, "plans")
		s.send(260, 500)
		s.exits(verbs.Failed, "run").says("`savepoint catch-up`")
		grown := s.named("shop2")
		grown.restore(verbs.Negative, s.savepoint()).says("in events/0 from offset", "run `savepoint catch-up`")
		s.ok("savepoint", "catch-up", "--execute")
		grown.restore(0, s.savepoint()).says("shop2-totals-changelog 2 to 6")
		s.finish(grown)
		got, err := shoptest.Decode(nil, w.Read("hourly"))
		w.OK(err)
		want := s.Batch(s.input).Hourly
		maps.DeleteFunc(want, func(h shoptest.Hour, _ int64) bool { return h.Start >= shoptest.At(360).UnixMilli() })
		for h, sum := range want {
			if got.Hourly[h] != sum {
				t.Errorf("hour %v: got %d, want %d", h, got.Hourly[h], sum)
			}
		}
	})
}

func TestSavepointRefusesRecordsOfACountInBetween(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, b := s.savepoint(), s.named("shop2")
		savepointGrow(w, 3, "events")
		s.send(150, 200)
		savepointGrow(w, 4, "events")
		s.exits(verbs.Negative, "savepoint", "catch-up", "--execute").says("would miss its state with 2 partitions")
		b.restore(verbs.Negative, dir).says("docs/rescaling.md#a-table")
		_, err := w.Admin.DeleteTopic(w.T.Context(), "events")
		w.OK(err)
		w.Client.PurgeTopicsFromClient("events")
		w.Create("events", 4)
		produce(w, s.Events(150, 200))
		b.restore(0, dir, "--from=earliest")
		s.finish(b)
	})
}

// savepointConn asks before each request whether its process is alive.
type savepointConn struct {
	net.Conn
	lives func() bool
}

func (c savepointConn) Write(b []byte) (int, error) {
	if !c.lives() {
		return 0, net.ErrClosed // the client pauses after this one, so virtual time passes
	}
	return c.Conn.Write(b)
}

func savepointDialer(w *apptest.World, lives func() bool) []kgo.Opt {
	return []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := w.Net.DialContext(ctx, network, addr)
		return savepointConn{c, lives}, err
	})}
}

// savepointKilled runs a verb whose requests from number n on are lost.
func savepointKilled(w *apptest.World, b binary, n int, args ...string) (wasKilled bool) {
	ctx, cancel := context.WithCancel(w.T.Context())
	defer cancel()
	var sent atomic.Int64
	b.Config.Kafka = savepointDialer(w, func() bool {
		if sent.Add(1) >= int64(n) {
			cancel()
		}
		return ctx.Err() == nil
	})
	if o := b.call(ctx, args...); o.code != 0 && ctx.Err() == nil {
		w.T.Fatal(o.stderr)
	}
	w.Wait(time.Millisecond)
	return ctx.Err() != nil
}

// savepointContent returns what all savepoints of the same state have in common.
func savepointContent(w *apptest.World, dir string) (all []string) {
	s, err := savepoint.Open(dir)
	w.OK(err)
	for _, t := range s.Topics {
		for p := range t.Count() {
			if c := t.Committed(p); t.Role == savepoint.Input {
				all = append(all, fmt.Sprint(t.Name, p, c.Next, c.Meta.PartitionTime))
			}
		}
		w.OK(s.Rows(t)(w.T.Context(), func(p int32, r *engine.Record) error {
			all = append(all, fmt.Sprintf("%s/%d %q %q %d %d", t.Store, p, r.Key, r.Value, r.Time, len(t.Shapes)))
			return nil
		}))
	}
	slices.Sort(all)
	return all
}

func savepointInterrupt(w *apptest.World, app string, declare func() *topology.Builder, stride int) {
	b, dir := binaryOf(w, app, declare), ""
	same := func(n int, want []string, dir string) {
		if diff := cmp.Diff(want, savepointContent(w, dir)); diff != "" {
			w.T.Fatalf("after a kill at request %d (-want +got):\n%s", n, diff)
		}
	}
	want := savepointContent(w, b.savepoint())
	b.whileRunning(func() {
		for n, more := stride, true; more; n += 2*stride - 1 {
			dir = w.T.TempDir()
			more = savepointKilled(w, b, n, "savepoint", "create", dir, "--execute")
			if _, err := savepoint.Open(dir); err != nil {
				b.ok("savepoint", "create", dir, "--execute")
			}
			same(n, want, dir)
		}
	})
	b = binaryOf(w, "copy", declare)
	b.restore(0, dir)
	want = savepointContent(w, b.savepoint())
	refusals := 0
	for n, more := stride, true; more; n += stride {
		b.ok("reset", "--execute")
		more = savepointKilled(w, b, n, "savepoint", "restore", dir, "--execute")
		offsets, _ := w.Admin.FetchOffsets(w.T.Context(), "copy")
		topics, err := w.Admin.ListTopics(w.T.Context())
		w.OK(err)
		delete(topics, control.Topic("copy")) // the reset writes it
		if (len(offsets) > 0 || strings.Contains(fmt.Sprint(topics.Names()), "copy-")) &&
			!strings.Contains(b.ok("savepoint", "restore", dir).stdout, "has finished before") {
			b.exits(verbs.Failed, "run", "--allow-moved-offsets=true").says("`savepoint restore` has not finished")
			refusals++
		}
		b.restore(0, dir)
		w.Wait(7 * time.Second) // for the session of the killed restore
		same(n, want, b.savepoint())
	}
	if refusals == 0 {
		w.T.Error("no restore was killed half way")
	}
}

func TestSavepointVerbsSurviveAKillAtEachRequest(t *testing.T) {
	t.Parallel()
	stride := tier.Pick(25, 13)
	if *savepointStride > 0 {
		stride = *savepointStride
		t.Run("every state", func(t *testing.T) {
			savepointWorld(t, nil, func(w *apptest.World) {
				d := savepointDriver(w)
				d.CreateTopics()
				d.FillGlobal()
				binaryOf(w, "app", savepointEvery).whileRunning(func() { d.Process(0, everystate.Half); w.Wait(time.Minute) })
				savepointInterrupt(w, "app", savepointEvery, stride)
			})
		})
	}
	t.Run("shop", func(t *testing.T) {
		withSavedShop(t, func(w *apptest.World, s *savedShop) { savepointInterrupt(w, "shop", s.Builder, stride) })
	})
}

func TestSavepointRestoreHasTheGroupToItself(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, b, done := s.savepoint(), s.named("copy"), make(chan outcome)
		w.Slow(kmsg.Produce, 8*time.Second)
		go func() { done <- b.call(w.T.Context(), "savepoint", "restore", dir, "--execute") }()
		w.Wait(2 * time.Second)
		b.exits(verbs.Negative, "savepoint", "create", w.T.TempDir()).says("has not finished")
		b.restore(verbs.Negative, dir).says("another restore is in group copy")
		(<-done).says("copy is restored")
		b.restore(0, dir).says("has finished before")
	})
}

func TestSavepointRefusals(t *testing.T) {
	t.Parallel()
	withSavedShop(t, func(w *apptest.World, s *savedShop) {
		dir, b := w.T.TempDir(), s.named("copy")
		create := []string{"savepoint", "create", dir, "--execute"}
		b.exits(verbs.Negative, create...).says("no offsets that kolk has committed")
		s.Config.Guarantee = kolk.AtLeastOnce
		s.whileRunning(func() { s.exits(verbs.Negative, create...).says("stop all instances first") })

		allow := admintest.ForbidWrites(w.T, w.Fake)
		var free atomic.Int64
		free.Store(3 << 20)
		undo := diskfree.Simulate(filepath.Dir(dir), func(string) int64 { return max(0, free.Add(-1<<20)) })
		s.exits(verbs.Failed, create...).says("free some space")
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("a full disk has left %v", left)
		}
		undo()
		s.ok(create...).says("No instance was running")
		s.exits(verbs.Negative, create...).says("has a finished savepoint already")
		broken := w.T.TempDir()
		w.OK(os.CopyFS(broken, os.DirFS(dir)))
		files, _ := filepath.Glob(broken + "/*.zst")
		w.OK(os.Truncate(files[len(files)-1], 20))
		b.restore(verbs.Negative, broken).says("damaged", files[len(files)-1])
		b.restore(verbs.Usage, dir, "--from", "events=17").says("an offset or a time")
		b.restore(verbs.Negative, dir, "--from", "event=latest").says("no input of the topology")
		allow()

		saved, err := savepoint.Open(dir)
		w.OK(err)
		next := saved.Topic("events").Partitions[0].Next + 1
		s.send(150, 200)
		_, err = w.Admin.DeleteRecords(w.T.Context(), kadm.OffsetsList{{Topic: "events", At: next}}.Offsets())
		w.OK(err)
		_, err = w.Admin.DeleteTopic(w.T.Context(), "plans")
		w.OK(err)
		w.Client.PurgeTopicsFromClient("plans")
		w.Create("plans", 2)
		produce(w, []*kgo.Record{s.Plan("nobody", "gold")})
		from := fmt.Sprint("events/0@", next)
		b.restore(verbs.Negative, dir).says("give --from "+from, "--from plans=earliest")
		b.restore(0, dir, "--from", from, "--from", "plans=earliest")
		s.input = slices.DeleteFunc(s.input, func(r *kgo.Record) bool {
			return r.Topic == "events" && r.Partition == 0 && r.Offset == next-1
		})
		s.finish(b)
	})
}
