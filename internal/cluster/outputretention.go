package cluster

// OutputRetention returns the age in ms at which brokers may delete a record that kolk writes to a
// topic. It is 0 if there is no such age, or if it is unknown. It is also 0 for changelogs, whose
// retention kolk raises as needed.
func (t *Topics) OutputRetention(topic string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, isChangelog := t.logs[topic]; isChangelog {
		return 0
	}
	return t.retention[topic]
}

// retentionByRecordTime returns retention.ms if it counts from the producer's timestamp, or else 0.
func retentionByRecordTime(s Settings) (ms int64) {
	isNeverDeleted := s.Policy.IsKnown && !s.Deletes
	if s.HasAppendTime || isNeverDeleted {
		return 0
	}
	return max(s.RetentionMs.Or(0), 0)
}
