package exactlyonce

import "github.com/twmb/franz-go/pkg/kerr"

func (d *Driver) mayVanish(topic string) bool {
	return d.cfg.MayVanish != nil && d.cfg.MayVanish(topic)
}

// hasVanished reports whether the error code of an offset is one that Config.MayVanish allows.
func (d *Driver) hasVanished(topic string, code int16) bool {
	return (code == kerr.UnknownTopicOrPartition.Code || code == kerr.UnknownTopicID.Code ||
		code == kerr.TopicAuthorizationFailed.Code) && d.mayVanish(topic)
}
