package upgrade

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/kolkstreams/kolk/internal/testing/everystate/formats"
)

// useRegistry adds state in the formats of a schema registry to the application.
func (r *run) useRegistry() *srfake.Registry {
	fake := srfake.New()
	r.t.Cleanup(fake.Close)
	r.args = append(r.args, "-registry", fake.URL())
	return fake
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
	mode := r.repeats()
	if mode == repeatedRecords { // each format has its own repartition topic, and so its own repeats
		for format, lines := range results {
			results[format] = eventsOf(lines)
		}
	}
	want := results["plain"]
	if mode != noRepeats {
		want = slices.Compact(want)
	}
	for _, format := range slices.Concat(formats.Names, formats.OneOfNames) {
		if diff := mode.diff(want, results[format]); diff != "" || len(results[format]) == 0 {
			r.t.Errorf("%s has %d results (-plain +got):\n%s", format, len(results[format]), diff)
		}
	}
	return output
}

var event = regexp.MustCompile(`[abc](\d+|-late|-kill|-end)`)

// eventsOf returns each key with each distinct event of its longest concatenation, sorted.
func eventsOf(results []string) (events []string) {
	longest := make(map[string]string)
	for _, line := range results {
		key, value, _ := strings.Cut(line, " ")
		if len(value) > len(longest[key]) {
			longest[key] = value
		}
	}
	for key, value := range longest {
		for _, e := range event.FindAllString(value, -1) {
			events = append(events, key+" "+e)
		}
	}
	slices.Sort(events)
	return slices.Compact(events)
}

func TestEventsIgnoreRepeatsButNotLostState(t *testing.T) {
	got := eventsOf([]string{"A a1", "A a1a1", "A a1a1b-late", "B a3", "B b15"})
	if want := []string{"A a1", "A b-late", "B b15"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
