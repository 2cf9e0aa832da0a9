package processor_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestApicuriosIDsStayWithTheirBytes(t *testing.T) {
	const keyID, valueID = "apicurio.key.contentId", "apicurio.value.globalId"
	type stream = topology.Stream[string, string]
	type record = processor.FixedKeyRecord[string, string]
	in, out := topology.NewTopic("in", serde.String(), serde.String()), topology.NewTopic("out", serde.String(), serde.String())
	for want, change := range map[string]func(stream) stream{
		"ce_id=1 " + keyID + "=2 " + valueID + "=3 ": func(s stream) stream { return s },
		"ce_id=1 " + keyID + "=2 ":                   func(s stream) stream { return s.MapValues(strings.ToUpper) },
		"ce_id=1 " + valueID + "=3 ":                 func(s stream) stream { return s.SelectKey(func(_, v string) string { return v }) },
		keyID + "=2 " + valueID + "=own ": func(s stream) stream {
			return s.MapRecordValues(func(r record) record {
				r.Headers = r.Headers.Without("ce_id").With(valueID, []byte("own"))
				return r
			})
		},
	} {
		b := topology.New()
		change(b.Stream(in)).To(out)
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, built)
		d.Input(in).SendRecord(processor.Record[string, string]{Key: "k", Value: "v",
			Headers: processor.Headers{}.With("ce_id", []byte("1")).With(keyID, []byte("2")).With(valueID, []byte("3"))})
		got := ""
		for name, value := range d.Output(out).Take()[0].Headers.All() {
			got += name + "=" + string(value) + " "
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
