package topology_test

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type cardStream = topology.Stream[string, []string]

var cardsIn = topology.JSONTopic[[]string]("cards")

func TestEachBranchHasItsOwnDecodedValue(t *testing.T) {
	var seen []string
	mask := func(v []string) []string { seen = append(seen, v[0]); v[0] = "****"; return v }
	always := func([]string) bool { return true }
	twice := func(s cardStream) { s.MapValues(mask); s.MapValues(mask) }
	for name, declare := range map[string]func(*topology.Builder){
		"stream":      func(b *topology.Builder) { twice(b.Stream(cardsIn)) },
		"repartition": func(b *topology.Builder) { twice(b.Stream(cardsIn).Repartition("again")) },
		"two reads":   func(b *topology.Builder) { b.Stream(cardsIn).MapValues(mask); b.Stream(cardsIn).MapValues(mask) },
		"table and stream": func(b *topology.Builder) {
			b.Table("t", cardsIn, someKeys).MapValues(mask)
			b.Stream(cardsIn).MapValues(mask)
		},
		"table": func(b *topology.Builder) {
			rows := b.Table("t", cardsIn, someKeys)
			rows.Stream().MapValues(mask)
			rows.MapValues(mask)
		},
		"filter and split": func(b *topology.Builder) {
			s := b.Stream(cardsIn)
			s.FilterValues(always).Split().Rest().MapValues(mask)
			s.MapValues(mask)
		},
		"merge": func(b *topology.Builder) { s := b.Stream(cardsIn); s.FilterValues(always).Merge(s).MapValues(mask) },
		"held": func(b *topology.Builder) {
			s := b.Stream(cardsIn)
			s.ToTable("t", someKeys).OnCommit().Stream().MapValues(mask)
			s.MapValues(mask)
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen = nil
			topologytest.New(t, withDefaults(t, declare)).Input(cardsIn).Send("ann", []string{"1234"})
			if got := fmt.Sprint(seen); got != "[1234 1234]" {
				t.Errorf("the branches got %s", got)
			}
		})
	}
}

func TestValueIsNotCopiedForReadersNorAfterAFunction(t *testing.T) {
	addresses := make(map[*string]int)
	note := func(v []string) bool { addresses[&v[0]]++; return true }
	catalogue := []string{"tea"}
	d := topologytest.New(t, withDefaults(t, func(b *topology.Builder) {
		s := b.Stream(cardsIn)
		s.FilterValues(note).To(topology.JSONTopic[[]string]("archive"))
		made := s.MapValues(func(v []string) []string { note(v); return catalogue })
		made.MapValues(note)
		made.MapValues(note)
	}))
	d.Input(cardsIn).Send("ann", []string{"1234"})
	if len(addresses) != 2 || addresses[&catalogue[0]] != 2 {
		t.Errorf("the functions got %v, want one decoded value and the catalogue, twice each", addresses)
	}
}
