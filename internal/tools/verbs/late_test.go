//go:build scenarios

package verbs_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// through returns a binary whose connections are wrapped.
func (b binary) through(w *apptest.World, wrap func(net.Conn) net.Conn) binary {
	b.Config.Kafka = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := w.Net.DialContext(ctx, network, addr)
		return wrap(c), err
	})}
	return b
}

// lateConn keeps a produce request in the network, where it outlives its process.
type lateConn struct {
	net.Conn
	isKept atomic.Bool
	keep   func(deliver func())
}

func (c *lateConn) Write(request []byte) (int, error) {
	if kmsg.Key(request[5]) != kmsg.Produce {
		return c.Conn.Write(request)
	}
	kept := string(request)
	c.isKept.Store(true)
	c.keep(func() {
		defer c.Conn.Close()
		c.Conn.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(c.Conn, kept)
		io.Copy(io.Discard, c.Conn)
	})
	return 0, net.ErrClosed
}

func (c *lateConn) Close() error {
	if c.isKept.Load() {
		return nil
	}
	return c.Conn.Close()
}

// late kills a verb at its first write. The result lets that write arrive.
func (b binary) late(w *apptest.World, args ...string) (land func()) {
	ctx, kill := context.WithCancel(w.T.Context())
	defer kill()
	late := make(chan func(), 10)
	b.through(w, func(c net.Conn) net.Conn {
		return &lateConn{Conn: c, keep: func(deliver func()) { late <- deliver; kill() }}
	}).call(ctx, args...)
	return func() {
		for len(late) > 0 {
			(<-late)()
		}
	}
}

// pausesOf returns a client that has read the control topic.
func pausesOf(w *apptest.World, app string) *pause.Client {
	conn, err := cluster.New(cluster.Config{Application: app, Graph: new(graph.Graph), Brokers: w.Fake.ListenAddrs(),
		Kafka: []kgo.Opt{kgo.Dialer(w.Net.DialContext)}, Log: slog.New(slog.DiscardHandler)})
	w.OK(err)
	w.T.Cleanup(conn.Close)
	c := pause.NewClient(conn)
	w.T.Cleanup(c.Close)
	w.OK(c.Prepare(w.T.Context()))
	return c
}

func onlyPause(w *apptest.World, c *pause.Client) pause.Pause {
	w.T.Helper()
	all, err := c.List(w.T.Context())
	if err != nil || len(all) != 1 {
		w.T.Fatalf("pauses %+v and error %v, want one pause", all, err)
	}
	return all[0]
}

func TestVoidResumeLeavesThePauseAtItsStage(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("pause", "--execute")
		land := shop.late(w.World, "resume", "--execute")
		shop.ok("pause", "--execute")
		w.OK(w.shop.Stop()) // it would go through the stages again
		land()
		if p := onlyPause(w.World, pausesOf(w.World, "shop")); p.Stage != pause.Paused {
			t.Errorf("the stage is %v", p.Stage)
		}
	})
}

// Instances of release 598abfd follow a void record, and do not mend it.
func TestPauseAfterAVoidResumeIsAcknowledgedAnew(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, c := w.as("shop"), pausesOf(w.World, "shop")
		shop.ok("pause", "--execute")
		land := shop.late(w.World, "resume", "--execute")
		shop.ok("resume", "--execute")
		shop.ok("pause", "--execute", "--reason=audit")
		w.OK(w.shop.Stop())
		land()
		before := onlyPause(w.World, c)
		shop.ok("pause", "--execute")
		if p := onlyPause(w.World, c); p.ID == before.ID || p.Stage != pause.Paused || p.Reason != "audit" {
			t.Errorf("pause %+v after %+v, want a new one that holds", p, before)
		}
	})
}

func TestRetirementThatHasLostLeavesThePauseOfTheWinner(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		args := []string{"savepoint", "restore", w.savepoint("shop"), "--retire", "--execute"}
		loser := w.as("shop3").heldAt(w.World, kmsg.JoinGroup, args...)
		w.as("shop2").ok(args...)
		loser().says("has changed shop meanwhile")
		_, err := w.Admin.DeleteGroups(w.T.Context(), "shop2")
		w.OK(err)
		w.as("shop").ok("resume", "--execute").says("shop is resumed")
		w.step()
		w.sent(1, 2)
	})
}

func TestCutoverThatIsFencedReplacesNoPause(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		ctx, live := w.T.Context(), pause.Role{IsLive: true, IsStarted: true}
		first, second := pausesOf(w.World, "shop"), pausesOf(w.World, "shop")
		for generation, c := range []*pause.Client{first, second} {
			_, err := c.SetRole(ctx, generation, live)
			w.OK(err)
		}
		want, err := second.Set(ctx, pause.Cutover, pause.Request{Holder: "second"})
		w.OK(err)
		onlyPause(w.World, first) // it has read that pause
		_, err = first.Set(ctx, pause.Cutover, pause.Request{Holder: "first"})
		w.OK(err)
		if p := onlyPause(w.World, second); p.ID != want.ID {
			t.Errorf("the pause is that of the %s", p.Holder)
		}
	})
}

func TestPauseOrResumeThatLandsLateUndoesNothing(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"resume pause", "resume resume pause", "pause resume", "pause pause resume"} {
		t.Run(order, func(t *testing.T) {
			inWritersWorld(t, func(w writersWorld) {
				shop, all := w.as("shop"), strings.Fields(order)
				staysPaused := all[0] == "resume"
				if shop.ok("pause", "--execute"); !staysPaused {
					shop.ok("resume", "--execute")
				}
				land := shop.late(w.World, all[0], "--execute")
				for _, verb := range all[1:] {
					shop.ok(verb, "--execute")
				}
				before := len(w.Read("shop-control-topic"))
				land()
				w.step()
				records, isStored := w.Read("shop-control-topic"), false
				for _, r := range records { // what compaction leaves, and what release 598abfd follows
					if string(r.Key) == "pause/operator" {
						isStored = r.Value != nil
					}
				}
				if len(records) == before || isStored != staysPaused {
					t.Errorf("%d records have come late, and a pause is stored: %t", len(records)-before, isStored)
				}
				if staysPaused {
					w.sent(1)
					shop.ok("resume", "--execute").says("shop is resumed")
					w.Wait(3 * time.Second)
				}
				w.sent(1, 2)
			})
		})
	}
}

// heldAt runs a verb up to its first request of a kind. The result lets it go on to its end.
func (b binary) heldAt(w *apptest.World, key kmsg.Key, args ...string) func() outcome {
	reached, open, ended := make(chan struct{}, 1), make(chan struct{}), make(chan outcome)
	b = b.through(w, func(c net.Conn) net.Conn {
		return cutAt{c, func(k kmsg.Key) bool {
			if k == key {
				select {
				case reached <- struct{}{}:
				default:
				}
				<-open
			}
			return false
		}}
	})
	go func() { ended <- b.call(w.T.Context(), args...) }()
	<-reached
	return func() outcome {
		close(open)
		return <-ended
	}
}

func TestTwoPausesAtOnceBothHold(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		first := w.as("shop").heldAt(w.World, kmsg.Produce, "pause", "--execute")
		w.as("shop").ok("pause", "--execute")
		first().says("shop is paused")
		w.step()
		w.sent(1)
	})
}

func TestTwoStartsOfADualRunAtOnceGiveOne(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, start := w.as("shop"), []string{"dualrun", "start", "v2", "--execute"}
		first := shop.heldAt(w.World, kmsg.JoinGroup, start...)
		w.step()
		second := shop.heldAt(w.World, kmsg.JoinGroup, start...) // with a later savepoint
		first().says("Start the new version")
		second().says("Another start", "Start the new version")
		w.run(dualrunName)
		w.step()
		shop.ok("dualrun", "compare", "v2", "--stream=out", "--execute")
	})
}

// overtaken holds a verb at its nth request of a kind while f runs. It reports false, and does not
// call f, if the verb has needed fewer.
func (b binary) overtaken(w *apptest.World, key kmsg.Key, n int32, f func(), args ...string) bool {
	var sent atomic.Int32
	reached, open, ended := make(chan struct{}), make(chan struct{}), make(chan outcome)
	b = b.through(w, func(c net.Conn) net.Conn {
		return cutAt{c, func(k kmsg.Key) bool {
			if k == key && sent.Add(1) == n {
				close(reached)
				<-open
			}
			return false
		}}
	})
	go func() { ended <- b.call(w.T.Context(), args...) }()
	select {
	case <-ended:
		return false
	case <-reached:
	}
	f()
	close(open)
	<-ended
	return true
}

func TestCutoverThatIsOvertakenLeavesTheWriterRunning(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.OffsetFetch, kmsg.Produce} {
		t.Run(key.Name(), func(t *testing.T) {
			inWritersWorld(t, func(w writersWorld) {
				w.cutOver()
				shop, want := w.as("shop"), []int{1, 2, 3}
				for n, more := int32(1), true; more; n++ {
					more = false
					for _, way := range []string{"--back", "--back=false"} {
						args := []string{"dualrun", "cutover", "v2", way, "--execute"}
						hasWon := false
						wins := func() { hasWon = shop.call(w.T.Context(), args...).code == 0 }
						more = shop.overtaken(w.World, key, n, wins, args...) || more
						w.step()
						want = append(want, len(want)+1)
						if w.sent(want...); t.Failed() {
							t.Fatalf("%s was held at request %d; the other command has succeeded: %t", way, n, hasWon)
						}
						if !hasWon { // both may have given up
							shop.ok(args...)
						}
					}
				}
			})
		})
	}
}

// The second command comes too early to find the outputs moved, and takes the first one back.
func TestCutoverThatIsTakenBackLeavesNoPause(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop := w.as("shop")
		shop.ok("dualrun", "start", "v2", "--execute")
		w.run(dualrunName)
		w.step()
		trial := pausesOf(w.World, dualrunName)
		takeBack := func() { shop.ok("dualrun", "cutover", "v2", "--back", "--execute") }
		for n := int32(1); shop.overtaken(w.World, kmsg.OffsetFetch, n, takeBack, "dualrun", "cutover", "v2", "--execute"); n++ {
			if all, err := trial.List(w.T.Context()); err != nil || len(all) > 0 {
				t.Fatalf("after request %d the new version has the pauses %+v; error %v", n, all, err)
			}
		}
		w.step()
		w.sent(1, 2, 3)
	})
}

// A plain way back has written its roles, and ends the heir's pause while another command resends.
func TestResendLosesNothingIfAnEarlierCommandResumesTheHeir(t *testing.T) {
	t.Parallel()
	for n, more := int32(1), true; more; n++ {
		runWritersWorld(t, func(w writersWorld) {
			w.cutOver()
			ctx, earlier := w.T.Context(), pausesOf(w.World, "shop")
			role, err := earlier.Role(ctx)
			w.OK(err)
			_, err = earlier.SetRole(ctx, role.Generation, role)
			w.OK(err)
			resumes := func() {
				_ = earlier.Remove(ctx, pause.Cutover) // it may be void
				w.Wait(5 * time.Second)
			}
			w.step()
			more = w.as("shop").overtaken(w.World, kmsg.Produce, n, resumes,
				"dualrun", "cutover", "v2", "--back", "--resend", "--execute")
			w.step()
			if role, err = earlier.Role(ctx); role.IsLive {
				w.sent(1, 2, 3, 4, 2, 3, 4, 5) // the table first gets the old version's row again
			} else {
				w.sent(1, 2, 3, 4, 5)
			}
			w.OK(err)
		})
	}
}
