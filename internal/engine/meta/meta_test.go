package meta_test

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestMetaOfKafkaStreams(t *testing.T) {
	encode := func(b string) string { return base64.StdEncoding.EncodeToString([]byte(b)) }
	for _, c := range []struct {
		name, text string
		want       meta.Meta
	}{
		{"no map", "AgAAAAAAAAAA", meta.Meta{Foreign: true}},
		{"version 1", encode("\x01\x00\x00\x00\x00\x00\x00\x00\x2a"), meta.Meta{PartitionTime: 42, Foreign: true}},
		{"no time yet", encode("\x02\xff\xff\xff\xff\xff\xff\xff\xff"), meta.Meta{PartitionTime: -1, Foreign: true}},
		{"map", encode("\x02\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x02" + "\x00\x00\x00\x01s\x00\x00\x00\x00\x00\x00\x00\x05" + "\x00\x00\x00\x02tt\x00\x00\x00\x00\x00\x00\x00\x06"),
			meta.Meta{PartitionTime: 7, Finals: map[string]int64{"s": 5, "tt": 6}, Foreign: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := meta.DecodeMeta(c.text)
			if err != nil {
				t.Fatal(err)
			}
			if d := gocmp.Diff(c.want, got, cmpopts.EquateEmpty()); d != "" {
				t.Error(d)
			}
		})
	}
}

// someMeta has a value in each field.
var someMeta = meta.Meta{PartitionTime: 3, Finals: map[string]int64{"a": 1}, TransactionalID: "id",
	Inputs: []uint32{7}, Clocks: map[meta.Clock]int64{meta.OperatorClock("b"): 2},
	Parts: []meta.Part{{Name: 5, Format: 1 << 40, Log: 9, Retention: 60, Since: 4, Left: 8,
		Clocks: [7]int64{1, -1, -1, -1, -1, -1, -1}}}}

func TestMetaThatIsNone(t *testing.T) {
	good, err := base64.StdEncoding.DecodeString(someMeta.Encode())
	if err != nil {
		t.Fatal(err)
	}
	good = bytes.TrimRight(good, "\x00")
	texts := map[string]string{"empty": "", "not base64": "kolk!", "short": "AgAA", "other version": "AwAAAAAAAAAA",
		"longer":                       base64.StdEncoding.EncodeToString(append(good[:len(good):len(good)], 0, 0, 0)),
		"map of Kafka Streams cut off": base64.StdEncoding.EncodeToString([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x07\xff\xff\xff\xff\x00\x00\x00\x01s")),
		"endless count":                base64.StdEncoding.EncodeToString([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x6b\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\x7f"))}
	own := 9 + 4 + 4 + 1 + 8 // the bytes that Kafka Streams reads
	for n := range len(good) {
		if n != 9 && n != own {
			texts["cut off after "+strconv.Itoa(n)] = base64.StdEncoding.EncodeToString(good[:n])
		}
	}
	for name, text := range texts {
		if m, err := meta.DecodeMeta(text); !errors.Is(err, meta.ErrMeta) {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
}

// sortParts sorts the parts by name, because Encode changes their order.
func sortParts(m meta.Meta) meta.Meta {
	m.Parts = slices.SortedFunc(slices.Values(m.Parts), func(a, b meta.Part) int { return cmp.Compare(a.Name, b.Name) })
	return m
}

func TestMetaRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.Custom(func(t *rapid.T) meta.Part {
			p := meta.Part{Name: rapid.Uint32().Draw(t, "name"),
				Format: rapid.SampledFrom([]uint64{0, 1 << 16, 5 << 30}).Draw(t, "format"), Log: rapid.Uint16().Draw(t, "log"),
				Retention: rapid.Int64Range(0, math.MaxInt64).Draw(t, "retention"), Since: rapid.Int64Min(-1).Draw(t, "since"), Left: rapid.Int64Min(-1).Draw(t, "left")}
			for i := range p.Clocks {
				p.Clocks[i] = rapid.OneOf(rapid.Just(int64(-1)), rapid.Int64()).Draw(t, "clock")
			}
			return p
		})
		name := rapid.StringN(0, 10, 20).Filter(func(s string) bool { return !strings.HasPrefix(s, "/") })
		m := meta.Meta{
			PartitionTime:   rapid.Int64().Draw(t, "time"),
			Finals:          rapid.MapOfN(name, rapid.Int64(), 0, 4).Draw(t, "sent"),
			Clocks:          rapid.MapOfN(rapid.Map(name, meta.OperatorClock), rapid.Int64(), 0, 4).Draw(t, "clocks"),
			TransactionalID: rapid.StringN(0, 50, 100).Draw(t, "id"),
			Inputs:          rapid.SliceOfN(rapid.Uint32(), 0, 9).Draw(t, "inputs"),
			Forgot:          rapid.Bool().Draw(t, "forgot"),
			Parts:           rapid.SliceOfNDistinct(part, 0, 20, func(p meta.Part) uint32 { return p.Name }).Draw(t, "parts"),
		}
		text := m.Encode()
		if len(text)%4 != 0 || strings.Contains(text, "=") {
			t.Errorf("nothing can follow %q", text)
		}
		got, err := meta.DecodeMeta(text)
		if err != nil {
			t.Fatal(err)
		}
		if d := gocmp.Diff(sortParts(m), sortParts(got), cmpopts.EquateEmpty()); d != "" {
			t.Error(d)
		}
		if text != got.Encode() {
			t.Error("the text is not the same")
		}
	})
}

// Brokers accept 4096 bytes. The metadata of 200 windowed stores with final results must fit,
// whatever their names, clocks and formats. Encode may only leave out fields that are not
// essential.
func TestMetaOfManyStoresFits(t *testing.T) {
	for name, c := range map[string]struct {
		apart   int64 // ms between two clocks
		formats uint64
	}{"one format": {300, 1}, "a format each": {300, 200}, "clocks a year apart": {365 * 24 * 3600_000, 1}} {
		t.Run(name, func(t *testing.T) {
			m := meta.Meta{PartitionTime: 1_700_000_000_000, Finals: map[string]int64{},
				TransactionalID: strings.Repeat("x", 60), Inputs: []uint32{1}}
			for i := range 200 {
				at := m.PartitionTime - int64(i*7%200)*c.apart
				m.Finals[strings.Repeat("x", 40)+strconv.Itoa(i)] = at
				m.Parts = append(m.Parts, meta.Part{Name: uint32(i), Format: (1 + uint64(i)%c.formats) << 40, Log: 7,
					Retention: 3600_000 + int64(uint64(i)%c.formats)*1000, Since: -1, Left: -1,
					Clocks: [7]int64{at - 60_000, at, -1, -1, -1, -1, -1}})
			}
			text := m.Encode()
			if len(text) > meta.MaxMeta {
				t.Fatalf("%d bytes", len(text))
			}
			got, err := meta.DecodeMeta(text)
			if err != nil {
				t.Fatal(err)
			}
			for i := range m.Parts {
				previous := m.Part(got.Parts[i].Name)
				if !meta.SameFormat(previous.Format, got.Parts[i].Format) {
					t.Errorf("format %x became %x", previous.Format, got.Parts[i].Format)
				}
				got.Parts[i].Log, got.Parts[i].Format = previous.Log, previous.Format
			}
			if d := gocmp.Diff(sortParts(m).Parts, sortParts(got).Parts); d != "" {
				t.Error(d)
			}
		})
	}
}

// If there is no room, Encode leaves out the stores of earlier versions. Forgot must then be set in
// the metadata of all later offsets, too.
func TestMetaSaysThatItForgotStores(t *testing.T) {
	m := meta.Meta{PartitionTime: 3}
	for i := range 600 {
		m.Parts = append(m.Parts, meta.Part{Name: uint32(i), Since: -1, Left: 8,
			Clocks: [7]int64{-1, -1, -1, -1, -1, -1, -1}})
	}
	for range 2 {
		got, err := meta.DecodeMeta(m.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if !got.Forgot || len(got.Parts) != 0 {
			t.Errorf("forgot %v, %d parts", got.Forgot, len(got.Parts))
		}
		m = got
	}
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add("AgAAAAAAAAAA")
	f.Add(someMeta.Encode())
	f.Add(marked(meta.Marks{HasCalls: true, Nudged: meta.Some(-1), Watermark: meta.Some(math.MaxInt64)}).Encode())
	f.Add(marked(meta.Marks{HasLimits: true}).Encode())
	f.Fuzz(func(t *testing.T, text string) {
		m, err := meta.DecodeMeta(text)
		if err != nil || m.Foreign || len(text) > meta.MaxMeta {
			return
		}
		again, err := meta.DecodeMeta(m.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if d := gocmp.Diff(m, again, cmpopts.EquateEmpty()); d != "" {
			t.Error(d)
		}
	})
}

// backfill commits metadata that it has decoded, and so does a task for its former stores.
func TestShortFormatsSurviveASecondEncoding(t *testing.T) {
	var m meta.Meta
	for name := range uint32(250) {
		format := meta.FormatHash("key="+strconv.Itoa(int(name))) &^ math.MaxUint16
		m.Parts = append(m.Parts, meta.Part{Name: name, Format: format, Since: -1, Left: -1})
	}
	got := m
	for round := range 2 {
		var err error
		got, err = meta.DecodeMeta(got.Encode())
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range m.Parts {
			if format := got.Part(p.Name).Format; format > math.MaxUint16 || !meta.SameFormat(format, p.Format) {
				t.Fatalf("round %d: store %d has the format %x, want the short form of %x", round, p.Name, format, p.Format)
			}
		}
	}
}

func TestReaderWithoutBookmarksSeesAnotherFormat(t *testing.T) {
	for _, stores := range []uint32{2, 250} { // so many get short formats
		bookmark, _ := meta.BookmarkClocks(1)
		m := meta.Meta{Step: meta.Step{Done: meta.Some(5)}, Clocks: map[meta.Clock]int64{bookmark: 7}}
		for name := range stores {
			m.Parts = append(m.Parts, meta.Part{Name: name, Format: meta.FormatHash(strconv.Itoa(int(name))) &^ math.MaxUint16,
				Since: -1, Left: -1})
		}
		raw, _ := base64.StdEncoding.DecodeString(m.Encode())
		for knows, raw := range map[bool][]byte{true: raw, false: bytes.Replace(raw, []byte(":at:"), []byte(":xx:"), 1)} {
			got, err := meta.DecodeMeta(base64.StdEncoding.EncodeToString(raw))
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range m.Parts {
				if same := meta.SameFormat(got.Part(p.Name).Format, p.Format); same != (knows || p.Name != 1) {
					t.Errorf("store %d of %d has the same format: %v; the reader knows bookmarks: %v", p.Name, stores, same, knows)
				}
			}
		}
	}
}
