package sqlsink

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestATombstoneInConnectsWrapperDeletes(t *testing.T) {
	topic := topology.NewTopic("sales", serde.String(), serde.Optional(serde.JSON[sale]()))
	c := Config[string, *sale]{Statement: "INSERT", Delete: "DELETE",
		Args:       func(r processor.Record[string, *sale]) []any { return []any{r.Key} },
		DeleteArgs: func(key string) []any { return []any{key} }}
	for value, want := range map[string]string{
		`{"schema":null,"payload":null}`:       "DELETE",
		`{"schema":null,"payload":{"ID":"a"}}`: "INSERT",
		`{"ID":"a","payload":null}`:            "INSERT",
	} {
		got, args, err := c.statement(topic, &kgo.Record{Key: []byte("a"), Value: []byte(value)})
		if err != nil || got != want || args[0] != "a" {
			t.Errorf("%s: %s %v, %v; want %s", value, got, args, err, want)
		}
	}
}

// The tombstone of a session may come after its successor, which has the same start or end.
func TestTheTombstoneOfAWindowNeedsBothBounds(t *testing.T) {
	for has, lacks := range map[string]string{"window_start": "window_end", "window_end": "window_start"} {
		if got := rowOf(tombstone, &hour, new(1), "shop", has); !strings.Contains(got, "add "+lacks) {
			t.Errorf("with only %s: %s", has, got)
		}
	}
	got := rowOf(tombstone, &hour, new(1), "shop", "window_start", "window_end")
	if want := "shop=k window_start=00:00Z window_end=01:00Z"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
