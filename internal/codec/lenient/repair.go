package lenient

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// rules say how texts are repaired for a Go type.
type rules struct {
	nodes []shape.Node
	isKey bool
	folds bool // names match in any letter case

	hasOwn       bool // the options have unmarshalers
	keepsText    bool // a string is not opened, because an old type may be one
	anyDelimiter bool // all names match as with case:ignore
}

// repair is the work on one text.
type repair struct {
	*rules
	text    []byte
	scalars bool // numbers and times are rewritten
	edits   []edit
	names   []byte // has the texts of the edits that rename
	depth   int

	schema, payload jsontext.Value // of Connect's wrapper, if the text was taken out of it

	isUnwrapped     bool
	missesDeletes   bool // no field reads deletedMember
	hasExact        bool // a member has exactly the name of its field
	hasSuited       bool // a member in another spelling has the kind of value that its field takes
	err             error
	problem, remedy string // for a notice
}

// edit replaces the bytes from start to end.
type edit struct {
	start, end int
	text       []byte
}

// maxDepth limits the levels of renamed members, because each level reads its text again.
const maxDepth = 100

// repair rewrites a text for a strict decoder, which also reports errors of syntax. hasFailed says
// that the type cannot read Connect's wrapper as it is, as a map or an unmarshaler may.
func (r *rules) repair(src []byte, scalars, hasFailed bool) *repair {
	p := &repair{rules: r, text: bytes.TrimPrefix(src, []byte(ByteOrderMark)), scalars: scalars}
	root := &r.nodes[0]
	isStruct := len(root.Members) > 0 && root.Elem == 0
	if (isStruct || hasFailed) && !hasName(root, "schema") && !hasName(root, "payload") {
		switch schema, payload := unwrap(p.text); {
		case payload == nil:
		case isStruct && r.isKey:
			p.problem = fmt.Sprintf("a key is in Kafka Connect's wrapper, with the members \"schema\" and \"payload\", "+
				"and %v has %s: all such keys are read as the same zero value", root.Go, list(namesOf(root)))
			p.remedy = "use a key type with one field: Payload, of the present type, with the tag `json:\"payload\"`" + newKeys
		default:
			p.text, p.isUnwrapped, p.schema, p.payload = payload, true, schema, payload
		}
	}
	if !r.isKey && !r.keepsText && (hasFailed || !r.hasOwn) {
		p.text = outOfString(p.text, root)
	}
	if p.walk(0, root); len(p.edits) == 0 {
		return p
	}
	slices.SortFunc(p.edits, func(a, b edit) int { return a.start - b.start })
	out, at := make([]byte, 0, len(p.text)), 0
	for _, e := range p.edits {
		out, at = append(append(out, p.text[at:e.start]...), e.text...), e.end
	}
	p.text = append(out, p.text[at:]...)
	return p
}

const newKeys = "; keys then get other values, so reset state that was stored under the old ones"

var lax = json.JoinOptions(jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))

func mayBeWrapped(text []byte) bool {
	return bytes.Contains(text, []byte(`payload"`)) && bytes.Contains(text, []byte(`schema"`))
}

// outOfString takes an object or a list out of a string, as Debezium's outbox router writes them.
func outOfString(text []byte, n *shape.Node) []byte {
	if n.Kind != "object" && n.Kind != "list" || jsontext.Value(text).Kind() != '"' {
		return text
	}
	if inner, err := jsontext.AppendUnquote(nil, bytes.TrimSpace(text)); err == nil &&
		suits(n, jsontext.Value(inner).Kind()) {
		return inner
	}
	return text
}

// unwrap returns the parts of the wrapper of Connect's JSON converter, or nil for another text.
func unwrap(text []byte) (schema, payload []byte) {
	if !mayBeWrapped(text) {
		return nil, nil
	}
	var w struct {
		Schema  jsontext.Value `json:"schema"`
		Payload jsontext.Value `json:"payload"`
	}
	err := json.Unmarshal(text, &w, jsontext.AllowInvalidUTF8(true), json.RejectUnknownMembers(true))
	if kind := w.Schema.Kind(); err != nil || kind != '{' && kind != 'n' {
		return nil, nil
	}
	return w.Schema, w.Payload
}

// WrapsNull reports whether a text is a tombstone in the wrapper of Connect's JSON converter.
func WrapsNull(text []byte) bool {
	_, payload := unwrap(bytes.TrimPrefix(text, []byte(ByteOrderMark)))
	return string(payload) == "null"
}

// cursor reads a text from an offset on.
type cursor struct {
	jsontext.Decoder
	in     bytes.Buffer
	base   int
	failed bool
}

var cursors = sync.Pool{New: func() any { return new(cursor) }}

// next returns the place of the next name or value.
func (c *cursor) next() (start, end int) {
	v, err := c.ReadValue()
	c.failed, end = c.failed || err != nil, c.base+int(c.InputOffset())
	return end - len(v), end
}

func (c *cursor) bracket() {
	_, err := c.ReadToken()
	c.failed = c.failed || err != nil
}

// walk repairs the value that begins at an offset. n is nil if the type drops the value.
func (p *repair) walk(at int, n *shape.Node) {
	if p.depth > maxDepth {
		p.err = fmt.Errorf("more than %d levels of members have names in another letter case; "+
			"give the fields json tags with these names", maxDepth)
		return
	}
	c := cursors.Get().(*cursor)
	c.in = *bytes.NewBuffer(p.text[at:])
	c.Reset(&c.in, lax)
	c.base, c.failed = at, false
	p.depth++
	p.value(c, n)
	p.depth--
	cursors.Put(c)
}

func (p *repair) value(c *cursor, n *shape.Node) {
	switch kind := c.PeekKind(); {
	case n == nil:
		p.dropped(c.next())
	case kind == '{' && n.Kind == "object":
		p.object(c, n)
	case kind == '[' && n.Kind == "list":
		for c.bracket(); !c.failed && c.PeekKind() != ']'; {
			p.value(c, &p.nodes[n.Elem])
		}
		c.bracket()
	default:
		start, end := c.next()
		if !c.failed {
			p.scalar(start, end, n)
		}
	}
}

// scalar rewrites a number or a time.
func (p *repair) scalar(start, end int, n *shape.Node) {
	if !p.scalars {
		return
	}
	if text := scalar(n, p.text[start:end]); text != nil {
		p.edits = append(p.edits, edit{start, end, text})
	}
}

// dropped replaces invalid Unicode in a name or value that the type does not read.
func (p *repair) dropped(start, end int) {
	if v := jsontext.Value(p.text[start:end]); !v.IsValid() {
		if v = v.Clone(); v.Format(lax) == nil {
			p.edits = append(p.edits, edit{start, end, v})
		}
	}
}

// member is a member of an object that has no field with exactly its name.
type member struct {
	name            string
	start, end      int // of the name
	value, valueEnd int
}

// nameOf unquotes a name. The result may share the memory of the text.
func nameOf(quoted []byte) string {
	if len(quoted) > 2 && bytes.IndexByte(quoted, '\\') < 0 && utf8.Valid(quoted) {
		return unsafe.String(&quoted[1], len(quoted)-2)
	}
	unquoted, _ := jsontext.AppendUnquote(nil, quoted)
	return string(unquoted)
}

func (p *repair) object(c *cursor, n *shape.Node) {
	// The fixed capacities keep these slices on the stack.
	taken := slices.Grow(make([]string, 0, 16), len(n.Members))[:len(n.Members)] // by which name
	var (
		similar = make([]member, 0, 16) // they wait, because an exact name may follow
		others  = make([]string, 0, listed+1)
		hasMark bool // of deletes
	)
	for c.bracket(); !c.failed && c.PeekKind() != '}'; {
		start, end := c.next()
		name := nameOf(p.text[start:end])
		if i := slices.IndexFunc(n.Members, func(m shape.Member) bool { return m.Name == name }); i >= 0 {
			taken[i], p.hasExact = name, true
			p.value(c, &p.nodes[n.Members[i].Node])
			continue
		}
		if hasMark = hasMark || name == deletedMember; len(others) <= listed {
			others = append(others, name)
		}
		if hasName(n, name) {
			value, valueEnd := c.next()
			similar = append(similar, member{name, start, end, value, valueEnd})
			continue
		}
		if n.Elem == 0 {
			p.dropped(start, end)
		}
		p.value(c, p.rest(n))
	}
	if c.bracket(); c.failed {
		return
	}
	for _, m := range similar {
		to := p.rename(n, m, taken)
		if first := p.text[m.value]; to == nil || first == '{' || first == '[' || p.depth > maxDepth {
			p.walk(m.value, to)
		} else {
			p.scalar(m.value, m.valueEnd, to)
		}
	}
	if hasMark && n == &p.nodes[0] && n.Elem == 0 && !slices.Contains(taken, deletedMember) {
		p.missesDeletes = true
	}
	// A nested struct whose fields are all optional may well have none of them.
	isExpected := n == &p.nodes[0] && len(n.Members) > 0 ||
		slices.ContainsFunc(n.Members, func(m shape.Member) bool { return !m.Optional })
	if p.problem == "" && isExpected && n.Elem == 0 && len(others) > 0 && slices.Max(taken) == "" {
		p.problem = fmt.Sprintf("a JSON object has the members %s, and %v has %s: "+
			"no name matches, so it is read as the zero value", list(slices.Clone(others)), n.Go, list(namesOf(n)))
		p.remedy = "give the fields json tags with the names in the data; " +
			"if the topic has several kinds of records, add a field that all of them have"
	}
}

// rest returns the node of members that have no field, or nil.
func (p *repair) rest(n *shape.Node) *shape.Node {
	if n.Elem == 0 {
		return nil
	}
	return &p.nodes[n.Elem]
}

// rename gives a member the name of its field, if it has one, and returns the node of its value.
func (p *repair) rename(n *shape.Node, m member, taken []string) *shape.Node {
	var found *shape.Member
	isHidden := p.text[m.start+1] == '_'
	for i := range n.Members {
		switch f := &n.Members[i]; {
		case f.OneCase || taken[i] == f.Name || !fold.Equal(f.Name, m.name):
		case p.folds && !p.matches(f, m.name, isHidden):
			if !isHidden && p.problem == "" {
				p.problem = fmt.Sprintf("the member %.60q is not read, because the tag in %v has %q", m.name, n.Go, f.Name)
				p.remedy = "put the name in the data into the json tag; if they are unrelated, give it the option case:strict"
			}
		case !p.folds && !f.AnyCase:
			if p.isKey && p.problem == "" {
				p.problem = fmt.Sprintf("a key has the member %.60q, and %v has %s: names in keys must match exactly, "+
					"so the member is not read, and different keys may be taken as equal", m.name, n.Go, list(namesOf(n)))
				p.remedy = "give the field a json tag with the name in the data" + newKeys
			}
		case taken[i] != "":
			p.err = fmt.Errorf("the members %.60q and %.60q both match %q of %v; name one of them in the json tag",
				taken[i], m.name, f.Name, n.Go)
		case found != nil:
			p.err = fmt.Errorf("the member %.60q matches both %q and %q of %v; give one json tag the option case:strict",
				m.name, found.Name, f.Name, n.Go)
		default:
			found, taken[i] = f, m.name
		}
	}
	if found == nil {
		return p.rest(n)
	}
	p.hasSuited = p.hasSuited || suits(&p.nodes[found.Node], jsontext.Value(p.text[m.value:]).Kind())
	if !found.AnyCase {
		at := len(p.names)
		p.names, _ = jsontext.AppendQuote(p.names, found.Name)
		p.edits = append(p.edits, edit{m.start, m.end, p.names[at:]})
	}
	return &p.nodes[found.Node]
}
