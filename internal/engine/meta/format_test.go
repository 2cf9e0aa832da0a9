package meta_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

func TestPrintsThatDiffer(t *testing.T) {
	previous := meta.StoreFormat(&state.Decl{Name: "a", Kind: "keyvalue", Key: "string", Value: "int64", TTL: 5})
	for _, c := range []struct {
		now           state.Decl
		texts, hashes string
	}{
		// A StoreFormat has no names and no bounds.
		{state.Decl{Name: "b", Kind: "keyvalue", Key: "string", Value: "int64", Expected: 7, Version: 2}, "", ""},
		{state.Decl{Kind: "keyvalue", Key: "string", Value: "json"}, "value was int64 and is json", "value was int64 and is json"},
		{state.Decl{Kind: "window", Key: "bytes", Value: "int64"}, "kind was keyvalue and is window, key was string and is bytes", "kind was keyvalue and is window, key was string and is bytes"},
	} {
		is := meta.StoreFormat(&c.now)
		if got := meta.FormatDiff(previous, meta.FormatHash(previous), is); got != c.texts {
			t.Errorf("with texts: %q, not %q", got, c.texts)
		}
		if got := meta.FormatDiff("", meta.FormatHash(previous), is); got != c.hashes {
			t.Errorf("by hashes alone: %q, not %q", got, c.hashes)
		}
	}
	other := meta.StoreFormat(&state.Decl{Kind: "keyvalue", Key: "string", Value: "my.Type"})
	is := meta.StoreFormat(&state.Decl{Kind: "keyvalue", Key: "string", Value: "json"})
	for want, known := range map[string][]string{
		"value was something else and is json": nil,
		"value was my.Type and is json":        {previous, other},
	} {
		if got := meta.FormatDiff("", meta.FormatHash(other), is, known...); got != want {
			t.Errorf("with %q known: %q, not %q", known, got, want)
		}
	}
}

func TestFormatDiffNamesTheOldWindowSize(t *testing.T) {
	format := func(size time.Duration) string {
		return meta.StoreFormat(state.Of(store.NewWindow("a", serde.String(), serde.Int64(), size, size)))
	}
	got := meta.FormatDiff("", meta.FormatHash(format(time.Hour)), format(30*time.Minute))
	if want := "key was windowed(string,1h0m0s) and is windowed(string,30m0s)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
