package shell

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestBashReadsEachWordAsItWas(t *testing.T) {
	words := []string{"", "a/3@7", "a b", "it's", `"$(echo x)"`, "`echo x`", "=1+1", "~", "*", "#", "a;b", "!!", `\`,
		"\x1b[2J'\\", "a\nb", "\xff1", "é\u202e", "{a,b}"}
	line := Command(append([]string{"printf", `%s\0`}, words...)...)
	if strings.ContainsFunc(line, Acts) {
		t.Errorf("%q has a control character", line)
	}
	if !tier.IsLong() { // the short form needs only Go
		return
	}
	out, err := exec.Command("bash", "-c", line).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
		t.Errorf("%s gives %q, %v", line, got, err)
	}
}

func TestControlCharactersAreShown(t *testing.T) {
	const text = "é\x1b]0;x\a\r\u009b\xff\u202e\n"
	const want = `é\x1b]0;x\a\r\u009b\xff\u202e`
	if got := Line(text); got != want+`\n` {
		t.Errorf("Line gives %q", got)
	}
	if got := Lines(text); got != want+"\n" {
		t.Errorf("Lines gives %q", got)
	}
}
