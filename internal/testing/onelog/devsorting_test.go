//go:build scenarios

package onelog

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

func TestDevSortsLinesWithoutAnOption(t *testing.T) {
	lines := func(tenths ...int) (all string) {
		for _, n := range tenths {
			all += fmt.Sprintf(`{"key": "k", "value": {"N": %d, "At": "2020-03-01T00:00:00.%[1]dZ"}}`+"\n", n)
		}
		return all
	}
	latest := func(options ...topology.SourceOption) job {
		return strict(func(b *topology.Builder) { numbers(b.Stream(in, options...).ToTable("t", few).Stream()) })
	}
	for name, c := range map[string]struct {
		declare     job
		input       io.Reader
		want        string
		code, notes int
	}{
		"in order":     {latest(), strings.NewReader(lines(1, 2, 3)), "123", 0, 0},
		"out of order": {latest(), strings.NewReader(lines(3, 1, 4, 2)), "1234", 0, 0},
		"pipe":         {latest(), io.MultiReader(strings.NewReader(lines(2, 1))), "12", 0, 0},
		"bad line":     {latest(), strings.NewReader(lines(2, 1) + "?\n" + lines(3)), "12", 2, 0},
		"From":         {latest(topology.From(topology.Latest)), strings.NewReader(lines(2, 1)), "21", 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Logger: slog.New(slog.DiscardHandler)},
				Topology: func(*registry.Registry) (*topology.Topology, error) { return builder(c.declare).Build() }}}
			var results, notes bytes.Buffer
			root := e.Root("app")
			root.SetIn(c.input)
			root.SetOut(&results)
			root.SetErr(&notes)
			code := e.Execute(t.Context(), root, strings.Fields("dev --partitions 2"))
			got := strings.NewReplacer(`out  "k"  "`, "", "\"\n", "").Replace(results.String())
			if code != c.code || got != c.want || strings.Count(notes.String(), "is older than") != c.notes {
				t.Errorf("exits with %d and the results %q, want %d and %q:\n%s", code, got, c.code, c.want, &notes)
			}
		})
	}
}
