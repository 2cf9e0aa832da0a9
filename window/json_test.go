package window_test

import (
	"math"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

const jsonWindow = `,"start":"1970-01-01T00:00:00.010Z","end":"1970-01-01T00:00:01.000Z"}`

func TestJSONKeysHaveOneStoredForm(t *testing.T) {
	type route struct{ From, To string }
	s, key := window.JSONKeySerde[route](), window.Of(route{`"ä`, ""}, ms(10), ms(1000))
	const head = `{"key":{"From":"\"ä","To":""}`
	if got, err := s.Encode([]byte("x"), key); err != nil || string(got) != "x"+head+jsonWindow {
		t.Errorf("encoded as %s, %v", got, err)
	}
	if got, err := s.Decode([]byte(head + jsonWindow)); err != nil || got != key {
		t.Errorf("decoded as %v, %v", got, err)
	}
	if got, err := s.(shape.Wrapper).WrappedSerde().(serde.Serde[route]).Decode([]byte(head)); err != nil || got != key.Key {
		t.Errorf("without its window: %v, %v", got, err)
	}
	if serde.Name(s) != "json-window(json)" || !serde.Same(s, window.JSONKeySerde[route]()) {
		t.Errorf("%s has another name, or differs from itself", serde.Name(s))
	}
	if shape.ID(shape.In(s), nil) != shape.ID(shape.In(serde.JSON[route]()), nil) {
		t.Error("a start would not notice a changed type of the key")
	}
	if got, err := s.Encode([]byte("x"), window.Of(route{}, ms(0), ms(math.MaxInt64))); err == nil || string(got) != "x" {
		t.Errorf("an endless window is encoded as %s, %v", got, err)
	}
}

func TestJSONKeysOfOtherProducers(t *testing.T) {
	s, err := serde.Bind(t.Context(), window.JSONKeySerde[string](), serde.Target{Topic: "in", Key: true, Use: serde.Reads})
	if err != nil {
		t.Fatal(err)
	}
	const python = `{"end": "1970-01-01 01:00:01+01:00", "key": "\u00e4", "start": "1970-01-01T00:00:00.010000+00:00"}`
	if got, err := s.Decode([]byte(python)); err != nil || got != window.Of("ä", ms(10), ms(1000)) {
		t.Errorf("decoded as %v, %v", got, err)
	}
	for _, bad := range []string{"", "null", "k\x00\x00", `{"key":"k"}`, `{"key":null` + jsonWindow, `{"id":"k"` + jsonWindow,
		`{"key":7` + jsonWindow, `{"key":"k","start":10,"end":1000}`} {
		if got, err := s.Decode([]byte(bad)); err == nil || !strings.Contains(err.Error(), "JSONKeySerde needs") {
			t.Errorf("%q is decoded as %v, %v", bad, got, err)
		}
	}
}

func TestToolsShowJSONKeysLikeOtherWindows(t *testing.T) {
	c := text.NewCodec(t.Context(), window.JSONKeySerde[string](), serde.Target{Topic: "in", Key: true, Use: serde.Reads})
	const written = `{"key":"k"` + jsonWindow
	const shown = `{"key":"k","start":"1970-01-01T00:00:00.01Z","end":"1970-01-01T00:00:01Z"}`
	if got, err := c.JSON([]byte(written)); err != nil || string(got) != shown {
		t.Errorf("shown as %s, %v", got, err)
	}
	if got, err := c.Parse([]byte(shown)); err != nil || string(got) != written {
		t.Errorf("parsed as %s, %v", got, err)
	}
}
