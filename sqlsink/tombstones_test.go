package sqlsink

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestATombstoneInConnectsWrapperDeletes(t *testing.T) {
	topic := topology.NewTopic("sales", serde.String(), serde.Optional(serde.JSON[sale]()))
	c := Config[string, *sale]{Statement: "INSERT", Delete: "DELETE",
		Args:       func(r processor.Record[string, *sale]) []any { return []any{r.Key} },
		DeleteArgs: func(key string) []any { return []any{key} }}
	for value, want := range map[string]string{
		`{"schema":null,"payload":null}`:            "DELETE",
		`{"schema":null,"payload":{"ID":"a"}}`:      "INSERT",
		"\uFEFF" + `{"schema":null,"payload":null}`: "DELETE",
		`{"ID":"a","payload":null}`:                 "INSERT",
	} {
		got, args, err := c.statement(topic, &kgo.Record{Key: []byte("a"), Value: []byte(value)})
		if err != nil || got != want || args[0] != "a" {
			t.Errorf("%s: %s %v, %v; want %s", value, got, args, err, want)
		}
	}
}

type skipsAll struct{ serde.Serde[*sale] }

func (skipsAll) Decode([]byte) (*sale, error) { return nil, nil }

func TestANilOutsideConnectsWrapperDeletesNothing(t *testing.T) {
	c := Config[string, *sale]{Statement: "INSERT", Delete: "DELETE",
		Args:       func(processor.Record[string, *sale]) []any { return nil },
		DeleteArgs: func(key string) []any { return []any{key} }}
	got, args, err := c.statement(topology.NewTopic[string, *sale]("sales", serde.String(), skipsAll{}),
		&kgo.Record{Key: []byte("a"), Value: []byte(`{"kind":"ping","payload":null}`)})
	if err != nil || got != "INSERT" || args != nil {
		t.Errorf("%s %v, %v; want the record left out", got, args, err)
	}
}

// The tombstone of a session may come after its successor, which has the same start or end.
func TestTheTombstoneOfASessionNeedsBothBounds(t *testing.T) {
	sessions, anyWindows := window.SessionKeySerde(serde.String()), window.JSONKeySerde[string]()
	slot := window.Of(topology.Slot[string]{Key: "k"}, hour.Start(), hour.End())
	for _, c := range [][2]string{
		{deleteOf(t, sessions, hour, "window_start"), "add window_end"},
		{deleteOf(t, anyWindows, hour, "window_end"), "add window_start"},
		{deleteOf(t, sessions, hour, "window_start", "window_end"), "DELETE"},
		{deleteOf(t, window.KeySerde(serde.String(), window.Tumbling(time.Hour)), hour, "window_start"), "DELETE"},
		{deleteOf(t, window.JSONKeySerde[topology.Slot[string]](), slot, "window_start", "slot"), "DELETE"},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

// deleteOf returns the statement for a key's tombstone, or its error.
func deleteOf[K comparable](t *testing.T, keys serde.Serde[K], key K, columns ...string) string {
	sink, err := Upsert(new(sql.DB), topology.NewTopic("t", keys, serde.Int64()), "t", append(columns, "shop")...)
	encoded, encodeErr := keys.Encode(nil, key)
	if err != nil || encodeErr != nil {
		t.Fatal(err, encodeErr)
	}
	query, _, err := sink.statement(postgres, &kgo.Record{Key: encoded})
	if err != nil {
		return err.Error()
	}
	return query
}
