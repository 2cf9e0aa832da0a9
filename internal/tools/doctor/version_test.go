package doctor

import "testing"

func TestABrokerWithTopicIDsIsNotReportedAsOlder(t *testing.T) {
	for guess, want := range map[string]string{
		"between v1.0 and v1.1": "at least v2.8",
		"v2.7":                  "at least v2.8",
		"v2.8":                  "v2.8",
		"at least v4.1":         "at least v4.1",
	} {
		if got := plausibleVersion(guess); got != want {
			t.Errorf("%q: got %q, want %q", guess, got, want)
		}
	}
}
