//go:build scenarios

package worker

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/report"
)

func TestHotKeyIsQuotedOnlyIfItCannotBePrinted(t *testing.T) {
	for key, want := range map[string]string{"Köln": `Köln`, "": `""`, "a\n\x1b": `"a\n\x1b"`, "\xff": `"\xff"`} {
		got := hotNotice("0_0", report.HotKey{Key: strconv.Quote(key), Topic: "in"}, false).Problem
		if !strings.Contains(got, "the key "+want+" of") {
			t.Errorf("%q lacks the key %s", got, want)
		}
	}
}
