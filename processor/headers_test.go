package processor_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestApicuriosIDsStayWithTheirTypeAndFormat(t *testing.T) {
	const keyID, valueID = "apicurio.key.contentId", "apicurio.value.globalId"
	const key, value, own = keyID + "=2 ", valueID + "=3 ", valueID + "=own "
	type other string
	type stream = topology.Stream[string, string]
	type record = processor.FixedKeyRecord[string, string]
	text, inJSON := serde.String(), serde.JSON[string]()
	in, same := topology.NewTopic("in", text, inJSON), topology.NewTopic("out", text, inJSON)
	plain := topology.NewTopic("out", text, text)
	rekey := func(_, v string) string { return v }
	addOwn := func(r record) record {
		r.Headers = r.Headers.Without(keyID).With(valueID, []byte("own"))
		return r
	}
	for name, c := range map[string]struct {
		write func(stream)
		want  string
	}{
		"unchanged":     {func(s stream) { s.To(same) }, key + value},
		"the same type": {func(s stream) { s.MapValues(strings.ToUpper).SelectKey(rekey).To(same) }, key + value},
		"repartitioned": {func(s stream) {
			s.MapValues(strings.ToUpper).WithValue(inJSON).SelectKey(rekey).WithKey(text).Repartition("r").
				MapValues(strings.ToLower).To(same)
		}, key + value},
		"optional": {func(s stream) {
			s.MapValues(func(v string) *string { return &v }).To(topology.NewTopic("out", text, serde.Optional(inJSON)))
		}, key + value},
		"another type with the same JSON": {func(s stream) {
			s.MapValues(func(v string) other { return other(v) }).To(topology.NewTopic("out", text, serde.JSON[other]()))
		}, key + value},
		"an optional type with the same JSON": {func(s stream) {
			s.MapValues(func(v string) *other { return new(other(v)) }).
				To(topology.NewTopic("out", text, serde.Optional(serde.JSON[other]())))
		}, key + value},
		"another type with other JSON": {func(s stream) {
			s.MapValues(func(string) int64 { return 1 }).To(topology.NewTopic("out", text, serde.JSON[int64]()))
		}, key},
		"another format":         {func(s stream) { s.To(plain) }, key},
		"another format before":  {func(s stream) { s.WithValue(text).Repartition("r").To(plain) }, key},
		"another format of keys": {func(s stream) { s.To(topology.NewTopic("out", inJSON, inJSON)) }, value},
		"added":                  {func(s stream) { s.MapRecordValues(addOwn).To(plain) }, own},
		"added before": {func(s stream) {
			s.MapRecordValues(addOwn).WithValue(text).Repartition("r").MapValues(strings.ToUpper).To(plain)
		}, own},
	} {
		b := topology.NewUnordered()
		c.write(b.Stream(in))
		built, err := b.Build()
		if err != nil {
			t.Fatal(name, err)
		}
		d := topologytest.New(t, built)
		d.Input(in).SendRecord(processor.Record[string, string]{Key: "k", Value: "v",
			Headers: processor.Headers{}.With("ce_id", []byte("1")).With(keyID, []byte("2")).With(valueID, []byte("3"))})
		got := ""
		for name, value := range d.Records("out")[0].Headers.All() {
			got += name + "=" + string(value) + " "
		}
		if want := "ce_id=1 " + c.want; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestApicuriosIDsOfAnotherSourceDoNotGoOn(t *testing.T) {
	text := serde.String()
	old, in := topology.NewTopic("old", text, serde.JSON[string]()), topology.NewTopic("in", text, text)
	b := topology.NewUnordered()
	b.Stream(old).Merge(b.Stream(in)).MapValues(strings.ToUpper).To(topology.NewTopic("out", text, text))
	built, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, built)
	const id = "apicurio.value.globalId"
	for topic, want := range map[*topology.Topic[string, string]]bool{&old: false, &in: true} {
		d.Input(*topic).SendRecord(processor.Record[string, string]{Key: "k", Value: "v",
			Headers: processor.Headers{}.With(id, []byte("3"))})
		all := d.Records("out")
		if _, has := all[len(all)-1].Headers.Get(id); has != want {
			t.Errorf("a record of %s has the id: %v", topic.Name(), has)
		}
	}
}
