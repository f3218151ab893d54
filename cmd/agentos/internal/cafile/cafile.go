// Package cafile reads the file of certificates with which a command verifies a node.
package cafile

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/nexixai/agentos/internal/textfile"
)

// ErrEmpty means that a file has no certificate.
var ErrEmpty = errors.New("no CA certificates found")

// Roots returns the certificates in a file. Without a file it returns nil, which means the system's.
func Roots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}

	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("failed to read the CA certificates: %w", err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%w in %s", ErrEmpty, file)
	}
	return roots, nil
}

// HostNames returns the host names of a file's first certificate, which in api.crt is the
// node's own. Errors in the file are reported when it is read for its CAs.
func HostNames(file string) []string {
	text, err := textfile.Read(file)
	if err != nil {
		return nil
	}

	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}

	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return certificate.DNSNames
}
