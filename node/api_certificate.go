package node

import (
	"bytes"
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/textfile"
)

// certificateCheck is how often new connections look whether the certificate's file has changed.
const certificateCheck = 2 * time.Second

// certificate is the API's TLS certificate, which can be replaced while it is in use.
type certificate struct {
	current atomic.Pointer[tls.Certificate]

	mu                sync.Mutex
	certFile, keyFile string
	loaded            []byte // the content of certFile that current was made from
	checked           time.Time
	// refused is a content of certFile that could not be loaded, first at refusedAt and last at triedAt.
	refused            []byte
	refusedAt, triedAt time.Time
}

// loadCertificate reads the certificate of the API, if there is one.
func (n *Node) loadCertificate() error {
	if n.o.APITLSCertFile == "" {
		return nil
	}
	n.certs = new(certificate)
	return n.loadPair(n.o.APITLSCertFile, n.o.APITLSKeyFile)
}

// loadPair reads the certificate of the API and its key, which is used from then on.
func (n *Node) loadPair(certFile, keyFile string) error {
	n.certs.mu.Lock()
	defer n.certs.mu.Unlock()
	return n.readPair(certFile, keyFile)
}

// readPair is loadPair for a caller that holds the certificate's lock.
func (n *Node) readPair(certFile, keyFile string) error {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return &FieldError{"api-tls-cert-file", err.Error(), "provide a PEM certificate chain and its private key"}
	}
	key, err := n.readSecret("api-tls-key-file", keyFile)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return &FieldError{"api-tls-cert-file", err.Error(), "provide a PEM certificate chain and its private key"}
	}
	c := n.certs
	c.certFile, c.keyFile, c.loaded, c.refused = certFile, keyFile, cert, nil
	c.current.Store(&pair)
	return nil
}

// expireCertificateCheck makes the next connection look whether the certificate's file has changed.
func (n *Node) expireCertificateCheck() {
	if n.certs == nil {
		return
	}

	n.certs.mu.Lock()
	defer n.certs.mu.Unlock()
	n.certs.checked = time.Time{}
}

// refreshCertificate loads a certificate whose file has changed. Certificate and key are rarely
// replaced at the same instant, so the former pair stays in use until the new one is complete.
func (n *Node) refreshCertificate() {
	c := n.certs
	if !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if time.Since(c.checked) < certificateCheck {
		return
	}
	c.checked = time.Now()
	cert, err := textfile.Read(c.certFile)
	if err != nil || bytes.Equal(cert, c.loaded) {
		return
	}
	again := c.refused != nil && bytes.Equal(cert, c.refused)
	if again && time.Since(c.refusedAt) > time.Minute && time.Since(c.triedAt) < time.Minute {
		return // each read of the key is a record in the audit log
	}
	c.triedAt = c.checked
	if err := n.readPair(c.certFile, c.keyFile); err == nil {
		n.log.Info("API certificate reloaded", zap.String("file", c.certFile))
	} else if !again {
		c.refused, c.refusedAt = cert, c.checked
		n.log.Warn("failed to reload API certificate; keeping the current certificate", zap.Error(err))
	}
}

func (n *Node) apiTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			n.refreshCertificate()
			return n.certs.current.Load(), nil
		},
	}
}
