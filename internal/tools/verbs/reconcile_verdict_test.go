//go:build scenarios

package verbs_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestReconcileGoesByTheClockOfEachPartition(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
			return b.Stream(migrateTopic("in")).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(0)).
				Reduce("rows", migrateJoin).Final().ByKey(func(_ window.Key[string], v string) string { return v })
		})
		migrateSend(w, "in", "a", 2, graph.Partition)
		w.Wait(time.Hour)
		ahead := produce(w, []*kgo.Record{{Topic: "in", Key: []byte("later"), Value: []byte("b")}})[0].Partition
		b.whileRunning(func() { w.Wait(2 * time.Second) })
		b.ok("reconcile")
		rows := w.Read("app-rows-changelog")
		lost := rows[slices.IndexFunc(rows, func(r *kgo.Record) bool { return r.Partition != ahead })]
		lost.Value = nil
		w.SendN(1, func(int) *kgo.Record { return lost })
		b.exits(3, "reconcile", "-o", "json").finds(fmt.Sprintf("store rows %s missing", lost.Key[:len(lost.Key)-12]))
	})
}

func TestReconcileReadsSkipsAsErrorsPrintThem(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.IsOrdered = true
		produce(a.w, []*kgo.Record{{Topic: "events", Key: []byte("x"), Value: []byte("{")}})
		err := a.w.Start(a.Builder(), a.w.Config("shop")).Failed()
		name := regexp.MustCompile(`events/\d@\d+:[0-9a-f]{4}`).FindString(err.Error())
		a.Config.SkipRecords = []string{name, "events/0@9:0000"} // the second is for a former topic
		a.process()
		a.plant("c1", 0, a.total("c1", 1))
		a.exits(3, "reconcile", "-o", "json").finds("store totals c1 different")
	})
}

func TestReconcileKnowsOutputsThatHaveChanged(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process()
		dir := a.savepoint()
		savepointGrow(a.w, 3, "hourly", "totals")
		a.process(a.Events(400, 500))
		a.ok("reconcile", "--end", dir).says("topic hourly equal 120")
		a.stdin = "customer,cents,events\n"
		for key, total := range a.Batch(a.input).Totals {
			a.stdin += fmt.Sprintf("%s,%d,%d\n", key, total.Cents, total.Events)
		}
		a.exits(4, "reconcile", "--topic", "totals", "--file", "-").says("several partitions")
	})
}

func TestReconcileWithAFileDoesNotCallAnOpenPeriodEqual(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process()
		a.stdin = "customer,hour,sum\n"
		for h, cents := range a.Batch(append(a.input, produce(a.w, a.Events(400, 900))...)).Hourly {
			a.stdin += fmt.Sprintf("%s,%d,%d\n", h.Customer, h.Start, cents)
		}
		until := func(d time.Duration) []string {
			return []string{"reconcile", "--topic=hourly", "--file=-", "--until", shoptest.Start.Add(d).Format(time.RFC3339)}
		}
		a.exits(4, until(6*time.Hour)...).says("an earlier --until")
		a.ok(until(3 * time.Hour)...).says("equal: 120 rows")
	})
}

func TestReconcileWithAFileAsksAboutMembersThatItHasNotSeen(t *testing.T) {
	withAudited(t, func(a *audited) {
		a.process()
		a.stdin = "customer,cents,events,refunds\n"
		for key, total := range a.Batch(a.input).Totals {
			a.stdin += fmt.Sprintf("%s,%d,%d,%d\n", key, total.Cents, total.Events, map[string]int{"c1": 5}[key])
		}
		args := []string{"reconcile", "--store=totals", "--file=-", "-o=json"}
		a.exits(2, args...).says("--column NAME=value.MEMBER")
		a.exits(3, append(args, "--column=refunds=value.refunds")...).finds("store totals c1 different")
		a.ok(append(args, "--column=refunds=")...).says(`"verdict"`, `"doubts"`)
	})
}

func TestReconcileWithAFileOfTexts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ own, same, other string }{
		"like NULL": {"NA", "NA", "None"},
		"empty":     {"", "NULL", "x"},
		"decimal":   {"123456789.50", "123.456.789,5", "123456789,51"},
	} {
		t.Run(name, func(t *testing.T) {
			savepointWorld(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
				b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
					return migrateConcat(b.Stream(migrateTopic("in")))
				})
				migrateSend(w, "in", c.own, 1, graph.Partition)
				migrateGives(w, b, c.own)
				b.stdin = "key;value\n0;" + c.other
				for i := 1; i < migrateKeys; i++ {
					b.stdin += fmt.Sprintf("\n%d;%s", i, c.same)
				}
				b.exits(3, "reconcile", "--store=rows", "--file=-", "-o=json").finds("store rows 0 different")
			})
		})
	}
}

type namer struct {
	names store.KeyValueHandle[string, string]
}

func (p namer) Process(ctx *processor.FixedKeyContext[string, string], r processor.FixedKeyRecord[string, string]) error {
	r.Value, _ = ctx.Store(p.names).Get(r.Key())
	ctx.Forward(r)
	return nil
}

func TestReconcileDoubtsWhenAProcessorSawAGlobalRow(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1, "names": 1, "out": 1}, func(w *apptest.World) {
		b := migrateBinary(w, "app", func(b *topology.Builder) migrateStream {
			names := b.GlobalTable("names", migrateTopic("names"), store.FiniteKeys(9)).Store()
			return migrateConcat(b.Stream(migrateTopic("in")).ProcessValues("p", func() namer { return namer{names} }, names).Stream)
		})
		name := func(key string) {
			produce(w, []*kgo.Record{{Topic: "names", Key: []byte(key), Value: []byte("x"), Timestamp: time.Now().Add(-time.Hour)}})
		}
		name("a")
		w.Send("in", "a=1", "b=1")
		b.whileRunning(func() { w.Wait(2 * time.Second) })
		b.ok("reconcile")
		name("b")
		b.exits(4, "reconcile").says("saw the rows of the global table names")
	})
}
