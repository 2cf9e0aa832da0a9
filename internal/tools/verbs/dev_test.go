//go:build scenarios && !kolk_nodev

package verbs_test

import (
	"context"
	"crypto/tls"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// dev isolates its whole process, so these tests are not parallel.

func devShop(t *testing.T, lines ...string) binary {
	b := offlineBinary(t, shoptest.Shop{}.Builder)
	b.stdin = strings.Join(lines, "\n")
	return b
}

func devPlan(plan, at string) string {
	return fmt.Sprintf(`{"topic":"plans","key":"ann","value":%q,"time":"2024-03-01T%s:00Z"}`, plan, at)
}

func devEvent(id, customer string, cents int, at string) string {
	return fmt.Sprintf(`{"topic":"events","key":%q,"value":{"id":%[1]q,"customer":%q,"cents":%d},`+
		`"time":"2024-03-01T%s:00Z"}`, id, customer, cents, at)
}

func devPrints(o outcome, want ...string) {
	o.t.Helper()
	if diff := cmp.Diff(append(want, ""), strings.Split(o.stdout, "\n")); diff != "" {
		o.t.Errorf("%q (-want +got):\n%s%s", o.args, diff, o.stderr)
	}
}

func TestDevFollowsTheLinesAndSaysWhatIsLeft(t *testing.T) {
	// By event time, the first event would find no plan, and the second one the wrong plan.
	b := devShop(t, devPlan("gold", "18:30"), devEvent("a", "ann", 100, "18:00"), "", devPlan("basic", "18:40"),
		devEvent("b", "ann", 100, "18:01"), devEvent("b", "ann", 100, "18:01"), devEvent("c", "bob", 1, "18:02"))
	totals := []string{`totals  "ann"  {"events":1,"cents":50}`, `totals  "ann"  {"events":2,"cents":150}`}
	devPrints(b.ok("dev").says("line 6: dropped by node seen as duplicate", "line 7: dropped by node price as",
		"Records in: 6, out: 2, dead letters: 0.", "has open windows", "2024-03-01T19:05:00Z or later"), totals...)

	file := filepath.Join(t.TempDir(), "in.jsonl")
	windows := "\ufeff" + strings.ReplaceAll(b.stdin+"\n"+devEvent("d", "ann", 7, "19:05")+"\n\n", "\n", "\r\n")
	if err := os.WriteFile(file, []byte(windows), 0o600); err != nil {
		t.Fatal(err)
	}
	devPrints(b.ok("dev", "--partitions", "2", file), append(totals,
		`hourly  {"key":"ann","start":"2024-03-01T18:00:00Z","end":"2024-03-01T19:00:00Z"}  150`,
		`totals  "ann"  {"events":3,"cents":157}`)...)
}

func TestDevEndSendsTheLastWindow(t *testing.T) {
	b := devShop(t, devPlan("gold", "18:00"), devEvent("a", "ann", 100, "18:00"))
	total := `totals  "ann"  {"events":1,"cents":50}`
	devPrints(b.ok("dev").says("With --end"), total)
	devPrints(b.ok("dev", "--end", "--partitions", "2").says("out: 2"), total,
		`hourly  {"key":"ann","start":"2024-03-01T18:00:00Z","end":"2024-03-01T19:00:00Z"}  50`)
}

func TestDevKeepsTheOrderInALongFile(t *testing.T) {
	var lines []string
	for i := range 300 {
		if i%10 == 0 {
			lines = append(lines, devPlan([]string{"gold", "basic"}[i/10%2], "18:00"))
		}
		lines = append(lines, devEvent(fmt.Sprint(i), "ann", 2*i, "18:01"))
	}
	// 44,850 at half price, and the other half for the 150 events of "basic".
	devShop(t, lines...).ok("dev", "-o", "json").says("Records in: 330, out: 300",
		`{"topic":"totals","key":"ann","value":{"events":300,"cents":68025},"time":"2024-03-01T18:01:00Z"}`)
}

func TestDevNamesTheLineOfAFailedRecord(t *testing.T) {
	b := devShop(t, devPlan("basic", "18:00"), devEvent("a", "ann", 5, "18:00"), devEvent("b", "ann", -1, "18:00"))
	const total = `totals  "ann"  {"events":1,"cents":5}`
	devPrints(b.exits(verbs.Failed, "dev").says("line 3: node price failed", "--on-process-error skip"), total)
	b.ok("dev", "--on-process-error", "skip").says("line 3: dropped by node price")
	b.Config.OnProcessError = topology.DeadLetter("dead")
	devPrints(b.ok("dev").says("line 3: dead letter from node price", "refunds have no price", "out: 1, dead letters: 1"),
		total, `dead  "ann"  {"id":"b","customer":"ann","cents":-1}`)
}

func devCopy(t *testing.T, value serde.Serde[string]) binary {
	return offlineBinary(t, func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("in", serde.String(), value)).To(topology.NewTopic("out", serde.String(), value))
		return b
	})
}

func TestDevNamesBadLines(t *testing.T) {
	b := devCopy(t, serde.String())
	for line, want := range map[string]string{
		`{"value":7}`:                "topic in: read the value as string",
		`{"key":"k"}`:                `it has no "value"`,
		`{"cents":1}`:                `"cents": unknown object member name: put the record into "value"`,
		`{"topic":"out","value":""}`: `the topology does not read topic "out": give one of in`,
		`{"value":"","partition":1}`: "topic in has no partition 1",
		`{"value":"` + strings.Repeat("x", 1<<20) + `"}`: "its record has 1048576 bytes",
	} {
		b.stdin = `{"value":"\u001b\u009b"}` + "\n\n" + line + "\n" + `{"value":"later"}`
		devPrints(b.exits(verbs.Usage, "dev").says("line 3: "+want), `out  null  "\u001b\u009b"`)
	}
}

func TestDevHasPatternsGlobalTablesAndChosenTopics(t *testing.T) {
	b := offlineBinary(t, func() *topology.Builder {
		b, text := topology.NewUnordered(), serde.JSON[string]()
		rooms := b.GlobalTable("rooms", topology.NewTopic("rooms", text, text), store.FiniteKeys(9), store.InMemory())
		b.StreamMatching(topology.NewTopic("calls", text, text), `calls-.*`, 2).
			JoinGlobal(rooms, func(k, _ string) (string, bool) { return k, true }, func(_, room string) string { return room }).
			ToEach(topology.NewTopic("to", text, text), func(_, room string) string { return "to-" + room })
		return b
	})
	const call = `{"key":"k","value":"","headers":{"h":"1"}}` + "\n"
	b.stdin = `{"topic":"rooms","key":"k","value":"a","time":5}` + "\n" + call +
		`{"topic":"rooms","key":"k","value":"b"}` + "\n" + call
	const rest = `,"time":"1970-01-01T00:00:00.005Z","headers":{"h":"1"}}`
	b.exits(verbs.Usage, "dev").says(`line 2: it names no topic: give "topic" or --topic, one of /calls-.*/, rooms`)
	devPrints(b.ok("dev", "--topic", "calls-eu", "-o", "json"),
		`{"topic":"to-a","key":"k","value":"a"`+rest, `{"topic":"to-b","key":"k","value":"b"`+rest)
}

func TestDevTouchesNothingThatIsConfigured(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ConnState = func(net.Conn, http.ConnState) { t.Error("dev has connected to a configured server") }
	server.Start()
	defer server.Close()
	address, dir := server.Listener.Addr().String(), t.TempDir()
	missing := filepath.Join(dir, "missing")
	for name, value := range map[string]string{"TMPDIR": dir, "KOLK_PROPERTIES": missing, "KOLK_BROKERS": address,
		"KOLK_SECURITY_PROTOCOL": "SASL_SSL", "KOLK_SSL_CA_LOCATION": missing, "KOLK_SCHEMA_REGISTRY_URL": server.URL} {
		t.Setenv(name, value)
	}
	reg, _ := registry.New(server.URL)
	value := avro.For[string](reg, registry.Version(7), registry.NeverRegister())
	b := devCopy(t, value)
	b.Config.Brokers, b.Config.StateDir, b.Config.Kafka = []string{address}, missing, []kgo.Opt{kgo.DialTLS()}
	b.Config.HTTP = kolk.HTTP{Listen: address, URL: server.URL, Token: "secret", TLS: new(tls.Config)}
	b.Config.InternalTopics.Replicas = 3
	b.Setup = func(_ context.Context, app *kolk.App) error {
		sink, err := sqlsink.New(new(sql.DB), topology.NewTopic("out", value, value), sqlsink.Config[string, string]{
			Name: "rows", Statement: "INSERT", Args: func(processor.Record[string, string]) []any { return nil }})
		if err != nil {
			return err
		}
		sink.Attach(app)
		_, err = topology.NewTopic("other", value, value).Record("k", "v")
		return err
	}
	b.stdin = `{"key":"k","value":"v"}`
	devPrints(b.ok("dev", "--state-dir", missing).says("a SQL sink does not run under dev"), `out  "k"  "v"`)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("dev has left %v", left)
	}
	b.exits(verbs.Usage, "dev", "--listen", "0.0.0.0:0").says("dev serves only this machine")
}

func TestDevTakesSchemasFromFiles(t *testing.T) {
	b := devCopy(t, avro.For[string](nil))
	file := filepath.Join(t.TempDir(), "in.avsc")
	b.exits(verbs.Usage, "dev", "--schema", "in-value="+file).says("schema of subject in-value")
	if err := os.WriteFile(file, []byte("\ufeff"+`{"type":"long"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	b.exits(verbs.Failed, "dev", "--schema", "in-value="+file).says(`registered schema: {"type":"long"}`)
}

func TestDevServesAfterTheInput(t *testing.T) {
	b := devCopy(t, serde.String())
	b.Setup = func(_ context.Context, app *kolk.App) error {
		app.Handle("/own", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "mine") }))
		return nil
	}
	app, stop := b.start("dev", "--serve")
	defer stop()
	for path, want := range map[string]string{"/own": "mine", "/kolk/": "<html", "/kolk/api/v1/topology": "out-sink"} {
		resp, err := http.Get(app.Health().URL + path)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); !strings.Contains(string(body), want) {
			t.Errorf("%s: %s", path, body)
		}
	}
	if o := stop(); o.code != 0 {
		t.Errorf("exit code %d: %s", o.code, o.stderr)
	}
}

func TestDevCallsNodesByTheirAliases(t *testing.T) {
	b := offlineBinary(t, func() *topology.Builder {
		b, text := topology.NewUnordered(), serde.String()
		b.Stream(topology.NewTopic("in", text, text)).MapValues(func(string) string { panic("no price") }).
			To(topology.NewTopic("out", text, text))
		return b
	})
	b.stdin = `{"value":"a"}`
	b.exits(verbs.Failed, "dev").says("node map-values-1 failed")
	b.ok("dev", "--on-process-error", "skip").says("dropped by node map-values-1")
	b.Config.OnProcessError = topology.DeadLetter("dead")
	b.ok("dev", "-o", "json").says("dead letter from node map-values-1", `"kolk.node":"KSTREAM-MAPVALUES-0000000001"`)
}

func TestDevPrintsWhatIsCommittedWhenItIsStopped(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	b := offlineBinary(t, func() *topology.Builder {
		b, text := topology.NewUnordered(), serde.String()
		b.Stream(topology.NewTopic("in", text, text)).Peek(func(_, _ string) { stop() }).
			To(topology.NewTopic("out", text, avro.For[string](nil))) // decoding needs the registry
		return b
	})
	b.stdin = `{"key":"k","value":"last"}`
	o := b.call(ctx, "dev", "--serve")
	if devPrints(o, `out  "k"  "last"`); o.code != 0 {
		t.Errorf("exit code %d: %s", o.code, o.stderr)
	}
}

func TestDevPrintsJSONWindowKeysAsTheTopicHasThem(t *testing.T) {
	b := offlineBinary(t, func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(migrateTopic("in")).GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hours", migrateJoin).
			Final().To(topology.NewTopic("out", window.JSONKeySerde[string](), serde.String()))
		return b
	})
	b.stdin = `{"key":"k\u009b","value":"v","time":5}` + "\n" + `{"key":"k","value":"v","time":3600000}`
	devPrints(b.ok("dev"),
		`out  {"key":"k\u009b","start":"1970-01-01T00:00:00.000Z","end":"1970-01-01T01:00:00.000Z"}  "v"`)
}

func BenchmarkDevReadsAFile(b *testing.B) {
	var lines strings.Builder
	fmt.Fprintln(&lines, devPlan("gold", "18:00"))
	for i := range 20_000 {
		fmt.Fprintln(&lines, devEvent(fmt.Sprint(i), "ann", i, "18:01"))
	}
	for b.Loop() {
		e := &verbs.Env{Service: offlineBinary(nil, shoptest.Shop{}.Builder).Service}
		root := e.Root("shop")
		root.SetIn(strings.NewReader(lines.String()))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		if code := e.Execute(b.Context(), root, []string{"dev", "--end"}); code != 0 {
			b.Fatalf("dev exits with %d", code)
		}
	}
}
