//go:build scenarios

package everystate_test

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json/v2"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

// The checks ask operators what is due, after which a commit may lack a time that says nothing. These
// tests compare the bytes that users get.
func init() { invariants.Enabled = false }

// A rollback and a rolling deploy need the last release to read what is written today. If this test
// fails, see internal/stored-formats.md.
func TestStateIsWrittenAsByTheLastRelease(t *testing.T) {
	t.Parallel()
	for _, name := range tier.Pick([]string{"app", "tables", "strict"}, []string{"app", "tables", "strict", "stopped", "calls"}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runRelease(t, everystate.Latest, name, (*releaseWorld).writeAgain)
		})
	}
}

func (w *releaseWorld) writeAgain() {
	d, declare := w.driver, w.topology
	var isStalled atomic.Bool
	if d.App == "calls" {
		declare = func() *topology.Builder {
			return everystate.Extend(topology.NewUnordered(), d.App, func(ctx context.Context, at string) {
				if at == "calls" && isStalled.Load() {
					<-ctx.Done()
				}
			})
		}
	}
	c := w.config(d.App)
	c.Standbys = 1
	w.OK(os.Mkdir(filepath.Join(c.StateDir, d.App), 0o755))
	w.OK(os.WriteFile(filepath.Join(c.StateDir, d.App, "process"), w.file(w.stateDir, d.App, "process"), 0o644))
	d.FillGlobal()
	r := w.Start(declare(), c).Ready()
	d.Process(0, everystate.Half-1)
	if d.Scope == everystate.ExtensionOnly { // as the release did
		w.OK(r.Stop())
		isStalled.Store(true)
		r = w.Start(declare(), c).Ready()
	}
	d.Send(everystate.Half - 1)
	if d.AwaitHalf(); d.App == "calls" {
		d.AwaitCalls()
	} else {
		d.Settle()
	}
	w.Wait(6 * time.Second) // a watermark that no result waits for is asked for every 5 s
	got := d.Record(func() { w.OK(r.Stop()) })
	// Version 4 of the group's user data has the fields of version 3. An assignment ends with the
	// oldest version of all members.
	for _, version := range []*byte{&got.Subscription[0], &got.Assignment[0], &got.Assignment[len(got.Assignment)-1]} {
		if *version != 4 {
			w.T.Errorf("the user data has version %d, want 4", *version)
		}
		*version = 3
	}
	w.wantReadings(got)
	if diff := cmp.Diff(w.storedInKafka(&w.recorded), w.storedInKafka(got)); diff != "" {
		w.T.Errorf("Kafka (-release +now):\n%s", diff)
	}
	if d.App == "calls" { // the release was killed
		return
	}
	onDisk := w.storedOnDisk(c.StateDir)
	for folder, text := range onDisk {
		onDisk[folder] = contributionsInCheckpoint.ReplaceAllString(text, "")
	}
	if diff := cmp.Diff(w.storedOnDisk(w.stateDir), onDisk); diff != "" {
		w.T.Errorf("the state directory (-release +now):\n%s", diff)
	}
}

// wantReadings checks the entries that the release lacks: each offset of a user's topic names the
// present pass, which has begun at the first record.
func (w *releaseWorld) wantReadings(from *everystate.Recording) {
	for name, topic := range from.Topics {
		for i, p := range topic.Partitions {
			if !strings.HasPrefix(name, w.driver.App+".") || p.Metadata == "" {
				continue
			}
			m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(p.Metadata))
			w.OK(err)
			if x := m.Source.Readings; x.Of(0) == 0 || x.Saved != (meta.Reading{}) {
				w.T.Errorf("%s/%d has the readings %+v", name, i, x)
			}
		}
	}
}

// contributions are the stores that the release lacks, and leaves alone.
var contributions = []string{"grouped-contributions", "min-contributions", "max-contributions", "best-contributions",
	"amounts-contributions", "lowest-contributions"}

// contributionsInCheckpoint matches the position and the format of such a store.
var contributionsInCheckpoint = regexp.MustCompile(`,"[a-z]+-contributions":(\{[^}]*\}|"[^"]*")`)

// followsWatermark matches the inputs of the foreign-key join, whose last commit has only a later
// watermark.
var followsWatermark = regexp.MustCompile(`^app\.(owners|shops)$|^app-foreign-subscription-.*-topic$`)

// storedInKafka returns the bytes that do not depend on when the commits were.
func (w *releaseWorld) storedInKafka(from *everystate.Recording) map[string]string {
	app := w.driver.App
	out := map[string]string{"assignment": fmt.Sprintf("%q", from.Assignment)}
	if app == "app" { // after a restart, it has the offsets of the local stores
		out["subscription"] = fmt.Sprintf("%q", from.Subscription)
	}
	for name, topic := range from.Topics {
		// The release neither writes nor reads these.
		if name == app+"-dropped-topic" || strings.HasSuffix(name, "-contributions-changelog") {
			continue
		}
		for i, p := range topic.Partitions {
			at := fmt.Sprint(name, "/", i)
			metadata := exactlyonce.SplitMetadata(p.Metadata)
			mark := p.Metadata[len(metadata):max(len(metadata), len(p.Metadata)-11)]
			if app == "app" && !followsWatermark.MatchString(name) {
				out[at+" stamp"] = mark
			} else if app != "app" && mark != "" { // a task that only follows a watermark may commit without a transaction
				out["stamp"] = mark
			}
			if strings.HasPrefix(name, app+".") {
				out[at+" metadata"] = w.withoutWallClock(w.withoutAddedPositions(from, metadata))
				continue
			}
			for _, r := range p.Records {
				if name == "app-closed-store-changelog" || name == "app-throttle-changelog" || name == app+"-json-shapes-topic" {
					r.Time = 0 // of the wall clock
				}
				if strings.HasSuffix(name, "-tracked-rows-changelog") && len(r.Value) > 0 {
					r.Value = withoutLastVarint(r.Value) // an offset, which the markers of commits move
				}
				key, value := fmt.Sprintf("%s %q", at, r.Key), fmt.Sprintf("%q %q at %d", r.Value, w.withoutWait(r.Headers), r.Time)
				switch {
				case name == "app-hot-repartition": // one mark for each record that was combined
					n := uint64(1)
					if len(r.Headers) == 1 && r.Headers[0].Key == "kolk.combined" {
						n, _ = binary.Uvarint(r.Headers[0].Value)
					}
					out[key] += strings.Repeat("|", int(n))
				case strings.HasSuffix(name, "-partials-repartition"): // likewise
					var bids, sum int
					if _, err := fmt.Sscanf(string(r.Value), `{"bids":%d,"sum":%d}`, &bids, &sum); err != nil {
						out[key+" "+value] = err.Error()
					}
					out[fmt.Sprintf("%s %q", key, r.Headers)] += strings.Repeat("|", bids)
				case !strings.HasSuffix(name, "-changelog"):
					out[key+" "+value] += "|"
				case r.Value == nil:
					delete(out, key)
				default:
					out[key] = value
				}
			}
		}
	}
	return out
}

// withoutAddedPositions returns metadata without the positions in the changelogs of contributions.
func (w *releaseWorld) withoutAddedPositions(from *everystate.Recording, stored string) string {
	m, err := meta.DecodeMeta(stored)
	if err != nil || len(m.Positions) == 0 {
		return stored
	}
	kept := slices.DeleteFunc(slices.Clone(m.Positions), func(p meta.Position) bool {
		return slices.ContainsFunc(contributions, func(store string) bool {
			name := w.driver.App + "-" + store + "-changelog"
			topic, exists := from.Topics[name]
			return exists && p.Log == meta.PositionKey(name, topic.ID)
		})
	})
	if len(kept) == len(m.Positions) {
		return stored
	}
	return meta.WithPositions(m.Encode(), kept)
}

// withoutWait returns headers without the wait in a stamp, which is of the wall clock. It checks that
// this build encodes the whole stamp as the same bytes.
func (w *releaseWorld) withoutWait(headers []kgo.RecordHeader) []kgo.RecordHeader {
	headers = slices.Clone(headers)
	for i, h := range headers {
		if h.Key != order.Header {
			continue
		}
		stamp, ok := order.ParseStamp(h.Value)
		if again := stamp.Append(nil); !ok || !slices.Equal(again, h.Value) {
			w.T.Errorf("the stamp %q is written again as %q", h.Value, again)
		}
		stamp.Waited = 0
		headers[i].Value = stamp.Append(nil)
	}
	return headers
}

func withoutLastVarint(b []byte) []byte {
	end := len(b) - 1
	for end > 0 && b[end-1] >= 0x80 {
		end--
	}
	return b[:end]
}

// withoutWallClock returns the metadata of an offset as text, without the times in its remarks. It
// checks that this build encodes the same content as the same bytes.
func (w *releaseWorld) withoutWallClock(stored string) string {
	if stored == "" {
		return ""
	}
	m, err := meta.DecodeMeta(stored)
	w.OK(err)
	if again := meta.WithPositions(m.Encode(), m.Positions); again != stored && !differInTagOfMarks(stored, again) {
		w.T.Errorf("metadata %s is written again as %s", stored, m.Encode())
	}
	m.Source.Readings = meta.Readings{} // the release drops these entries; see wantReadings
	for _, name := range contributions {
		m.Parts = slices.DeleteFunc(m.Parts, func(p meta.Part) bool { return p.Name == meta.NameHash(name) })
		if mark := meta.WholeStore.Of(name); m.Marks.Get(mark).IsSet {
			if m.Marks.Delete(mark); m.Marks.Equal(new(meta.Marks)) {
				m.Marks = nil
			}
		}
	}
	for i := range m.Positions {
		m.Positions[i].Next = 0 // an offset, which the markers of commits move
	}
	for reason, lost := range m.Lost {
		m.Lost[reason] = meta.Lost{Records: lost.Records}
	}
	if m.Chosen != nil {
		for topic := range m.Chosen.Last {
			m.Chosen.Last[topic] = 0
		}
	}
	text, err := json.Marshal(m, json.Deterministic(true))
	w.OK(err)
	return string(text) + " " + m.Encode() // JSON lacks the marks of owners
}

// differInTagOfMarks reports whether two metadata differ in exactly one byte. That byte must be 2
// in stored and 1 in again, because this build writes marks only with tag 1.
func differInTagOfMarks(stored, again string) bool {
	was, _ := base64.StdEncoding.DecodeString(stored)
	is, _ := base64.StdEncoding.DecodeString(again)
	for i := range min(len(was), len(is)) {
		if was[i] != is[i] {
			return was[i] == 2 && is[i] == 1 && slices.Equal(was[i+1:], is[i+1:])
		}
	}
	return false
}

// storedOnDisk returns the files and checkpoint data of the tasks, without offsets, wall clock times,
// checksums and memory sizes.
func (w *releaseWorld) storedOnDisk(dir string) map[string]string {
	lineage := regexp.MustCompile(`("lineage":")\w+`) // random
	varying := regexp.MustCompile(`(^|"(?:at|next|memtable|sum)":)\d+`)
	added := regexp.MustCompile(`\n\w+-contributions|"\w+-contributions":(\{[^}]*\}|"[^"]*"),`)
	out := make(map[string]string)
	files, err := filepath.Glob(filepath.Join(dir, w.driver.App, "tasks/*_[01].reach"))
	if len(files) == 0 {
		w.T.Fatalf("no tasks in %s: %v", dir, err)
	}
	for _, reach := range files {
		task := strings.TrimSuffix(reach, ".reach")
		mark := lineage.ReplaceAll(w.file(task, "STATE"), []byte("$1"))
		s, err := badgerstore.OpenOrWipe(task, badgerstore.Config{MinFree: 1})
		w.OK(err)
		text := added.ReplaceAll(slices.Concat(w.file(reach), mark, s.Data()), nil)
		out[filepath.Base(task)] = string(varying.ReplaceAll(text, []byte("${1}0")))
		w.OK(s.Close(false))
	}
	return out
}
