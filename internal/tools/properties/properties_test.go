package properties

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func TestLinesKeepTheirNumbers(t *testing.T) {
	got := Parse("# c\\\r\na = 1\\\r\n  2\\\\\r\n\r\nb x=y\nc:\\")
	if want := []Property{{2, "a", `12\\`, true, false}, {5, "b", "x=y", false, false}, {6, "c", "", true, true}}; !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}

func FuzzProperties(f *testing.F) {
	for _, s := range []string{"a=b\\\n c", "\xff\xfea", "😀é\\u12", "\\", "=\xe9\n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, p := range Parse(text) {
			if value, _ := Unescape(p.Value); utf8.ValidString(text) && !utf8.ValidString(p.Name+value) {
				t.Errorf("%+v is no text", p)
			}
		}
		var escaped strings.Builder
		for _, u := range utf16.Encode([]rune(text)) {
			fmt.Fprintf(&escaped, "\\u%04x\\\r\n ", u)
		}
		if got, err := Unescape(Parse("a=" + escaped.String())[0].Value); got != string([]rune(text)) || err != nil {
			t.Errorf("%q, %v", got, err)
		}
	})
}

func FuzzJAAS(f *testing.F) {
	for _, s := range []string{`M required a="b" c='d';`, `M required a="`, "\\\n;"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if module, _, err := JAAS(text); (module == "") == (err == nil) {
			t.Errorf("%q, %v", module, err)
		}
		_, got, err := JAAS(`M required a="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `" b=c;`)
		if len(got) != 2 || got[0].Value != text {
			t.Errorf("%+v, %v", got, err)
		}
	})
}
