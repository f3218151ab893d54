package backend

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

// maxCA limits the size of a backend's CA certificates, in bytes.
const maxCA = 64 << 10

// provider returns a provider for a backend. It calls nobody. If this node can't get the backend's
// credentials, every call of the provider fails with the reason, and nothing is sent.
func (b *Backends) provider(r *Record) (model.Provider, error) {
	o := transport.Options{
		Name: r.Name, BaseURL: r.URL, RootCAs: b.roots(r), Connections: b.o.Connections,
		IdleTimeout: time.Duration(r.IdleTimeoutMS) * time.Millisecond, Transport: b.o.Transport,
		ExtraBodies: r.extraBodies(),
	}
	var keyErr, headersErr error
	_, urlErr := b.openURL(r)
	o.Key, keyErr = b.key(r)
	o.Header, headersErr = b.openHeaders(r)
	if cause := cmp.Or(urlErr, keyErr, headersErr); cause != nil {
		o.Key = func(context.Context, *transport.RefusedKey) (string, error) { return "", cause }
	}
	with := *r
	with.known = b.o.Known
	p, err := kinds()[r.Kind].build(o, &with)
	if err == nil && b.o.Confine != nil {
		p = b.o.Confine(p)
	}
	return p, err
}

// CheckCredentials returns the names of the backends whose credentials this node can get, and of the
// others, both sorted. It calls no server, runs no key command, and reads no key file.
func (b *Backends) CheckCredentials() (usable, unusable []string) {
	b.mu.Lock()
	open := maps.Clone(b.open)
	b.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(open)) {
		if b.hasCredentials(&open[name].Record) {
			usable = append(usable, name)
		} else {
			unusable = append(unusable, name)
		}
	}
	return usable, unusable
}

// canUnseal reports whether this node can decrypt the sealed values of a record.
func (b *Backends) canUnseal(r *Record) bool {
	if r.Key != nil {
		if _, err := b.unseal(sealed(r.Name), r.Key); err != nil {
			return false
		}
	}

	_, urlErr := b.openURL(r)
	_, headersErr := b.openHeaders(r)
	return urlErr == nil && headersErr == nil
}

func (b *Backends) hasCredentials(r *Record) bool {
	if _, err := b.key(r); err != nil || !b.canUnseal(r) {
		return false
	}
	if r.KeyFile == "" || b.o.Keys[r.Name] != nil {
		return true
	}

	f, err := os.OpenFile(r.KeyFile, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if err != nil {
		// Other errors, such as a lack of file descriptors, say nothing about the configuration.
		return !os.IsNotExist(err) && !os.IsPermission(err)
	}
	_ = f.Close()
	return true
}

// key returns the source of a backend's key.
func (b *Backends) key(r *Record) (transport.Key, error) {
	switch own := b.o.Keys[r.Name]; {
	case own != nil && r.CreatedAt.IsZero(): // it is one of Own
		return own, nil
	case r.KeyCommand != "":
		return b.commandKey(r)
	case r.Key == nil:
		return b.fileKey(r), nil
	}
	plain, err := b.unseal(sealed(r.Name), r.Key)
	return transport.FixedKey(string(plain)), err
}

// fileKey returns the key in a backend's key file, and reports each new one to Options.KeyRead. A
// server that refuses the key makes the node read the same one for every call, which isn't reported.
func (b *Backends) fileKey(r *Record) transport.Key {
	read := transport.KeyFile(r.KeyFile)
	if r.KeyFile == "" || b.o.KeyRead == nil {
		return read
	}
	name, path := r.Name, r.KeyFile
	var mu sync.Mutex
	var last string
	return func(ctx context.Context, refused *transport.RefusedKey) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		key, err := read(ctx, refused)
		if err == nil && key != last {
			last = key
			b.o.KeyRead(name, path)
		}
		return key, err
	}
}

func (r *Record) hasKey() bool { return r.Key != nil || r.KeyFile != "" || r.KeyCommand != "" }

// sealed is the purpose for which a backend's key is encrypted.
func sealed(name string) string { return "the key of the model backend " + name }

func (b *Backends) unseal(purpose string, value []byte) ([]byte, error) {
	if b.o.Seal == nil {
		return nil, fault.New(fault.Unavailable, "Cannot decrypt %s: this node has no seal key; start the node with --seal-key-file.",
			purpose)
	}
	return b.o.Seal.Open(purpose, value)
}

func errNoSealKey(what string) error {
	return fault.New(fault.Unavailable,
		"Cannot encrypt %s: this node has no seal key; use another node, or start this node with --seal-key-file.", what).
		With("service", "seal")
}

// giveCA puts the CA certificates of a request into the record. If the request has none, those of
// the previous record are kept for the same server.
func giveCA(rec *Record, r *Request, old *Record) error {
	const field = "backend.ca_pem"
	switch {
	case r.CAPEM == nil && old != nil && sameServer(old.URL, rec.URL):
		rec.CAPEM = old.CAPEM
		return nil
	case r.CAPEM == nil || *r.CAPEM == "":
		return nil
	case len(*r.CAPEM) > maxCA:
		return fault.Invalid(field, "ca_pem must be at most %d bytes.", maxCA)
	}
	for block, rest := pem.Decode([]byte(*r.CAPEM)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil || block.Type != "CERTIFICATE" {
			return fault.Invalid(field, "ca_pem must contain only valid certificates, and no private key.")
		}
		rec.CAPEM += string(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes}))
	}
	if rec.CAPEM == "" {
		return fault.Invalid(field, "ca_pem must contain a PEM certificate, beginning with -----BEGIN CERTIFICATE-----.")
	}
	return nil
}

// roots returns the authorities that are trusted for a backend: its own and the node's.
func (b *Backends) roots(r *Record) *x509.CertPool {
	if r.CAPEM == "" {
		return b.o.RootCAs
	}
	pool := x509.NewCertPool()
	if b.o.RootCAs != nil {
		pool = b.o.RootCAs.Clone()
	} else if system, err := x509.SystemCertPool(); err == nil {
		pool = system
	}
	pool.AppendCertsFromPEM([]byte(r.CAPEM))
	return pool
}

// hasOptions reports whether the record has a key command, extra headers or a private CA.
func (r *Record) hasOptions() bool { return r.KeyCommand != "" || r.Headers != nil || r.CAPEM != "" }
