package topology

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// declaredSerde returns the serde that NewTopic was given.
//
//go:noinline
func (s *outside[T]) declaredSerde() any { return s.declared.s }

// checkSerdes implements graph.Reading.CheckSerdes.
func (t *topicSpec) checkSerdes(key, value graph.Sent) error {
	if err := t.outsideKey.checkSent("key", key); err != nil {
		return err
	}
	return t.outsideValue.checkSent("value", value)
}

func (s *onDemand) checkSent(part string, sent graph.Sent) error {
	codec, ok := sent.Codec.(interface{ declaredSerde() any })
	if !ok || sent.Bytes == nil || serde.Same(codec.declaredSerde(), s.declared.s) {
		return nil
	}
	theirs, own := formatOf(codec.declaredSerde()), formatOf(s.declared.s)
	if !s.writesOtherBytes(sent, theirs, own) {
		return nil
	}
	return fmt.Errorf("the %s serde %s writes other bytes than the topology's, which is %s; "+
		"send with the Topic that the topology reads", part, theirs, own)
}

// formatOf returns the name of a serde. serde.Optional changes no bytes.
func formatOf(s any) string {
	name := serde.Name(s)
	if inner, ok := strings.CutPrefix(name, "optional("); ok {
		return strings.TrimSuffix(inner, ")")
	}
	return name
}

// writesOtherBytes takes the formats of the caller's serde and of s.
func (s *onDemand) writesOtherBytes(sent graph.Sent, theirs, own string) bool {
	given := s.asOwnType(sent.Given)
	isNumber := func(name string) bool { return strings.HasPrefix(name, "int") || strings.HasPrefix(name, "float") }
	isKnown := func(name string) bool { return isKnownFormat(name) || isNumber(name) }
	switch {
	case theirs == "bytes" || own == "bytes" || own == "none":
		return false
	case theirs == "uuid" && own == "string": // a UUID is written as text
		return false
	case theirs == own: // the order of JSON members changes no value, but it moves a key to another partition
		return s.at.Key && !hasSchema(own) && s.encodesOtherwise(given, sent.Bytes)
	case !isKnown(theirs) || !isKnown(own): // a serde of the user may well write the bytes of another one
		return given != nil && s.encodesOtherwise(given, sent.Bytes)
	}
	// One side may deal in the text of what is a struct to the other.
	sendsText := theirs == "string" && !isNumber(own)
	readsText := own == "string" && theirs == "json" && !s.at.Key
	return given != nil || !sendsText && !readsText
}

// asOwnType returns a pointer to the type that s encodes, or nil if given points to another one. It
// adds or removes the pointer of serde.Optional.
func (s *onDemand) asOwnType(given any) any {
	p := reflect.ValueOf(given)
	switch own := s.declared.typ.Of; p.Type().Elem() {
	case own:
		return given
	case reflect.PointerTo(own):
		return p.Elem().Interface()
	}
	if p.Type() != s.declared.typ.Of {
		return nil
	}
	optional := reflect.New(p.Type())
	optional.Elem().Set(p)
	return optional.Interface()
}

// encodesOtherwise reports whether s has other bytes for given, or if that is nil, for what it
// decodes. It returns false if s fails, because the serde of a source need not encode.
func (s *onDemand) encodesOtherwise(given any, sent []byte) bool {
	var panicked error
	defer current.Catch(&panicked)
	if given == nil {
		given = reflect.New(s.declared.typ.Of).Interface()
		if s.decode(sent, nil, given) != nil {
			return false
		}
	}
	own, err := s.encode(given)
	return err == nil && !bytes.Equal(own, sent)
}
