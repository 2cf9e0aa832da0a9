package usertopic

import "errors"

// Encoding settles the few cases in which release 0.2.0 and Confluent's Java serdes disagree.
type Encoding uint8

// The encodings.
const (
	// Unchosen is Confluent's encoding, but the program has not said so. So a format reports its
	// KeyChanges, and refuses a record that it cannot tell from one in the other encoding.
	Unchosen Encoding = iota
	Confluent
	Legacy
)

// Binding is what a format of a schema registry knows of its topic.
type Binding struct {
	Topic    *Topic // takes notices; nil if Owned
	State    *Topic // takes notices if Owned
	Key      bool
	Owned    bool // a changelog or a repartition topic
	Encoding Encoding

	// Changes takes the KeyChanges of the topic with the name KeysOf. It is nil for values, and if
	// an encoding is chosen.
	Changes *KeyChanges
	KeysOf  string
}

// NoteKeyChange is called for a schema whose keys differ between the encodings.
func (b Binding) NoteKeyChange(change KeyChange) {
	if b.Changes != nil {
		change.Topic = b.KeysOf
		b.Changes.add(change)
	}
}

// ErrSchema marks the error of a schema that no Go type can read.
var ErrSchema = errors.New("cannot parse the schema")
