package keycheck

import (
	"fmt"
	"strings"
	"testing"
)

// The samples of the two topics have no key in common.
func TestSpellingsAreToldApart(t *testing.T) {
	forms := []string{
		`{"a":%d,"b":"%s"}`, `{"a": %d, "b": "%s"}`, `{"b":"%[2]s","a":%[1]d}`, `{"b": "%[2]s", "a": %[1]d}`,
		`{"A":%d,"B":"%s"}`, `{"a":%d.0,"b":"%s"}`, "{\n\t\"a\" : %d,\n\t\"b\" : \"%s\"\n}",
		`{"schema":{"name":"orders"},"payload":{"a":%d,"b":"%s"}}`, `{"schema":{"name":"users"},"payload":{"a":%d,"b":"%s"}}`,
		"\x00\x00\x00\x00\x01" + `{"a":%d,"b":"%s"}`, "\x00\x00\x00\x00\x02" + `{"a":%d,"b":"%s"}`,
	}
	sample := func(topic, with, form string, from int) PartitionCheck {
		p := PartitionCheck{Topic: topic, With: []string{with}}
		for i := from; i < from+20; i++ {
			text := strings.Repeat("é: x", i%7)
			p.Spelling.Count(fmt.Appendf(nil, form, i*i, text), fmt.Appendf(nil, forms[0], i*i, text))
		}
		return p
	}
	for _, x := range forms {
		for _, y := range forms {
			for subject, second := range map[string]PartitionCheck{
				"keys of topics l and r": sample("r", "l", y, 100), "keys of topic l": sample("l", "r", y, 100),
			} {
				got := KeyNotices([]PartitionCheck{sample("l", "r", x, 0), second})
				if x == y && len(got) > 0 || x != y && (len(got) != 1 || got[0].Subject != subject) {
					t.Errorf("%q and %q: %+v", x, y, got)
				}
			}
		}
	}
}

func TestEscapesAreASpelling(t *testing.T) {
	l, r := PartitionCheck{Topic: "l", With: []string{"r"}}, PartitionCheck{Topic: "r", With: []string{"l"}}
	l.Spelling.Count([]byte(`"a"`), []byte(`"a"`))
	r.Spelling.Count([]byte(`"b"`), []byte(`"b"`))
	r.Spelling.Count([]byte(`"\u00e9"`), []byte(`"é"`))
	if got := KeyNotices([]PartitionCheck{l, r}); len(got) != 1 || !strings.Contains(got[0].Remedy, "the Topic of r;") {
		t.Errorf("one side escapes: %+v", got)
	}
	l.Spelling.Count([]byte(`"\u00fc"`), []byte(`"ü"`))
	if got := KeyNotices([]PartitionCheck{l, r}); len(got) > 0 {
		t.Errorf("both sides escape: %+v", got)
	}
}

func FuzzSpelling(f *testing.F) {
	f.Add([]byte(`{"a" : 1}`), []byte(`{"a":1}`))
	f.Add([]byte(`":`), []byte(`:`))
	f.Add([]byte("\x00\x00\x00\x00\\"), []byte("\x00\x00\x00\x00\x01"))
	f.Fuzz(func(t *testing.T, key, own []byte) {
		var s Spelling
		s.Count(key, own)
		s.Count(key, own)
		if s.IsMixed() || len(key) > 0 && s.isOwn() != (string(key) == string(own)) {
			t.Errorf("%q for %q: %+v", key, own, s)
		}
	})
}
