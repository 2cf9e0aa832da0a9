//go:build scenarios

package everystate_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/testing/powerloss"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// atTrades runs body on what each chosen release has left at one of everystate.TradeMoments.
func atTrades(t *testing.T, moment string, body func(w *releaseWorld)) {
	t.Parallel()
	for _, release := range chosenReleases(moment) {
		t.Run(release, func(t *testing.T) {
			runRelease(t, release, moment, func(w *releaseWorld) {
				w.driver.Replay(&w.recorded)
				body(w)
			})
		})
	}
}

// resumeTrades starts an instance in dir, and processes the second half. No store may be wiped or
// incomplete. resumeTrades returns the instance's log.
func (w *releaseWorld) resumeTrades(dir string) string {
	w.T.Helper()
	var log logtest.Buffer
	c := w.config(w.driver.Group)
	c.StateDir, c.Logger = dir, slog.New(slog.NewTextHandler(&log, nil))
	app := w.Start(w.topology(), c).Ready().App
	w.finish(everystate.Half, everystate.Half)
	w.checkComplete(app.Health())
	if strings.Contains(log.String(), "; it is read from ") {
		w.T.Errorf("a local store was wiped:\n%s", log.String())
	}
	return log.String()
}

func (w *releaseWorld) checkComplete(h kolk.Health) {
	w.T.Helper()
	if len(h.Notices) > 0 {
		w.T.Errorf("notices: %+v", h.Notices)
	}
	for _, task := range h.Tasks {
		for _, s := range task.Stores {
			if !s.Since.IsZero() {
				w.T.Errorf("store %s is complete only since %v", s.Name, s.Since)
			}
		}
	}
}

// eachMeta visits the committed metadata of each partition of a topic, whose name follows that of the
// application.
func (w *releaseWorld) eachMeta(topic string, visit func(at string, m meta.Meta)) {
	committed := w.driver.Committed()[w.driver.App+topic]
	for p := range int32(everystate.Partitions) {
		visit(fmt.Sprint(topic, "/", p), everystate.MetaOf(committed[p]))
	}
}

func TestPlacesOfReleasesHold(t *testing.T) {
	atTrades(t, everystate.Sorted, func(w *releaseWorld) {
		for _, topic := range []string{".trades", "-shares-repartition"} {
			w.eachMeta(topic, func(at string, m meta.Meta) {
				if m.Marked().Order.Place.Or(0) <= 0 {
					w.T.Errorf("%s lacks its place", at)
				}
			})
		}
		w.eachMeta(".quotes", func(at string, m meta.Meta) {
			if m.Marked().LoadEnd.Or(0) <= 0 {
				w.T.Errorf("%s lacks the end of its load", at)
			}
			if m.Source.LoadedCount.Or(0) != everystate.Partitions {
				w.T.Errorf("%s has the entries %+v", at, m.Source)
			}
		})
		w.resumeTrades(w.stateDir)
	})
}

// checkMixed checks that each partition of the sorted topic has records after its committed offset
// that are done, and others that wait.
func (w *releaseWorld) checkMixed() {
	w.T.Helper()
	topic := w.driver.App + "-shares-repartition"
	committed := w.driver.Committed()
	if !w.driver.HasCursors(committed) {
		w.T.Fatal("the recording lacks a cursor")
	}
	for i, p := range w.recorded.Topics[topic].Partitions {
		last := everystate.MetaOf(committed[topic][int32(i)]).Cursor.Last
		done, waiting := 0, 0
		for _, r := range p.Records {
			header := r.Headers[len(r.Headers)-1]
			stamp, ok := order.ParseStamp(header.Value)
			switch {
			case !ok || header.Key != order.Header:
				w.T.Fatalf("%s/%d@%d has the headers %q", topic, i, r.Offset, r.Headers)
			case r.Offset < p.Committed:
			case stamp.Place.Compare(&last.Place) <= 0:
				done++
			default:
				waiting++
			}
		}
		if done == 0 || waiting == 0 {
			w.T.Errorf("%s/%d has %d done and %d waiting records after its offset", topic, i, done, waiting)
		}
	}
}

func TestCursorsOfReleasesSkipWhatIsDone(t *testing.T) {
	for _, hasDisk := range []bool{true, false} {
		t.Run(fmt.Sprint("disk=", hasDisk), func(t *testing.T) {
			atTrades(t, everystate.AtCursor, func(w *releaseWorld) {
				w.checkMixed()
				w.driver.SendRest()
				dir := w.stateDir
				if !hasDisk {
					dir = w.T.TempDir()
				}
				w.resumeTrades(dir)
			})
		})
	}
}

func TestSavepointOfReleasesWithCursorsGoesOn(t *testing.T) {
	atTrades(t, everystate.AtCursor, func(w *releaseWorld) {
		d := w.driver
		w.checkMixed()
		d.Group = d.App + "2"
		w.call(0, "savepoint", "restore", filepath.Join(w.stateDir, "savepoint"), "--execute")
		d.SendRest()
		w.Start(w.topology(), w.config(d.Group)).Ready()
		w.finish(everystate.Half, everystate.Half)
	})
}

func TestStrictStateOfReleasesOpens(t *testing.T) {
	atTrades(t, everystate.Strict, func(w *releaseWorld) {
		w.eachMeta(".trades", func(at string, m meta.Meta) {
			if !m.IsStrict {
				w.T.Errorf("%s does not say that the topology is of NewStrict", at)
			}
		})
		w.resumeTrades(w.stateDir)
	})
}

func TestStrictSavepointOfReleasesGoesOn(t *testing.T) {
	atTrades(t, everystate.Strict, func(w *releaseWorld) {
		d := w.driver
		d.Group = d.App + "2"
		w.call(0, "savepoint", "restore", filepath.Join(w.stateDir, "savepoint"), "--execute")
		w.Start(w.topology(), w.config(d.Group)).Ready()
		w.finish(everystate.Half, everystate.Half)
	})
}

func TestImagesOfReleasesSurviveAPowerLoss(t *testing.T) {
	atTrades(t, everystate.WithImage, func(w *releaseWorld) {
		images, err := powerloss.Imitate(rand.New(rand.NewPCG(1, 1)), w.stateDir, true)
		w.OK(err)
		stores, err := filepath.Glob(filepath.Join(w.stateDir, w.driver.App, "tasks/*/STATE"))
		w.OK(err)
		if images == 0 || images != len(stores) {
			w.T.Fatalf("%d of %d stores have an image", images, len(stores))
		}
		log := w.resumeTrades(w.stateDir)
		if n := strings.Count(log, "resumes from its last image"); n != images {
			w.T.Errorf("%d of %d stores have resumed from their images:\n%s", n, images, log)
		}
	})
}

// The message "copy" is the image of a task of this recording, as the release sends it to a peer.
func TestCopyOfReleasesIsInstalled(t *testing.T) {
	atTrades(t, everystate.Sorted, func(w *releaseWorld) {
		dir, config := filepath.Join(w.stateDir, w.driver.App, "tasks/quotes_0"), badgerstore.Config{MinFree: 1}
		original, err := badgerstore.OpenOrWipe(dir, config)
		w.OK(err)
		want := slices.Clone(original.Data())
		w.OK(original.Close(false))
		w.OK(os.RemoveAll(dir))

		copied, err := badgerstore.OpenOrWipe(dir, config)
		w.OK(err)
		response := bytes.NewReader(w.file("testdata", w.release, "messages/copy"))
		description, err := diskimage.ReadDescription(response)
		w.OK(err)
		w.OK(diskimage.Of(copied).Install(description, response))
		if got := copied.Data(); len(got) == 0 || !bytes.Equal(got, want) {
			w.T.Errorf("the copy has the checkpoint %s, want %s", got, want)
		}
		w.OK(copied.Close(true))
		w.resumeTrades(w.stateDir)
	})
}

// The offsets are those that the command has written, and the local stores are from before it.
func TestBackfillOfReleasesHolds(t *testing.T) {
	atTrades(t, everystate.Filled, func(w *releaseWorld) {
		stamps := func() map[string]int64 {
			found := make(map[string]int64)
			w.eachMeta("-volumes-repartition", func(at string, m meta.Meta) {
				found[at] = m.Clocks[meta.BackfillClock(&state.Decl{Name: "volumes"})]
			})
			return found
		}
		before := stamps()
		w.resumeTrades(w.stateDir)
		for at, stamp := range stamps() {
			if stamp <= 0 || stamp != before[at] {
				w.T.Errorf("%s has a backfill at %d, and the release has committed %d", at, stamp, before[at])
			}
		}
	})
}

func TestReplacedInputsOfReleasesAreNamedAlike(t *testing.T) {
	atTrades(t, everystate.Replaced, func(w *releaseWorld) {
		log := w.driver.App + "-fees-changelog"
		stored := w.recorded.Topics[log].Partitions[0].Records
		want := stored[len(stored)-1].Headers
		if len(want) != 1 || want[0].Key != cluster.InputsHeader {
			w.T.Fatalf("the last change of the recording has the headers %q", want)
		}
		w.resumeTrades(w.stateDir)
		written := w.driver.Records(log)
		if got := written[len(written)-1]; fmt.Sprint(got.Headers) != fmt.Sprint(want) {
			w.T.Errorf("the change %q has the headers %q, want %q", got.Value, got.Headers, want)
		}
	})
}
