//go:build scenarios

package verbs_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestDescribeKeepsAPatternText(t *testing.T) {
	t.Parallel()
	b := offlineBinary(t, func() *topology.Builder {
		b, text := topology.NewUnordered(), serde.String()
		b.StreamMatching(topology.NewTopic("in", text, text), "`\"<b>#1;\n%%\x1b", 1).To(topology.NewTopic("out", text, text))
		return b
	})
	for format, want := range map[string]string{
		"text":    "Sink: out-sink (topic: out)",
		"dot":     `\"<b>#1;\n%%\x1b"]`,
		"Mermaid": `(["#96;#quot;&lt;b&gt;#35;1;#92;n#37;#37;\x1b"])`,
		"json":    `"id": "topic:out"`,
	} {
		if o := b.ok("describe", "--format", format).says(want); strings.Contains(o.stdout, "\x1b") {
			t.Errorf("%s has an escape: %q", format, o.stdout)
		}
	}
	b.ok("describe", "-o", "json").says(`"edges"`)
	b.exits(verbs.Usage, "describe", "-o", "csv").says("give --format text")
	b.ok("topics").says(`\x1b input pattern 1`, "need the ACLs of an input")
}
