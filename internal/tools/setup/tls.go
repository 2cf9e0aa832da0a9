package setup

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/tools/keystore"
)

// tls returns the configuration of the settings for TLS with a prefix.
func (l *loader) tls(prefix string) *tls.Config {
	ssl := prefix + "ssl."
	l.choice(ssl+"truststore.type", "JKS", "PKCS12", "PEM")
	l.choice(ssl+"keystore.type", "JKS", "PKCS12", "PEM")
	c := &tls.Config{RootCAs: l.roots(ssl), Certificates: l.identity(ssl)}
	l.versions(c, ssl)

	v := l.get(prefix + hostCheck)
	if v.isSet() && (v.text == "" || l.choice(prefix+hostCheck, "https", "none") == "none") {
		l.log.Warn("TLS does not check the name of the server", "setting", v.name, "place", v.place)
		c.InsecureSkipVerify = true
		c.VerifyConnection = func(s tls.ConnectionState) error {
			opts := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
			for _, issuer := range s.PeerCertificates[1:] {
				opts.Intermediates.AddCert(issuer)
			}
			_, err := s.PeerCertificates[0].Verify(opts)
			return err
		}
	}
	if name := prefix + "enable.ssl.certificate.verification"; l.choice(name, "true", "false") == "false" {
		l.log.Warn("TLS accepts every server", "setting", name, "place", l.get(name).place)
		c.InsecureSkipVerify, c.VerifyConnection = true, nil
	}
	return c
}

// roots returns nil for the CAs of the system.
func (l *loader) roots(ssl string) *x509.CertPool {
	v := l.get(ssl+"truststore.location", ssl+"truststore.certificates")
	if !v.isSet() || v.text == "probe" { // librdkafka's word for them
		return nil
	}
	var data []byte
	if files, err := os.ReadDir(v.text); err == nil {
		for _, f := range files {
			one, _ := readFile(filepath.Join(v.text, f.Name())) // it may be a directory, or a key of others
			if strings.Contains(string(one), "-----BEGIN CERTIFICATE") {
				data = append(data, one...)
			}
		}
	} else {
		data = l.content(v)
	}
	pool, err := keystore.Trusted(data, l.get(ssl+"truststore.password").text)
	l.checkStore(v, err)
	return pool
}

func (l *loader) identity(ssl string) []tls.Certificate {
	key := l.get(ssl+"keystore.location", ssl+"key.location", ssl+"keystore.key")
	chain := l.get(ssl+"keystore.location", ssl+"certificate.location", ssl+"keystore.certificate.chain")
	switch {
	case !key.isSet() && !chain.isSet():
		return nil
	case !key.isSet(): // one file may have both
		key = chain
	}
	read := func(v value) keystore.Store {
		s, err := keystore.Read(l.content(v), l.get(ssl+"keystore.password").text, l.get(ssl+"key.password").text)
		l.checkStore(v, err)
		return s
	}
	s := read(key)
	if chain.isSet() && chain.name != key.name {
		s.Certificates = read(chain).Certificates
	}
	id, err := s.Identity()
	l.checkStore(key, err)
	return []tls.Certificate{id}
}

// content returns the file that a location names, or else the value itself.
func (l *loader) content(v value) []byte {
	if !strings.HasSuffix(v.name, ".location") {
		return []byte(v.text)
	}
	data, err := readFile(v.text)
	l.check(v, err)
	return data
}

func (l *loader) checkStore(v value, err error) {
	if err != nil {
		l.fail(v, "cannot be used: %w", err)
	}
}

// versions sets the versions of TLS and the cipher suites. Lists are what is allowed, so entries
// that Go lacks or takes for insecure are left out.
func (l *loader) versions(c *tls.Config, ssl string) {
	l.choice(ssl+"protocol", "TLS", "TLSv1.2", "TLSv1.3")
	has12, has13 := true, true
	if v := l.get(ssl + "enabled.protocols"); v.isSet() {
		names := list(strings.ToLower(v.text))
		if has12, has13 = slices.Contains(names, "tlsv1.2"), slices.Contains(names, "tlsv1.3"); !has12 && !has13 {
			l.fail(v, "must have TLSv1.2 or TLSv1.3")
		}
	}
	if v := l.get(ssl + "cipher.suites"); v.isSet() {
		var versions []uint16
		for _, s := range tls.CipherSuites() {
			if slices.Contains(list(v.text), s.Name) {
				c.CipherSuites, versions = append(c.CipherSuites, s.ID), append(versions, s.SupportedVersions...)
			}
		}
		has12 = has12 && slices.Contains(versions, tls.VersionTLS12)
		has13 = has13 && slices.Contains(versions, tls.VersionTLS13)
		if !has12 && !has13 {
			l.fail(v, "has no suite that Go offers for the enabled protocols; give names such as TLS_AES_256_GCM_SHA384")
		}
		if has13 {
			l.log.Warn("Go chooses among all cipher suites of TLS 1.3", "setting", v.name, "place", v.place)
		}
	}
	if !has12 {
		c.MinVersion = tls.VersionTLS13
	}
	if !has13 {
		c.MaxVersion = tls.VersionTLS12
	}
}
