//go:build scenarios

package apptest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// flipBalance turns balance=1000 into balance=9000, in the files that have part in their path.
func (w *World) flipBalance(dir, part string) {
	w.T.Helper()
	flipped := 0
	w.OK(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.Contains(path[len(dir):], part) {
			return err
		}
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		w.OK(err)
		b := make([]byte, 2<<20) // logs are large and sparse
		n, _ := f.ReadAt(b, 0)
		if i := bytes.Index(b[:n], []byte("balance=1")); i >= 0 {
			_, err = f.WriteAt([]byte("balance=9"), int64(i))
			flipped++
		}
		return errors.Join(err, f.Close())
	}))
	if flipped == 0 {
		w.T.Fatalf("no file %s has the balance", part)
	}
}

// sendFillers sends more than Memory has room for, and waits for a checkpoint.
func (w *World) sendFillers(topic, prefix string) {
	w.SendN(300, func(i int) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: fmt.Append(nil, prefix, i), Value: bytes.Repeat([]byte("x"), 2000)}
	})
	w.Wait(12 * time.Second)
}

func (w *World) wantBalances(want ...string) {
	w.T.Helper()
	w.Settled("app", "words")
	var got []string
	for _, r := range w.Read("texts") {
		if string(r.Key) == "alice" {
			got = append(got, strings.ReplaceAll(string(r.Value), " ", ""))
		}
	}
	if !slices.Equal(got, want) {
		w.T.Errorf("alice has %q, want %q", got, want)
	}
}

func (r *Instance) reportsDamage() bool {
	return slices.ContainsFunc(r.App.Health().Notices, func(n kolk.Notice) bool { return strings.Contains(n.Problem, "found damaged") })
}

func (w *World) startBalances(c kolk.Config, memory int64) (*Instance, store.KeyValueHandle[string, string]) {
	c.Memory, c.OnProcessError = memory, topology.Skip
	b := topology.NewUnordered()
	table := b.Stream(words).GroupByKey().Reduce("notes", store.FiniteKeys(1000), func(all, v string) string { return all + v })
	table.To(texts)
	return w.Start(b, c).Ready(), table.Store()
}

func TestFlippedBitChangesNoResult(t *testing.T) {
	t.Parallel()
	for when, memory := range map[string]int64{"running": 1 << 20, "stopped": 8 << 20} {
		t.Run(when, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				c := w.Config("app")
				r, _ := w.startBalances(c, memory)
				w.sendFillers("words", "b")
				w.Send("words", "alice=balance=1000"+strings.Repeat(" ", map[string]int{"stopped": 30_000}[when]))
				w.sendFillers("words", "c")
				w.sendFillers("words", "d")
				if when == "stopped" {
					w.OK(r.Stop())
					w.flipBalance(c.StateDir, ".sst")
					r, _ = w.startBalances(c, memory)
				} else {
					w.flipBalance(c.StateDir, ".sst")
				}
				w.Send("words", "alice=;")
				w.wantBalances("balance=1000", "balance=1000;")
				if !r.reportsDamage() {
					w.T.Errorf("notices: %v", r.App.Health().Notices)
				}
				w.OK(r.Stop())
			})
		})
	}
}

// Only queries read the store. The disk damages it again after each restore, until Run gives up.
func TestQueriesFindDamageUntilTheDiskIsGivenUp(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		r, _ := w.startBalances(c, 1<<20)
		w.Send("words", "alice=balance=1000")
		w.Settled("app", "words")
		w.OK(r.Stop())
		w.flipBalance(c.StateDir, ".sst") // the start finds this one
		r, notes := w.startBalances(c, 1<<20)
		for range 4 {
			r.Ready()
			if v, _, err := r.App.Store(notes).Get(w.T.Context(), "alice"); v != "balance=1000" || !r.reportsDamage() {
				w.T.Fatalf("after a restore: %q, %v; notices: %v", v, err, r.App.Health().Notices)
			}
			w.flipBalance(c.StateDir, ".sst")
			v, _, err := r.App.Store(notes).Get(w.T.Context(), "alice")
			if v != "balance=1000" && !errors.Is(err, store.ErrRestoring) && !errors.Is(err, kolk.ErrClosed) {
				w.T.Fatalf("with damage: %q, %v", v, err)
			}
			w.Wait(2 * time.Second)
		}
		if err := r.Failed(); !errors.Is(err, kolk.ErrStateDir) || !strings.Contains(err.Error(), "another disk") {
			w.T.Errorf("Run returned %v", err)
		}
		w.startBalances(w.Config("app"), 1<<20)
		w.Send("words", "alice=;")
		w.wantBalances("balance=1000", "balance=1000;")
	})
}

func TestDamagedGlobalTableIsCopiedAgain(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "accounts": 1, "texts": 1}, func(w *World) {
		w.Send("accounts", "alice=balance=1000")
		b, c := topology.NewUnordered(), w.Config("app")
		c.OnProcessError = topology.Skip
		accounts := b.GlobalTable("accounts", topology.NewTopic("accounts", serde.String(), serde.String()), store.FiniteKeys(10))
		b.Stream(words).JoinGlobal(accounts, func(k, _ string) (string, bool) { return k, true },
			func(_, balance string) string { return balance }).To(texts)
		r := w.Start(b, c).Ready()
		w.flipBalance(c.StateDir, ".sst")
		w.Send("words", "alice=")
		w.wantBalances("balance=1000")
		w.Send("accounts", "alice=balance=2000")
		w.Wait(2 * time.Second)
		w.Send("words", "alice=")
		if w.wantBalances("balance=1000", "balance=2000"); !r.reportsDamage() {
			w.T.Errorf("notices: %v", r.App.Health().Notices)
		}
		w.OK(r.Stop())
	})
}

var passbooks = store.NewKeyValue("passbooks", serde.String(), serde.String(), store.FiniteKeys(10))

// teller appends to its store, and recovers every panic. If reads says so, its Init reads the store.
type teller struct{ reads func() bool }

func (p teller) Init(ctx *processor.Context[string, string]) error {
	if p.reads() {
		ctx.Store(passbooks).Get("alice")
	}
	return nil
}

func (teller) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	defer func() { _ = recover() }()
	old, _ := ctx.Store(passbooks).Get(r.Key)
	r.Value = old + r.Value
	ctx.Store(passbooks).Put(r.Key, r.Value)
	ctx.Forward(r)
	return nil
}

func TestDamageInInitOrUnderARecoverLosesNoRecord(t *testing.T) {
	t.Parallel()
	for _, inInit := range []bool{true, false} {
		Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
			c, inits := w.Config("app"), 0
			for _, pair := range []string{"alice=balance=1000", "alice=;"} {
				b := topology.NewUnordered()
				b.Stream(words).Process("teller", func() teller {
					return teller{func() bool {
						if inits++; inits == 2 {
							w.flipBalance(c.StateDir, ".sst")
						}
						return inInit
					}}
				}, passbooks).To(texts)
				w.version(b, c, pair)
			}
			if w.wantBalances("balance=1000", "balance=1000;"); inits < 3 {
				w.T.Errorf("Init ran %d times: the task was not opened again", inits)
			}
		})
	}
}
