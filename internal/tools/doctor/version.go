package doctor

import "regexp"

var beforeTopicIDs = regexp.MustCompile(`\bv([01]\.|2\.[0-7]\b)`)

// plausibleVersion corrects the client's guess for a broker that has topic ids. Brokers that
// implement only a part of Kafka's protocol can look much older than they are.
func plausibleVersion(guess string) string {
	if beforeTopicIDs.MatchString(guess) {
		return "at least v2.8"
	}
	return guess
}
