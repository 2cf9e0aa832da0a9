package topology

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/serde"
)

// JSONTopic describes a topic whose keys are plain strings, without quotes, and whose values are
// JSON. It is short for NewTopic(name, serde.String(), serde.JSON[V]()). JSON has only the exported
// fields of a struct.
//
//go:noinline
func JSONTopic[V any](name string) Topic[string, V] {
	return NewTopic(name, serde.String(), serde.JSON[V]())
}

// DefaultJSON makes JSON the serde of every type that has no other: none from its topic, WithKey,
// WithValue or Default, and no built-in one. So string, int64 and float64 keep their built-in
// serdes, while int has none and becomes JSON. Call it before any declaration. It stores what
// Default(serde.JSON[T]()) stores, so an application can change between the two and keep its state.
//
// It leaves out types that would not survive a round trip, such as those with an unexported field,
// an interface, or two fields of the same name. If such a type needs a serde, Build reports the
// field. A JSON serde that you give yourself may also have a field of type any or with the tag
// json:"-", and a Protobuf message without a oneof.
func (b *Builder) DefaultJSON() {
	if b.open("DefaultJSON"); b.built == nil {
		b.defaultsToJSON = true
	}
}

// serdeRemedy says what to do about a type without a serde.
func (b *Builder) serdeRemedy(t reflect.Type) string {
	const register = "register one with Builder.Default"
	switch lost := lostInJSON(t, false); {
	case lost == "":
		return "call Builder.DefaultJSON, or " + register
	case b.defaultsToJSON:
		return "DefaultJSON leaves it out, because " + lost + ": change the type, or register a serde with Builder.Default"
	}
	return register
}

// lostInJSON says why the values of a type would not come back whole from JSON, or returns "".
// isChosen says that the user has chosen JSON for this type. Then only a certain loss counts that
// the user has not declared.
func lostInJSON(t reflect.Type, isChosen bool) (lost string) {
	nodes := shape.Of(t).Nodes
	for _, n := range nodes {
		switch t := n.Go; {
		case t.Kind() == reflect.Interface:
			if !isChosen || t.NumMethod() > 0 {
				lost = fmt.Sprintf("JSON does not say which type is in the interface %v", t)
			}
		case marshals(t) != unmarshals(t) && !isChosen:
			lost = fmt.Sprintf("%v has only one of a marshaler and an unmarshaler", t)
		case marshals(t) && unmarshals(t):
			lost = lostByEmbedding(t, isChosen)
		case t.Kind() == reflect.Struct:
			lost = lostField(t, isChosen, make(map[string]bool), nil)
		case marshals(t) || unmarshals(t): // the other half may be right as it is
		case n.Kind == "custom", // without marshalers: a function, a channel or a complex number
			t.Kind() == reflect.Map && slices.Contains([]string{"object", "list", "bool"}, nodes[n.Key].Kind):
			lost = fmt.Sprintf("JSON cannot hold a %v", t)
		}
		if lost != "" {
			break
		}
	}
	return lost
}

func marshals(t reflect.Type) bool {
	return slices.ContainsFunc(marshalers, reflect.PointerTo(t).Implements)
}

func unmarshals(t reflect.Type) bool {
	return slices.ContainsFunc(unmarshalers, reflect.PointerTo(t).Implements)
}

var (
	marshalers = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender]()}
	unmarshalers = []reflect.Type{reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[json.UnmarshalerFrom](),
		reflect.TypeFor[encoding.TextUnmarshaler]()}
)

// lostByEmbedding finds a struct that may have inherited its marshaler, as from a time.Time.
func lostByEmbedding(t reflect.Type, isChosen bool) string {
	if t.Kind() != reflect.Struct || t.NumField() < 2 {
		return ""
	}
	for f := range t.Fields() {
		if f.Anonymous && marshals(withoutPointer(f.Type)) && (!isChosen || writesOnly(t, f)) {
			return fmt.Sprintf("%v embeds %v, whose marshaler writes no other field", t, f.Type)
		}
	}
	return ""
}

// writesOnly reports whether the zero t has the JSON of its field f alone. Reflection cannot tell
// an inherited marshaler from the struct's own.
func writesOnly(t reflect.Type, f reflect.StructField) (isSame bool) {
	defer func() { _ = recover() }() // the user's marshaler may never get a zero value otherwise
	whole, part := reflect.New(t), reflect.New(withoutPointer(f.Type))
	if f.Type.Kind() == reflect.Pointer {
		whole.Elem().FieldByIndex(f.Index).Set(part)
	}
	a, errWhole := json.Marshal(whole.Interface())
	b, errPart := json.Marshal(part.Interface())
	return errWhole == nil && errPart == nil && bytes.Equal(a, b)
}

// isProtobufInternal reports whether f is one of the fields that protoc adds to each message.
func isProtobufInternal(t reflect.Type, f reflect.StructField) bool {
	_, isMessage := reflect.PointerTo(t).MethodByName("ProtoReflect")
	return isMessage && slices.Contains([]string{"state", "sizeCache", "unknownFields"}, f.Name)
}

// lostField finds a field that JSON does not write. outer are the structs that embed t, and names
// the members of their object so far.
func lostField(t reflect.Type, isChosen bool, names map[string]bool, outer []reflect.Type) string {
	if slices.Contains(outer, t) {
		return fmt.Sprintf("%v embeds itself", t)
	}
	for f := range t.Fields() {
		tag, inner := strings.Split(f.Tag.Get("json"), ","), withoutPointer(f.Type)
		switch name := cmp.Or(tag[0], f.Name); {
		case f.Name == "_":
		case isChosen && (f.Tag.Get("json") == "-" || isProtobufInternal(t, f)):
		case f.Tag.Get("json") == "-":
			return fmt.Sprintf(`the field %s of %v has the tag json:"-"`, f.Name, t)
		case !f.IsExported() && (!f.Anonymous || f.Type.Kind() != reflect.Struct):
			return fmt.Sprintf("the field %s of %v is not exported", f.Name, t)
		case tag[0] == "" && inner.Kind() == reflect.Struct && (f.Anonymous || slices.Contains(tag, "embed")):
			if lost := lostField(inner, isChosen, names, append(outer, t)); lost != "" {
				return lost
			}
		case names[name]:
			return fmt.Sprintf("the field %s of %v has the same JSON name as another", f.Name, t)
		default:
			names[name] = true
		}
	}
	return ""
}

func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// hasJSONWindows reports whether a serde is a window.JSONKeySerde.
func hasJSONWindows(key any) bool {
	_, ok := key.(interface{ WritesWindowsAsJSON() })
	return ok
}

// checkJSONWindows reports keys of window.JSONKeySerde that must meet keys in another form. Unlike
// those of window.KeySerde, they are not in the partitions of their plain keys. The samples that
// tasks take would not notice, because they compare only topics with the same type of keys.
func (b *Builder) checkJSONWindows() {
	isHashed := func(n *node) bool { return n.keyType != nil && !n.hasPartitioner }
	for _, n := range b.nodes {
		if !isHashed(n) || n.placedBy() != n || !hasJSONWindows(n.keys()) {
			continue
		}
		for _, other := range n.copartitionedSources() {
			if by := other.placedBy(); isHashed(by) && !hasJSONWindows(by.keys()) {
				n.fault("its keys are written with window.JSONKeySerde, so they are in other partitions than those of "+
					by.topic.Name+", which they must meet",
					"on the other side, call WithKey with window.JSONKeySerde and then Repartition; or use window.KeySerde")
				break
			}
		}
	}
}
