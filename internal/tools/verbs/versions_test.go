//go:build scenarios

package verbs_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

func versionTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// versionOf copies each topic to the next one.
func versionOf(topics ...string) *topology.Builder {
	b := topology.NewUnordered()
	for i, to := range topics[1:] {
		b.Stream(versionTopic(topics[i])).To(versionTopic(to))
	}
	return b
}

func versionWorld(t *testing.T, body func(*apptest.World, binary)) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "mid": 1, "out": 1}, func(w *apptest.World) {
		body(w, binaryOf(w, "shop", func() *topology.Builder { return versionOf("in", "out") }))
	})
}

// versionsRun starts an application and its dual run.
func versionsRun(w *apptest.World, b binary) (trial *apptest.Instance) {
	w.Start(versionOf("in", "out"), w.Config("shop")).Ready()
	w.Wait(time.Second)
	b.ok("dualrun", "start", "v2", "--execute")
	return w.Start(versionOf("in", "out"), w.Config(dualrunName)).Ready()
}

func TestApplicationThatIsOnlyNamedLikeADualRunGoesOn(t *testing.T) {
	versionWorld(t, func(w *apptest.World, _ binary) {
		w.Send("in", "k=1", "k=2")
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), dualrunName, kadm.Offsets{"in": {0: {Topic: "in", At: 1}}}))
		w.Start(versionOf("in", "mid", "out"), w.Config(dualrunName)).Ready()
		if w.Wait(2 * time.Second); len(w.Read("out")) != 1 {
			t.Errorf("%d results, want 1", len(w.Read("out")))
		}
	})
}

func TestDualRunWithoutItsControlTopicDoesNotStart(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		trial := versionsRun(w, b)
		w.Send("in", "k=1")
		w.Wait(time.Second)
		w.OK(trial.Stop())
		_, err := w.Admin.DeleteTopic(w.T.Context(), dualrunName+"-control-topic")
		w.OK(err)
		err = w.Start(versionOf("in", "out"), w.Config(dualrunName)).Failed()
		if !strings.Contains(fmt.Sprint(err), "dualrun start") {
			t.Errorf("the start ends with %v", err)
		}
	})
}

func TestEmptiedTopicWithTheNameOfTheControlTopicStopsNoTask(t *testing.T) {
	versionWorld(t, func(w *apptest.World, _ binary) {
		const name = "shop-control-topic"
		w.Create(name, 1)
		w.Send(name, "k=1")
		_, err := w.Admin.DeleteRecords(w.T.Context(), kadm.Offsets{name: {0: {Topic: name, At: 1}}})
		w.OK(err)
		w.Send("in", "k=1")
		r := w.Start(versionOf("in", "out"), w.Config("shop"))
		if w.Wait(15 * time.Second); len(w.Read("out")) != 1 {
			t.Errorf("no result: %+v", r.App.Health())
		}
	})
}

func TestOutputWithTheNameOfTheControlTopicIsNotRead(t *testing.T) {
	versionWorld(t, func(w *apptest.World, _ binary) {
		const name = "shop-control-topic"
		w.Create(name, 1)
		w.Send(name, "k=1")
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: name, Err: kerr.TopicAuthorizationFailed, Count: -1})
		w.Send("in", "k=2")
		r := w.Start(versionOf("in", name), w.Config("shop"))
		if w.Wait(15 * time.Second); r.App.Health().Records != 1 || r.App.Health().Degraded() {
			t.Errorf("health: %+v", r.App.Health())
		}
		if err := r.App.Pause(w.T.Context(), ""); !strings.Contains(fmt.Sprint(err), "another name") {
			t.Errorf("Pause: %v", err)
		}
	})
}

func TestVerbsSayThatAnApplicationWasCutOver(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		versionsRun(w, b)
		b.ok("dualrun", "cutover", "v2", "--execute")
		create := []string{"savepoint", "create", filepath.Join(w.T.TempDir(), "s"), "--execute"}
		b.exits(verbs.Negative, create...).says("--application "+dualrunName, "--retired")
		b.ok(append(create, "--retired")...).says("--application " + dualrunName)
		b.exits(verbs.Negative, "pause", "--execute").says("--application " + dualrunName)
		b.ok("pause", "--application", dualrunName, "--reason=upgrade", "--execute")
		b.ok("pause", "--application", dualrunName, "--execute") // it keeps the reason
		b.ok("resume", "--application", dualrunName, "--execute").says("upgrade", "is resumed")
	})
}

func TestDualRunThatWasResetTakesNoOutputs(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		w.OK(versionsRun(w, b).Stop())
		b.ok("reset", "--application", dualrunName, "--execute")
		w.Send("in", "k=1")
		w.Start(versionOf("in", "out"), w.Config(dualrunName)).Ready()
		w.Wait(2 * time.Second)
		for _, verb := range []string{"cutover", "compare", "start"} {
			b.exits(verbs.Negative, "dualrun", verb, "v2", "--execute").says("another label")
		}
		b.ok("dualrun", "start", "v3", "--execute")
	})
}

func TestInterruptedCutoverIsTakenBackWithoutTheNewVersion(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		w.OK(versionsRun(w, b).Stop())
		w.Send("shop-control-topic", `pause/dualrun={"Holder":"dualrun","NoDrain":true,"Version":1,"ID":"x"}`)
		b.exits(verbs.Negative, "dualrun", "cutover", "v2", "--execute").says("--back")
		w.Send("in", "k=1")
		b.ok("dualrun", "cutover", "v2", "--back", "--execute")
		if w.Wait(2 * time.Second); len(w.Read("out")) != 1 {
			t.Error("the old version does not go on")
		}
	})
}

func TestCutoverNamesTheCorrectionsThatItUndoes(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		set := func(app, store string, ago time.Duration) {
			w.Send(app+"-control-topic", fmt.Sprintf(`journal/%s={"op":"set","store":%[1]q,"time":%q}`, store,
				time.Now().Add(-ago).Format(time.RFC3339Nano)))
		}
		undoes := func(want string, args ...string) {
			var result struct {
				Plan struct{ Undone []struct{ Store string } }
			}
			b.ok(append([]string{"dualrun", "cutover", "v2", "-o", "json"}, args...)...).decode(&result)
			if got := fmt.Sprint(result.Plan.Undone); got != want {
				t.Errorf("%q undoes %s, want %s", args, got, want)
			}
		}
		versionsRun(w, b)
		w.Wait(time.Second)
		set("shop", "before", time.Hour)
		set("shop", "both", 0)
		set(dualrunName, "both", 0)
		set("shop", "old", 0)
		undoes("[{old}]")
		b.ok("dualrun", "cutover", "v2", "--execute").says(`set in store "old"`)
		set(dualrunName, "before", 0)
		undoes("[{before}]", "--back")
	})
}

func TestNextBuildAfterACutoverUsesOnlyTheRealSubject(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		live := versionsRun(w, b)
		b.ok("dualrun", "cutover", "v2", "--execute")
		w.OK(live.Stop())
		reg, fake := registrytest.New()
		next := topology.NewUnordered()
		next.Stream(versionTopic("in")).
			To(topology.NewTopic("out", serde.String(), jsonschema.For[string](reg, registry.AutoRegister())))
		w.Start(next, w.Config(dualrunName)).Ready()
		if !fake.SubjectExists("out-value") || fake.SubjectExists("out-value-"+dualrunName) {
			t.Error("the schema is not in the real subject alone")
		}
	})
}

// sinkDatabase is one connection to a database with the offset of one partition.
type sinkDatabase struct {
	driver.Conn
	now, committed struct{ topicID, next, rows string }
}

var sinkOffsets = regexp.MustCompile(`'([0-9a-f]{32})'\D+(\d+)`)

func (d *sinkDatabase) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *sinkDatabase) Driver() driver.Driver                        { return nil }
func (d *sinkDatabase) Close() error                                 { return nil }
func (d *sinkDatabase) Begin() (driver.Tx, error)                    { return d, d.Commit() }
func (d *sinkDatabase) Commit() error                                { d.committed = d.now; return nil }
func (d *sinkDatabase) Rollback() error                              { d.now = d.committed; return nil }

func (d *sinkDatabase) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	switch at := sinkOffsets.FindAllStringSubmatch(query, 2); {
	case at == nil:
		d.now.rows += fmt.Sprint(query, args[0].Value)
	case len(at) == 2 && at[1][2] != d.now.next:
		return driver.RowsAffected(0), nil
	default:
		d.now.topicID, d.now.next = at[0][1], at[0][2]
	}
	return driver.RowsAffected(1), nil
}

func (d *sinkDatabase) QueryContext(context.Context, string, []driver.NamedValue) (driver.Rows, error) {
	return d, nil
}

func (d *sinkDatabase) Columns() []string { return []string{"topic_id", "next_offset"} }

func (d *sinkDatabase) Next(row []driver.Value) error {
	if row[0], row[1] = d.now.topicID, d.now.next; d.now.next == "" {
		return io.EOF
	}
	return nil
}

func TestSinkOfTheLiveVersionWritesEachRowOnce(t *testing.T) {
	versionWorld(t, func(w *apptest.World, b binary) {
		d := new(sinkDatabase)
		db := sql.OpenDB(d)
		defer db.Close()
		db.SetMaxOpenConns(1)
		start := func(name, statement string) (stop func() outcome) {
			version := b
			version.Config.StateDir = w.T.TempDir()
			version.Setup = func(_ context.Context, app *kolk.App) error {
				sink, err := sqlsink.New(db, versionTopic("out"), sqlsink.Config[string, string]{Name: "rows",
					Statement: statement, Args: func(r processor.Record[string, string]) []any { return []any{r.Value} }})
				sink.Attach(app)
				return err
			}
			_, stop = version.start("run", "--application", name)
			return stop
		}
		send := func(record string) {
			w.Send("in", record)
			w.Wait(13 * time.Second)
		}
		defer start("shop", " old")()
		send("k=1")
		b.ok("dualrun", "start", "v2", "--execute")
		defer start(dualrunName, " new")()
		send("k=2")
		b.ok("dualrun", "cutover", "v2", "--execute")
		send("k=3")
		b.ok("dualrun", "cutover", "v2", "--back", "--execute")
		send("k=4")
		conn, err := db.Conn(w.T.Context()) // keeps the sinks out
		w.OK(err)
		defer conn.Close()
		if want := " old1 old2 new3 old4"; d.committed.rows != want {
			t.Errorf("rows %q, want %q", d.committed.rows, want)
		}
	})
}

// The new version has counted the record at which the old one has failed.
func TestDeadLettersOfADualRunAreNotReplayedUnasked(t *testing.T) {
	versionWorld(t, func(w *apptest.World, _ binary) {
		version := func(err error) *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(versionTopic("in")).TryMapValues(func(v string) (string, error) { return v, err },
				topology.OnError(topology.DeadLetter("mid"))).To(versionTopic("out"))
			return b
		}
		b := binaryOf(w, "shop", func() *topology.Builder { return version(nil) })
		w.Start(version(errors.New("bad")), w.Config("shop")).Ready()
		b.ok("dualrun", "start", "v2", "--from=earliest", "--execute")
		trial := w.Start(version(nil), w.Config(dualrunName)).Ready()
		w.Send("in", "k=1")
		w.Wait(2 * time.Second)
		b.ok("dlq", "replay", "--execute").says("Letters sent: 0", "1 risky")
		b.ok("dlq", "list").says(dualrunName)
		w.OK(trial.Stop())
		b.ok("reset", "--application", dualrunName, "--execute")
		b.ok("dlq", "replay", "--execute").says("Letters sent: 1")
	})
}
