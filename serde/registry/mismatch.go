package registry

import "fmt"

// MismatchError means that a schema in the registry does not fit a serde.
type MismatchError struct {
	Topic      string
	Key        bool
	Type       string // the Go type
	Subject    string
	Version    int    // 0 if the subject has no schema
	Registered string // text of that version
	Own        string // text of the schema of the Go type
	Err        error  // the reason, which names the field
	Remedy     string
}

// Error returns all fields as one message.
func (e *MismatchError) Error() string {
	what := "values"
	if e.Key {
		what = "keys"
	}
	at := "subject " + e.Subject
	if e.Version > 0 {
		at = fmt.Sprintf("version %d of subject %s", e.Version, e.Subject)
	}
	s := fmt.Sprintf("schema of the %s of topic %s, type %s: %s: %v: %s; schema of the type: %s",
		what, e.Topic, e.Type, at, e.Err, e.Remedy, e.Own)
	if e.Registered != "" {
		s += "; registered schema: " + e.Registered
	}
	return s
}

// Unwrap returns the reason.
func (e *MismatchError) Unwrap() error { return e.Err }
