package setup

import (
	"errors"
	"log/slog"
	"maps"

	"github.com/kolkstreams/kolk"
)

// offline are the settings that decide an application's topics and results.
var offline = []string{"application", "memory", "max.ahead", "close.idle", "transaction.timeout", "replication.factor",
	"on.decode.error", "on.process.error", "on.produce.error"}

// LoadOffline is Load for work without the cluster, on a machine that may lack its secrets. The
// result names no server and no directory. Errors of other settings are only logged, to c.Logger.
func LoadOffline(c kolk.Config, from Sources) (kolk.Config, error) {
	c = kolk.Config{Application: c.Application, Memory: c.Memory, MaxAhead: c.MaxAhead, CloseIdle: c.CloseIdle,
		TransactionTimeout: c.TransactionTimeout, InternalTopics: c.InternalTopics, OnDecodeError: c.OnDecodeError,
		OnProcessError: c.OnProcessError, OnProduceError: c.OnProduceError, Logger: c.Logger, Hooks: c.Hooks}
	l := newLoader(slog.New(slog.DiscardHandler))
	maps.Copy(l.topic, c.InternalTopics.Config)
	l.read(from)
	for _, err := range l.faults {
		c.Logger.Warn("going on without these settings", "error", err)
	}
	l.faults, c.InternalTopics.Config = nil, l.topic
	for _, name := range offline {
		if v := l.get(name); v.isSet() {
			l.check(v, byName[name].apply(&c, v))
		}
	}
	return c, errors.Join(l.faults...)
}
