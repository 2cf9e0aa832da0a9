//go:build scenarios

package rescaling

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

type topic = topology.Topic[string, string]

// joining sends the length of each record's row.
func joining(in, rows topic, opts ...topology.TableOption) job {
	return func(b *topology.Builder) {
		table := b.Table("rows", rows, few, opts...)
		b.Stream(in).JoinTable(table, func(_, row string) int64 { return int64(len(row)) }).To(out)
	}
}

// grouping counts the rows of each value.
func grouping(rows topic, opts ...topology.TableOption) job {
	return func(b *topology.Builder) {
		b.Table("rows", rows, few, opts...).GroupBy(func(_, v string) (string, string) { return v, v }).
			Count("counts", few).To(out)
	}
}

func (w *world) setRows(value string) { w.send("rows", func(int) []byte { return []byte(value) }) }

// changeRows updates 10 rows and deletes 20.
func (w *world) changeRows() {
	w.send("rows", func(key int) []byte { return [][]byte{[]byte("old"), []byte("new"), nil, nil}[key%4] })
}

func (w *world) expectChangedRows(app string) {
	w.T.Helper()
	w.Settled(app, "rows")
	w.rounds(4) // time for the repartition topics
	w.Same("counts", w.Counts("out"), map[string]int64{"old": 10, "new": 10})
}

func TestTableMovesToTheNextMultiple(t *testing.T) {
	for name, opts := range map[string][]topology.TableOption{"changelog": nil, "source": {topology.SourceIsChangelog()}} {
		inBothModes(t, name, 4, func(w *world) {
			w.compactRows()
			before, after := grouping(rows, opts...), grouping(rows.Repartitioned(topology.Partitions(8)))
			r := w.start("app", before).Ready()
			w.setRows("old")
			w.grow(6, "rows")
			w.changeRows()
			const remedy = "restore it with .Repartitioned(topology.Partitions(8)) on the Topic of rows"
			w.ends(r, remedy)
			w.ends(w.start("app", before), remedy)
			dir, code := w.T.TempDir(), 0
			if name == "source" { // the old build could not restore the savepoint
				code = verbs.Negative
			}
			w.command(code, before, "savepoint create --execute", dir)
			w.command(0, after, "savepoint restore --execute --application copy", dir)
			w.start("copy", after).Ready()
			w.expectChangedRows("copy")
			w.hasPartitions("copy-rows-changelog", 8)
		})
	}
}

func TestTableFollowsItsInputToAMultiple(t *testing.T) {
	inBothModes(t, "catch-up", 4, func(w *world) {
		declare := grouping(rows)
		r := w.start("app", declare).Ready()
		w.setRows("old")
		w.grow(8, "rows")
		w.ends(r, "savepoint catch-up")
		w.counts["rows"] = 4 // a producer that learns late
		w.setRows("new")
		w.counts["rows"] = 8
		w.changeRows()
		w.command(0, declare, "savepoint catch-up --execute")
		w.command(0, declare, "savepoint restore --retire --execute --application copy", w.save(declare))
		w.start("copy", declare).Ready()
		w.expectChangedRows("copy")
	})
}

func TestJoinResumesUnderItsName(t *testing.T) {
	eight := topology.Partitions(8)
	for _, grown := range [][]string{{"rows"}, {"in", "rows"}} {
		inBothModes(t, fmt.Sprint(grown), 4, func(w *world) {
			before, after := joining(in, rows), joining(in.Repartitioned(eight), rows.Repartitioned(eight))
			r := w.start("app", before).Ready()
			w.setRows("old")
			w.rounds(1)
			w.grow(6, grown...)
			w.rounds(1)
			w.ends(r, "run `plan`")
			w.saysOnce(w.command(verbs.Negative, before, "plan"), "has grown", "on the Topic of rows and in")
			dir := w.save(before)
			w.command(0, before, "reset --allow-missing-history --execute")
			w.command(0, after, "savepoint restore --execute", dir)
			w.start("app", after).Ready()
			w.rounds(1)
			w.expect(3, 3, 3)
		})
	}
}

func TestJoinedStreamGrowsAlone(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.hash = graph.Sarama
		in, rows := in.PartitionedAs(topology.Sarama), rows.PartitionedAs(topology.Sarama)
		r := w.start("app", joining(in, rows)).Ready()
		w.setRows("old")
		w.grow(6, "in")
		w.rounds(1)
		w.ends(r, "from 4 to 6")
		w.ends(w.start("app", joining(in, rows)), "add .Repartitioned(topology.Partitions(4))")
		w.start("app", joining(in.Repartitioned(four), rows)).Ready()
		w.expect(3)
	})
}

func TestRestoreRefusesToSendKeysAwayFromTheirRows(t *testing.T) {
	inWorld(t, 4, func(w *world) {
		w.hash = graph.Librdkafka
		r := w.start("app", grouping(rows)).Ready()
		w.setRows("old")
		w.grow(6, "rows")
		w.ends(r, "declare the producers' partitioner")
		printed := w.command(verbs.Negative, grouping(rows.Repartitioned()), "savepoint restore --application copy",
			w.save(grouping(rows)))
		w.saysOnce(printed, "store rows cannot move to 4 partitions")
	})
}

// The last tasks of a first start may not have committed when the next instance starts.
func TestTasksWithoutACommitAreNoGrowth(t *testing.T) {
	for _, hash := range []graph.KeyHash{graph.Java, graph.Sarama} {
		for _, committed := range []int32{1, 2} {
			inWorld(t, 4, func(w *world) {
				w.hash = hash
				w.compactRows()
				w.setRows("old")
				declare := joining(in, rows, topology.SourceIsChangelog())
				r := w.start("other", declare).Ready()
				w.Settled("other", "rows")
				w.OK(r.Stop())
				all, err := w.Admin.FetchOffsets(w.T.Context(), "other")
				w.OK(err)
				all.KeepFunc(func(o kadm.OffsetResponse) bool { return o.Partition < committed })
				w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", all.Offsets()))
				w.start("app", declare).Ready()
			})
		}
	}
}

func (w *world) compactRows() {
	_, err := w.Admin.DeleteTopic(w.T.Context(), "rows")
	w.OK(err)
	w.Create("rows", 4, "cleanup.policy", "compact")
}
