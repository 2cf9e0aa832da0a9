package shape

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"slices"
	"strings"
	"sync"
)

// Without returns t with a declared removal of members. t is nil if its serde does not write JSON.
func (t *Type) Without(members []string) *Type {
	if t == nil {
		return &Type{Err: errors.New("serde.Removed needs a JSON serde; put Optional and List outside of it")}
	}
	out := *t
	out.Removed = slices.Concat(t.Removed, members)
	return &out
}

// From returns t with a declared conversion from old. Each is nil if its serde does not write JSON.
func (t *Type) From(old *Type) *Type {
	switch {
	case t == nil || old == nil:
		return &Type{Err: errors.New("serde.Converted needs JSON serdes; put Optional and List outside of it")}
	case t.Err != nil || old.Err != nil:
		return &Type{Err: cmp.Or(t.Err, old.Err)}
	case t.old != nil:
		return &Type{Err: errors.New("serde.Converted got a conversion as its new serde; " +
			"give the earlier conversion as the old serde")}
	}
	out := *t
	out.old, out.Conversions = old, old.Conversions+1
	if out.findMarks(0, nil); len(out.marks) == 0 {
		out.Err = errors.New("serde.Converted cannot tell new values from old ones; make the new type a struct " +
			"with a member that is always written and that no old type has, such as `V2 bool`")
	}
	return &out
}

// mark tells values of a new type from those of its old types, because rows have no version. A
// value has the mark if it has the member at path, and if that is of the given kind.
type mark struct {
	path []string
	kind jsontext.Kind // 0 for any kind
}

func (m mark) name() string { return strings.Join(m.path, ".") }

func (t *Type) findMarks(node int, path []string) {
	if t.writes(mark{path: path}) != always {
		return
	}
	n := &t.Nodes[node]
	for _, m := range []mark{{path, 0}, {path, n.token()}} {
		isMark := t.writes(m) == always
		for old := t.old; old != nil; old = old.old {
			isMark = isMark && old.writes(m) == never && !old.hasRemoved(m)
		}
		if isMark {
			t.marks = append(t.marks, m)
			return
		}
	}
	for _, m := range n.Members {
		t.findMarks(m.Node, append(slices.Clip(path), m.Name))
	}
}

// hasRemoved reports whether rows from before a declared removal may have the mark.
func (t *Type) hasRemoved(m mark) bool {
	return slices.ContainsFunc(t.Removed, func(path string) bool { return strings.HasPrefix(m.name()+".", path+".") })
}

type frequency int

const (
	never frequency = iota
	sometimes
	always
)

// writes returns how often the values of t have a mark.
func (t *Type) writes(m mark) frequency {
	n, most := &t.Nodes[0], always
	for _, name := range m.path {
		member := n.member(name)
		switch {
		case member == nil && (n.token() == 0 || n.Kind == kindObject && n.Elem != 0):
			return sometimes
		case member == nil:
			return never
		case member.Optional || n.Null:
			most = sometimes
		}
		n = &t.Nodes[member.Node]
	}
	switch {
	case m.kind == 0 || m.kind == n.token() && !n.Null:
		return most
	case m.kind == n.token() || n.token() == 0:
		return sometimes
	}
	return never
}

// token returns the JSON kind of the node's values, with 't' for both booleans; 0 if it is unknown.
func (n *Node) token() jsontext.Kind {
	switch n.Kind {
	case kindObject:
		return '{'
	case kindList:
		return '['
	case kindBool:
		return 't'
	case kindString, kindBytes, kindTime:
		return '"'
	case kindInt, kindUint, kindFloat:
		if n.Quoted {
			return '"'
		}
		return '0'
	}
	return 0
}

// IsOld reports whether a JSON text is of a type from which t is converted.
func (t *Type) IsOld(text []byte) bool {
	s := scanners.Get().(*scanner)
	defer scanners.Put(s)
	return !slices.ContainsFunc(t.marks, func(m mark) bool { return s.has(text, m) })
}

// scanner looks into JSON texts without allocations.
type scanner struct {
	text    bytes.Reader
	decoder jsontext.Decoder
	name    []byte
}

var scanners = sync.Pool{New: func() any { return new(scanner) }}

func (s *scanner) has(text []byte, m mark) bool {
	s.text.Reset(text)
	s.decoder.Reset(&s.text)
	for _, name := range m.path {
		if !s.enter(name) {
			return false
		}
	}
	kind := s.decoder.PeekKind()
	return m.kind == 0 || m.kind == kind || m.kind == 't' && kind == 'f'
}

// enter moves to the value of a member of the next object, and reports whether there is one.
func (s *scanner) enter(member string) bool {
	d := &s.decoder
	if first, err := d.ReadToken(); err != nil || first.Kind() != '{' {
		return false
	}
	for d.PeekKind() == '"' {
		quoted, err := d.ReadValue()
		if err != nil {
			return false
		}
		if s.name, _ = jsontext.AppendUnquote(s.name[:0], quoted); string(s.name) == member {
			return true
		}
		if d.SkipValue() != nil {
			return false
		}
	}
	return false
}
