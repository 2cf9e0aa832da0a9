//go:build scenarios

package copying

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const firstTask = "application=app&partition=0&store=counts"

func (w *world) status() commandtest.Printed {
	c := w.config()
	c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
	e := &verbs.Env{Service: verbs.Service{Config: c,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return w.builder().Build() }}}
	return commandtest.Words(w.T, commandtest.Run(w.T, e, 0, "status"))
}

func TestWarmUpAndStandbyCopyInTurn(t *testing.T) {
	inWorld(t, 2, count, func(w *world) {
		second, resume := w.startHeld()
		w.update()
		w.Wait(7 * time.Second) // the other request is refused once
		w.status().Says("127.0.0.1:8000 127.0.0.1:8001 waiting", "copying, 25 %")
		if all := second.App.Health().Copies; len(all) != 2 || min(all[0].Total, all[1].Total) != 0 {
			w.T.Errorf("one of two copies should wait: %+v", all)
		}
		resume()
		w.wantCopied(second, w.first.id())
		w.status().Lacks("COPY OF TASK")
		w.checkCounts()
	})
}

func TestStandbyIsAskedBeforeTheOwner(t *testing.T) {
	inWorld(t, 1, count, func(w *world) {
		second := w.start()
		second.Ready()
		w.wantCopied(w.start(), second.id())
		w.interrupt(func(*http.Request, *byte) error { return errors.New("reset") })
		fourth := w.start()
		if c := fourth.Ready().App.Health().Copies; len(c) != 1 || !c[0].Done || w.tamper.Load() != nil {
			w.T.Errorf("the next peer was not asked: %+v", c)
		}
	}, func(c *kolk.Config) { c.Standbys = 3 })
}

func TestDrainingOwnerSends(t *testing.T) {
	inWorld(t, 1, count, func(w *world) {
		second, from := w.start(func(c *kolk.Config) { c.Standbys = 0 }), w.first.id()
		second.Ready()
		w.Wait(0) // until the first has its assignment too; an instance that thinks it is alone does not drain
		w.checkCounts()
		w.wantCopied(second, from)
	}, func(c *kolk.Config) { c.Standbys = 0 })
}

func TestDamagedTaskCopiesFromItsStandby(t *testing.T) {
	dir := t.TempDir()
	inWorld(t, 1, count, func(w *world) {
		second := w.start()
		second.Ready()
		tables, _ := filepath.Glob(filepath.Join(dir, "app/tasks/*/*/*.sst"))
		for _, path := range tables {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			w.OK(err)
			_, err = f.WriteAt([]byte("damage"), 10_000)
			w.OK(errors.Join(err, f.Close()))
		}
		w.update()
		h := w.first.App.Health()
		// The copy lacks what the task may have committed before it came to the damaged block.
		isReplay := func(p kolk.RestoreProgress) bool { return p.Records >= keys }
		isCopied := len(h.Copies) == 1 && h.Copies[0].Done && h.Copies[0].From == second.id()
		if !isCopied || len(h.Tasks) != 1 || slices.ContainsFunc(h.Tasks[0].Restores, isReplay) {
			w.T.Errorf("the task has not copied its store: %+v", h)
		}
		w.checkCounts()
	}, func(c *kolk.Config) { c.StateDir, c.Memory = dir, 1<<10 })
}

func TestBrokenCopyFallsBackToTheReplay(t *testing.T) {
	for reason, fault := range map[string]func(*http.Request, *byte) error{
		"connection reset": func(*http.Request, *byte) error { return errors.New("connection reset") },
		"checksum": func(_ *http.Request, next *byte) error {
			*next++
			return nil
		},
		"sent nothing for 15s": func(r *http.Request, _ *byte) error {
			<-r.Context().Done()
			return r.Context().Err()
		},
	} {
		inWorld(t, 1, count, func(w *world) {
			w.interrupt(fault)
			second := w.start()
			w.wantReplayed(second, reason)
			if h := second.App.Health(); h.Degraded() {
				w.T.Errorf("%s: notices %+v", reason, h.Notices)
			}
			w.checkCounts()
		})
	}
}

func TestSenderIsKilled(t *testing.T) {
	inWorld(t, 1, count, func(w *world) {
		second, resume := w.startHeld()
		w.first.server.Close()
		resume()
		w.first.kill()
		w.checkCounts()
		w.wantReplayed(second, "EOF")
	})
}

func TestReceiverIsKilled(t *testing.T) {
	inWorld(t, 1, count, func(w *world) {
		dir := w.T.TempDir()
		sameDisk := func(c *kolk.Config) { c.StateDir = dir }
		second, _ := w.startHeld(sameDisk, func(c *kolk.Config) { c.CloseTimeout = time.Second })
		second.kill()
		w.wantCopied(w.start(sameDisk), w.first.id())
		w.checkCounts()
	})
}

// The image is taken after the sender has ended a stalled transfer. So it is ahead of the offsets
// that the standby has read before it asked.
func TestTableAheadOfEarlierOffsetsIsKept(t *testing.T) {
	table := func(b *topology.Builder) {
		rows := b.Table("counts", in, store.FiniteKeys(keys), topology.SourceIsChangelog())
		b.Stream(out).JoinTable(rows, func(n int64, _ string) int64 { return n }).Peek(func(string, int64) {})
	}
	inWorld(t, 1, table, func(w *world) {
		defer w.get("secret", firstTask).Body.Close()
		second := w.start()
		w.Wait(10 * time.Second)
		if c := second.App.Health().Copies; len(c) != 1 || c[0].Total != 0 {
			w.T.Fatalf("the copy does not wait: %+v", second.App.Health())
		}
		w.update()
		w.wantCopied(second, w.first.id())
	})
}

func TestForeignImageIsNotDownloaded(t *testing.T) {
	var image []byte
	inWorld(t, 1, count, func(w *world) {
		resp := w.get("secret", firstTask)
		defer resp.Body.Close()
		image, _ = io.ReadAll(resp.Body)
	})
	inWorld(t, 1, count, func(w *world) {
		w.tamper.Store(new(func(_ *http.Request, resp *http.Response) {
			resp.Body.Close()
			resp.Body = io.NopCloser(bytes.NewReader(image))
		}))
		second := w.start()
		w.wantReplayed(second, "is not the one that it was written to")
		if h := second.App.Health(); h.Degraded() || h.Copies[0].Bytes > 0 {
			w.T.Errorf("notices %+v, copies %+v", h.Notices, h.Copies)
		}
	})
}

func TestCopyHidesNoLostRecords(t *testing.T) {
	inWorld(t, 1, count, func(w *world) {
		var before kadm.Offsets
		before.AddOffset("app-counts-changelog", 0, 10, -1)
		_, err := w.Admin.DeleteRecords(w.T.Context(), before)
		w.OK(err)
		second := w.start().Ready() // with a standby, which it must not promote
		w.OK(w.first.Stop())
		err = second.Failed()
		if !strings.Contains(err.Error(), "has lost its records before offset 10") {
			w.T.Errorf("the instance ends with %v", err)
		}
	})
}

func TestPeerWithoutAnImage(t *testing.T) {
	for reason, set := range map[string]option{
		"status 404":                func(c *kolk.Config) { c.HTTP.CopyStores = false },
		"token is missing or wrong": func(c *kolk.Config) { c.HTTP.Token = "other" },
		"set its HTTP.URL":          func(c *kolk.Config) { c.HTTP.URL = "" },
		"no image":                  func(*kolk.Config) { diskimage.SetMinSize(1 << 20) },
	} {
		inWorld(t, 1, count, func(w *world) { w.wantReplayed(w.start(), reason) }, set)
	}
}

func TestRequestNeedsTokenAndAuthorize(t *testing.T) {
	authorize := func(r *http.Request) error {
		if r.URL.Path == r.URL.Query().Get("refuse") {
			return errors.New("refused")
		}
		return nil
	}
	inWorld(t, 1, count, func(w *world) {
		for _, c := range []struct {
			token, query string
			status       int
		}{
			{"wrong", firstTask, http.StatusUnauthorized},
			{"secret", firstTask + "&refuse=/kolk/api/v1/copy", http.StatusForbidden},
			{"secret", firstTask + "&refuse=/stores/counts", http.StatusForbidden},
			{"secret", "application=other&partition=0&store=counts", http.StatusNotFound},
			{"secret", "application=app&partition=-1&store=counts", http.StatusNotFound},
			{"secret", "application=app&partition=0&store=other", http.StatusNotFound},
			{"secret", "store=added&" + firstTask, http.StatusOK},
		} {
			resp := w.get(c.token, c.query)
			resp.Body.Close()
			if resp.StatusCode != c.status {
				w.T.Errorf("%+v: status %d", c, resp.StatusCode)
			}
		}
		top, err := w.builder().Build()
		w.OK(err)
		c := w.config()
		c.HTTP.Token, c.HTTP.Authorize = "", authorize
		if _, err := kolk.New(top, c); err == nil || !strings.Contains(err.Error(), "KOLK_HTTP_TOKEN") {
			w.T.Errorf("without a token: %v", err)
		}
	}, func(c *kolk.Config) { c.HTTP.Authorize = authorize })
}
