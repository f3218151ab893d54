package safehttp

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
)

// Trouble says in words what is wrong with a connection, such as "nothing listens at its address", or returns "" if it doesn't know. It names
// neither the address nor what was sent, so everybody may read it.
func Trouble(err error) string {
	var name *net.DNSError
	var unknown x509.UnknownAuthorityError
	var other x509.HostnameError
	var invalid x509.CertificateInvalidError
	var plain tls.RecordHeaderError
	var slow net.Error
	var step *net.OpError
	switch {
	case errors.As(err, &step) && step.Op == "proxyconnect":
		return "the proxy can't be used"
	case errors.As(err, &name):
		return "its host name can't be resolved"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens at its address"
	case errors.As(err, &unknown):
		return "its certificate comes from an authority that isn't trusted here"
	case errors.As(err, &other):
		return "its certificate is for another name"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "its certificate has expired, or isn't valid yet by this machine's clock"
	case errors.As(err, &invalid):
		return "its certificate is not valid here"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, &plain):
		return "it doesn't speak TLS"
	case errors.As(err, &slow) && slow.Timeout():
		return "it doesn't answer in time"
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return "the connection was closed"
	}
	return ""
}

// CertificateTrouble is Trouble for failures of TLS only, as a clause to append to a message. It
// tells a tenant nothing about the network behind a name.
func CertificateTrouble(err error) string {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	if why := Trouble(err); why != "" && (unverified || plain || errors.Is(err, http.ErrSchemeMismatch)) {
		return ": " + why
	}
	return ""
}
