//go:build scenarios

package verbs_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestAServiceRunsWithoutAVerbAndLogsJSON(t *testing.T) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		var s shoptest.Shop
		shop := binaryOf(w, "", s.Builder)
		shop.Config.Logger, shop.Config.StateDir = nil, ""
		_, stop := shop.start("-application", "shop", "-create=2", "-state-dir", w.T.TempDir(),
			"-on-decode-error", "dead-letter:dead")
		defer stop()
		w.Send("events", "e=no JSON")
		totalsBecome(w, s, append(produce(w, s.Plans()), produce(w, s.Events(0, 300))...))
		if letters := w.Read("dead"); len(letters) != 1 {
			t.Errorf("%d dead letters, want 1", len(letters))
		}
		o := stop().says(`{"level":"info","application":"shop"`)
		for line := range strings.Lines(o.stderr) {
			if !json.Valid([]byte(line)) || o.code != 0 {
				t.Errorf("exit code %d; the log has %q", o.code, line)
			}
		}
	})
}

func TestWrongUsageSaysWhatToDo(t *testing.T) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		shop := binaryOf(w, "shop", shoptest.Shop{}.Builder)
		shop.exits(verbs.Usage, "rnu").says(`there is no command "rnu", but there is "run"; see shop --help`)
		shop.exits(verbs.Usage, "run", "--sasl-password", "x").says("unknown flag", "see shop run --help")
		shop.exits(verbs.Usage, "run", "--workers", "many").says("--workers")
		shop.exits(verbs.Usage, "-o", "xml").says("give table, json or csv")
		shop.exits(verbs.Usage, "--log-level", "loud").says("give debug, info, warn or error")
		shop.exits(verbs.Usage, "--from", "2177").says("give earliest, latest")
		shop.exits(verbs.Usage, "--from", "2026-01-31 12:00").says("with its zone")
		shop.ok("-help").says("Exit codes", "--listen address")
		shop.ok("__complete", "run", "--sk").says("--skip")
		shop.Config.Brokers = nil
		shop.exits(verbs.Usage, "run").says("--brokers", "KOLK_BROKERS")
		binaryOf(w, "shop", nil).exits(verbs.Usage, "run", "--skip", "a/1@2").says("the application's own binary")
	})
}

func TestFromMovesStreamsButNoTables(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	for position, first := range map[string]int{"latest": 110, "11m": 88, "earliest, events = 11m": 88,
		"events=2023-11-14T01:22:00+01:00": 44} {
		apptest.RunAt(t, shoptest.At(110).Add(-15*time.Second), s.Topics(2), func(w *apptest.World) {
			shop := binaryOf(w, "shop", s.Builder)
			shop.Config.Logger = nil
			produce(w, s.Plans(), s.Events(0, 110))
			_, stop := shop.start("run", "--from", position)
			defer stop()
			produce(w, s.Events(110, 150))
			totalsBecome(w, s, append(s.Plans(), s.Events(first, 150)...))
			stop()

			produce(w, s.Events(150, 170))
			_, stop = shop.start("run", "--from", position)
			defer stop()
			totalsBecome(w, s, append(s.Plans(), s.Events(first, 170)...))
			stop().says("--from has no effect where offsets are committed", "shop reset")
		})
	}
}

func TestFromLeavesAStreamThatBecomesATable(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"rows": 1, "copy": 1}, func(w *apptest.World) {
		w.Send("rows", "1=a")
		_, stop := binaryOf(w, "shop", func() *topology.Builder {
			b, text := topology.NewUnordered(), serde.String()
			b.Stream(topology.NewTopic("rows", text, text)).SelectKey(func(_, v string) string { return v }).
				ToTable("rows", store.FiniteKeys(9)).To(topology.NewTopic("copy", text, text))
			return b
		}).start("--from", "latest")
		defer stop()
		if !w.Until(10*time.Second, func() bool { return len(w.Read("copy")) == 1 }) {
			t.Error("the table lacks its old row")
		}
	})
}

func TestPrintedSkipPassesOneRecordOfOneTopic(t *testing.T) {
	t.Parallel()
	var s shoptest.Shop
	apptest.Run(t, s.Topics(1), func(w *apptest.World) {
		shop := binaryOf(w, "shop", s.Builder)
		refund := s.Record(shoptest.Event{ID: "r", Customer: "c1", Cents: -5}, shoptest.At(20))
		input := produce(w, s.Plans())
		input = append(input, produce(w, s.Events(0, 20), []*kgo.Record{refund}, s.Events(20, 40))...)
		printed := regexp.MustCompile("`(run --skip [^`]+)`").FindStringSubmatch(shop.exits(verbs.Failed).stderr)
		if printed == nil {
			t.Fatal("the error has no command")
		}
		_, stop := shop.start(strings.Fields(printed[1])...)
		defer stop()
		totalsBecome(w, s, input)
		stop()

		// The new repartition topic has a record at the same offset.
		shop.ok("reset", "--execute")
		s.Refunds = true
		_, stop = binaryOf(w, "shop", s.Builder).start(strings.Fields(printed[1])...)
		defer stop()
		totalsBecome(w, s, input)
	})
}

func TestVerbsMountIntoAUsersRoot(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	var org string
	root := &cobra.Command{Use: "tool", PersistentPreRun: func(*cobra.Command, []string) { out.WriteString(org) }}
	root.PersistentFlags().StringVarP(&org, "org", "o", "", "")
	streams := &cobra.Command{Use: "streams"}
	streams.AddCommand(cli.Commands(cli.Service{Topology: shoptest.Shop{}.Topology})...)
	root.AddCommand(streams)
	root.SetErr(&out)
	root.SetArgs(strings.Fields("streams run -o acme --application shop --brokers unused:1 --from plans=latest"))
	const want = "tool streams --brokers unused:1 --application shop topics\n"
	code := cli.ExitCode(root.Execute())
	if code != verbs.Usage || !strings.HasPrefix(out.String(), "acme") || !strings.HasSuffix(out.String(), want) {
		t.Errorf("exit code %d: %s", code, &out)
	}
}

func TestAProgramKeepsItsOwnFlags(t *testing.T) {
	t.Parallel()
	own := flag.NewFlagSet("", flag.ContinueOnError)
	verbose, name, brokers := own.Bool("v", false, ""), own.String("name", "", ""), own.String("brokers", "", "")
	e := &verbs.Env{Service: verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) {
		return nil, fmt.Errorf("%v %s %s", *verbose, *name, *brokers)
	}}}
	var out strings.Builder
	root := e.Root("shop")
	root.SetErr(&out)
	e.AddGoFlags(root, own)
	e.Execute(t.Context(), root, strings.Fields("-v -name -listen -brokers unused:1"))
	c, _, _ := e.Settings()
	if !strings.Contains(out.String(), "true -listen unused:1") || fmt.Sprint(c.Brokers) != "[unused:1]" {
		t.Errorf("brokers %v: %s", c.Brokers, &out)
	}
}
