//go:build scenarios

package verbs_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/internal/tools/reset"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// dyingConn lets a number of writing requests pass, and nothing after them.
type dyingConn struct {
	net.Conn
	left *atomic.Int64
	kill func(kmsg.Key)
}

func (c dyingConn) Write(request []byte) (int, error) {
	if key := int16(request[4])<<8 | int16(request[5]); !admintest.IsRead(key) && c.left.Add(-1) < 0 {
		c.kill(kmsg.Key(key))
		return 0, net.ErrClosed
	}
	return c.Conn.Write(request)
}

// diesAfter runs a verb that is killed after n writing requests. It returns false if the verb needs
// no more than these.
func (b binary) diesAfter(w *apptest.World, n int, args ...string) bool {
	ctx, cancel := context.WithCancel(w.T.Context())
	defer cancel()
	var left atomic.Int64
	var lacksWork atomic.Bool
	kill := func(key kmsg.Key) {
		lacksWork.CompareAndSwap(false, key != kmsg.LeaveGroup && key != kmsg.Heartbeat)
		cancel()
	}
	left.Store(int64(n))
	b.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := w.Net.DialContext(ctx, network, host)
		return dyingConn{conn, &left, kill}, err
	})}
	o := b.call(ctx, args...)
	if o.code != 0 && left.Load() >= 0 || o.code == 0 && lacksWork.Load() {
		w.T.Fatalf("%q with %d requests: exit code %d: %s", args, n, o.code, o.stderr)
	}
	return o.code != 0
}

// killStride says at every how many requests a verb is killed.
func killStride() int {
	return tier.Pick(4, 1)
}

func resetLeaves(w *apptest.World, want ...string) {
	w.T.Helper()
	w.Wait(time.Second)
	topics, err := w.Admin.ListTopics(w.T.Context())
	w.OK(err)
	got := slices.DeleteFunc(topics.Names(), func(name string) bool {
		return !strings.HasPrefix(name, "shop") || strings.HasSuffix(name, "-control-topic") // it notes the reset
	})
	if !slices.Equal(got, want) {
		w.T.Errorf("topics %q, want %q", got, want)
	}
}

func tallyIs(w *apptest.World, topic, want string) {
	w.T.Helper()
	if all := w.Read(topic); string(all[len(all)-1].Value) != want {
		w.T.Errorf("%s ends with %q, want %q", topic, all[len(all)-1].Value, want)
	}
}

func TestResetDeletesExactlyItsOwnTopics(t *testing.T) {
	t.Parallel()
	shop := func() *topology.Builder {
		b := tally{name: "eu-sums", values: planOld, repartitions: true}.declare()
		b.Table("prices", tallyTopic("shop-prices-changelog"), store.FiniteKeys(10), topology.SourceIsChangelog())
		b.StreamMatching(tallyTopic("logs"), "log-.*", 1).To(tallyTopic("out3"))
		return b
	}
	for _, declare := range []func() *topology.Builder{shop, nil} {
		topics := map[string]int32{"in": 1, "out": 1, "out2": 1, "out3": 1, "log-1": 1, "shop-mine-repartition": 1}
		apptest.Run(t, topics, func(w *apptest.World) {
			w.Create("shop-prices-changelog", 1, "cleanup.policy", "compact")
			w.Send("in", "k=1", "k=2")
			eu := tally{name: "totals", out: "2", values: planOld, repartitions: true}.declare
			w.OK(errors.Join(tallyRun(w, w.Config("shop"), tally{name: "former"}.declare),
				tallyRun(w, w.Config("shop"), shop), tallyRun(w, w.Config("shop-eu"), eu)))
			b := binaryOf(w, "shop", declare)
			b.provenReadOnly().ok("reset").says("delete shop-former-changelog", "delete shop-logs-1-anchor",
				"delete shop-eu-sums-changelog", "Nothing was changed")
			b.exits(3, "reset", "--execute", "--delete", "shop-eu-totals-changelog").says("has no state of shop")
			b.exits(3, "reset", "--execute", "--keep", "shop-moved-repartition").says("cannot be kept")
			b.ok("reset", "--execute")
			resetLeaves(w, "shop-eu-dropped-topic", "shop-eu-json-shapes-topic", "shop-eu-moved-repartition",
				"shop-eu-totals-changelog", "shop-mine-repartition", "shop-prices-changelog")
			w.Send("in", "k=3")
			w.OK(errors.Join(tallyRun(w, w.Config("shop"), shop), tallyRun(w, w.Config("shop-eu"), eu)))
			tallyIs(w, "out", "|||")
			tallyIs(w, "out2", "|||")
		})
	}
}

func TestResetAsksWhereTheOwnerIsNotCertain(t *testing.T) {
	t.Parallel()
	const log = "shop-eu-totals-changelog"
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		w.Send("in", "k=1")
		w.OK(tallyRun(w, w.Config("shop-eu"), tally{name: "totals"}.declare))
		shop := binaryOf(w, "shop", tally{name: "eu-totals"}.declare)
		shop.exits(3, "reset", "--execute").says(log + ", which may also belong to application shop-eu")
		shop.exits(3, "doctor").says("their state would mix")
		shop.ok("reset", "--execute", "--keep", log)
		binaryOf(w, "shop", nil).ok("reset", "--execute").says("no offsets and no state")

		_, err := w.Admin.DeleteGroup(w.T.Context(), "shop-eu")
		w.OK(err)
		bare := binaryOf(w, "shop-eu", nil)
		bare.exits(3, "reset", "--execute").says(log, "--delete TOPIC")
		resetLeaves(w, "shop-eu-dropped-topic", log)
		for range 2 {
			bare.ok("reset", "--execute", "--delete", log)
		}
		resetLeaves(w)
	})
}

func TestResetIsRefusedWhileInstancesRun(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", tally{name: "a"}.declare)
		for _, id := range []string{"", "pod-0"} {
			b.Config.InstanceID = id
			_, stop := b.start()
			b.provenReadOnly().exits(3, "reset", "--execute").says("stop all instances", id)
			stop()
		}
		b.ok("reset", "--execute").says("Waiting up to", "shop is reset")
		resetLeaves(w)
	})
}

// resetLeavesNoRoom checks what stops each task of release 96d1b14, which knows no locks: the
// metadata is too long once the task has added its inputs.
func resetLeavesNoRoom(w *apptest.World) {
	offsets, err := w.Admin.FetchOffsets(w.T.Context(), "shop")
	w.OK(err)
	for partition := range int32(2) {
		m, err := meta.DecodeMeta(offsets["in"][partition].Metadata)
		if m.Inputs = []uint32{1}; err != nil || len(m.Encode()) <= meta.MaxMeta {
			w.T.Errorf("the task of in/%d would open: %d bytes, %v", partition, len(m.Encode()), err)
		}
	}
}

func TestResetThatWasKilledCannotStartAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	shop := tally{name: "a", values: planOld, repartitions: true}.declare
	for _, declare := range []func() *topology.Builder{shop, nil} {
		apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
			w.Send("in", "k=1", "k=2")
			b := binaryOf(w, "shop", declare)
			for n, refusals := 1, 0; ; n += killStride() {
				w.OK(tallyRun(w, w.Config("shop"), shop))
				before, _ := w.Admin.FetchOffsets(w.T.Context(), "shop")
				if tallyIs(w, "out", "||"); !b.diesAfter(w, n, "reset", "--execute") {
					if refusals == 0 {
						t.Error("no reset was killed half way")
					}
					if offsets, err := w.Admin.FetchOffsets(w.T.Context(), "shop"); len(offsets.Sorted()) > 0 {
						t.Errorf("offsets are left: %v, %v", offsets, err)
					}
					resetLeaves(w)
					return
				}
				if offsets, _ := w.Admin.FetchOffsets(w.T.Context(), "shop"); offsets["in"][0].Metadata == before["in"][0].Metadata {
					w.Wait(7 * time.Second) // it has only joined the group
					continue
				}
				refusals++
				c := w.Config("shop")
				c.AllowMovedOffsets = true
				if err := tallyRun(w, c, shop); !errors.Is(err, kolk.ErrIncompatible) {
					w.T.Fatalf("a start after %d requests: %v", n, err)
				}
				binaryOf(w, "shop", shop).exits(3, "plan").says("`reset` has not finished")
				resetLeavesNoRoom(w)
				b.ok("reset", "--execute")
				resetLeaves(w)
			}
		})
	}
}

func TestResetClearsTheJournalAndKeepsPauses(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1, "shop-failures-topic": 1}, func(w *apptest.World) {
		w.OK(tallyRun(w, w.Config("shop"), tally{name: "a"}.declare))
		w.Create("shop-control-topic", 1, "cleanup.policy", "compact")
		w.Send("shop-control-topic", `journal/1={"id":"1","op":"set"}`, "pause/operator={}")
		binaryOf(w, "shop", nil).ok("reset", "--execute").says("that are undone: 1")
		resetLeaves(w, "shop-failures-topic")
		if all := w.Read("shop-control-topic"); len(all) != 5 || string(all[3].Key) != "journal/1" || all[3].Value != nil {
			w.T.Errorf("the control topic: %v", all)
		}
	})
}

func TestPlanAndResetKnowEveryKindOfState(t *testing.T) {
	t.Parallel()
	declare := func() *topology.Builder { return everystate.Topology("shop", func(_, _ string) {}) }
	apptest.Run(t, nil, func(w *apptest.World) {
		d := everystate.NewDriver(w.T.Context(), w.T, "shop", kgo.SeedBrokers(w.Fake.ListenAddrs()...),
			kgo.Dialer(w.Net.DialContext))
		d.CreateTopics()
		d.FillGlobal()
		r := w.Start(declare(), w.Config("shop")).Ready()
		d.Process(0, 2)
		var before plan.Plan
		o := binaryOf(w, "shop", declare).provenReadOnly().ok("plan", "-o", "json")
		o.decode(&before)
		if slices.ContainsFunc(before.Stores, func(s plan.Store) bool { return s.Verdict != plan.Kept }) {
			w.T.Error(o.stdout)
		}
		w.OK(r.Stop())
		var done struct{ Plan reset.Plan }
		binaryOf(w, "shop", nil).ok("reset", "--execute", "-o", "json").decode(&done)
		var deleted []string
		for _, topic := range done.Plan.Delete {
			deleted = append(deleted, topic.Name)
		}
		top, err := declare().Build()
		w.OK(err)
		want := slices.DeleteFunc(top.Topics("shop").Internal, func(topic string) bool {
			return topic == keptTopic && len(w.Read(keptTopic)) > 0
		})
		if !slices.Equal(deleted, want) {
			w.T.Errorf("deleted %q, want %q", deleted, want)
		}
	})
}
