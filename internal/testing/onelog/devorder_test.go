//go:build scenarios

package onelog

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

func TestDevWithOrdered(t *testing.T) {
	line := func(topic string, hour int) string {
		return fmt.Sprintf(`{"topic": %q, "key": "tea", "value": {"N": %d, "At": "2020-03-01T%02[2]d:00:00Z"}}`+"\n",
			topic, hour)
	}
	price := func(_, row event) event { return row }
	joining := func(prices topic, options ...topology.SourceOption) job {
		return func(b *topology.Builder) {
			numbers(b.Stream(in, options...).Repartition("again").JoinTable(b.Table("t", prices, few), price))
		}
	}
	matching := func(b *topology.Builder) {
		numbers(b.StreamMatching(timed("all"), "^in$", 2).JoinTable(table(b), price))
	}
	prices, orders := line("rows", 1)+line("rows", 5), line("in", 2)+line("in", 3)+line("in", 6)
	sorted := line("rows", 1) + line("in", 3) + line("in", 2) + line("rows", 5) + line("in", 6)
	byTime := ordered(joining(rows))
	for name, c := range map[string]struct {
		declare           job
		flag, input, want string
		code, notes       int
	}{
		"prices first": {byTime, "--end", prices + orders, "115", 0, 0},
		"orders first": {byTime, "--end", orders + prices, "115", 0, 0},
		"LoadFirst":    {ordered(joining(rows.LoadFirst())), "--end", orders + prices, "555", 0, 0},
		"pattern":      {ordered(matching), "--end", orders + prices, "115", 0, 0},
		"bad line":     {byTime, "--end", prices + orders + "?\n" + orders, "115", 2, 0},
		"no line":      {byTime, "--end", "", "", 0, 0},
		"From":         {ordered(joining(rows, topology.From(topology.Latest))), "--end", sorted, "115", 0, 0},
		"older lines":  {byTime, "", prices + orders, "555", 0, 1},
		"loaded rows":  {ordered(joining(rows.LoadFirst())), "", prices + orders, "555", 0, 0},
		"unordered":    {joining(rows), "--end", prices + orders, "555", 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Logger: slog.New(slog.DiscardHandler)},
				Topology: func(*registry.Registry) (*topology.Topology, error) { return builder(c.declare).Build() }}}
			var results, notes bytes.Buffer
			root := e.Root("app")
			root.SetIn(strings.NewReader(c.input))
			root.SetOut(&results)
			root.SetErr(&notes)
			code := e.Execute(t.Context(), root, strings.Fields("dev --partitions 2 "+c.flag))
			got := strings.NewReplacer(`out  "tea"  "`, "", "\"\n", "").Replace(results.String())
			if code != c.code || got != c.want || strings.Count(notes.String(), "is older than") != c.notes {
				t.Errorf("exits with %d and the prices %q, want %d and %q:\n%s", code, got, c.code, c.want, &notes)
			}
			if !strings.HasPrefix(notes.String(), "Page: http://127.0.0.1:") {
				t.Errorf("does not begin with the page:\n%s", &notes)
			}
		})
	}
}
