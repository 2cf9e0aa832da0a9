package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/copying"
)

// copyHeld is how long the first copy of an instance stands still, so that a kill can hit it.
const copyHeld = 500 * time.Millisecond

// copyStores lets an instance copy stores of any size.
func (r *reporter) copyStores(c *kolk.Config) {
	diskimage.SetMinSize(1)
	c.HTTP.Listen, c.HTTP.Token = cmp.Or(c.HTTP.Listen, "127.0.0.1:0"), cmp.Or(c.HTTP.Token, "chaos")
	c.HTTP.CopyStores, c.HTTP.Transport = true, &copyTransport{reporter: r}
}

// copyTransport reports the first copy at a random byte, and holds it there.
type copyTransport struct {
	next     http.Transport
	reporter *reporter
	first    sync.Once
}

// RoundTrip implements http.RoundTripper.
func (t *copyTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(q)
	if err != nil || q.URL.Path != peercopy.Path {
		return resp, err
	}
	sender := "http://" + q.URL.Host
	copying.Interrupt(resp, rand.Float64(), func(*byte) (err error) {
		t.first.Do(func() {
			t.reporter.tell(Event{Event: "copying", Address: sender})
			time.Sleep(copyHeld)
			// The buffers of the socket take all of a small copy, and would hide the sender's death.
			var probe *http.Response
			probe, err = (&http.Client{Transport: &t.next, Timeout: time.Second}).Get(sender + "/livez")
			if err == nil {
				probe.Body.Close()
			}
		})
		return err
	})
	return resp, nil
}

// breakCopy restarts a member without its disk, and kills one end of its first copy.
func (r *run) breakCopy(k Kind, m *member) (string, error) {
	f := r.fleet
	if err := errors.Join(r.withLeaders(m.Quit), f.restart(m, true)); err != nil {
		return "", err
	}
	e, _ := m.Await(4*r.Session, func(e Event) bool { return e.Event == "copying" || e.Event == "ready" })
	if e.Event != "copying" {
		return "starts again without its disk, and has not copied", nil
	}
	victim := m
	if k == KillSender {
		free := f.free()
		isSender := func(own Event) bool { return own.Event == "ready" && own.Address == e.Address }
		i := slices.IndexFunc(free, func(o *member) bool { return slices.ContainsFunc(o.Events(), isSender) })
		if i < 0 {
			return "starts again without its disk, and copies from a member that is not free", nil
		}
		victim = free[i]
	}
	return fmt.Sprintf("starts again without its disk; %s is killed during the copy", victim.name),
		errors.Join(victim.Kill(), f.restart(victim, false))
}
