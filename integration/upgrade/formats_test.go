package upgrade

import (
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// useRegistry adds state in the formats of a schema registry to the application.
func (r *run) useRegistry() {
	fake := srfake.New()
	r.t.Cleanup(fake.Close)
	r.args = append(r.args, "-registry", fake.URL())
}

// checkFormats compares the results of each format with those of plain strings, and returns the
// rest of the output.
func (r *run) checkFormats(output []string) []string {
	results := make(map[string][]string)
	output = slices.DeleteFunc(output, func(line string) bool {
		line, ok := strings.CutPrefix(line, "format ")
		if format, result, _ := strings.Cut(line, " "); ok {
			results[format] = append(results[format], result)
		}
		return ok
	})
	for _, format := range []string{"avro-record", "avro-bytes", "protobuf", "json-schema"} {
		if diff := cmp.Diff(results["plain"], results[format]); diff != "" || len(results[format]) == 0 {
			r.t.Errorf("%s has %d results (-plain +got):\n%s", format, len(results[format]), diff)
		}
	}
	return output
}
