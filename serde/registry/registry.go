// Package registry connects serdes to a schema registry with Confluent's REST API. It looks schemas
// up, and writes the schema id before each value. Packages for schema languages use it, such as
// serde/avro.
//
//	reg, err := registry.New("https://registry.example.com", sr.BasicAuth("app", password))
//	orders := topology.NewTopic("orders", serde.String(), avro.For[Order](reg))
//
// # When schemas are looked up
//
// An application looks up its schemas when it starts. If one does not fit, the application ends
// with an error that names the topic, the subject, the schemas and the field. The rules are:
//
//   - For a topic that is read, the latest schema of its subject must be readable. The subject need
//     not exist yet.
//   - For a topic that is written, the subject must have the schema of the Go type, or a version
//     with the same fields. The application registers nothing without AutoRegister.
//     It applies none of the subject's rules. If one of them asks for encryption, plan and the
//     start give a notice, and the data is written unencrypted.
//   - Changelogs and repartition topics belong to the application, which registers their schemas
//     under the topic's name. All schemas that a changelog has ever had must be readable, because
//     old rows may still have them.
//
// If several versions of an output's subject have the same fields, values are written with the
// newest and keys with the first. If no row of a changelog has an old schema any more, you can
// delete that version of its subject. When you delete a changelog, delete its subjects too.
//
// While the application runs, it only sends requests for schema ids that are new to it, and for
// what AutoRegister leaves to a first record. If the registry does not know an id, nor a moment
// later, the record has failed, and the error policy of the source decides. A deleted subject is
// harmless as long as its ids resolve. If the registry does not answer, or denies access, the
// record waits. Tasks can still move between running instances meanwhile.
//
// A record may also name its schema in the header __value_schema_id, except in a global table. kolk
// always writes the id before the value, and does not read Apicurio's headers. It applies no rules
// or migrations of a schema.
//
// # Keys
//
// Partitions are chosen, and rows are found, by the bytes of a key. The schema id is a part of
// these bytes. So if a key is written with two schemas, all consumers see two different keys.
//
// It is best to use a key type without a schema, such as a string. If a key has a schema, do not
// change the schema: for the keys of a store, such a start is refused. To look up a key in another
// program's topic, kolk encodes it with the schema of that topic's subject, which must exist at the
// start.
package registry

import (
	"encoding/json/v2"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// Registry is a schema registry, with default options for the serdes that use it. It may be used by
// many goroutines. Keep it in a variable, because serdes are only equal if they use the same
// Registry.
type Registry struct {
	client   *client
	defaults settings
}

// New returns a Registry without sending a request. address is a URL, or several with commas
// between them: if one server cannot be reached, or answers 408, 429 or 5xx, the next one is asked.
// A URL may have a user and a password, with percent escapes. The options are those of the client,
// such as sr.BasicAuth, sr.BearerToken and sr.DialTLSConfig.
func New(address string, opts ...sr.ClientOpt) (*Registry, error) {
	own, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	cl, err := connect(slices.Concat([]sr.ClientOpt{sr.UserAgent("kolk")}, own, opts))
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	return &Registry{client: newClient(cl)}, nil
}

// With returns a Registry with additional default options. r does not change.
func (r *Registry) With(opts ...Option) *Registry {
	if r == nil {
		return nil
	}
	return &Registry{client: r.client, defaults: r.defaults.with(opts)}
}

// Option changes which schema a serde uses. It can be given to a single serde, or to a Registry for
// all of its serdes. Changelogs and repartition topics ignore options that set a subject or a
// version.
type Option func(*settings)

// settings must be comparable, so that serdes are comparable.
type settings struct {
	schema     string // empty: the schema of the Go type
	references string // as JSON
	subject    string
	naming     *Naming
	version    int // 0: the version that has the schema
	register   register
	encoding   usertopic.Encoding
	isDryRun   bool   // see usertopic.DryRun
	isReadOnly bool   // see usertopic.ReadOnly
	trial      string // see usertopic.Trial
}

type register uint8

const (
	registerOwned register = iota
	registerAll
	registerNone
)

func (s settings) with(opts []Option) settings {
	for _, o := range opts {
		o(&s)
	}
	return s
}

// WithSchema sets the text of the schema, instead of the schema of the Go type. The text may refer
// to other schemas in the registry.
func WithSchema(text string, references ...sr.SchemaReference) Option {
	return func(s *settings) {
		s.schema, s.references = text, ""
		if len(references) > 0 {
			b, _ := json.Marshal(references) // strings and numbers always have a text
			s.references = string(b)
		}
	}
}

// Version writes with version n of the subject. That version must have all fields of the Go type.
// For Avro it must not have other fields either.
func Version(n int) Option { return func(s *settings) { s.version = n } }

// Latest writes with the version that is the latest when the application starts. This is so even if
// an older version has the schema of the Go type.
func Latest() Option { return Version(latest) }

const latest = -1

// AutoRegister registers schemas that the registry does not have, also for topics that do not
// belong to the application. It is meant for development. In production, schemas should be
// registered where their changes are reviewed.
//
// For an output of avro.OneOf or protobuf.OneOf, the start registers only in subjects that do not
// exist yet. It asks whether the others would take the schema of their type, and the first record
// of that type registers it. If the registry is down or refuses then, the task waits, with a
// notice.
//
// Topic.Record registers only the types that it writes, and reading registers none.
func AutoRegister() Option { return func(s *settings) { s.register = registerAll } }

// NeverRegister registers no schemas, not even for changelogs and repartition topics. They must be
// registered before the application starts.
func NeverRegister() Option { return func(s *settings) { s.register = registerNone } }

// Subject sets the name of the subject. With a name such as ":.eu:orders-value", the ids of the
// topic's records are looked up in that context of the registry.
//
// To have changelogs and repartition topics in that context too, end the registry's URL with
// "/contexts/.eu". Do so before the first start, because stored bytes have the ids of their
// context.
func Subject(name string) Option { return func(s *settings) { s.subject = name } }

// Naming returns the name of the subject for the keys or values of a topic. record is the full name
// of the type in the schema.
type Naming func(topic string, key bool, record string) string

// Subjects sets the function that names subjects. The default is ByTopic.
func Subjects(f Naming) Option { return func(s *settings) { s.naming = &f } }

var (
	byRecord         Naming = func(_ string, _ bool, record string) string { return record }
	byTopicAndRecord Naming = func(topic string, _ bool, record string) string { return topic + "-" + record }
)

// ByTopic names subjects "<topic>-key" and "<topic>-value", like Confluent's TopicNameStrategy.
// This is the default.
func ByTopic() Option { return func(s *settings) { s.naming = nil } }

// ByRecord names subjects "<type>", with the full name of the type in the schema, like Confluent's
// RecordNameStrategy. So a topic may hold several types of records. A serde reads those of its own
// type, by the name without the namespace. Others are failed records. avro.OneOf and protobuf.OneOf
// read several types.
func ByRecord() Option { return func(s *settings) { s.naming = &byRecord } }

// ByTopicAndRecord names subjects "<topic>-<type>", like Confluent's TopicRecordNameStrategy. It
// reads the same records as ByRecord.
func ByTopicAndRecord() Option { return func(s *settings) { s.naming = &byTopicAndRecord } }

// subjectOf returns the name of the subject according to the options.
func (s settings) subjectOf(topic string, key bool, record string) string {
	switch {
	case s.subject != "":
		return s.subject
	case s.naming != nil && record != "":
		return (*s.naming)(topic, key, record)
	}
	return topicSubject(topic, key)
}

// isByRecord reports whether each type of records has a subject of its own. Then a topic may hold
// records of several types.
func (s settings) isByRecord() bool {
	return s.subject == "" && (s.naming == &byRecord || s.naming == &byTopicAndRecord)
}

func topicSubject(topic string, key bool) string {
	if key {
		return topic + "-key"
	}
	return topic + "-value"
}
