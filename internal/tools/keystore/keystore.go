// Package keystore reads certificates and private keys from PEM, PKCS12 and JKS. The content tells
// the format: keytool writes PKCS12 also into a file named .jks. No error shows any content.
package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// jksSalt stands between the password and the content in the digest of a JKS file.
const jksSalt = "Mighty Aphrodite"

var (
	jksMagic = []byte{0xfe, 0xed, 0xfe, 0xed}
	// encoding/pem needs line breaks, which PEM loses in a property or a variable.
	pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END`)
	pemSpace = regexp.MustCompile(`\s|\\[rn]`)

	errPassword    = errors.New("the password of the store is wrong or missing, or the file is damaged; check both")
	errKeyPassword = errors.New("the private key cannot be decrypted; check ssl.key.password")
)

// Store is the content of a key store or trust store.
type Store struct {
	Certificates []*x509.Certificate
	Key          crypto.PrivateKey
}

// Trusted returns the certificates of a trust store.
func Trusted(data []byte, password string) (*x509.CertPool, error) {
	s, err := read(data, password, nil)
	if err != nil {
		return nil, err
	}
	if len(s.Certificates) == 0 {
		return nil, errors.New("it has no certificate; give that of the server's CA")
	}
	pool := x509.NewCertPool()
	for _, c := range s.Certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// Read returns the private key and the certificates of a key store. Either may be missing.
func Read(data []byte, password, keyPassword string) (Store, error) {
	return read(data, cmp.Or(password, keyPassword), new(cmp.Or(keyPassword, password)))
}

// Identity returns the key with its certificate, which need not be the first in the store.
func (s Store) Identity() (tls.Certificate, error) {
	key, ok := s.Key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("there is no private key; give the client's key and its certificate")
	}
	public := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(s.Certificates, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return tls.Certificate{}, errors.New("no certificate fits the private key; give the one that was issued for it")
	}
	id := tls.Certificate{PrivateKey: key, Certificate: [][]byte{s.Certificates[i].Raw}}
	for _, c := range s.Certificates {
		// A CA may be in the store twice: in the chain, and as a trusted entry.
		if !slices.ContainsFunc(id.Certificate, func(der []byte) bool { return bytes.Equal(der, c.Raw) }) {
			id.Certificate = append(id.Certificate, c.Raw)
		}
	}
	return id, nil
}

// read needs no private key if keyPassword is nil.
func read(data []byte, password string, keyPassword *string) (s Store, err error) {
	defer func() {
		if recover() != nil { // the libraries pass lengths from the file to ciphers
			err = errors.New("it is damaged; get a new copy")
		}
	}()
	switch {
	case bytes.HasPrefix(data, jksMagic):
		return readJKS(data, password, keyPassword)
	case pemBlock.Match(data):
		return readPEM(data, keyPassword)
	}
	if s.Certificates, err = x509.ParseCertificates(data); err == nil {
		return s, nil
	}
	return readPKCS12(data, password)
}

func readPKCS12(data []byte, password string) (Store, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err == nil {
		return Store{append([]*x509.Certificate{first}, others...), key}, nil
	}
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return Store{}, errPassword
	}
	for _, password := range []string{password, ""} { // the cacerts of newer JDKs have none
		if all, err := pkcs12.DecodeTrustStore(data, password); err == nil {
			return Store{Certificates: all}, nil
		}
	}
	return Store{}, errors.New("it is neither PEM, nor JKS, nor PKCS12 with one key or with certificates that " +
		"Java trusts; convert other PKCS12 with: openssl pkcs12 -nodes -in FILE -out FILE.pem")
}

func readJKS(data []byte, password string, keyPassword *string) (s Store, err error) {
	ks := jks.New(jks.WithOrderedAliases())
	if password == "" {
		// Without a password, Java does not check the digest. The library does, so it gets one that fits.
		unread := bytes.NewReader(data)
		_ = ks.Load(unread, nil) // finds the end of the digest, which a line break may follow
		content := data[:max(0, len(data)-unread.Len()-sha1.Size)]
		digest := sha1.Sum(slices.Concat([]byte(jksSalt), content))
		data = slices.Concat(content, digest[:])
	}
	if err := ks.Load(bytes.NewReader(data), []byte(password)); err != nil {
		return s, errPassword
	}
	var found []jks.Certificate
	for _, alias := range ks.Aliases() {
		if e, err := ks.GetTrustedCertificateEntry(alias); err == nil && keyPassword == nil {
			found = append(found, e.Certificate)
		}
		chain, err := ks.GetPrivateKeyEntryCertificateChain(alias)
		if err != nil {
			continue // it is no key
		}
		if keyPassword == nil {
			found = append(found, chain[:min(1, len(chain))]...) // Java does not trust the issuers
			continue
		}
		e, err := ks.GetPrivateKeyEntry(alias, []byte(*keyPassword))
		if err != nil {
			return s, errKeyPassword
		}
		if err := s.setKey(x509.ParsePKCS8PrivateKey(e.PrivateKey)); err != nil {
			return s, err
		}
		found = chain
	}
	for _, c := range found {
		s.add(c.Content)
	}
	return s, nil
}

func readPEM(data []byte, keyPassword *string) (s Store, err error) {
	for _, m := range pemBlock.FindAllSubmatch(data, -1) {
		kind := string(m[1])
		if kind != "CERTIFICATE" && keyPassword == nil {
			continue
		}
		const convert = "convert a key that is not encrypted as PKCS8 with AES: " +
			"openssl pkcs8 -topk8 -v2 aes256 -in FILE -out FILE.pem"
		der, err := base64.StdEncoding.DecodeString(string(pemSpace.ReplaceAll(m[2], nil)))
		if err != nil {
			return s, errors.New("a block of PEM is not base64; copy it again, or " + convert)
		}
		switch kind {
		case "CERTIFICATE":
			s.add(der)
		case "PRIVATE KEY":
			err = s.setKey(x509.ParsePKCS8PrivateKey(der))
		case "RSA PRIVATE KEY":
			err = s.setKey(x509.ParsePKCS1PrivateKey(der))
		case "EC PRIVATE KEY":
			err = s.setKey(x509.ParseECPrivateKey(der))
		case "ENCRYPTED PRIVATE KEY":
			key, failed := pkcs8.ParsePKCS8PrivateKey(der, []byte(*keyPassword))
			if failed != nil {
				return s, fmt.Errorf("%w, or %s", errKeyPassword, convert)
			}
			err = s.setKey(key, nil)
		}
		if err != nil {
			return s, err
		}
	}
	return s, nil
}

// add skips what Go cannot parse, as crypto/x509 does: bundles of public CAs have such entries.
func (s *Store) add(der []byte) {
	if c, err := x509.ParseCertificate(der); err == nil {
		s.Certificates = append(s.Certificates, c)
	}
}

func (s *Store) setKey(key crypto.PrivateKey, err error) error {
	switch {
	case err != nil:
		return errors.New("the private key is damaged or of an unknown kind; give a key for RSA, ECDSA or Ed25519")
	case s.Key != nil:
		return errors.New("it has several private keys; keep only the client's")
	}
	s.Key = key
	return nil
}
