package cli_test

import (
	"context"
	"encoding/json/v2"
	"errors"
	"flag"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

var topics = map[string]int32{"in": 1, "out": 1}

// sorting has a store with the name of the topic that its task without stores reads.
func sorting() (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).
		TryMapValues(func(v string) (string, error) {
			if v == "poison" {
				return "", errors.New("no row with `status`")
			}
			return v, nil
		}, topology.Named("check")).
		Repartition("again").
		InOrder("sorted", time.Hour).
		Deduplicate("in", time.Hour, func(_, v string) string { return v }).
		To(topology.NewTopic("out", serde.String(), serde.String()))
	return b.Build()
}

// nameProgram gives this process the name that commandtest uses.
func nameProgram(t *testing.T) {
	before := os.Args[0]
	os.Args[0] = "/bin/app"
	t.Cleanup(func() { os.Args[0] = before })
}

func serviceIn(w *apptest.World) cli.Service {
	s := cli.Service{Topology: sorting, Config: w.Config("shop")}
	s.Config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext), kgo.DisableClientMetrics()}
	s.Config.InstanceID = "first"
	s.Config.HTTP = kolk.HTTP{URL: "http://localhost:8001", Token: "secret",
		Transport: &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}}
	return s
}

const prefix = "/admin/streams"

func serveUnderPrefix(w *apptest.World, app *kolk.App) *http.Server {
	l, err := w.Net.Listen("tcp", "localhost:8001")
	w.OK(err)
	server := &http.Server{Handler: http.StripPrefix(prefix, app.Handler())}
	go server.Serve(l)
	return server
}

// shown runs an instance until a poison record ends it, and returns what an operator has seen.
func shown(w *apptest.World, hasOwnMain bool) map[string]string {
	s, ctx, ended := serviceIn(w), w.T.Context(), make(chan error, 1)
	s.Config.HTTP.ShowRecords = "always"
	s.Setup = func(_ context.Context, app *kolk.App) error {
		host.Of(app).Listen = w.Net.Listen
		host.Of(app).Settings().Observer.Sink(func() report.SinkState {
			return report.SinkState{Name: "rows", Topic: "out", Total: 1,
				Partitions: []report.SinkPartition{{Lag: 7, IsMeasured: true}}}
		})
		return nil
	}
	if hasOwnMain {
		s.Config.HTTP.URL += prefix
		app, err := cli.New(ctx, s)
		w.OK(err)
		defer serveUnderPrefix(w, app).Close()
		go func() { ended <- app.Run(ctx) }()
	} else {
		root := cli.EnvOf(s, false).Root("app")
		root.SetArgs([]string{"--listen", "localhost:8001"})
		go func() { ended <- root.ExecuteContext(ctx) }()
	}
	began := time.Now()
	w.Wait(31 * time.Second)
	at := func(hours time.Duration) *kgo.Record {
		return &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("v"), Timestamp: began.Add(hours * time.Hour)}
	}
	w.SendAtOnce(at(-3), at(-3), at(-3), at(-3), at(-3), at(-3), at(0), at(0))
	w.Wait(time.Until(began.Add(38 * time.Second)))

	seen := map[string]string{"status": commandtest.Run(w.T, cli.EnvOf(s, hasOwnMain), 0, "status")}
	client := serve.NewClient(serve.Config(s.Config.HTTP))
	for _, path := range []string{"", "api/v1/topology", "api/v1/status", "api/v1/history", "api/v1/dead-letters",
		"api/v1/records?topic=in"} {
		resp, err := client.Get(ctx, s.Config.HTTP.URL, "/kolk/"+path)
		w.OK(err)
		body, err := io.ReadAll(resp.Body)
		w.OK(errors.Join(err, resp.Body.Close()))
		seen["/"+path] = string(body)
	}
	w.Wait(10 * time.Second)
	w.SendAtOnce(at(0))
	w.Wait(5 * time.Second)
	commandtest.Words(w.T, commandtest.Run(w.T, cli.EnvOf(s, hasOwnMain), 0, "status")).Lacks(" 0 records/s")

	w.Send("in", "k=poison")
	w.Wait(time.Minute)
	if len(ended) == 0 {
		w.T.Fatal("the poison record has not ended the instance")
	}
	seen["error"] = (<-ended).Error()
	seen["down"] = commandtest.Run(w.T, cli.EnvOf(s, hasOwnMain), verbs.Negative, "status")
	return seen
}

func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestOwnMainShowsWhatMainShows(t *testing.T) {
	nameProgram(t)
	var own, main map[string]string
	apptest.Run(t, topics, func(w *apptest.World) { own = shown(w, true) })
	apptest.Run(t, topics, func(w *apptest.World) { main = shown(w, false) })

	for _, path := range []string{"/", "/api/v1/topology", "/api/v1/dead-letters", "/api/v1/records?topic=in"} {
		if own[path] != main[path] {
			t.Errorf("%s is\n%s\nand under Main\n%s", path, own[path], main[path])
		}
	}
	// Ids are random, and files and transaction markers depend on the order of goroutines.
	varying := regexp.MustCompile(prefix + `|"(served_by|instance|since|disk_bytes|committed|busy|restore_forecast_seconds)":[^,}]+|` +
		`"id":"[^"_]+"|\d{4,} 1s`)
	for _, name := range []string{"status", "/api/v1/status"} {
		stable := func(seen map[string]string) string {
			return varying.ReplaceAllString(commandtest.Words(t, seen[name]).Text, "")
		}
		if diff := cmp.Diff(stable(main), stable(own)); diff != "" {
			t.Errorf("%s (-Main +own main):\n%s", name, diff)
		}
	}
	commandtest.Words(t, own["status"]).Says(" 2 records/s", "kolk "+kolk.Version, "SQL SINK LAG rows 7",
		"Node sorted (1 task)").Lacks("--until-end")
	for _, name := range []string{"error", "down"} {
		commandtest.Words(t, main[name]).Says("no row with `status`", "app run --skip ", "in/0@9")
		commandtest.Words(t, own[name]).Says("no row with `status`", "KOLK_SKIP_RECORDS=", "in/0@9").Lacks("--skip")
	}

	t.Run("nodes have kinds", func(t *testing.T) {
		kinds := make(map[string]string)
		for _, n := range decoded[overview.Topology](t, own["/api/v1/topology"]).Nodes {
			kinds[n.ID] = n.Operator
		}
		for node, want := range map[string]string{"check": "map values", "sorted": "in order", "in": "deduplicate"} {
			if kinds["node:"+node] != want {
				t.Errorf("%s is not %q in %v", node, want, kinds)
			}
		}
	})
	t.Run("only a task with stores uses the disk", func(t *testing.T) {
		for _, task := range decoded[overview.Status](t, own["/api/v1/status"]).Tasks {
			if (task.DiskBytes > 0) != (len(task.Stores) > 0) {
				t.Errorf("task %s has %d stores and %d bytes", task.ID, len(task.Stores), task.DiskBytes)
			}
		}
	})
	t.Run("duplicates are no loss", func(t *testing.T) {
		h := decoded[overview.History](t, own["/api/v1/history"])
		if last := len(h.Times) - 1; *h.DropRate[last] != 1 || *h.LossRate[last] != 0 {
			t.Errorf("%v dropped and %v lost per second, want 1 and 0", *h.DropRate[last], *h.LossRate[last])
		}
	})
}

func TestStatusClaimsNoRateThatNobodyMeasures(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		s := serviceIn(w)
		s.Topology = mirror
		s.Config.HTTP.URL += prefix
		top, err := mirror()
		w.OK(err)
		in, err := apptest.Launch(top, s.Config, w.Net.DialContext, nil)
		w.OK(err)
		defer serveUnderPrefix(w, in.App).Close()
		defer in.Stop()
		w.OK(in.App.WaitReady(w.T.Context()))
		commandtest.Words(w.T, commandtest.Run(w.T, cli.EnvOf(s, true), 0, "status")).Says("rate unknown")
	})
}

func TestOwnMainRunsABatchJob(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		w.Send("in", "k=v")
		commandtest.Run(w.T, cli.EnvOf(serviceIn(w), true), 0, "run --until-end --allow-future")
		if out := w.Read("out"); len(out) != 1 {
			w.T.Errorf("%d results, want 1", len(out))
		}
	})
}

// idle returns a service that is never run, and so needs no broker.
func idle(t *testing.T, access kolk.HTTP) cli.Service {
	return cli.Service{Topology: sorting, Config: kolk.Config{Application: "shop", Brokers: []string{"unused:9092"},
		StateDir: t.TempDir(), HTTP: access, Logger: slog.New(slog.DiscardHandler)}}
}

func TestSettingsThatWouldOpenTheStateAreRefused(t *testing.T) {
	for _, open := range []kolk.HTTP{{Listen: ":8080"}, {URL: "http://192.0.2.1"}, {MetricsToken: "scrape"}} {
		_, err := cli.New(t.Context(), idle(t, open))
		if err == nil || !strings.Contains(err.Error(), "Authorize") {
			t.Errorf("%+v: error %v, want one that asks for credentials", open, err)
		}
	}
}

func TestOwnMainMayUseTheBuiltInServerToo(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		s := serviceIn(w)
		s.Topology, s.Config.HTTP.Listen = mirror, "localhost:8001"
		ctx, cancel := context.WithTimeout(w.T.Context(), time.Second)
		defer cancel()
		app, err := cli.New(ctx, s)
		w.OK(err)
		host.Of(app).Listen = w.Net.Listen
		w.OK(app.Run(ctx)) // it fails if the routes of the probes conflict
	})
}

func TestNoticesNameTheProgram(t *testing.T) {
	nameProgram(t)
	for remedy, want := range map[string]string{
		"run `doctor`; kolk keeps trying":     "run `app streams doctor`; kolk keeps trying",
		"`backfill sums` fills it":            "`app streams backfill sums` fills it",
		"as `run --skip a/0@1 --skip b/0@2`":  "as `KOLK_SKIP_RECORDS=a/0@1,b/0@2 app`",
		"start with `run --application a;b`":  "start with `KOLK_APPLICATION='a;b' app`",
		"add the column `status`":             "add the column `status`",
		"erase \"run `plan`\" with `state x`": "erase \"run `plan`\" with `app streams state x`",
	} {
		var log logtest.Buffer
		s := idle(t, kolk.HTTP{})
		s.Subcommand, s.Config.Logger = "streams", slog.New(slog.NewTextHandler(&log, nil))
		app, err := cli.New(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		host.Of(app).Settings().Observer.Notice(notice.Notice{Kind: notice.Brokers, Problem: "p", Remedy: remedy})
		if got := app.Health().Notices[0].Remedy; got != want || !strings.Contains(log.String(), strconv.Quote(want)) {
			t.Errorf("the remedy is %q, want %q; log: %s", got, want, log.String())
		}
	}
}

func TestRunCommandLeavesTheProgramsArgumentsAlone(t *testing.T) {
	nameProgram(t)
	const returns = -1
	for _, c := range []struct {
		subcommand, line string
		code             int
		says             string
	}{
		{"", "", returns, ""},
		{"", "--help", returns, ""},
		{"", "-mode status", returns, ""},
		{"", "--undeclared status", returns, ""},
		{"", "describe", 0, "sorted"},
		{"", "-mode fast --brokers=b:1 -o table describe", 0, "sorted"},
		{"", "help", 0, "savepoint"},
		{"", "stauts", verbs.Usage, `there is "status"; see app help`},
		{"", "status --wrong", verbs.Usage, "see app status --help"},
		{"", "help", 0, "Run a batch job, with --until-end"},
		{"", "run", verbs.Usage, "app: run needs --until-end"},
		{"", "run --skip in/0@3", verbs.Usage, "with: KOLK_SKIP_RECORDS=in/0@3 app"},
		{"streams", "status", returns, ""},
		{"streams", "-mode streams", returns, ""},
		{"streams", "streams", 0, "app streams [command]"},
		{"streams", "-mode fast streams describe", 0, "sorted"},
		{"streams", "streams status --wrong", verbs.Usage, "see app streams status --help"},
	} {
		var out strings.Builder
		e, flags := cli.EnvOf(idle(t, kolk.HTTP{}), true), flag.NewFlagSet("", flag.ContinueOnError)
		flags.String("mode", "", "")
		e.Config.Logger = nil // as in RunCommand
		root := e.Root("app")
		e.AddGoFlags(root, flags)
		root.SetOut(&out)
		root.SetErr(&out)
		code, hasRun := e.RunCommand(t.Context(), root, c.subcommand, strings.Fields(c.line))
		if !hasRun {
			code = returns
		}
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%+v: code %d, %s", c, code, &out)
		}
	}
}

func TestErrorsOfTheProgramKeepTheirText(t *testing.T) {
	const text = "no column with `status`"
	for name, fail := range map[string]func(*cli.Service){
		"Topology": func(s *cli.Service) {
			s.Topology = func() (*topology.Topology, error) { return nil, errors.New(text) }
		},
		"Setup": func(s *cli.Service) {
			s.Setup = func(context.Context, *kolk.App) error { return errors.New(text) }
		},
		"hook": func(s *cli.Service) { s.Config.Hooks = &kolk.Hooks{OnState: func(_, _ kolk.State) { panic(text) }} },
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, topics, func(w *apptest.World) {
				s := serviceIn(w)
				fail(&s)
				commandtest.Words(w.T, commandtest.Run(w.T, cli.EnvOf(s, false), verbs.Failed, "run")).Says(text)
			})
		})
	}
}
