package client

import (
	"crypto/tls"
	"crypto/x509"
)

// tlsConfig returns the TLS settings of the connections that a client creates itself.
func (o Options) tlsConfig() *tls.Config {
	config := &tls.Config{RootCAs: o.RootCAs, MinVersion: tls.VersionTLS12}
	if len(o.ServerNames) > 0 {
		config.InsecureSkipVerify = true // crypto/tls can verify only one name, so verifyServer replaces it
		config.VerifyConnection = o.verifyServer
	}
	return config
}

// verifyServer accepts a certificate that is trusted, and valid for one of ServerNames.
func (o Options) verifyServer(state tls.ConnectionState) error {
	leaf := state.PeerCertificates[0] // never empty on the client's side
	options := x509.VerifyOptions{Roots: o.RootCAs, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(certificate)
	}

	if _, err := leaf.Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}

	for _, name := range o.ServerNames {
		if leaf.VerifyHostname(name) == nil {
			return nil
		}
	}
	mismatch := x509.HostnameError{Certificate: leaf, Host: o.ServerNames[0]}
	return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: mismatch}
}
