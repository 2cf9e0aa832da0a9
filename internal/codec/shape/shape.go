// Package shape describes the JSON that encoding/json/v2 writes for a Go type, and says whether one
// type reads all that another has written.
//
// The JSON form of a Type is a stored format: see internal/stored-formats.md.
package shape

import (
	"crypto/sha256"
	"encoding"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/fold"
)

// Type is the shape of a JSON serde, with what the serde declares about its former types.
type Type struct {
	// Nodes refer to each other by index, because a Go type may contain itself. The first node is
	// the whole value.
	Nodes []Node `json:"nodes"`
	// Removed are the paths of the members that may be dropped.
	Removed []string `json:"removed,omitempty"`
	// Conversions is the length of the chain of conversions that leads to this type.
	Conversions int `json:"conversions,omitzero"`
	// Err says what is wrong with the declaration, as "problem; remedy". Such a Type has no shape.
	Err error `json:"-"`

	old   *Type  // the type that is converted to this one, or nil
	marks []mark // every value of this type has them all, and no value of an old type has one
}

// Node is the shape of a JSON value.
type Node struct {
	Kind    string   `json:"kind"`
	Size    int      `json:"size,omitzero"`   // bits of a number; length of a Go array
	Null    bool     `json:"null,omitzero"`   // a pointer
	Quoted  bool     `json:"quoted,omitzero"` // a number in a string
	Members []Member `json:"members,omitempty"`
	// Key and Elem are the nodes of a map's keys, and of the elements of a map or list. 0 is none.
	Key  int `json:"key,omitzero"`
	Elem int `json:"elem,omitzero"`
	// Go is the type, without pointers. It is not stored.
	Go reflect.Type `json:"-"`
}

// Member is a field of a struct.
type Member struct {
	Name     string `json:"name"`
	Node     int    `json:"node"`
	Optional bool   `json:"optional,omitzero"` // it is not always written
	AnyCase  bool   `json:"anycase,omitzero"`  // it has the option case:ignore
	OneCase  bool   `json:"-"`                 // it has the option case:strict
	Tagged   bool   `json:"-"`                 // the name is from a tag
	// IfEmpty is set for omitempty on a type whose zero value may be written, such as a time.
	IfEmpty bool `json:"ifempty,omitzero"`
}

// The kinds of nodes.
const (
	kindBool   = "bool"
	kindInt    = "int"
	kindUint   = "uint"
	kindFloat  = "float"
	kindString = "string"
	kindBytes  = "bytes"
	kindTime   = "time"
	kindList   = "list"
	kindObject = "object" // a struct, a map, or a struct that embeds a map
	kindAny    = "any"
	kindCustom = "custom" // the type has its own marshaler or unmarshaler
)

// Serde is implemented by serdes that may write JSON. JSONType returns nil if they do not.
type Serde interface{ JSONType() *Type }

// Wrapper is implemented by serdes whose bytes contain those of another serde.
type Wrapper interface{ WrappedSerde() any }

// In returns the types of the JSON serdes among the given serdes, and inside of them.
func In(serdes ...any) (all []*Type) {
	for _, s := range serdes {
		if w, ok := s.(Wrapper); ok {
			all = append(all, In(w.WrappedSerde())...)
		} else if t := OfSerde(s); t != nil {
			all = append(all, t)
		}
	}
	return all
}

// OfSerde returns the type of a JSON serde, and nil for any other serde.
func OfSerde(s any) *Type {
	if s, ok := s.(Serde); ok {
		return s.JSONType()
	}
	return nil
}

// Of returns the shape of a Go type.
func Of(t reflect.Type) *Type {
	b := builder{nodes: make([]Node, 1), known: make(map[use]int)}
	root := b.describe(use{t: t})
	root.Null = false // a nil pointer is Kafka's null
	b.nodes[0] = root
	return &Type{Nodes: b.nodes}
}

// Old returns the type that is converted to t, or nil.
func (t *Type) Old() *Type { return t.old }

// ID returns a short hash of the types of a store.
func ID(keys, values []*Type) string {
	text, _ := json.Marshal([][]*Type{keys, values}) // it fails only for names that no JSON serde can write
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// IsValid reports whether a Type that was decoded has all the nodes that it refers to.
func (t *Type) IsValid() bool {
	lacks := func(i int) bool { return i < 0 || i >= len(t.Nodes) }
	return t != nil && !lacks(0) && !slices.ContainsFunc(t.Nodes, func(n Node) bool {
		return lacks(n.Key) || lacks(n.Elem) || slices.ContainsFunc(n.Members, func(m Member) bool { return lacks(m.Node) })
	})
}

// use is a Go type, with or without the option "string".
type use struct {
	t      reflect.Type
	quoted bool
}

type builder struct {
	nodes []Node
	known map[use]int
}

func (b *builder) add(u use) int {
	i, ok := b.known[u]
	if !ok {
		i = len(b.nodes)
		b.known[u], b.nodes = i, append(b.nodes, Node{})
		n := b.describe(u) // it appends to b.nodes
		b.nodes[i] = n
	}
	return i
}

var marshalers = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](),
	reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[json.UnmarshalerFrom](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender](),
	reflect.TypeFor[encoding.TextUnmarshaler](),
}

func isCustom(t reflect.Type) bool {
	return slices.ContainsFunc(marshalers, reflect.PointerTo(t).Implements)
}

func (b *builder) describe(u use) Node {
	t, n := u.t, Node{Kind: kindCustom, Quoted: u.quoted}
	for i := 0; t.Kind() == reflect.Pointer && i < 8; i++ { // a pointer type may point to itself
		t, n.Null = t.Elem(), true
	}
	n.Go = t
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		n.Kind = kindTime
	case isCustom(t):
	case k == reflect.Bool:
		n.Kind = kindBool
	case k == reflect.String:
		n.Kind = kindString
	case k == reflect.Interface:
		n.Kind = kindAny
	case k >= reflect.Int && k <= reflect.Int64:
		n.Kind, n.Size = kindInt, t.Bits()
	case k >= reflect.Uint && k <= reflect.Uintptr:
		n.Kind, n.Size = kindUint, t.Bits()
	case k == reflect.Float32 || k == reflect.Float64:
		n.Kind, n.Size = kindFloat, t.Bits()
	case k == reflect.Slice || k == reflect.Array:
		if n.Kind = kindBytes; t.Elem() != reflect.TypeFor[byte]() {
			n.Kind, n.Elem = kindList, b.add(use{t: t.Elem()})
		}
		if k == reflect.Array {
			n.Size = t.Len()
		}
	case k == reflect.Map:
		n.Kind, n.Key, n.Elem = kindObject, b.add(use{t: t.Key()}), b.add(use{t: t.Elem()})
	case k == reflect.Struct:
		n.Kind = kindObject
		for _, f := range visible(fieldsOf(t, nil, false)) {
			if f.Node = b.add(f.use); f.Name == "" {
				n.Key, n.Elem = b.add(use{t: reflect.TypeFor[string]()}), f.Node
			} else {
				n.Members = append(n.Members, f.Member)
			}
		}
	}
	return n
}

// field is a field of a struct, or of a struct that is embedded in it. A field without a name
// stands for the elements of an embedded map.
type field struct {
	Member
	use
	rank int // the lowest one hides other fields of the same name
}

// fieldsOf returns the fields in the order in which they are written. outer are the structs that
// embed t.
func fieldsOf(t reflect.Type, outer []reflect.Type, optional bool) (all []field) {
	if slices.Contains(outer, t) {
		return nil
	}
	for sf := range t.Fields() {
		tag := sf.Tag.Get("json")
		if tag == "-" || !sf.IsExported() && !sf.Anonymous {
			continue
		}
		words := strings.Split(tag, ",")
		has := func(option string) bool { return slices.Contains(words[1:], option) }
		f := field{Member{Name: words[0], AnyCase: has("case:ignore")}, use{sf.Type, has("string")}, 2 * len(outer)}
		f.Optional, f.OneCase, f.Tagged = optional || has("omitzero"), has("case:strict"), f.Name != ""
		if k := f.t.Kind(); has("omitempty") && !f.Optional {
			f.IfEmpty = k == reflect.Struct || k == reflect.Array || isCustom(f.t)
			f.Optional = f.IfEmpty || k > reflect.Float64 // numbers and booleans are never empty
		}
		switch {
		case f.Name != "":
		case !sf.Anonymous && !has("embed"):
			f.Name, f.rank = sf.Name, f.rank+1
		default:
			if f.t.Kind() == reflect.Pointer {
				f.t, f.Optional = f.t.Elem(), true
			}
			if f.t.Kind() == reflect.Struct {
				all = append(all, fieldsOf(f.t, append(outer, t), f.Optional)...)
				continue
			}
			if f.t.Kind() == reflect.Map {
				f.t = f.t.Elem()
			}
		}
		all = append(all, f)
	}
	return all
}

// visible returns the fields that no other field hides. Two fields of one rank hide each other.
func visible(all []field) (out []field) {
	for i, f := range all {
		hides := func(g field) bool { return g.Name == f.Name && g.rank <= f.rank }
		if !slices.ContainsFunc(all[:i], hides) && !slices.ContainsFunc(all[i+1:], hides) {
			out = append(out, f)
		}
	}
	return out
}

// member returns the member with exactly this name, or nil.
func (n *Node) member(name string) *Member {
	if i := slices.IndexFunc(n.Members, func(m Member) bool { return m.Name == name }); i >= 0 {
		return &n.Members[i]
	}
	return nil
}

// reader returns the node into which a member of an object is decoded; 0 if it is dropped.
func (n *Node) reader(name string) int {
	if m := n.member(name); m != nil {
		return m.Node
	}
	for _, m := range n.Members {
		if m.AnyCase && fold.Equal(m.Name, name) {
			return m.Node
		}
	}
	return n.Elem
}

// join returns the path of a member. Lists and maps add nothing to a path.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
