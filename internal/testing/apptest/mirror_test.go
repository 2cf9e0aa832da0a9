//go:build scenarios

package apptest

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// On a mirror, the changelog is another topic with the same records, and the offsets are older.
func TestMirroredChangelogIsNotCalledDeleted(t *testing.T) {
	t.Parallel()
	withIncident(t, counting(), func(x *incident) {
		const log = "app-counts-changelog"
		synced, err := x.Admin.FetchOffsets(x.T.Context(), "app")
		x.OK(err)
		x.send("a")
		x.run()
		rows := x.Read(log)
		x.deleteTopics(log)
		x.Client.PurgeTopicsFromClient(log)
		x.Create(log, 1, "cleanup.policy", "compact")
		x.SendN(len(rows), func(i int) *kgo.Record {
			return &kgo.Record{Topic: log, Key: rows[i].Key, Value: rows[i].Value, Timestamp: rows[i].Timestamp}
		})
		x.OK(x.Admin.CommitAllOffsets(x.T.Context(), "app", synced.Offsets()))

		err = x.refused("mirror", "count twice", "savepoint", "#fail-over-to-another-cluster")
		if strings.Contains(err.Error(), "deleted") {
			x.T.Error(err)
		}
		x.accept("a copied changelog")
		if h := x.run(); !noticeSays(h, "count twice") || noticeSays(h, "lacks what it had") {
			x.T.Errorf("notices: %v", h.Notices)
		}
	})
}
