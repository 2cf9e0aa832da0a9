package output

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

func TestUsersTextStaysText(t *testing.T) {
	keys := []string{"=1+1", "-5", "-5+A1", "a;@b", `"<b>`, "\x1b[2J\n\u009b"}
	for format, want := range map[Format]string{
		Text: "KEY              N\n=1+1             0\n-5               1\n-5+A1            2\na;@b             3\n" +
			"\"<b>             4\n\\x1b[2J\\n\\u009b  5\nend\\a\n",
		CSV:  "key,n\n'=1+1,0\n-5,1\n'-5+A1,2\na;'@b,3\n\"\"\"<b>\",4\n\\x1b[2J\\n\\u009b,5\n",
		JSON: "[\n  \"=1+1\",\n  \"-5\",\n  \"-5+A1\",\n  \"a;@b\",\n  \"\\\"<b>\",\n  \"\\u001b[2J\\n\\u009b\"\n]\n",
	} {
		var out strings.Builder
		p := &Printer{Format: format, Stdout: &out, Stderr: io.Discard}
		err := p.Result(keys, func() {
			table := p.Table("key", "n")
			for i, key := range keys {
				raw, _ := json.Marshal(key)
				table.Row(json.RawMessage(raw), i)
			}
			table.End()
			p.Say("end%s", "\a")
		})
		if err != nil || out.String() != want {
			t.Errorf("%s: %v, got\n%swant\n%s", format, err, &out, want)
		}
	}
}

func TestLongTableHasEachRowOnce(t *testing.T) {
	for _, n := range []int{pageRows - 1, 2*pageRows + 1} {
		var out strings.Builder
		table := (&Printer{Format: Text, Stdout: &out}).Table("n")
		for i := range n {
			table.Row(i)
		}
		table.End()
		if got := strings.Count(out.String(), "\n"); got != n+1 {
			t.Errorf("%d rows give %d lines", n, got)
		}
	}
}

func TestIncompleteOutputIsAnError(t *testing.T) {
	r, w := io.Pipe()
	r.Close()
	p := &Printer{Format: Text, Stdout: w}
	if err := p.Result(nil, func() { p.Say("a") }); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}

func TestProgress(t *testing.T) {
	for isBar, want := range map[bool]string{
		false: "copy 50%, 10s left\n",
		true:  "\rcopy [#####               ] 25%, 15s left\x1b[K\rcopy [##########          ] 50%, 10s left\x1b[K\r\x1b[K",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			b := (&Printer{Stderr: &out}).Progress("copy")
			b.isBar = isBar
			for done := range int64(3) {
				b.Set(done, 4)
				<-time.After(5 * time.Second)
			}
			b.End()
			if out.String() != want {
				t.Errorf("got %q, want %q", &out, want)
			}
		})
	}
}

func TestProgressEstimatesOnlyFromEnoughWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		b := (&Printer{Stderr: &out}).Progress("copy")
		for _, step := range []struct{ seconds, done int64 }{
			{10, 6},   // after a long preparation
			{10, 26},  // a slow beginning
			{10, 506}, // 500 in 20 s
			{10, 0},   // a second pass
			{60, 10},  // slow for long
		} {
			<-time.After(time.Duration(step.seconds) * time.Second)
			b.Set(step.done, 1000)
		}
		if want := "copy 0%\ncopy 2%\ncopy 50%, 20s left\ncopy 0\ncopy 1%, 1h39m0s left\n"; out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	})
}

func TestReadableLogHasNoControlCharacters(t *testing.T) {
	var out strings.Builder
	log := Logger(&out, zerolog.InfoLevel, true)
	log.Debug("hidden")
	log.Info("a\x1b", "n", 3, "keys", []string{"\u009b"}, "error", errors.New("b\x1b"))
	if _, got, _ := strings.Cut(out.String(), " "); got != `INF a\x1b error="b\x1b" keys=["\u009b"] n=3`+"\n" {
		t.Errorf("got %q", got)
	}
}
