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
	w.RefuseTopicSettings(func(name, _ string) bool { return !slices.Contains(allowed, name) })
}

// RefuseTopicSettings makes the broker refuse each request that sets such a value.
func (w *World) RefuseTopicSettings(isRefused func(name, value string) bool) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics, kmsg.IncrementalAlterConfigs}, Err: kerr.InvalidConfig,
		Count: -1, When: func(req kmsg.Request) bool { return hasSetting(req, isRefused) }})
}

// hasSetting reports whether a request sets a value that matches.
func hasSetting(req kmsg.Request, matches func(name, value string) bool) (has bool) {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		for _, t := range req.Topics {
			for _, c := range t.Configs {
				has = has || c.Value != nil && matches(c.Name, *c.Value)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range req.Resources {
			for _, c := range r.Configs {
				has = has || c.Value != nil && matches(c.Name, *c.Value)
			}
		}
	}
	return has
}

// IgnoreTopicSettings makes the broker accept some settings, but neither keep nor report them.
func (w *World) IgnoreTopicSettings(ignored ...string) {
	w.rewrite(kmsg.CreateTopics, func(req kmsg.Request) {
		topics := req.(*kmsg.CreateTopicsRequest).Topics
		for i, t := range topics {
			topics[i].Configs = slices.DeleteFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return slices.Contains(ignored, c.Name)
			})
		}
	})
	w.rewrite(kmsg.IncrementalAlterConfigs, func(req kmsg.Request) {
		resources := req.(*kmsg.IncrementalAlterConfigsRequest).Resources
		for i, r := range resources {
			resources[i].Configs = slices.DeleteFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
				return slices.Contains(ignored, c.Name)
			})
		}
	})
}

// DefaultTopicSetting gives a value to the topics that are created without that setting.
func (w *World) DefaultTopicSetting(name, value string) {
	w.rewrite(kmsg.CreateTopics, func(req kmsg.Request) {
		topics := req.(*kmsg.CreateTopicsRequest).Topics
		for i, t := range topics {
			if !slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == name }) {
				topics[i].Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
			}
		}
	})
}
