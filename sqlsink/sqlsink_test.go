package sqlsink_test

import (
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// The tests with a database are in integration/sqlsink.

func TestNewRefusesNamesThatCouldChangeAStatement(t *testing.T) {
	_, err := sqlsink.New(nil, topology.NewTopic("it's", serde.String(), serde.String()),
		sqlsink.Config[string, string]{Name: "it's", OffsetsTable: "a; b", Delete: "DELETE", Timeout: 15})
	for _, want := range []string{"database", "topic", "Name", "Statement", "DeleteArgs", "OffsetsTable", "Timeout"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not named: %v", want, err)
		}
	}
}
