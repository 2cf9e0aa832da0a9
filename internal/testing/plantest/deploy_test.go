//go:build scenarios

package plantest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestPlanWarnsOfStoresDownstreamOfAReplacedOne(t *testing.T) {
	build := func(name string, upstream, downstream store.Option) job {
		return func(_ *topology.Builder, s stream) stream {
			s.GroupByKey().Reduce("beside", few, concat)
			s.GroupByKey().Reduce(name, few, concat, upstream).
				GroupBy(func(_, v string) (string, string) { return "all", v }).Count("customers", few, downstream)
			return s
		}
	}
	v1, v2 := store.Version(1), store.Version(2)
	inWorld(t, func(w *world) {
		w.plan(0, build("months", v1, v1)).lacks("Notice")
		w.run(build("months", v1, v1), "a=1")
		w.plan(0, build("months", v2, v1)).lacks("store beside", "wait there").saysOnce(
			"store customers: the rows are kept, but store months upstream starts empty",
			"twice\nRemedy: once all instances run this build, run `backfill months`")
		w.plan(0, build("years", store.Renamed(""), v1)).saysOnce("but store years upstream starts empty")
		w.plan(0, build("months", v2, v2)).lacks("upstream")
		w.plan(0, build("months", v1, v2)).lacks("upstream")
	})
}

type (
	total   struct{ N int32 }
	noted   struct{ N, Extra int32 }
	widened struct{ N int64 }
	renamed struct{ N, Other int32 }
)

// counting has two stores of one type.
func counting[T any](add func(T) T) job {
	return func(_ *topology.Builder, s stream) stream {
		for _, name := range []string{"a", "b"} {
			s.GroupByKey().Aggregate(name, serde.JSON[T](), few, func(_, _ string, v T) T { return add(v) })
		}
		return s
	}
}

var (
	withTotal   = counting(func(v total) total { return total{v.N + 1} })
	withNoted   = counting(func(v noted) noted { return noted{v.N + 1, v.Extra + 1} })
	withWidened = counting(func(v widened) widened { return v })
	withRenamed = counting(func(v renamed) renamed { return v })
)

const acceptLoss = "--allow-dropped-fields=true"

func TestAddedFieldIsRolledBackAsPlanSays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.run(withTotal, "k=1")
		w.plan(0, withTotal).lacks("Notice")
		w.plan(0, withNoted).saysOnce("store a, store b: once this build has written", `"Extra"`, acceptLoss)
		w.run(withNoted, "k=1", "idle=1")
		w.plan(0, withNoted).lacks("Notice")

		w.plan(3, withTotal).saysOnce("Refused: ", `store "a", store "b": `, "\nNext step: ", acceptLoss, "\nSee: docs/")
		err := w.Start(withTotal.builder(), w.config).Failed()
		printed{w.T, fmt.Sprint(err)}.saysOnce(`store "a", store "b": `, `"Extra"`, "AllowDroppedFields")
		w.plan(3, withRenamed, acceptLoss).lacks("AllowDroppedFields")
		w.plan(0, withTotal, acceptLoss).saysOnce(`accepted by AllowDroppedFields: field "Extra"`)

		w.config.AllowDroppedFields = true
		printed{w.T, fmt.Sprint(w.run(withTotal, "k=1"))}.has(2, []string{`field "Extra" is gone`})
		w.config = w.Config("app")
		w.run(withNoted, "k=1", "idle=1")
		rows := make(map[string]string)
		for _, r := range w.Read("app-a-changelog") {
			rows[string(r.Key)] = string(r.Value)
		}
		printed{w.T, fmt.Sprint(rows)}.saysOnce(`k:{"N":4,"Extra":1}`, `idle:{"N":2,"Extra":2}`)
	})
}

func TestPlanWarnsOfOtherRefusedRollbacks(t *testing.T) {
	inWorld(t, func(w *world) {
		w.run(withTotal, "k=1")
		w.plan(0, withWidened).saysOnce("a rollback is refused", "create a savepoint").lacks(acceptLoss)
		w.run(withWidened, "k=1")
		w.plan(3, withTotal, acceptLoss)

		w.plan(0, copying).saysOnce("store a, store b: this build stops updating", "--allow-moved-offsets=true")
		w.run(copying, "k=1")
		w.plan(0, copying).lacks("stops updating")
		w.plan(3, withWidened).saysOnce("Refused: ", `store "a", store "b": `, "in/0 from offset 2 to 3")
		w.plan(0, withWidened, "--allow-moved-offsets=true")
	})
}

func TestRefusalNamesRepartitioned(t *testing.T) {
	table := func(from topology.Topic[string, string]) job {
		return func(b *topology.Builder, s stream) stream { return s.JoinTable(b.Table("rows", from, few), concat) }
	}
	plain, moved := table(topic("other")), table(topic("other").Repartitioned())
	for change, builds := range map[string][2]job{"added": {plain, moved}, "removed": {moved, plain}} {
		inWorld(t, func(w *world) {
			w.Send("other", "k=row")
			w.run(builds[0], "k=1")
			w.plan(3, builds[1]).saysOnce("Repartitioned or PartitionedAs was "+change).lacks("placed(", "store.Version")
		})
	}
}

func TestMissingTopicsHaveOneRefusal(t *testing.T) {
	var j job = func(b *topology.Builder, _ stream) stream { return b.Stream(topic("x")).Merge(b.Stream(topic("y"))) }
	inWorld(t, func(w *world) {
		w.plan(3, j).saysOnce("topic x, topic y: ", "does not exist", "Next step: ")
		err := w.Start(j.builder(), w.config).Failed()
		printed{w.T, fmt.Sprint(err)}.saysOnce("topic x, topic y: ", "does not exist")
		if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != "x" {
			w.T.Errorf("the first TopicError is %v", e)
		}
	})
}

// database only tells the columns of its table.
type database struct {
	driver.Conn
	driver.Rows
	columns []string
}

var errUnsupported = errors.New("not supported")

func (d *database) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *database) Driver() driver.Driver                        { return nil }
func (d *database) Close() error                                 { return nil }
func (d *database) Columns() []string                            { return d.columns }
func (d *database) Begin() (driver.Tx, error)                    { return nil, errUnsupported }
func (d *database) Prepare(string) (driver.Stmt, error)          { return nil, errUnsupported }

func (d *database) QueryContext(_ context.Context, query string, _ []driver.NamedValue) (driver.Rows, error) {
	if !strings.HasPrefix(query, "SELECT * FROM `totals`") {
		return nil, errUnsupported
	}
	return d, nil
}

func TestPlanRefusesAColumnThatASinkLacks(t *testing.T) {
	inWorld(t, func(w *world) {
		w.plan(0, copying, "--sinks").saysOnce("none was checked")
		d, calls := &database{columns: []string{"id", "N"}}, 0
		db := sql.OpenDB(d)
		defer db.Close()
		sink, err := sqlsink.Upsert(db, topology.JSONTopic[noted]("out"), "totals", "id")
		w.OK(err)
		w.setup = func(_ context.Context, app *kolk.App) error {
			calls++
			sink.Attach(app)
			return nil
		}
		w.plan(3, copying, "--sinks").saysOnce(`sink totals: table totals lacks the columns ["extra"]`)
		d.columns = append(d.columns, "extra")
		w.plan(0, copying, "--sinks").lacks("Notice")

		ctx, stop := context.WithCancel(w.T.Context())
		ended := make(chan error)
		w.config.Kafka = append(w.config.Kafka, kgo.Dialer(w.Net.DialContext))
		go func() { ended <- sink.Run(ctx, w.config) }()
		w.Wait(10 * time.Second)
		w.plan(0, copying).saysOnce("To check the tables of the SQL sinks too, add --sinks").lacks("Notice")
		w.plan(0, copying, "-o", "json").saysOnce("their columns were not checked")
		w.setup = nil
		w.plan(4, copying, "--sinks").lacks("This build can start")
		stop()
		w.OK(<-ended)
		if calls != 2 {
			w.T.Errorf("Setup was called %d times, want 2: only with --sinks", calls)
		}
	})
}

func TestPlanChecksSinksWithoutAStateDir(t *testing.T) {
	var stored job = func(_ *topology.Builder, s stream) stream {
		return s.GroupByKey().Reduce("rows", few, concat).Stream()
	}
	inWorld(t, func(w *world) {
		db := sql.OpenDB(&database{columns: []string{"id", "N"}})
		defer db.Close()
		sink, err := sqlsink.Upsert(db, topology.JSONTopic[noted]("out"), "totals", "id")
		w.OK(err)
		w.setup = func(_ context.Context, app *kolk.App) error {
			sink.Attach(app)
			return nil
		}
		w.hasNoStateDir = true
		w.plan(3, stored, "--sinks").saysOnce(`table totals lacks the columns ["extra"]`).lacks("none was checked")
	})
}
