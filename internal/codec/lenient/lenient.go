// Package lenient reads JSON as other languages write it.
//
// All decoding is that of encoding/json/v2, through package jsonplan. A text that it would refuse
// or misread is first repaired: the shape of the Go type says which names, numbers and times to
// rewrite.
//
// Half a surrogate pair is accepted in an unknown member. JSON inside a string is not unwrapped if
// the old type of serde.Converted reads a string. A nested struct whose fields all have omitzero
// gets no notice for sharing no name with its object. Stores are read strictly, so text in a form
// that a strict decoder rejects is rewritten before it reaches a store or a repartition topic.
//
// If a member matches only in another letter case and its value does not fit, only the exact names
// of that record are read, with a notice. The record fails only if it has no exact name, and such a
// member has the kind of value that its field takes. The notice for an object that shares no name
// with its struct stays until the next start.
//
// A repartition topic can hold a producer's text unchanged. A build that puts a new Map upstream of
// that topic reads the remaining records strictly, so the topic must be read to its end before such
// a deploy.
//
// Connect's logical types are not applied: a field gets the raw bytes, text or count, or the record
// fails. Notices name a column that a string, any or time.Duration would misread, Debezium's
// __deleted if the type ignores it, and Debezium's placeholder for an unchanged large column.
package lenient

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/fold"
	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// Defaults are the options of all JSON serdes, also of strict ones.
var Defaults = jsonplan.Defaults

// ErrNull is the error for a tombstone in Connect's wrapper, if the type has no value for it.
var ErrNull = errors.New("the payload in Kafka Connect's wrapper is null; use serde.Optional to read it as nil")

// ByteOrderMark is what some producers write before a text.
const ByteOrderMark = "\ufeff"

// Reader decodes the keys or the values of a user's topic. Many goroutines may use it.
type Reader struct {
	rules
	topic   *usertopic.Topic
	repairs *usertopic.Repairs
	typ     reflect.Type
	plan    *jsonplan.Plan
	strict  *jsonplan.Mode
	folding *jsonplan.Mode // nil if the decoder's own matching in any case would differ from a repair
	floats  *jsonplan.Mode // folding, with 250.0 as an integer
	exact   *jsonplan.Mode // refuses unknown members
	zero    string         // the memory of the zero value; empty unless the type is a struct
	names   *nameIndex

	foldsHidden    bool // folding would take _id for ID
	schemas        seenSchemas
	hadMark        atomic.Bool // of deletes
	hadPlaceholder atomic.Bool

	records, zeros atomic.Uint64
	isExact        atomic.Bool // no record has had an unknown member, so none needs a scan of its names
}

// NewReader returns a Reader for a Go type. repairs and opts may be nil.
func NewReader(t reflect.Type, topic *usertopic.Topic, repairs *usertopic.Repairs, opts json.Options) *Reader {
	r := &Reader{topic: topic, repairs: repairs, typ: t, plan: jsonplan.Of(t)}
	strict := json.JoinOptions(Defaults, opts)
	own, _ := json.GetOption(strict, json.WithUnmarshalers)
	anyCase, isSet := json.GetOption(strict, json.MatchCaseInsensitiveNames)
	// A key must keep the value that older releases read: state is stored under it.
	r.rules = rules{nodes: shape.Of(t).Nodes, isKey: topic.Key, folds: anyCase || !isSet && !topic.Key,
		hasOwn: own != nil}
	r.names = newNameIndex(r.nodes)
	lastWins, _ := json.GetOption(strict, jsontext.AllowDuplicateNames)
	inheritsOptions := func(n shape.Node) bool {
		return reflect.PointerTo(n.Go).Implements(reflect.TypeFor[json.UnmarshalerFrom]())
	}
	embedsMap := func(n shape.Node) bool { return len(n.Members) > 0 && n.Elem != 0 }
	isPlain := !slices.ContainsFunc(r.nodes, embedsMap)
	if r.folds {
		strict = json.JoinOptions(strict, json.MatchCaseInsensitiveNames(false))
		folding := json.JoinOptions(strict, json.MatchCaseInsensitiveNames(true))
		switch {
		case anyCase:
			keepsDelimiters, _ := json.GetOption(strict, jsonv1.MatchCaseSensitiveDelimiter)
			r.folding, r.anyDelimiter = jsonplan.NewMode(folding), !keepsDelimiters
		case !isPlain || lastWins || slices.ContainsFunc(r.nodes, inheritsOptions):
			isPlain = false
		case !r.hasField(func(m shape.Member) bool { return m.AnyCase || !m.Tagged && !m.OneCase }):
			r.folding = jsonplan.NewMode(json.JoinOptions(folding, jsonv1.MatchCaseSensitiveDelimiter(true)))
		case !r.hasField(func(m shape.Member) bool { return m.Tagged && !m.AnyCase && !m.OneCase }):
			r.folding, r.foldsHidden = jsonplan.NewMode(folding), true
		}
	}
	if r.folding != nil {
		r.floats = r.folding.WithWholeFloats()
	}
	if len(r.nodes[0].Members) > 0 {
		r.zero = string(make([]byte, r.nodes[0].Go.Size()))
	}
	r.strict = jsonplan.NewMode(strict)
	r.exact = jsonplan.NewMode(json.JoinOptions(strict, json.RejectUnknownMembers(true)))
	r.isExact.Store(r.folds && isPlain)
	return r
}

// Decode decodes src into the zero value that out points to.
func (r *Reader) Decode(src []byte, out any) error {
	r.checkPlaceholder(src)
	v, opts, isDone := reflect.ValueOf(out), r.floats, false
	if r.repairs.IsWantedIfRefused() { // only a repair gives a text without the floats
		opts = r.folding
	}
	if opts == nil || r.repairs.IsWanted() || r.foldsHidden && mayHaveHidden(src) {
		if r.isExact.Load() {
			if r.plan.Decode(src, v.UnsafePointer(), r.exact) == nil {
				return nil
			}
			r.isExact.Store(false)
			return r.decodeRepaired(src, v.UnsafePointer())
		}
		opts, isDone = r.strict, r.folds && r.plan.DecodeIfExact(src, v.UnsafePointer(), r.strict)
		if r.folds && !isDone && r.mayFold(src) {
			return r.decodeRepaired(src, v.UnsafePointer())
		}
	}
	if !isDone && r.plan.Decode(src, v.UnsafePointer(), opts) != nil {
		return r.decodeRepaired(src, v.UnsafePointer())
	}
	count := &r.records
	if r.zero != "" && r.isZero(v) {
		if !r.isKey && mayBeWrapped(src) {
			return r.decodeRepaired(src, v.UnsafePointer())
		}
		count = &r.zeros
	}
	// Names rarely change, so a sample is enough for notices.
	if n := count.Add(1); n <= 64 || n%1024 == 0 {
		r.notify(r.repair(src, false, false))
	}
	return nil
}

// isZero reports whether nothing was decoded into a struct. reflect's IsZero would cost several
// percent of a small record.
func (r *Reader) isZero(v reflect.Value) bool {
	for e := v.Elem(); e.Kind() == reflect.Pointer; e = v.Elem() {
		v = e
	}
	p := (*byte)(v.UnsafePointer())
	return p != nil && unsafe.String(p, len(r.zero)) == r.zero
}

func (r *Reader) decodeRepaired(src []byte, out unsafe.Pointer) error {
	v := reflect.NewAt(r.typ, out).Elem()
	decode := func(text []byte) error {
		v.SetZero()
		return r.plan.Decode(text, out, r.strict)
	}
	// A user's unmarshaler sees numbers and times as they were written, unless it refuses them.
	p := r.repair(src, !r.hasOwn, false)
	err := decode(p.text)
	if err != nil {
		p = r.repair(src, true, true)
		err = decode(p.text)
	}
	if p.isUnwrapped && string(p.text) == "null" && v.Kind() != reflect.Pointer {
		err = ErrNull
	}
	if err = cmp.Or(p.err, explain(err)); err == nil {
		if r.notify(p); !bytes.Equal(src, p.text) {
			r.repairs.Report(src, p.text)
		}
		return nil
	}
	// The member in another case may be unrelated to its field. Older releases read such a record.
	if (p.hasExact || !p.hasSuited) && !p.isUnwrapped && decode(src) == nil {
		r.topic.Doubt("letter case", fmt.Sprintf("only the members with exact names were read from a record: %.500v", err),
			"change the field so that it fits, or give its json tag the option case:strict")
		return nil
	}
	if cause := r.unapplied(p); cause != "" {
		return fmt.Errorf("serde: %w; %s; %s", err, cause, useDebezium)
	}
	return fmt.Errorf("serde: %w", err)
}

func (r *Reader) notify(p *repair) {
	if p.problem != "" {
		r.topic.Notice("names", p.problem, p.remedy)
	}
	if p.missesDeletes && !r.hadMark.Load() && !r.hadMark.Swap(true) {
		r.topic.Notice("deletes", fmt.Sprintf("a record has the member %s, with which Debezium marks deleted rows, "+
			"and %v has no field for it: a delete is read as a row", deletedMember, r.typ),
			"read the topic with debezium.Rows, or add a field with the tag `json:\"__deleted\"`")
	}
	if p.schema != nil && p.payload.Kind() != 'n' && r.schemas.isNew(p.schema) {
		if problem := r.unapplied(p); problem != "" {
			r.topic.Notice("logical types", problem+"; a decimal stays base64, and a time a count of its unit", useDebezium)
		}
	}
}

// IsOld returns t.IsOld for the values of a user's topic. A name that an old type has in another
// letter case must match exactly, because only that may tell the types apart.
func IsOld(t *shape.Type) func(text []byte) bool {
	r := rules{nodes: slices.Clone(t.Nodes), folds: true}
	for i := range r.nodes {
		r.nodes[i].Members = slices.Clone(r.nodes[i].Members)
	}
	for old := t.Old(); old != nil; old = old.Old() {
		r.keepCase(0, old, 0, map[[2]int]bool{})
		r.keepsText = r.keepsText || suits(&old.Nodes[0], '"')
	}
	return func(text []byte) bool { return t.IsOld(text) && t.IsOld(r.repair(text, false, false).text) }
}

func (r *rules) keepCase(node int, old *shape.Type, oldNode int, seen map[[2]int]bool) {
	seen[[2]int{node, oldNode}] = true
	for i := range r.nodes[node].Members {
		m := &r.nodes[node].Members[i]
		for _, o := range old.Nodes[oldNode].Members {
			if m.Name != o.Name {
				m.OneCase = m.OneCase || fold.Equal(m.Name, o.Name)
			} else if !seen[[2]int{m.Node, o.Node}] {
				r.keepCase(m.Node, old, o.Node, seen)
			}
		}
	}
}

// Readable returns the text if a strict decoder takes it for a t, or else its repair.
func Readable(t *shape.Type, text []byte) []byte {
	if json.Unmarshal(text, reflect.New(t.Nodes[0].Go).Interface(), Defaults) == nil {
		return text
	}
	return (&rules{nodes: t.Nodes}).repair(text, true, true).text
}
