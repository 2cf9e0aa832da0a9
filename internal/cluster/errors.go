package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// IsOutOfRange reports whether a fetch failed because its offset does not exist.
func IsOutOfRange(err error) bool { return errors.Is(err, kerr.OffsetOutOfRange) }

// IsGone reports whether a request failed because its topic does not exist.
func IsGone(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) ||
		errors.Is(err, kerr.InconsistentTopicID)
}

// IsDenied reports whether a request failed because access to its topic is not allowed.
func IsDenied(err error) bool { return errors.Is(err, kerr.TopicAuthorizationFailed) }

// lookUpError is the error of a request about topics. The client does not say to which of them
// access is denied, so the error names all.
func lookUpError(what, permission string, topics []string, err error) error {
	if IsDenied(err) {
		return fmt.Errorf("look up %s: %w: grant %s on each of the topics %s", what, err, permission,
			strings.Join(topics, ", "))
	}
	return fmt.Errorf("look up %s: %w", what, err)
}

// IsTemporary reports whether a request that failed can succeed later without any action: a broker
// said so, or could not be reached.
func IsTemporary(err error) bool {
	if _, ok := errors.AsType[*changelog.TopicError](err); ok {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	// A broker that shuts down may accept a connection and close it without an answer. The client
	// suspects a mistake in TLS or SASL then. But Open has had an answer with the same options.
	_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
	// The connection of a custom dialer, such as a tunnel, may be a pipe.
	closed = closed || errors.Is(err, io.ErrClosedPipe)
	// A broker with a failing disk or coordinator may return nothing but UnknownServerError.
	return network || closed || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) ||
		errors.Is(err, kerr.UnknownServerError)
}

// certificateRemedy returns what to do if the certificate of a broker has failed its check.
func certificateRemedy(err error) string {
	const anyName = "or set ssl.endpoint.identification.algorithm=none, with which only the CA is checked"
	name, hasOtherName := errors.AsType[x509.HostnameError](err)
	_, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	_, hasOtherCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, isOther := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case hasOtherName && len(name.Certificate.DNSNames)+len(name.Certificate.IPAddresses) == 0:
		return "it has only a common name, which Java accepts and Go does not: issue it with a subject alternative " +
			"name (keytool -ext SAN=dns:HOST), " + anyName
	case hasOtherName:
		return "use an address that it names, " + anyName
	case hasOtherCA:
		return "give the CA that has issued it in ssl.truststore.location, or in RootCAs of Config.Kafka"
	case isInvalid || isOther:
		return "check the certificate, its CA, and the clock of this machine"
	}
	return ""
}

// DeletedError returns the error for a topic that was deleted while the application uses it.
func DeletedError(topic string) error {
	return &changelog.TopicError{
		Topic:   topic,
		Problem: "it was deleted while the application uses it",
		Remedy: "its records are lost; create it, unless it is an internal topic, and start again: " +
			"if the state no longer fits, that start is refused and says how to go on",
	}
}
