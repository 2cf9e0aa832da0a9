// Package setup makes a kolk.Config and a registry of named settings. Files, variables and flags
// share one Table of names.
//
// A mangled line can move a secret into any value, and into a name. So messages are made of places
// and of the names in Table. They show no value, and no error of a library that may have one.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/serde/registry"
)

// Sources are the places of settings. Later ones win.
type Sources struct {
	Files   []string
	Environ []string          // as of os.Environ
	Flags   map[string]string // by a name of Table, with dots or dashes
}

// value is what one place says of a setting. The zero value is a setting that is not set.
type value struct {
	text  string
	name  string // the name or alias that was used
	place string
	order int   // higher wins
	err   error // counts only if the value is used
}

func (v value) isSet() bool { return v.order > 0 }

type loader struct {
	log     *slog.Logger
	values  map[string]value // by Setting.Name
	used    map[string]bool
	topic   map[string]string
	count   int
	schemes cluster.Protocol // of all lists of brokers, also those that were overridden
	faults  []error
	faulty  map[[2]string]bool
}

func newLoader(log *slog.Logger) *loader {
	return &loader{
		log: log, values: map[string]value{}, used: map[string]bool{},
		topic: map[string]string{}, faulty: map[[2]string]bool{},
	}
}

// Load applies the settings to c. The error joins everything that is wrong.
func Load(c kolk.Config, from Sources) (kolk.Config, *registry.Registry, error) {
	l := newLoader(cmp.Or(c.Logger, slog.Default()))
	maps.Copy(l.topic, c.InternalTopics.Config)
	_, l.schemes, _ = cluster.ParseBrokers(strings.Join(c.Brokers, ","))
	l.read(from)
	c.Kafka = slices.Clone(c.Kafka)
	if len(l.topic) > 0 {
		c.InternalTopics.Config = l.topic
	}
	for _, s := range Table {
		if s.apply == nil {
			continue
		}
		if v := l.get(s.Name); v.isSet() {
			l.check(v, s.apply(&c, v))
		}
	}
	l.secure(&c)
	if c.HTTP.TLS == nil && len(l.unused(ofHTTP)) > 0 { // the program's own may demand client certificates
		c.HTTP.TLS = l.tls(ofHTTP)
	}
	reg := l.registry()
	if err := errors.Join(l.faults...); err != nil {
		return kolk.Config{}, nil, err
	}
	if err := kgo.ValidateOpts(c.Kafka...); err != nil {
		return kolk.Config{}, nil, fmt.Errorf("settings: the Kafka client refuses them: %w; "+
			"change that setting, or Config.Kafka", err)
	}
	for _, v := range l.unused("") {
		l.ignore(v)
	}
	return c, reg, nil
}

// secure sets the brokers, and the options for TLS and SASL.
func (l *loader) secure(c *kolk.Config) {
	brokers := l.get("brokers")
	addresses, want, err := cluster.ParseBrokers(cmp.Or(brokers.text, strings.Join(c.Brokers, ",")))
	if brokers.isSet() { // kolk.New checks those of the program
		l.check(brokers, err)
		c.Brokers = addresses
	}
	protocol := l.get("security.protocol")
	if protocol.isSet() {
		name := l.choice("security.protocol", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
		if want&^cluster.Protocols[name] != 0 {
			l.fail(protocol, "is weaker than the scheme %v of the brokers; make them equal", want)
		}
		want = cluster.Protocols[name]
	} else {
		want |= l.schemes
	}
	var has cluster.Protocol
	if want != 0 {
		if has, err = cluster.ProtocolOf(c.Kafka); err != nil {
			l.faults = append(l.faults, err)
		}
	}
	if want&^has&cluster.TLS != 0 {
		c.Kafka = append(c.Kafka, kgo.DialTLSConfig(l.tls("")))
	}
	if want&^has&cluster.SASL != 0 {
		c.Kafka = append(c.Kafka, kgo.SASL(l.sasl()))
	}
	for _, part := range []cluster.Protocol{cluster.TLS, cluster.SASL} {
		prefix := map[cluster.Protocol]string{cluster.TLS: "ssl.", cluster.SASL: "sasl."}[part]
		if left := l.unused(prefix); len(left) > 0 && want&part == 0 && !protocol.isSet() {
			l.fail(left[0], "needs security.protocol; set that to SASL_SSL, SSL, SASL_PLAINTEXT or PLAINTEXT")
		}
	}
}

// get returns the value of the setting that was set last, of several that say the same.
func (l *loader) get(names ...string) (v value) {
	for _, name := range names {
		l.used[name] = true
		if l.values[name].order > v.order {
			v = l.values[name]
		}
	}
	l.check(v, v.err)
	return v
}

// need returns the text of a setting that must be set for a purpose.
func (l *loader) need(name, purpose string) string {
	v := l.get(name)
	if !v.isSet() {
		l.fail(value{place: purpose, name: name}, "is missing; set it, or %s", Variable(name))
	}
	return v.text
}

// choice returns the one of the choices that a setting has, or else the first.
func (l *loader) choice(name string, choices ...string) string {
	v := l.get(name)
	i := slices.IndexFunc(choices, func(c string) bool { return strings.EqualFold(c, v.text) })
	if i < 0 && v.isSet() {
		l.fail(v, "must be one of: %s", strings.Join(choices, ", "))
	}
	return choices[max(i, 0)]
}

func (l *loader) unused(prefix string) (left []value) {
	for _, s := range Table {
		if v := l.values[s.Name]; v.isSet() && !l.used[s.Name] && strings.HasPrefix(s.Name, prefix) {
			left = append(left, v)
		}
	}
	return left
}

func (l *loader) ignore(v value) {
	l.log.Warn("a setting has no effect; see docs/settings.md", "setting", v.name, "place", v.place)
}

func (l *loader) fail(v value, format string, args ...any) { l.check(v, fmt.Errorf(format, args...)) }

// check keeps the first error of each value: the others follow from it.
func (l *loader) check(v value, err error) {
	const maxFaults = 20 // a file of another kind has one in each line
	if key := [2]string{v.place, v.name}; err != nil && !l.faulty[key] && len(l.faults) < maxFaults {
		l.faulty[key] = true
		l.faults = append(l.faults, fmt.Errorf("settings: %s: %s %w", v.place, v.name, err))
	}
}
