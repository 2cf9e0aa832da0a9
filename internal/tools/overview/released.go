package overview

import (
	"regexp"

	"github.com/kolkstreams/kolk/internal/notice"
)

// releasedWords tells the kind of a notice by "subject: problem". Builds up to 598abfd send no
// kind. They do not change, so this table gets no new row. The first match counts.
var releasedWords = []struct {
	kind  notice.Kind
	words *regexp.Regexp
}{
	{notice.Brokers, regexp.MustCompile(`^brokers: `)},
	{notice.Outage, regexp.MustCompile(`^serdes of `)},
	{notice.Hang, regexp.MustCompile(`^functions of the topology: `)},
	{notice.OverBound, regexp.MustCompile(`^[^:]*: it has more than twice the`)},
	{notice.HotKey, regexp.MustCompile(`^task \S+: \S+ % of its records have the key`)},
	{notice.StalledRestore, regexp.MustCompile(`^[^:]*: the (restore of store|copy of partition)`)},
	{notice.Skipped, regexp.MustCompile(`^operator .*, reason skipped: `)},
	{notice.Dropped, regexp.MustCompile(`^operator `)},
	{notice.Marker, regexp.MustCompile(`^transactions? |^input[^:]*: a transaction `)}, // for its command
}

// releasedPlaces finds the node, the store and the task in a subject.
var releasedPlaces = regexp.MustCompile(
	`^(?:operator (\S+))?(?:.*?\b(?:store|global table) ([\w.-]+))?(?:.*?\btask (\d+_\d+))?`)

// ofRelease completes a notice without a kind. It stays without one if it is a plain warning.
func ofRelease(n notice.Notice) notice.Notice {
	at := releasedPlaces.FindStringSubmatch(n.Subject)
	n.Node, n.Store, n.Task = at[1], at[2], at[3]
	for _, r := range releasedWords {
		if n.Kind == "" && r.words.MatchString(n.Subject+": "+n.Problem) {
			n.Kind = r.kind
		}
	}
	return n
}
