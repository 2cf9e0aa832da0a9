//go:build scenarios

package failovers_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
)

func static(i int, c *kolk.Config) { c.InstanceID = fmt.Sprint("pod-", i) }

func atLeastOnce(_ int, c *kolk.Config) {
	c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, 100*time.Millisecond
}

// killInCommit kills an instance whose open transaction holds offsets, changelogs and output.
func (w *world) killInCommit(in *instance) {
	process, killed := host.Of(in.App).Instance().Process(), make(chan struct{})
	w.Fake.ControlKey(int16(kmsg.EndTxn), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if !strings.Contains(r.(*kmsg.EndTxnRequest).TransactionalID, process) {
			return nil, nil, false
		}
		in.kill()
		close(killed)
		return nil, errors.New("killed"), true
	})
	w.send()
	select {
	case <-killed:
	case <-time.After(time.Second):
		w.T.Fatal("the instance does not commit")
	}
}

// Of four instances, two learn of the rebalance only from their heartbeats.
func TestStandbyTakesOverInASecond(t *testing.T) {
	for name, change := range map[string]func(int, *kolk.Config){"dynamic": nil, "static": static} {
		for _, n := range []int{2, 4} {
			for phase := range time.Duration(3) {
				t.Run(fmt.Sprint(name, n), func(t *testing.T) {
					run(t, func(w *world) {
						w.group(n, change)
						w.Wait(phase * 170 * time.Millisecond)
						w.killInCommit(w.all[int(phase)%n])
						w.resumesInASecond()
					})
				})
			}
		}
	}
}

func TestOwnerStaysAMember(t *testing.T) {
	only := func(n int, change func(int, *kolk.Config)) func(int, *kolk.Config) {
		return func(i int, c *kolk.Config) {
			if i == n {
				change(i, c)
			}
		}
	}
	kill := (*instance).kill
	for name, c := range map[string]struct {
		change func(int, *kolk.Config)
		event  func(*instance)
	}{
		"silence":               {nil, func(in *instance) { in.Cable.Unplug() }},
		"reset connection":      {nil, func(in *instance) { in.port.reset(false) }},
		"stop":                  {nil, func(in *instance) { in.Cable.Unplug(); _ = in.Stop() }},
		"static member stops":   {static, func(in *instance) { _ = in.Stop() }},
		"at-least-once owner":   {only(0, atLeastOnce), kill},
		"at-least-once standby": {only(1, atLeastOnce), kill},
		"no standbys":           {func(_ int, c *kolk.Config) { c.Standbys = 0 }, kill},
		"wrong token":           {only(1, func(_ int, c *kolk.Config) { c.HTTP.Token = "other" }), kill},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				c.event(w.group(2, c.change))
				w.pause()
				w.wantRemovals(0)
			})
		})
	}
}

func TestOwnerStaysAMemberWhileItsStandbyLoads(t *testing.T) {
	run(t, func(w *world) {
		owner := w.group(1, nil)
		w.Slow(kmsg.ListOffsets, 3*time.Second)
		standby := w.start(w.config())
		if !w.Until(time.Minute, func() bool { return len(standby.App.Health().Standbys) > 0 }) {
			w.T.Fatal("no standby")
		}
		w.Wait(100 * time.Millisecond)
		owner.kill()
		w.Wait(5 * time.Second)
		w.wantRemovals(0)
	})
}

func TestOwnServerHoldsNoRequestAndMayCloseFirst(t *testing.T) {
	run(t, func(w *world) {
		c := w.config()
		listener, err := w.Net.Listen("tcp", c.HTTP.Listen)
		w.OK(err)
		c.HTTP.Listen = ""
		handler := w.start(c).App.Handler()
		var begun, ended atomic.Int32
		server := &http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			begun.Add(1)
			handler.ServeHTTP(rw, r)
			ended.Add(1)
		})}
		go server.Serve(listener)
		w.group(1, nil) // with the built-in server, so it asks
		asked := ended.Load()
		w.Wait(10 * time.Second)
		if asked == 0 || begun.Load() != asked {
			t.Errorf("%d requests had ended, and %d have begun", asked, begun.Load())
		}
		w.OK(server.Close())
		w.resumesInASecond()
		w.wantRemovals(0)
	})
}

func TestFalseRemovalChangesNoResultAndIsNotRepeated(t *testing.T) {
	for _, change := range []func(int, *kolk.Config){nil, static} {
		run(t, func(w *world) {
			owner := w.group(2, change)
			for range 2 {
				w.send()
				owner.port.reset(true)
				w.pause()
				owner.port.reset(false)
				w.Wait(61 * time.Second)
				w.wantRemovals(1)
			}
			s := host.Of(w.all[1].App).Snapshot()
			if !strings.Contains(fmt.Sprint(s.Infos), "was taken for dead") || len(s.Notices) > 0 {
				t.Errorf("infos: %v; notices: %v", s.Infos, s.Notices)
			}
		})
	}
}

func TestStandbyRemovesOneMemberAMinute(t *testing.T) {
	run(t, func(w *world) {
		owner := w.group(2, func(_ int, c *kolk.Config) { c.CloseTimeout = time.Second })
		for _, want := range []int32{1, 1, 2} {
			owner.kill()
			w.pause()
			w.wantRemovals(want)
			_ = owner.Stop()
			owner = w.start(owner.config) // the same process id, which must not count as alive
			w.Wait(25 * time.Second)
			w.removals.Store(want) // without that of the predecessor
		}
	})
}
