//go:build scenarios

package bothreleases

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

func needsCall(v string) bool { return strings.HasPrefix(v, "ask") }

func callService(_ context.Context, v string) (string, error) {
	<-time.After(50 * time.Millisecond)
	return v + " answered", nil
}

func lookedUp(b *topology.Builder) topology.Stream[string, string] {
	all := b.Stream(in).LookUpAsync("call", topology.Calls{AtOnce: 100, Timeout: 5 * time.Second},
		func(ctx context.Context, _, v string) (string, error) {
			if !needsCall(v) {
				return v, nil
			}
			return callService(ctx, v)
		})
	return all
}

// One after the other, the calls would take 25 seconds.
func TestLookUpWithoutABypassIsQuickAndKeepsTheOrder(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder){
		"stream": func(b *topology.Builder) { lookedUp(b).To(out) },
		"table":  func(b *topology.Builder) { lookedUp(b).ToTable("last", bound).To(out) },
	} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
				w.Start(built(declare), w.Config("shop")).Ready()
				var input []*kgo.Record
				want, got := make(map[string][]string), make(map[string][]string)
				for i := range 1000 {
					key, value, suffix := fmt.Sprint(i%10), fmt.Sprint("known", i), ""
					if i/10%2 == 0 {
						value, suffix = fmt.Sprint("ask", i), " answered"
					}
					input, want[key] = append(input, record("in", key, value, time.Now())), append(want[key], value+suffix)
				}
				w.SendAtOnce(input...)
				w.Wait(time.Second)
				all := w.Read("out")
				for _, r := range all {
					got[string(r.Key)] = append(got[string(r.Key)], string(r.Value))
				}
				if !maps.EqualFunc(got, want, slices.Equal) {
					t.Errorf("after a second there are %d results, want 1000 in the order of each key", len(all))
				}
			})
		})
	}
}
