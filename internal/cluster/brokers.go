package cluster

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Protocol is a security protocol of Kafka, as a set. Zero is PLAINTEXT.
type Protocol uint8

// The parts of a Protocol.
const (
	TLS Protocol = 1 << iota
	SASL
)

// String returns the name that security.protocol has for p.
func (p Protocol) String() string {
	return [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}[p]
}

// Protocols has the protocol of each name and scheme, in upper case.
var Protocols = map[string]Protocol{
	"PLAINTEXT": 0, "PLAINTEXT_HOST": 0, "KAFKA": 0, "TCP": 0,
	"SSL": TLS, "TLS": TLS, "KAFKA+SSL": TLS, "SASL_PLAINTEXT": SASL, "SASL_SSL": SASL | TLS,
}

var (
	listed   = regexp.MustCompile(`[^,;"'\s\pZ]+`)
	hostPort = regexp.MustCompile(
		`^(([\pL\d._-]*|\[[\w:.%-]+\])(:\d{1,5})?|[[:xdigit:]]*(:[[:xdigit:].]*){2,}(%[\w.-]+)?)$`)
)

// ParseBrokers returns the addresses in a list as people write it, and what their schemes demand.
// Its errors show no address: a wrong one may have a password.
func ParseBrokers(list string) (addresses []string, demands Protocol, err error) {
	for i, address := range listed.FindAllString(list, -1) {
		if scheme, rest, ok := strings.Cut(address, "://"); ok {
			p, known := Protocols[strings.ToUpper(scheme)]
			if !known {
				return nil, 0, fmt.Errorf("has an unknown scheme in address %d; "+
					"use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, or none", i+1)
			}
			address, demands = strings.TrimSuffix(rest, "/"), demands|p
		}
		if address == "" || !hostPort.MatchString(address) {
			return nil, 0, fmt.Errorf("has something else than host:port as address %d; "+
				"leave out credentials, paths and comments", i+1)
		}
		addresses = append(addresses, address)
	}
	if len(addresses) == 0 {
		return nil, 0, errors.New("has an empty address; give host:port")
	}
	return addresses, demands, nil
}

// HasDialer reports whether the options have kgo.Dialer.
func HasDialer(opts []kgo.Opt) bool {
	return hasOption(opts, "Dialer")
}

// ProtocolOf returns the protocol that clients with these options are sure to use.
func ProtocolOf(opts []kgo.Opt) (p Protocol, err error) {
	if len(opts) == 0 {
		return 0, nil
	}
	if err := errors.Join(CheckOptions(opts)...); err != nil {
		return 0, err
	}
	cl, err := kgo.NewClient(opts...) // it consumes nothing, and so does not connect
	if err != nil {
		return 0, fmt.Errorf("kolk: Config.Kafka: %w", err)
	}
	defer cl.Close()
	if c, _ := cl.OptValue(kgo.DialTLSConfig).(*tls.Config); c != nil {
		p |= TLS
	}
	if m, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism); len(m) > 0 {
		p |= SASL
	}
	return p, nil
}
