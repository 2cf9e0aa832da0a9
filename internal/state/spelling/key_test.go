package spelling_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state/spelling"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

type stateDay struct{ State, Day string }

func TestAKeyHasOneSpellingInCommandsQueriesAndReports(t *testing.T) {
	hours, noon := window.Tumbling(time.Hour), time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		serde, key any
		want       string
	}{
		{serde.String(), "ORD", "ORD"},
		{serde.String(), `"a"\` + "\n😀", `"a"\` + "\n😀"},
		{serde.String(), "", ""},
		{serde.String(), "\xff\x00", `{"$base64":"/wA="}`},
		{serde.Int64(), int64(1<<53 + 1), "9007199254740993"},
		{serde.UUID(), [16]byte{0: 0xab, 15: 1}, "ab000000-0000-0000-0000-000000000001"},
		{serde.JSON[stateDay](), stateDay{"CA", "2027-01-05"}, `{"State":"CA","Day":"2027-01-05"}`},
		{window.KeySerde(serde.String(), hours), window.Of("a", noon, noon.Add(time.Hour)),
			`{"key":"a","start":"2026-01-31T12:00:00Z","end":"2026-01-31T13:00:00Z"}`},
	} {
		keys := spelling.KeysOf(c.serde)
		ofCommands, err := text.NewCodec(t.Context(), c.serde, serde.Target{Key: true, Use: serde.Owns}).Marshal(c.key)
		if err != nil {
			t.Fatal(err)
		}
		for where, got := range map[string]string{"commands": text.Plain(ofCommands),
			"queries": spelling.Plain(keys.JSON(c.key)), "reports": spelling.Unquoted(keys.Short(c.key))} {
			if got != c.want {
				t.Errorf("%s show %#v as %s, want %s", where, c.key, got, c.want)
			}
		}
		if got, err := keys.Parse(c.want, reflect.TypeOf(c.key)); got != c.key {
			t.Errorf("%s is read as %#v, %v", c.want, got, err)
		}
	}
}

func TestFieldsMayHaveAnyCaseAndOthersAreRefused(t *testing.T) {
	keys, typ := spelling.KeysOf(serde.JSON[stateDay]()), reflect.TypeFor[stateDay]()
	if got, err := keys.Parse(`{"day": "5", "state": "CA"}`, typ); got != (stateDay{"CA", "5"}) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, wrong := range []string{`{"region":"CA","Day":"5"}`, "{CA 5}", "CA", ""} {
		if got, err := keys.Parse(wrong, typ); err == nil || !strings.Contains(err.Error(), `{"State":"","Day":""}`) {
			t.Errorf("%s is read as %v, %v", wrong, got, err)
		}
	}
}

func TestALongKeyIsMarkedAsCut(t *testing.T) {
	long := strings.Repeat("€", 100)
	for key, want := range map[any]string{long: "€€€", stateDay{State: long}: `{"State":"€`} {
		got := spelling.Unquoted(spelling.KeysOf(nil).Short(key))
		if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "€…") || len(got) > 203 {
			t.Errorf("got %s", got)
		}
	}
}
