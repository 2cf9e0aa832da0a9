package manual

import "github.com/kolkstreams/kolk/sqlsink"

var _ = func() sqlsink.UpsertConfig {
	config := sqlsink.UpsertConfig{Table: "hourly", Key: []string{"customer", "window_start"}, NoSessions: true}
	return config
}
