//go:build scenarios

package apptest

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type (
	anyKeyContext   = processor.Context[string, string]
	fixedKeyContext = processor.FixedKeyContext[string, string]
	anyKeyProcessor = processor.Processor[string, string, string, string]
	methodsStream   = topology.Stream[string, string]

	// These two have only Process.
	anyKeys   struct{}
	fixedKeys struct{}

	rightMethods   struct{ anyKeys }
	initOfFixedKey struct{ anyKeys }
	initOfAnyKey   struct{ fixedKeys }
	withoutErrors  struct{ fixedKeys }
	otherTypes     struct{ anyKeys }
)

func (anyKeys) Process(*anyKeyContext, processor.Record[string, string]) error { return nil }
func (fixedKeys) Process(*fixedKeyContext, processor.FixedKeyRecord[string, string]) error {
	return nil
}

func (*rightMethods) Init(*anyKeyContext) error            { return nil }
func (*rightMethods) Close() error                         { return nil }
func (initOfFixedKey) Init(*fixedKeyContext) error         { return nil }
func (initOfAnyKey) Init(*anyKeyContext) error             { return nil }
func (withoutErrors) Init(*fixedKeyContext)                {}
func (withoutErrors) Close()                               {}
func (otherTypes) Init(*processor.Context[int, int]) error { return nil }

func methodsInput() (*topology.Builder, methodsStream) {
	b := topology.NewUnordered()
	return b, b.Stream(topology.NewTopic("in", serde.String(), serde.String()))
}

func TestBuildRefusesAnInitOfTheOtherKind(t *testing.T) {
	t.Parallel()
	b, in := methodsInput()
	in.Process("a", func() initOfFixedKey { return initOfFixedKey{} })
	in.ProcessValues("b", func() *initOfAnyKey { return new(initOfAnyKey) })
	_, err := b.Build()
	faults, _ := err.(topology.Faults)
	if len(faults) != 2 || !strings.Contains(faults[0].Remedy, "write Init(ctx *processor.Context[string,string]) error") ||
		!strings.Contains(faults[1].Remedy, "write Init(ctx *processor.FixedKeyContext[string,string]) error") {
		t.Errorf("got %v", err)
	}
}

func TestMethodsThatAreNeverCalledGetNotices(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"in": 2}, func(w *World) {
		b, in := methodsInput()
		in.Process("right", func() *rightMethods { return new(rightMethods) })
		in.Process("none", func() anyKeys { return anyKeys{} })
		in.Process("value", func() rightMethods { return rightMethods{} })
		in.Process("types", func() otherTypes { return otherTypes{} })
		in.Process("interface", func() anyKeyProcessor { return initOfFixedKey{} })
		in.ProcessValues("errors", func() withoutErrors { return withoutErrors{} })
		got := make(map[string]int64)
		for _, n := range w.Start(b, w.Config("app")).Ready().App.Health().AllNotices {
			subject, _, _ := strings.Cut(n.Subject, " (")
			got[strings.Replace(subject, "of operator ", "", 1)]++
		}
		w.Same("notices", got, map[string]int64{"Init value": 1, "Close value": 1, "Init types": 1, "Init interface": 1,
			"Init errors": 1, "Close errors": 1})
	})
}
