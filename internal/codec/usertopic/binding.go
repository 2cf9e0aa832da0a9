package usertopic

import "errors"

// Encoding settles the few cases in which 96d1b14 and Confluent's Java serdes disagree.
type Encoding uint8

// The encodings.
const (
	// Either reads both. It writes values as Confluent does, and keys as 96d1b14 did. Bytes that
	// have a meaning in both keep that of 96d1b14.
	Either Encoding = iota
	Confluent
	Legacy
)

// ChooseEncoding is the remedy where Either is not enough.
const ChooseEncoding = "give the serde registry.ConfluentEncoding if the topic is shared with Confluent's Java " +
	"serdes, or registry.LegacyEncoding if it has records of kolk 0.2.0 (docs/formats.md)"

// Binding is what a format of a schema registry knows of its topic.
type Binding struct {
	Topic    *Topic // takes notices; nil if Owned
	State    *Topic // takes notices if Owned
	Key      bool
	Owned    bool // a changelog or a repartition topic
	Encoding Encoding
}

// ErrSchema marks the error of a schema that no Go type can read.
var ErrSchema = errors.New("cannot parse the schema")
