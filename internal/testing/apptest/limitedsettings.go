package apptest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LimitTopicSettings makes the broker refuse all other settings of a topic, as hosted brokers do.
// The refusal does not name the setting.
func (w *World) LimitTopicSettings(allowed ...string) {
	isRefused := func(name string) bool { return !slices.Contains(allowed, name) }
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics, kmsg.IncrementalAlterConfigs}, Err: kerr.InvalidConfig,
		Count: -1, When: func(req kmsg.Request) bool { return slices.ContainsFunc(settingsOf(req), isRefused) }})
}

// settingsOf returns the names of the settings that a request sets.
func settingsOf(req kmsg.Request) (names []string) {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		for _, t := range req.Topics {
			for _, c := range t.Configs {
				names = append(names, c.Name)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range req.Resources {
			for _, c := range r.Configs {
				names = append(names, c.Name)
			}
		}
	}
	return names
}
