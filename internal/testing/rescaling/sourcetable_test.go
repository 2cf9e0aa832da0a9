//go:build scenarios

package rescaling

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// pairing sends each record with its row.
func pairing(in, rows topic, opts ...topology.TableOption) job {
	return func(b *topology.Builder) {
		b.Stream(in).JoinTable(b.Table("rows", rows, few, opts...), func(v, row string) string { return v + " + " + row }).
			To(topology.NewTopic("out", serde.String(), serde.String()))
	}
}

// Keys, rows and records all have different texts, so that a wrong result shows where it is from.
func TestTableWithoutAChangelogIsRefusedAfterAGrowth(t *testing.T) {
	eight := topology.Partitions(8)
	before := pairing(in, rows, topology.SourceIsChangelog())
	for name, resume := range map[string]func(w *world) (row, savepoint string){
		"savepoint": func(w *world) (string, string) {
			after, dir := pairing(in.Repartitioned(eight), rows.Repartitioned(eight)), w.T.TempDir()
			w.command(verbs.Negative, before, "savepoint create --execute", dir) // this build could not restore it
			w.command(0, after, "savepoint restore --execute --application copy", dir)
			w.start("copy", after).Ready()
			return "old row", dir
		},
		"rows written again": func(w *world) (string, string) {
			w.sendNumbered("rows", "new row")
			w.start("app", before).Ready()
			return "new row", ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 4, func(w *world) {
				w.compactRows()
				r := w.start("app", before).Ready()
				w.sendNumbered("rows", "old row")
				w.sendNumbered("in", "first record")
				w.grow(6, "in", "rows")
				w.ends(r, "run `plan`")
				const remedy = "restore it with .Repartitioned(topology.Partitions(8))"
				w.saysOnce(w.command(verbs.Negative, before, "plan"), remedy)
				w.ends(w.start("app", before), remedy)
				row, savepoint := resume(w)
				w.sendNumbered("in", "second record")
				w.expectPairs("first record %[1]d + old row %[1]d", "second record %[1]d + "+row+" %[1]d")
				if w.T.Failed() {
					w.logTopics()
					w.logSavepoint(before, savepoint)
				}
			})
		})
	}
}

// sendNumbered gives each key a value of a text and the key's number.
func (w *world) sendNumbered(topic, text string) {
	w.send(topic, func(key int) []byte { return fmt.Append(nil, text, " ", key) })
}

// expectPairs reports each key that has other results than the formats give for its number.
func (w *world) expectPairs(formats ...string) {
	w.T.Helper()
	w.Wait(15 * time.Second)
	got := make(map[string][]string)
	for _, r := range w.Read("out") {
		got[string(r.Key)] = append(got[string(r.Key)], string(r.Value))
	}
	for i := range keys {
		var want []string
		for _, format := range formats {
			want = append(want, fmt.Sprintf(format, i))
		}
		if key := fmt.Sprint("k", i); !slices.Equal(got[key], want) {
			w.T.Errorf("%s has the results %q, want %q", key, got[key], want)
		}
	}
}

// logTopics prints the committed records of all topics, also of changelogs and repartition topics.
func (w *world) logTopics() {
	topics, err := w.Admin.ListTopics(w.T.Context())
	w.OK(err)
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		var lines strings.Builder
		for _, r := range w.Read(name) {
			fmt.Fprintf(&lines, "\n%d/%d at %d by producer %d: %q = %q %q", r.Partition, r.Offset,
				r.Timestamp.UnixMilli(), r.ProducerID, r.Key, r.Value, r.Headers)
		}
		w.T.Logf("topic %s, id %s, as partition/offset:%s", name, topics[name].ID, &lines)
	}
}

// logSavepoint prints the offsets and the rows of a savepoint, unless dir is empty.
func (w *world) logSavepoint(declare job, dir string) {
	if dir != "" {
		w.T.Logf("savepoint:\n%s", w.command(0, declare, "savepoint inspect", dir))
		w.T.Logf("its rows:\n%s", w.command(0, declare, "savepoint inspect --rows rows", dir))
	}
}
