//go:build scenarios

package text

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"
)

func readRows(r io.Reader) (out string) {
	for l, err := range Lines(r) {
		var row Row
		if err == nil {
			err = l.Unmarshal(&row)
		}
		if err != nil {
			return out + err.Error()
		}
		out += fmt.Sprintf("%d:%s@%d ", l.Number, row.Key, row.Time.UnixMilli())
	}
	return out
}

func TestFilesOfAllSystemsAreReadAlike(t *testing.T) {
	const clean = `{"key":"ä😀","time":5}` + "\n\n \t\n" + `{"Key":2,"time":"1970-01-01 01:00:01+01"}` + "\n"
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	little, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(crlf)
	big, _ := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(clean)
	for _, file := range []string{clean, crlf, little, big, "\ufeff" + crlf, strings.TrimSpace(clean),
		strings.ReplaceAll(clean, "\n", "\r"), strings.ReplaceAll(clean, "{", "\ufeff{")} {
		if got := readRows(strings.NewReader(file)); got != `1:"ä😀"@5 4:2@1000 ` {
			t.Errorf("%q: %s", file, got)
		}
	}
}

func TestBadLinesAreNamed(t *testing.T) {
	for line, want := range map[string]string{
		`[{}]`: "it begins an array", `a b`: `"a b" is no JSON object`, `{`: "it ends before",
		"{\"key\":\"\xe4\"}": "it is not UTF-8", "{\x00}\x00": "it is not UTF-8", `{},`: "invalid JSON at byte 3",
		`{"time":1772388000}`: `"time": the time 1772388000 looks like seconds`,
		`{"kye":1}`:           `"kye": unknown`, `{"time":"2026-01-01"}`: `"time": "2026-01-01" is no time with a zone`,
		strings.Repeat("x", MaxLine+1): "it is longer than 16 MiB", strings.Repeat("x", MaxLine): `"xxx`,
	} {
		if got := readRows(strings.NewReader("\ufeff\r\n" + line + "\r\n")); !strings.HasPrefix(got, "line 2: "+want) {
			t.Errorf("%.30q: %s, want %s", line, got, want)
		}
	}
}

func FuzzLines(f *testing.F) {
	f.Add("{\"key\":1}\r\n\r\r\n{\"time\":7}\r\n{")
	f.Fuzz(func(t *testing.T, file string) {
		whole, bytewise := readRows(strings.NewReader(file)), readRows(iotest.OneByteReader(strings.NewReader(file)))
		if whole != bytewise {
			t.Errorf("%q at once, %q byte by byte", whole, bytewise)
		}
	})
}
